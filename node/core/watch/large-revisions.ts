// Delivers revisions that are too large to be kept in memory, in two steps that both run in slices. First, a
// RevisionPass reads the revision once for all watchers that need it next. Then each watcher that matches a large part
// of it gets its own RevisionReader. Watchers that match the same events share the parts that are read.

import type { CompactionHolds } from "./compaction-holds.ts";
import type { EventChain } from "./event-chain.ts";
import { type BufferLimits, RevisionPass } from "./revision-pass.ts";
import { type PartLimits, type ReadFailure, type ReadPart, RevisionReader } from "./revision-reader.ts";
import type { WatchHistory } from "./watch-event.ts";
import type { Watcher } from "./watch-stream.ts";

export interface LargeRevisionsParts {
  readonly history: WatchHistory;
  readonly partLimits: PartLimits;
  readonly bufferLimits: BufferLimits;
  readonly messageBytesMax: number;
  readonly holds: CompactionHolds;
  readonly isLagging: (watcher: Watcher) => boolean;
  /** Sends the events to the watcher, which then has everything up to the revision. */
  readonly deliver: (watcher: Watcher, revision: number, events: EventChain | undefined) => void;
  /** Marks the watcher as lagging until the consumer has read all parts of the revision. */
  readonly beginParts: (watcher: Watcher, revision: number) => void;
  /** Cancels the watch. */
  readonly fail: (watcher: Watcher, failure: ReadFailure) => void;
}

/** This many recently read parts are cached for watchers that are slightly behind the others. */
const recentPartsMax = 4;
/** The maximum number of consumers that get a cached part in one step, since each of them sends it immediately. */
const sharesPerStepMax = 16;

export class LargeRevisions {
  readonly #parts: LargeRevisionsParts;
  /** The current pass; there is at most one. */
  #pass: RevisionPass | undefined;
  /** The readers whose consumer waits for the next part. */
  readonly #readers = new Map<RevisionReader, Watcher>();
  #recent: readonly ReadPart[] = [];

  constructor(parts: LargeRevisionsParts) {
    this.#parts = parts;
  }

  get hasWork(): boolean {
    return this.#pass !== undefined || this.#readers.size > 0;
  }

  /** Starts a pass for all watchers that need the revision next. There must be no other pass. */
  begin(revision: number, watchers: ReadonlySet<Watcher>): void {
    for (const { stream } of watchers) this.#parts.holds.protect(stream);
    this.#pass = new RevisionPass(this.#parts.history, { revision, watchers }, this.#parts.bufferLimits);
  }

  get hasPass(): boolean {
    return this.#pass !== undefined;
  }

  /** Sends the revision to the watcher in parts, as the consumer takes them. */
  readInParts(watcher: Watcher, revision: number): void {
    const { history, holds, beginParts } = this.#parts;
    holds.protect(watcher.stream);
    beginParts(watcher, revision);
    watcher.batch = undefined;
    watcher.isReadingLarge = true;
    const messageBytesMax = watcher.isFragmenting ? undefined : this.#parts.messageBytesMax;
    watcher.stream.pushReader(watcher, new RevisionReader(history, watcher, { revision, messageBytesMax }));
  }

  /** Records that the consumer waits for the next part. */
  want(reader: RevisionReader, watcher: Watcher): void {
    this.#readers.set(reader, watcher);
  }

  stepPass(): void {
    const pass = this.#pass;
    if (pass === undefined) return;
    const { partLimits, isLagging, deliver } = this.#parts;
    // A compaction may have canceled all watchers of the pass, and removed its events.
    const isWanted = some(pass.watchers, isLagging);
    if (isWanted && !pass.step(partLimits)) return;
    this.#pass = undefined;
    for (const [watcher, events] of pass.results()) {
      // A watcher that needs another pass stays lagging, and joins the next pass once its stream is writable.
      if (!isLagging(watcher) || events === "later") continue;
      if (events === "parts") this.readInParts(watcher, pass.revision);
      else deliver(watcher, pass.revision, events);
    }
  }

  /**
   * Gives cached parts to the consumers that wait for them. If there are none, it reads one slice for the consumer that
   * has waited longest.
   */
  fillReader(): void {
    if (this.#shareRecent()) return;
    for (const [reader, watcher] of this.#readers) {
      const part = reader.fill(this.#parts.partLimits);
      // Other consumers may want the same part, so it is read to its end first.
      if (part === undefined) return;
      this.#recent = [part, ...this.#recent.slice(0, recentPartsMax - 1)];
      this.#advance(reader, watcher);
      return;
    }
  }

  /** Drops the cached parts, because no watcher is lagging. */
  forget(): void {
    this.#recent = [];
  }

  /**
   * Gives cached parts to waiting consumers. Returns false if none was waiting for a cached part; all remaining readers
   * can then read from history.
   */
  #shareRecent(): boolean {
    const { isLagging, holds } = this.#parts;
    let left = sharesPerStepMax;
    for (const [reader, watcher] of this.#readers) {
      // If the watch was canceled, the cancel response has already woken the consumer.
      if (!isLagging(watcher)) {
        this.#readers.delete(reader);
        continue;
      }
      if (reader.revision <= holds.readableFrom(watcher.stream)) reader.dropPrevKv();
      if (!this.#recent.some((part) => reader.share(part))) continue;
      this.#advance(reader, watcher);
      if (--left === 0) break;
    }
    return left < sharesPerStepMax;
  }

  /** Continues after a reader got a part. A reader that is still measuring goes to the back of the queue. */
  #advance(reader: RevisionReader, watcher: Watcher): void {
    this.#readers.delete(reader);
    if (reader.failure !== undefined) this.#parts.fail(watcher, reader.failure);
    else if (reader.isReady) watcher.stream.partReady();
    else this.#readers.set(reader, watcher);
  }
}

function some<T>(items: Iterable<T>, test: (item: T) => boolean): boolean {
  for (const item of items) if (test(item)) return true;
  return false;
}
