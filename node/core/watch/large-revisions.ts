// Delivers revisions that are too large to be kept in memory, in two steps that both run in slices. First, a
// RevisionPass reads the revision once for all watchers that need it next. Then each watcher that matches a large part
// of it gets its own RevisionReader. Watchers that match the same events share the parts that are read.

import type { SliceLimits } from "../../lib/job.ts";
import type { CompactionHolds } from "./compaction-holds.ts";
import type { EventChain } from "./event-chain.ts";
import { type BufferLimits, RevisionPass } from "./revision-pass.ts";
import { type ReadFailure, type ReadPart, RevisionReader } from "./revision-reader.ts";
import type { WatchHistory } from "./watch-event.ts";
import type { Watcher } from "./watch-stream.ts";

export interface LargeRevisionsOptions {
  readonly history: WatchHistory;
  /** The limits of one read from history. `bytesMax` also limits a part's size, unless the part has a single event. */
  readonly partLimits: SliceLimits;
  readonly bufferLimits: BufferLimits;
  readonly messageBytesMax: number;
  readonly holds: CompactionHolds;
  readonly isLagging: (watcher: Watcher) => boolean;
  /** Sends the events to the watcher, and marks it as caught up to and including `revision`. */
  readonly deliver: (watcher: Watcher, revision: number, events: EventChain | undefined) => void;
  /** Marks the watcher as lagging until the consumer has read all parts of the revision. */
  readonly beginParts: (watcher: Watcher, revision: number) => void;
  /** Cancels the watch. */
  readonly fail: (watcher: Watcher, failure: ReadFailure) => void;
}

/** The number of recently read parts of a large revision that are cached for watchers that are slightly behind. */
const cachedPartsMax = 4;
/** The most watchers that get a cached part in one step. It is limited because each stream sends it immediately. */
const watchersPerStepMax = 16;

export class LargeRevisions {
  readonly #options: LargeRevisionsOptions;
  /** The running scan of a large revision. At most one scan runs at a time. */
  #pass: RevisionPass | undefined;
  /** The readers whose watch stream is waiting for the next part of a large revision. */
  readonly #readers = new Map<RevisionReader, Watcher>();
  #cachedParts: readonly ReadPart[] = [];

  constructor(options: LargeRevisionsOptions) {
    this.#options = options;
  }

  get hasWork(): boolean {
    return this.#pass !== undefined || this.#readers.size > 0;
  }

  /** Starts scanning a large revision for all watchers that need it next. No other scan may be running. */
  begin(revision: number, watchers: ReadonlySet<Watcher>): void {
    for (const { stream } of watchers) this.#options.holds.protect(stream);
    this.#pass = new RevisionPass(this.#options.history, { revision, watchers }, this.#options.bufferLimits);
  }

  get hasPass(): boolean {
    return this.#pass !== undefined;
  }

  /** Sends a large revision to the watcher in parts, each of which is read when the client is ready for it. */
  readInParts(watcher: Watcher, revision: number): void {
    const { history, holds, beginParts } = this.#options;
    holds.protect(watcher.stream);
    beginParts(watcher, revision);
    watcher.batch = undefined;
    watcher.isInLargeRevision = true;
    const messageBytesMax = watcher.isFragmenting ? undefined : this.#options.messageBytesMax;
    watcher.stream.pushReader(watcher, new RevisionReader(history, watcher, { revision, messageBytesMax }));
  }

  /** Records that the watcher's stream is waiting for the reader's next part. */
  want(reader: RevisionReader, watcher: Watcher): void {
    this.#readers.set(reader, watcher);
  }

  stepPass(): void {
    const pass = this.#pass;
    if (pass === undefined) return;
    const { partLimits, isLagging, deliver } = this.#options;
    // A compaction may have canceled all watchers of this scan, and removed the revision's events.
    const isWanted = some(pass.watchers, isLagging);
    if (isWanted && !pass.step(partLimits)) return;
    this.#pass = undefined;
    for (const [watcher, events] of pass.results()) {
      // A watcher that was deferred stays unsynced, and joins the next scan once its stream is writable.
      if (!isLagging(watcher) || events === "later") continue;
      if (events === "parts") this.readInParts(watcher, pass.revision);
      else deliver(watcher, pass.revision, events);
    }
  }

  /**
   * Gives cached parts to the streams that wait for them. If no stream can use a cached part, it reads one batch from
   * history for the stream that has waited longest.
   */
  fillReader(): void {
    if (this.#shareCachedParts()) return;
    for (const [reader, watcher] of this.#readers) {
      const part = reader.fill(this.#options.partLimits);
      // The part is incomplete. This reader stays first in the queue, because other streams may want the same part.
      if (part === undefined) return;
      this.#cachedParts = [part, ...this.#cachedParts.slice(0, cachedPartsMax - 1)];
      this.#advance(reader, watcher);
      return;
    }
  }

  /** Drops the cached parts. Called when no watcher is unsynced any more. */
  forget(): void {
    this.#cachedParts = [];
  }

  /**
   * Gives cached parts to waiting consumers. Returns false if none was waiting for a cached part; all remaining readers
   * can then read from history.
   */
  #shareCachedParts(): boolean {
    const { isLagging, holds } = this.#options;
    let left = watchersPerStepMax;
    for (const [reader, watcher] of this.#readers) {
      // If the watch was canceled, the cancel response has already woken the consumer.
      if (!isLagging(watcher)) {
        this.#readers.delete(reader);
        continue;
      }
      if (reader.revision <= holds.readableFrom(watcher.stream)) reader.dropPrevKv();
      if (!this.#cachedParts.some((part) => reader.share(part))) continue;
      this.#advance(reader, watcher);
      if (--left === 0) break;
    }
    return left < watchersPerStepMax;
  }

  /** Continues after a reader got a part. A reader that is still computing the message size is queued again. */
  #advance(reader: RevisionReader, watcher: Watcher): void {
    this.#readers.delete(reader);
    if (reader.failure !== undefined) this.#options.fail(watcher, reader.failure);
    else if (reader.isReady) watcher.stream.partReady();
    else this.#readers.set(reader, watcher);
  }
}

function some<T>(items: Iterable<T>, test: (item: T) => boolean): boolean {
  for (const item of items) if (test(item)) return true;
  return false;
}
