// One change of one key. It is encoded as an mvccpb.Event at most once with and once without prev_kv, and all its
// watchers share the bytes. The stored KeyValue is copied into the event unchanged.

import type { Demand } from "../../lib/maintenance-limits.ts";
import { numberSize, writeNumber } from "../../wire/int64.ts";
import { Reader } from "../../wire/reader.ts";
import { type EventBytes, EventChain } from "./event-chain.ts";

/** The place of a record in the store. */
interface RecordId {
  readonly main: number;
  readonly sub: number;
  readonly isTombstone: boolean;
}

export interface WatchEvent {
  readonly type: "put" | "delete";
  readonly key: Uint8Array;
  readonly modRevision: number;
  /**
   * The event's encoded mvccpb.KeyValue: the stored record, or only key and mod revision for a delete. The hub keeps
   * it.
   */
  readonly kv: Uint8Array;
  /** The key's record before this revision, or its place in the store, if the write has come across it. */
  readonly previous?: Uint8Array | RecordId | undefined;
}

/** All events of one revision, in the order of the transaction's changes. */
export interface RevisionEvents {
  readonly revision: number;
  readonly events: readonly WatchEvent[];
}

/** An event and its position within its revision. */
export interface NumberedEvent {
  readonly sub: number;
  readonly event: WatchEvent;
}

/** The store's history, as the watch hub reads it. */
export interface WatchHistory {
  currentRevision(): number;
  /**
   * Returns the revision of the last compaction, or -1 if there was none. History is readable from that revision on.
   */
  compactRevision(): number;
  /**
   * Reads whole revisions from `fromRevision` on, in ascending order. It stops at `revisionsMax` revisions, `bytesMax`
   * bytes or `eventsMax` events, but returns at least one revision if there is any. The result holds every event from
   * `fromRevision` up to, but not including, `nextRevision`. `fromRevision` must be readable, and not above the
   * current one. The read also stops before a revision with more than `eventsMax` events. If that is the first
   * revision, the result is empty and names it as `largeRevision`.
   */
  readEvents(
    fromRevision: number,
    limits: { readonly revisionsMax: number; readonly bytesMax: number; readonly eventsMax: number },
  ): {
    readonly revisions: readonly RevisionEvents[];
    readonly nextRevision: number;
    readonly largeRevision?: number;
  };
  /** Reads some events of a revision, from the given position on. `nextSub` is undefined when there are no more. */
  readPart(
    from: { readonly revision: number; readonly sub: number },
    limits: { readonly recordsMax: number; readonly bytesMax: number },
  ): { readonly events: readonly NumberedEvent[]; readonly nextSub: number | undefined };
  /**
   * Returns the stored KeyValue of `key` at `revision`. Undefined if the key did not exist or the revision is
   * compacted and not held. `known` saves the lookup in the key index.
   */
  keyValueAt(key: Uint8Array, revision: number, known?: RecordId): Uint8Array | undefined;
  /**
   * Keeps history readable from `revision` on, in spite of compactions, until the returned function is called. Nothing
   * from that revision on may have been removed yet.
   */
  hold(revision: number, giveWay: (demand: Demand) => void): () => void;
}

const tagType = 0x08;
const tagKv = 0x12;
const tagPreviousKv = 0x1a;
const wireDelete = 1;
const tagCreateRevision = 0x10;

export class SharedEvent {
  readonly source: WatchEvent;
  readonly #history: WatchHistory;
  #plain: EventChain | undefined;
  #withPrevious: EventChain | undefined;

  constructor(source: WatchEvent, history: WatchHistory) {
    this.source = source;
    this.#history = history;
  }

  /** Returns the encoded event, with the key's value before this revision if `hasPrevKv` is true. */
  encoded(hasPrevKv: boolean): EventChain {
    if (hasPrevKv) {
      this.#withPrevious ??= this.#encodeWithPrevious() ?? this.encoded(false);
      return this.#withPrevious;
    }
    this.#plain ??= new EventChain(encodeEvent(this.source, undefined));
    return this.#plain;
  }

  /** Returns undefined when the key had no value before. */
  #encodeWithPrevious(): EventChain | undefined {
    const { type, key, kv, modRevision, previous: known } = this.source;
    if (type === "put" && createRevisionOf(kv) === modRevision) return undefined;
    // A transaction may change a key twice. The previous value is the value at the previous revision, not the value
    // before this change.
    const previous =
      known instanceof Uint8Array ? known : this.#history.keyValueAt(key, modRevision - 1, known);
    return previous === undefined ? undefined : new EventChain(encodeEvent(this.source, previous));
  }
}

function createRevisionOf(kv: Uint8Array): number {
  const reader = new Reader(kv);
  while (reader.position < reader.end) {
    const tag = reader.tag();
    if (tag === tagCreateRevision) return reader.int64();
    reader.skip(tag);
  }
  return 0;
}

function encodeEvent({ type, kv }: WatchEvent, previous: Uint8Array | undefined): EventBytes {
  let length = (type === "delete" ? 2 : 0) + fieldSize(kv);
  if (previous !== undefined) length += fieldSize(previous);
  const bytes = new Uint8Array(length);
  let at = 0;
  if (type === "delete") {
    bytes[at++] = tagType;
    bytes[at++] = wireDelete;
  }
  at = writeField(bytes, at, tagKv, kv);
  if (previous !== undefined) writeField(bytes, at, tagPreviousKv, previous);
  return bytes;
}

function fieldSize(value: Uint8Array): number {
  return 1 + numberSize(value.length) + value.length;
}

function writeField(target: Uint8Array, offset: number, tag: number, value: Uint8Array): number {
  target[offset] = tag;
  const at = writeNumber(target, offset + 1, value.length);
  target.set(value, at);
  return at + value.length;
}
