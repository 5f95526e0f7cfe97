// Sends a revision that is too large for memory, such as the deletion of a million keys, in parts. The reader occupies
// one slot in the stream's queue. From there it reads the parts from history as the client consumes them, and no other
// response of the stream comes between them.
//
// A watcher that asked for fragments gets each part as a fragment. For any other watcher, the parts are pieces of one
// message. A gRPC message begins with its length, so the revision is read twice: first to measure it, then to send it.

import { must } from "../../lib/assert.ts";
import type { SliceLimits } from "../../lib/job.ts";
import type { EventBytes, EventChain } from "./event-chain.ts";
import { SharedEvent, type WatchHistory } from "./watch-event.ts";
import { WatchIndex } from "./watch-index.ts";
import { eventsResponse, eventsSize, type WatchResponse } from "./watch-response.ts";
import { isSameWatchSpec, type WatchSpec, wantsType } from "./watch-spec.ts";

/** A batch of a large revision's events, read for one watcher. Other watchers that match the same events share it. */
export interface ReadPart {
  readonly spec: WatchSpec;
  readonly revision: number;
  /** The part has the events from this sub revision up to, but not including, `nextSub`. */
  readonly sub: number;
  readonly nextSub: number | undefined;
  readonly events: readonly EventBytes[];
  /** The encoded size of the events in a WatchResponse. */
  readonly bytes: number;
}

/**
 * "too large": one message cannot hold the events. "changed": a compaction removed records after they were measured, so
 * the message cannot be completed.
 */
export type ReadFailure = "too large" | "changed";

/** The events of one revision for one watcher, as parts of a response. */
export class RevisionReader {
  #spec: WatchSpec;
  readonly revision: number;
  readonly #history: WatchHistory;
  /** The maximum size of the events in the single message. Undefined when the parts are sent as fragments. */
  readonly #messageBytesMax: number | undefined;
  readonly #index = new WatchIndex<WatchSpec>();
  readonly #groups: Set<WatchSpec>[] = [];
  /** The sub revision at which the next part begins. */
  #partSub = 0;
  #nextSub: number | undefined = 0;
  /**
   * Events that were read and are not in a finished part. A part says whether it is the last, so it is only finished
   * when it is known whether more events follow.
   */
  #events: EventChain | undefined;
  /** The record limit of the next read. It adapts to the part size, because records beyond a part's end are reread. */
  #recordsMax = Number.POSITIVE_INFINITY;
  #ready: ReadPart | undefined;
  #isBegun = false;
  /** The total size of the parts so far. It is reset after the first read, which only computes the message size. */
  #readBytes = 0;
  /** The total size of all parts, once the first read of the revision has computed it. */
  #measuredBytes: number | undefined;
  #failure: ReadFailure | undefined;

  constructor(
    history: WatchHistory,
    spec: WatchSpec,
    {
      revision,
      messageBytesMax,
    }: { readonly revision: number; readonly messageBytesMax: number | undefined },
  ) {
    this.#spec = spec;
    this.revision = revision;
    this.#history = history;
    this.#messageBytesMax = messageBytesMax;
    this.#index.add(spec);
  }

  /** True once the consumer has taken a part. */
  get isBegun(): boolean {
    return this.#isBegun;
  }

  /** True once the consumer has taken the last part. */
  get isOver(): boolean {
    return this.#nextSub === undefined && this.#ready === undefined;
  }

  /** True when `take` has a part to return. */
  get isReady(): boolean {
    return this.#ready !== undefined;
  }

  get failure(): ReadFailure | undefined {
    return this.#failure;
  }

  /** Stops including prev_kv, because the previous values are compacted. It has no effect once a part was sent. */
  dropPrevKv(): void {
    if (!this.#spec.hasPrevKv || this.#isBegun) return;
    const { id, range, skipsPuts, skipsDeletes } = this.#spec;
    this.#spec = { id, range, skipsPuts, skipsDeletes, hasPrevKv: false };
    this.#measuredBytes = undefined;
    this.#rewind();
  }

  /** Reads one batch of events, and returns the part if it is now complete. Must not be called while a part is ready. */
  fill(limits: SliceLimits): ReadPart | undefined {
    const spec = this.#spec;
    const recordsMax = Math.min(this.#recordsMax, limits.recordsMax);
    const { events, nextSub } = this.#history.readPart(
      { revision: this.revision, sub: must(this.#nextSub, "a reading went on after its last part") },
      { ...limits, recordsMax },
    );
    for (const [i, { sub, event: source }] of events.entries()) {
      this.#index.findGroups(source.key, this.#groups);
      const event = new SharedEvent(source, this.#history);
      if (this.#groups.length === 0 || !wantsType(spec, event)) continue;
      const bytes = event.encoded(spec.hasPrevKv);
      if (this.#events !== undefined && this.#events.cost + bytes.cost > limits.bytesMax) {
        // This event and those after it are read again for the next part.
        this.#recordsMax = i + 1;
        return this.#finishPart(sub);
      }
      this.#events = this.#events?.with(bytes.event) ?? bytes;
    }
    this.#recordsMax = 2 * recordsMax;
    if (nextSub === undefined) return this.#finishPart(undefined);
    this.#nextSub = nextSub;
    return undefined;
  }

  /** Accepts a part that was read for another watcher. Returns false if this reader needs different events next. */
  share(part: ReadPart): boolean {
    const isNext =
      part.revision === this.revision && part.sub === this.#partSub && isSameWatchSpec(part.spec, this.#spec);
    if (isNext) this.#accept(part);
    return isNext;
  }

  /** Returns the next part if it is ready and has events. */
  take(): WatchResponse | undefined {
    const ready = this.#ready;
    this.#ready = undefined;
    if (ready === undefined || ready.events.length === 0) return undefined;
    this.#isBegun = true;
    const response = eventsResponse(this.revision, this.#spec.id, ready.events, ready.nextSub !== undefined);
    return { ...response, totalBytes: this.#measuredBytes ?? 0 };
  }

  #finishPart(nextSub: number | undefined): ReadPart {
    const events = this.#events?.list ?? [];
    const { revision } = this;
    const bytes = eventsSize(events);
    const part = { spec: this.#spec, revision, sub: this.#partSub, nextSub, events, bytes };
    this.#accept(part);
    return part;
  }

  #accept(part: ReadPart): void {
    const isLast = part.nextSub === undefined;
    this.#events = undefined;
    this.#nextSub = part.nextSub;
    this.#partSub = part.nextSub ?? this.#partSub;
    this.#readBytes += part.bytes;
    if (this.#messageBytesMax === undefined) {
      // Fragments that were already sent need a final fragment, which cannot be empty.
      if (this.#isBegun && part.events.length === 0) this.#failure = "changed";
      else this.#ready = part;
    } else if (this.#measuredBytes !== undefined) {
      const fits = isLast ? this.#readBytes === this.#measuredBytes : this.#readBytes < this.#measuredBytes;
      if (fits) this.#ready = part;
      else this.#failure = "changed";
    } else if (this.#readBytes > this.#messageBytesMax) {
      this.#failure = "too large";
    } else if (isLast) {
      this.#measuredBytes = this.#readBytes;
      this.#rewind();
    }
  }

  #rewind(): void {
    this.#partSub = 0;
    this.#nextSub = 0;
    this.#readBytes = 0;
    this.#events = undefined;
  }
}
