// The Watch service. One bidirectional stream carries many watches. The two directions are independent: requests are
// read while the stream's response queue is not full, and responses are sent as fast as the transport accepts them.

import { watchKey } from "../core/watch/watch-index.ts";
import { cancelReasons, type WatchResponse } from "../core/watch/watch-response.ts";
import type { WatchStream } from "../core/watch/watch-stream.ts";
import { type Failpoints, failpoints } from "../lib/failpoints.ts";
import { codecs } from "../wire/codecs.ts";
import { encodedEvents, watchEventsSize } from "../wire/hot-responses.ts";
import type { OutgoingWatchResponse, WatchCreateRequest, WatchRequest } from "../wire/rpc.ts";
import { type Call, MessagePiece } from "./call.ts";
import { ApiError, apiErrors, rpcErrorText } from "./errors.ts";
import type { MemberApi } from "./member-api.ts";
import type { TrafficMeter } from "./usage/traffic-meter.ts";

/** A response whose events exceed this size is sent from a buffer that its watchers share, instead of being copied. */
const copiedBytesMax = 1024 * 1024;

/** The state that the two directions of a stream share. */
interface Session {
  readonly call: Call;
  readonly stream: WatchStream;
  readonly signal: Signal;
  /** True from the first to the last part of a response that is sent as one message. */
  isInMessage: boolean;
}

export class WatchService {
  readonly #api: MemberApi;
  readonly #traffic: TrafficMeter;

  constructor(api: MemberApi, traffic: TrafficMeter) {
    this.#api = api;
    this.#traffic = traffic;
  }

  async *watch(
    requests: AsyncIterable<WatchRequest>,
    call: Call,
  ): AsyncGenerator<OutgoingWatchResponse | MessagePiece> {
    const signal = new Signal();
    const stream = this.#api.replica.hub.openStream(() => signal.raise(), this.#api.options.clock.nowMs());
    const session: Session = { call, stream, signal, isInMessage: false };
    /** The last piece of the message that is being sent. */
    let piece: MessagePiece | undefined;
    let failure: { readonly error: unknown } | undefined;
    let isDone = false;
    const end = (): void => {
      isDone = true;
      signal.raise();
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
        if (response !== undefined) {
          // The hub has cancelled the watch, but a cancel response cannot follow half a message.
          if (session.isInMessage && response.canceled) throw interrupted(response);
          session.isInMessage = response.totalBytes > 0 && response.fragment;
          const startedMs = this.#api.replica.members.isAt37 ? this.#api.options.clock.nowMs() : undefined;
          if (failpoints.active !== undefined) await this.#pause(failpoints.active);
          const eventBytes = watchEventsSize(response.events);
          this.#traffic.events(stream, response.watchId, eventBytes);
          if (piece === undefined && !session.isInMessage && eventBytes <= copiedBytesMax) {
            if (response.cancelReason === cancelReasons.revisionTooLarge) this.#logTooLarge(response, call);
            yield this.#outgoing(response);
          } else {
            if (piece === undefined) {
              piece = this.#firstPiece(response);
              yield piece;
            }
            piece = piece.followedBy(encodedEvents(response.events));
            yield piece;
            if (piece.isLast) piece = undefined;
          }
          if (startedMs !== undefined) this.#measure(response, startedMs);
          signal.lower();
        } else if (failure !== undefined) throw failure.error;
        else if (isDone) return;
        else await signal.wait();
      }
    } finally {
      session.isInMessage = false;
      stream.close();
      signal.raise();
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

  /** Encodes the first piece of a large message: every field except `events`, which comes last on the wire. */
  #firstPiece(response: WatchResponse): MessagePiece {
    const isWhole = response.totalBytes > 0;
    const fragment = response.fragment && !isWhole;
    const bytes = codecs.WatchResponse.encode({ ...this.#outgoing(response), fragment, events: [] });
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
          const reason = this.#denialReason(requestUnion.value, call);
          if (reason !== undefined) stream.reject(reason);
          else {
            stream.client = this.#traffic.clientOfStream(call);
            stream.create(requestUnion.value);
          }
          break;
        }
        case "cancelRequest":
          // A partly sent message has to be completed before its watch is cancelled.
          while (session.isInMessage) await signal.waitForLower();
          stream.cancel(requestUnion.value.watchId);
          break;
        case "progressRequest":
          stream.requestProgress();
          break;
        case undefined:
          break;
      }
      // Responses to requests are always queued. So when the queue is full, further requests wait until the client has
      // read.
      while (stream.isCongested) await signal.waitForLower();
    }
  }

  /**
   * Returns why the caller may not watch the range, in the text that clients compare. A watch that was started is not
   * checked again.
   */
  #denialReason({ key, rangeEnd, startRevision }: WatchCreateRequest, call: Call): string | undefined {
    const { callers } = this.#api;
    // The hub rejects requests that are invalid regardless of the caller.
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
      return rpcErrorText(isExposed ? error : apiErrors.permissionDenied);
    }
  }

  #outgoing(response: WatchResponse): OutgoingWatchResponse {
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
function interrupted({ compactRevision }: WatchResponse): ApiError {
  return new ApiError(
    "Unavailable",
    `etcdlike: a watch response was cut off, because revision ${compactRevision} was compacted before the client had read it`,
  );
}

/** Only these errors are sent to the client as they are. As in etcd, any other error becomes "permission denied". */
const exposedErrors = [apiErrors.invalidAuthToken, apiErrors.authOldRevision, apiErrors.userEmpty] as const;

/** Wakes the sender when a response is ready, and the request reader when a response was sent. */
class Signal {
  #isRaised = false;
  #onRaise: (() => void) | undefined;
  #onLower: (() => void)[] = [];

  raise(): void {
    this.#isRaised = true;
    this.#onRaise?.();
    this.#onRaise = undefined;
    this.lower();
  }

  lower(): void {
    const waiting = this.#onLower;
    this.#onLower = [];
    for (const wake of waiting) wake();
  }

  async wait(): Promise<void> {
    if (!this.#isRaised) await new Promise<void>((resolve) => (this.#onRaise = resolve));
    this.#isRaised = false;
  }

  waitForLower(): Promise<void> {
    return new Promise((resolve) => this.#onLower.push(resolve));
  }
}
