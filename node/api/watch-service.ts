// The Watch service. One bidirectional stream carries many watches. The two directions are independent: requests are
// read while the stream's response queue is not full, and responses are sent as fast as the transport accepts them.

import { watchKey } from "../core/watch/watch-index.ts";
import { cancelReasons, type WatchResponse } from "../core/watch/watch-response.ts";
import type { WatchStream } from "../core/watch/watch-stream.ts";
import { type Failpoints, failpoints } from "../lib/failpoints.ts";
import { codecs } from "../wire/codecs.ts";
import { encodedEvents, watchEventsSize } from "../wire/hot-responses.ts";
import type { OutgoingWatchResponse, WatchCreateRequest, WatchRequest } from "../wire/rpc.ts";
import type { AuditLog } from "./audit/audit-log.ts";
import { type Call, MessagePiece } from "./call.ts";
import { ApiError, apiErrors, type ErrorEntry, rpcErrorText } from "./errors.ts";
import type { ClientMemory } from "./limits/client-memory.ts";
import type { MemberApi } from "./member-api.ts";
import type { TrafficMeter } from "./usage/traffic-meter.ts";

/** A response whose events exceed this size is sent from a buffer that its watchers share, instead of being copied. */
const copiedBytesMax = 1024 * 1024;

/** The state that the request reader and the response sender of a watch stream share. */
interface Session {
  readonly call: Call;
  readonly stream: WatchStream;
  readonly signal: Signal;
  /** True while a large response has been only partly sent, so its gRPC message is still incomplete. */
  isMidMessage: boolean;
}

export class WatchService {
  readonly #api: MemberApi;
  readonly #traffic: TrafficMeter;
  readonly #memory: ClientMemory;
  readonly #audit: AuditLog | undefined;

  constructor(api: MemberApi, traffic: TrafficMeter, memory: ClientMemory, audit?: AuditLog) {
    this.#api = api;
    this.#traffic = traffic;
    this.#memory = memory;
    this.#audit = audit;
  }

  async *watch(
    requests: AsyncIterable<WatchRequest>,
    call: Call,
  ): AsyncGenerator<OutgoingWatchResponse | MessagePiece> {
    const signal = new Signal();
    const stream = this.#api.replica.hub.openStream(() => signal.notify(), this.#api.options.clock.nowMs());
    const session: Session = { call, stream, signal, isMidMessage: false };
    /** The most recently sent piece of an incomplete gRPC message. */
    let piece: MessagePiece | undefined;
    let failure: { readonly error: unknown } | undefined;
    let isDone = false;
    const end = (): void => {
      isDone = true;
      signal.notify();
    };
    call.onCancel(end);
    // A client may close its side and go on receiving, so only a failure or a cancellation ends the stream.
    this.#readRequests(requests, session).catch((error: unknown) => {
      failure = { error };
      end();
    });
    try {
      while (true) {
        const response = stream.next();
        if (response === undefined) {
          if (failure !== undefined) throw failure.error;
          if (isDone) return;
          await signal.wait();
          continue;
        }
        // The watch was cancelled, but its cancel response cannot be sent in the middle of a gRPC message.
        if (session.isMidMessage && response.canceled) throw interruptedError(response);
        session.isMidMessage = response.totalBytes > 0 && response.fragment;
        const startedMs = this.#api.replica.members.isAt37 ? this.#api.options.clock.nowMs() : undefined;
        if (failpoints.active !== undefined) await this.#pause(failpoints.active);
        const eventBytes = watchEventsSize(response.events);
        this.#traffic.events(stream, response.watchId, eventBytes);
        if (piece === undefined && !session.isMidMessage && eventBytes <= copiedBytesMax) {
          if (response.cancelReason === cancelReasons.revisionTooLarge) this.#logTooLarge(response, call);
          yield this.#toOutgoing(response);
        } else {
          piece = yield* this.#sendPieces(response, piece);
        }
        if (startedMs !== undefined) this.#measure(response, startedMs);
        signal.notifySent();
      }
    } finally {
      session.isMidMessage = false;
      stream.close();
      signal.notify();
    }
  }

  #measure({ events, created, canceled }: WatchResponse, startedMs: number): void {
    const { clock, metrics } = this.#api.options;
    const times = metrics.watchSendSeconds;
    const seconds = (clock.nowMs() - startedMs) / 1000;
    if (events.length === 0) (created || canceled ? times.control : times.progress).observe(seconds);
    else {
      times.events.observe(seconds);
      times.perEvent.observe(seconds / events.length);
    }
  }

  /** Sends a response as a part of a large message, which `previous` has begun. Returns its piece if more must follow. */
  *#sendPieces(
    response: WatchResponse,
    previous: MessagePiece | undefined,
  ): Generator<MessagePiece, MessagePiece | undefined> {
    const before = previous ?? this.#firstPiece(response);
    if (previous === undefined) yield before;
    const piece = before.followedBy(encodedEvents(response.events));
    yield piece;
    return piece.isLast ? undefined : piece;
  }

  /** Encodes the first piece of a large message: every field except `events`, which comes last on the wire. */
  #firstPiece(response: WatchResponse): MessagePiece {
    const isWhole = response.totalBytes > 0;
    const fragment = response.fragment && !isWhole;
    const bytes = codecs.WatchResponse.encode({ ...this.#toOutgoing(response), fragment, events: [] });
    const eventBytes = isWhole ? response.totalBytes : watchEventsSize(response.events);
    return new MessagePiece(bytes, { offset: 0, messageBytes: bytes.length + eventBytes });
  }

  /** Logs the cancel reason, because etcd's Go client does not expose it and an administrator would never see it. */
  #logTooLarge({ watchId, cancelReason }: WatchResponse, { peer }: Call): void {
    const fields = { "watch-id": String(watchId), remote: peer?.address, reason: cancelReason };
    this.#api.options.log.warn("canceled a watch", fields);
  }

  /** Sleeps for the duration of the failpoint, without blocking other streams. */
  #pause(points: Failpoints): Promise<void> | undefined {
    const { sleepMs } = points.check("beforeSendWatchResponse");
    if (sleepMs === 0) return undefined;
    return new Promise((resolve) => void this.#api.options.clock.after(sleepMs, resolve));
  }

  async #readRequests(requests: AsyncIterable<WatchRequest>, session: Session): Promise<void> {
    const { call, stream, signal } = session;
    for await (const { requestUnion } of requests) {
      switch (requestUnion?.case) {
        case "createRequest": {
          const error = this.#create(requestUnion.value, session);
          this.#audit?.watchRequested(call, requestUnion.value, error);
          break;
        }
        case "cancelRequest":
          // A partly sent message has to be completed before its watch is cancelled.
          while (session.isMidMessage) await signal.waitForSent();
          stream.cancel(requestUnion.value.watchId);
          break;
        case "progressRequest":
          stream.requestProgress();
          break;
        case undefined:
          break;
      }
      // Every request queues a response. While the response queue is full, stop reading requests until the client has
      // read some responses.
      while (stream.isCongested) await signal.waitForSent();
    }
  }

  /** Creates a watch, or queues the response that rejects it and returns the reason. */
  #create(request: WatchCreateRequest, { call, stream }: Session): ErrorEntry | undefined {
    const denial = this.#denial(request, call);
    if (denial !== undefined) {
      stream.reject(rpcErrorText(denial));
      return denial;
    }
    if (!this.#api.replica.hub.hasSpaceForWatcher(stream, this.#memory.watcherBytesMax)) {
      stream.reject(tooManyWatches.message);
      return tooManyWatches;
    }
    stream.client = this.#traffic.clientOfStream(call);
    return stream.create(request).ok ? undefined : invalidWatch;
  }

  /**
   * Returns the error if the caller may not watch the range. Clients compare its text. The permission is checked only
   * when the watch is created.
   */
  #denial({ key, rangeEnd, startRevision }: WatchCreateRequest, call: Call): ErrorEntry | undefined {
    const { callers } = this.#api;
    // A negative start revision is rejected later, when the watch is created, regardless of permissions.
    if (!callers.isAuthEnabled || startRevision < 0) return undefined;
    try {
      callers.requirePermission(
        { range: codecs.RangeRequest.create({ key: watchKey(key), rangeEnd }) },
        call,
      );
      return undefined;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      const isExposed = exposedErrors.some(({ message }) => message === error.message);
      return isExposed ? error : apiErrors.permissionDenied;
    }
  }

  #toOutgoing(response: WatchResponse): OutgoingWatchResponse {
    const { watchId, created, canceled, cancelReason, fragment, events } = response;
    return {
      header: this.#api.header(response.revision),
      watchId,
      created,
      canceled,
      compactRevision: response.compactRevision,
      cancelReason,
      fragment,
      events,
    };
  }
}

/** Returns an Unavailable error. Clients then open a new stream and resume each watch after its last whole response. */
function interruptedError({ compactRevision }: WatchResponse): ApiError {
  return new ApiError(
    "Unavailable",
    `etcdlike: a watch response was cut off, because revision ${compactRevision} was compacted before the client had read it`,
  );
}

const tooManyWatches: ErrorEntry = { code: "ResourceExhausted", message: cancelReasons.tooManyWatches };
/** The audit log's reason for a watch that the hub has rejected. The client gets the hub's own cancel reason. */
const invalidWatch: ErrorEntry = {
  code: "InvalidArgument",
  message: "etcdlike: the watch has an empty range, a duplicate ID or a negative revision",
};

/** Only these errors are sent to the client as they are. As in etcd, any other error becomes "permission denied". */
const exposedErrors = [apiErrors.invalidAuthToken, apiErrors.authOldRevision, apiErrors.userEmpty] as const;

/** Wakes the sender when a response is ready, and the request reader when a response was sent. */
class Signal {
  #isReady = false;
  #onReady: (() => void) | undefined;
  #onSent: (() => void)[] = [];

  notify(): void {
    this.#isReady = true;
    this.#onReady?.();
    this.#onReady = undefined;
    this.notifySent();
  }

  notifySent(): void {
    const waiting = this.#onSent;
    this.#onSent = [];
    for (const wake of waiting) wake();
  }

  async wait(): Promise<void> {
    if (!this.#isReady) await new Promise<void>((resolve) => (this.#onReady = resolve));
    this.#isReady = false;
  }

  waitForSent(): Promise<void> {
    return new Promise((resolve) => this.#onSent.push(resolve));
  }
}
