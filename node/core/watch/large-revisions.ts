// Delivers revisions that are too large to be kept in memory. There are two steps, both in slices. First, a pass reads
// the revision once for all watchers that need it next. Then each watcher that wants a large part of it gets a reading
// of its own. Those that want the same events share the parts that are read for one of them.

import type { CompactionHolds } from "./compaction-holds.ts";
import type { EventChain } from "./event-chain.ts";
import { RevisionPass, type WholeLimits } from "./revision-pass.ts";
import { type PartLimits, type ReadingFailure, type ReadPart, RevisionReading } from "./revision-reading.ts";
import type { WatchHistory } from "./watch-event.ts";
import type { Watcher } from "./watch-stream.ts";

export interface LargeRevisionsParts {
  readonly history: WatchHistory;
  readonly partLimits: PartLimits;
  readonly wholeLimits: WholeLimits;
  readonly messageBytesMax: number;
  readonly holds: CompactionHolds;
  readonly isLagging: (watcher: Watcher) => boolean;
  /** Sends the events to the watcher, which then has everything up to the revision. */
  readonly deliver: (watcher: Watcher, revision: number, events: EventChain | undefined) => void;
  /** Marks the watcher as lagging until all parts of the revision were taken. */
  readonly beginParts: (watcher: Watcher, revision: number) => void;
  /** Cancels the watch. */
  readonly fail: (watcher: Watcher, failure: ReadingFailure) => void;
}

/** So many parts that were read last are kept for watchers that are a little behind the others. */
const recentPartsMax = 4;
/** The most consumers that one step gives a part to, since each of them sends it at once. */
const sharedAtOnce = 16;

export class LargeRevisions {
  readonly #parts: LargeRevisionsParts;
  /** The current pass; there is at most one. */
  #pass: RevisionPass | undefined;
  /** The readings for whose next part a consumer waits. */
  readonly #readings = new Map<RevisionReading, Watcher>();
  #recent: readonly ReadPart[] = [];

  constructor(parts: LargeRevisionsParts) {
    this.#parts = parts;
  }

  get hasWork(): boolean {
    return this.#pass !== undefined || this.#readings.size > 0;
  }

  /** Starts a pass for all watchers that need the revision next. There must be no other pass. */
  begin(revision: number, watchers: ReadonlySet<Watcher>): void {
    for (const { stream } of watchers) this.#parts.holds.protect(stream);
    this.#pass = new RevisionPass(this.#parts.history, { revision, watchers }, this.#parts.wholeLimits);
  }

  get isPassing(): boolean {
    return this.#pass !== undefined;
  }

  /** Sends the revision to the watcher in parts, as the consumer takes them. */
  readInParts(watcher: Watcher, revision: number): void {
    const { history, holds, beginParts } = this.#parts;
    holds.protect(watcher.stream);
    beginParts(watcher, revision);
    watcher.batch = undefined;
    watcher.isTaken = true;
    const messageBytesMax = watcher.isFragmenting ? undefined : this.#parts.messageBytesMax;
    watcher.stream.pushReading(watcher, new RevisionReading(history, watcher, { revision, messageBytesMax }));
  }

  /** Notes that the consumer waits for the next part. */
  want(reading: RevisionReading, watcher: Watcher): void {
    this.#readings.set(reading, watcher);
  }

  stepPass(): void {
    const pass = this.#pass;
    if (pass === undefined) return;
    const { partLimits, isLagging, deliver } = this.#parts;
    // A compaction may have canceled all of them, and the events no longer exist.
    const isWanted = some(pass.watchers, isLagging);
    if (isWanted && !pass.step(partLimits)) return;
    this.#pass = undefined;
    for (const [watcher, events] of pass.results()) {
      // One that needs another pass still lags, and takes part in the next one when its consumer has room.
      if (!isLagging(watcher) || events === "later") continue;
      if (events === "parts") this.readInParts(watcher, pass.revision);
      else deliver(watcher, pass.revision, events);
    }
  }

  /**
   * Gives parts that were read before to consumers that wait for them. If none does, it reads one slice for the consumer
   * that has waited longest.
   */
  fillReading(): void {
    if (this.#shareRecent()) return;
    for (const [reading, watcher] of this.#readings) {
      const part = reading.fill(this.#parts.partLimits);
      // The others may want the same part, so it is read to its end first.
      if (part === undefined) return;
      this.#recent = [part, ...this.#recent.slice(0, recentPartsMax - 1)];
      this.#advance(reading, watcher);
      return;
    }
  }

  /** Releases what is only kept for watchers that lag, since none does. */
  forget(): void {
    this.#recent = [];
  }

  /**
   * Returns false when no consumer waits for one of the parts that were read last. Then all readings that are left can be
   * read from history.
   */
  #shareRecent(): boolean {
    const { isLagging, holds } = this.#parts;
    let left = sharedAtOnce;
    for (const [reading, watcher] of this.#readings) {
      // If the watch was canceled, the response that says so has woken the consumer.
      if (!isLagging(watcher)) {
        this.#readings.delete(reading);
        continue;
      }
      if (reading.revision <= holds.readableFrom(watcher.stream)) reading.dropPrevKv();
      if (!this.#recent.some((part) => reading.share(part))) continue;
      this.#advance(reading, watcher);
      if (--left === 0) break;
    }
    return left < sharedAtOnce;
  }

  /** Continues after a reading got a part. One that is still measuring waits for its next turn. */
  #advance(reading: RevisionReading, watcher: Watcher): void {
    this.#readings.delete(reading);
    if (reading.failure !== undefined) this.#parts.fail(watcher, reading.failure);
    else if (reading.isReady) watcher.stream.partReady();
    else this.#readings.set(reading, watcher);
  }
}

function some<T>(items: Iterable<T>, test: (item: T) => boolean): boolean {
  for (const item of items) if (test(item)) return true;
  return false;
}
