// The responses of a watch stream as plain data. The API adds cluster id, member id and term.

import { bigintSize, numberSize } from "../../wire/int64.ts";
import { type EventBytes, eventCost } from "./event-chain.ts";

export interface WatchResponse {
  /** The revision in the header. It is zero only when a watch is canceled because of a compaction. */
  readonly revision: number;
  readonly watchId: bigint;
  readonly created: boolean;
  readonly canceled: boolean;
  /** Set only when a watch is canceled because of a compaction. */
  readonly compactRevision: number;
  readonly cancelReason: string;
  /** True when the next response has more events of the same batch. */
  readonly fragment: boolean;
  /**
   * Zero for a response that is a complete message. Otherwise the watcher did not ask for fragments, and the responses
   * up to the first non-fragment must be sent as one message. This is the total size of their `events` fields.
   */
  readonly totalBytes: number;
  /** Encoded mvccpb.Event messages. Other responses share them, so they must not be changed. */
  readonly events: readonly EventBytes[];
}

/** The watch ID in the response to a rejected create request, and to a progress request for the whole stream. */
export const noWatchId = -1n;

/** The `cancel_reason` texts. Those taken from etcd must match exactly, because clients compare them. */
export const cancelReasons = {
  compacted: "etcdserver: mvcc: required revision has been compacted",
  emptyRange: "mvcc: watcher range is empty",
  duplicateId: "mvcc: duplicate watch ID provided on the WatchStream",
  /** This text is specific to etcdlike, because etcd does not limit watches. */
  tooManyWatches: "etcdlike: too many watches on one stream or on this member",
  /** This text is specific to etcdlike. etcd has no cancel reason for an oversized message, and fails to send it. */
  revisionTooLarge:
    "etcdlike: the events of one revision exceed the 2 GiB limit of a message; watch with fragment",
} as const;

const noEvents: readonly EventBytes[] = Object.freeze([]);

export function createdResponse(revision: number, watchId: bigint): WatchResponse {
  return response(revision, watchId, { created: true });
}

export function rejectedResponse(revision: number, cancelReason: string): WatchResponse {
  return response(revision, noWatchId, { created: true, canceled: true, cancelReason });
}

export function canceledResponse(revision: number, watchId: bigint, cancelReason = ""): WatchResponse {
  return response(revision, watchId, { canceled: true, cancelReason });
}

export function compactedResponse(watchId: bigint, compactRevision: number): WatchResponse {
  return response(0, watchId, { canceled: true, compactRevision });
}

export function progressResponse(revision: number, watchId: bigint): WatchResponse {
  return response(revision, watchId, {});
}

function response(
  revision: number,
  watchId: bigint,
  fields: {
    readonly created?: boolean;
    readonly canceled?: boolean;
    readonly compactRevision?: number;
    readonly cancelReason?: string;
  },
): WatchResponse {
  return {
    revision,
    watchId,
    created: fields.created ?? false,
    canceled: fields.canceled ?? false,
    compactRevision: fields.compactRevision ?? 0,
    cancelReason: fields.cancelReason ?? "",
    fragment: false,
    totalBytes: 0,
    events: noEvents,
  };
}

export function eventsResponse(
  revision: number,
  watchId: bigint,
  events: readonly EventBytes[],
  fragment = false,
): WatchResponse {
  return {
    revision,
    watchId,
    created: false,
    canceled: false,
    compactRevision: 0,
    cancelReason: "",
    fragment,
    totalBytes: 0,
    events,
  };
}

/** The typical size of a ResponseHeader with cluster ID, member ID and term, excluding the revision. */
const headerBytes = 26;
const fragmentFieldBytes = 2;

/** Splits a batch into parts. On the wire, each part is smaller than `bytesMax`, unless a single event is larger. */
export function fragmentsOf(
  revision: number,
  watchId: bigint,
  events: readonly EventBytes[],
  bytesMax: number,
): readonly WatchResponse[] {
  const baseBytes = headerBytes + numberSize(revision) + 1 + bigintSize(watchId) + 1;
  let bytes = baseBytes + eventsSize(events);
  if (bytes < bytesMax || events.length < 2) return [eventsResponse(revision, watchId, events)];
  const parts: WatchResponse[] = [];
  let part: EventBytes[] = [];
  bytes = baseBytes + fragmentFieldBytes;
  for (const event of events) {
    const eventBytes = eventFieldSize(event);
    if (part.length > 0 && bytes + eventBytes >= bytesMax) {
      parts.push(eventsResponse(revision, watchId, part, true));
      part = [];
      bytes = baseBytes + fragmentFieldBytes;
    }
    part.push(event);
    bytes += eventBytes;
  }
  parts.push(eventsResponse(revision, watchId, part));
  return parts;
}

/** Returns the size of the `events` fields of a response. */
export function eventsSize(events: readonly EventBytes[]): number {
  let bytes = 0;
  for (const event of events) bytes += eventFieldSize(event);
  return bytes;
}

function eventFieldSize(event: EventBytes): number {
  return 1 + numberSize(event.length) + event.length;
}

/** The approximate size of a queued response without its events, in memory and on the wire. */
export const responseOverheadBytes = 64;

/** Returns the bytes that a response counts against its stream's budget. Shared events count in every response. */
export function responseCost({ events }: WatchResponse): number {
  return events.reduce((cost, event) => cost + eventCost(event), responseOverheadBytes);
}
