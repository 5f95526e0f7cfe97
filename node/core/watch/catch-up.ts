// Brings lagging watchers (etcd's unsynced watchers) up to date from history, in bounded rounds. A watcher lags when it
// starts at a past revision, when its stream's consumer is slow, or when the store was replaced. If a compaction
// removes events that a watcher still needs, its watch is canceled with the compact revision, unless it is behind only
// because of a large revision (compaction-holds.ts). It is tested through the hub.

import { assert } from "../../lib/assert.ts";
import { CatchUpRound, type CatchUpRoundOptions } from "./catch-up-round.ts";
import { CompactionHolds } from "./compaction-holds.ts";
import type { EventChain } from "./event-chain.ts";
import { LaggingWatchers } from "./lagging-watchers.ts";
import { LargeRevisions } from "./large-revisions.ts";
import type { WatchHistory } from "./watch-event.ts";
import type { WatchHubOptions } from "./watch-hub-options.ts";
import { responseOverheadBytes } from "./watch-response.ts";
import type { Watcher } from "./watch-stream.ts";

export interface CatchUpPorts {
  readonly history: WatchHistory;
  readonly onSyncWanted: () => void;
  /** Returns the last revision that the store reported to the watch hub. */
  readonly revision: () => number;
  readonly push: (watcher: Watcher, batch: EventChain) => void;
  /** Cancels a watch with the compact revision. */
  readonly cancelCompacted: (watcher: Watcher) => void;
  readonly cancelTooLarge: (watcher: Watcher) => void;
}

/** The most events of one revision that are buffered for a watcher, as a multiple of `roundEventsMax`. */
const eventBufferFactor = 25;

export class CatchUp {
  readonly #ports: CatchUpPorts;
  readonly #options: WatchHubOptions;
  readonly #lagging = new LaggingWatchers();
  /** The last compact revision that was handled by canceling the watchers below it. */
  #handledCompaction: number;
  #isSyncWanted = false;
  readonly holds: CompactionHolds;
  readonly largeRevisions: LargeRevisions;
  readonly #roundOptions: CatchUpRoundOptions;

  constructor(ports: CatchUpPorts, options: WatchHubOptions) {
    this.#ports = ports;
    this.#options = options;
    this.#handledCompaction = ports.history.compactRevision();
    const { roundEventsMax, batchBytesMax, revisionBytesMax, fragmentBytesMax, messageBytesMax } =
      this.#options;
    const partBytesMax = Math.min(batchBytesMax, fragmentBytesMax - responseOverheadBytes);
    this.#roundOptions = {
      history: ports.history,
      revisionBytesMax,
      batchBytesMax,
      push: ports.push,
    };
    this.holds = new CompactionHolds(ports.history, this.#lagging, this.#options);
    this.largeRevisions = new LargeRevisions({
      history: ports.history,
      partLimits: { recordsMax: roundEventsMax, bytesMax: partBytesMax },
      bufferLimits: { eventsMax: eventBufferFactor * roundEventsMax, bytesMax: revisionBytesMax },
      messageBytesMax,
      holds: this.holds,
      isLagging: (watcher) => this.#lagging.has(watcher),
      deliver: (watcher, revision, events) => {
        if (events !== undefined) this.#ports.push(watcher, events);
        this.resumeAfter(watcher, revision);
      },
      beginParts: (watcher, revision) => this.markLagging(watcher, revision),
      fail: (watcher, failure) =>
        failure === "changed" ? this.#ports.cancelCompacted(watcher) : this.#ports.cancelTooLarge(watcher),
    });
  }

  get laggingCount(): number {
    return this.#lagging.size;
  }

  get lagging(): Iterable<Watcher> {
    return this.#lagging;
  }

  /** True if calling `step` again would make progress. */
  get hasWork(): boolean {
    return this.largeRevisions.hasWork || this.#nextReady() !== undefined;
  }

  /** Does one bounded round of catching up. */
  runRound(): void {
    this.#isSyncWanted = false;
    if (this.#ports.history.compactRevision() !== this.#handledCompaction) this.cancelAllCompacted();
    this.largeRevisions.stepPass();
    const first = this.#nextReady();
    if (first !== undefined) this.#catchUpFrom(first.nextRevision);
    this.largeRevisions.fillReader();
  }

  /** Cancels the watchers whose next revision was compacted, except on streams for which CompactionHolds keeps history. */
  compacted(): void {
    this.holds.compacted(this.#handledCompaction, () => this.cancelAllCompacted());
    this.cancelAllCompacted();
  }

  /** Reads one batch of history from `fromRevision` on, and serves the unsynced watchers whose next revision is in it. */
  #catchUpFrom(fromRevision: number): void {
    const { revisions, nextRevision, largeRevision } = this.#ports.history.readEvents(fromRevision, {
      revisionsMax: this.#options.roundRevisionsMax,
      bytesMax: this.#options.roundBytesMax,
      eventsMax: this.#options.roundEventsMax,
    });
    if (largeRevision !== undefined) {
      this.#startLargePass(fromRevision, largeRevision);
      return;
    }
    assert(nextRevision > fromRevision, "a read of the history made no progress", {
      fromRevision,
      nextRevision,
    });
    const chosen: Watcher[] = [];
    for (const watcher of this.#lagging.ready()) {
      const isInRead = fromRevision <= watcher.nextRevision && watcher.nextRevision < nextRevision;
      if (isInRead) chosen.push(watcher);
      if (chosen.length === this.#options.roundWatchersMax) break;
    }
    const round = new CatchUpRound(this.#roundOptions, chosen);
    for (const one of revisions) round.add(one);
    for (const watcher of chosen) this.#resumeAt(watcher, round.finish(watcher, nextRevision));
  }

  #resumeAt(watcher: Watcher, nextRevision: number): void {
    if (watcher.isInLargeRevision) {
      this.largeRevisions.readInParts(watcher, nextRevision);
      return;
    }
    this.markSynced(watcher, nextRevision);
    if (nextRevision <= this.#ports.revision()) this.markLagging(watcher, nextRevision);
  }

  /**
   * Starts to deliver a large revision to all watchers that need it next. No revision between `fromRevision` and the
   * large revision has events.
   */
  #startLargePass(fromRevision: number, revision: number): void {
    if (this.largeRevisions.hasPass) return;
    const watchers = new Set<Watcher>();
    for (const watcher of this.#lagging.ready()) {
      const isNext = fromRevision <= watcher.nextRevision && watcher.nextRevision <= revision;
      if (isNext) watchers.add(watcher);
    }
    this.largeRevisions.begin(revision, watchers);
  }

  /** Resumes a watcher that has received all events up to and including the revision. */
  resumeAfter(watcher: Watcher, revision: number): void {
    watcher.isInLargeRevision = false;
    this.markSynced(watcher, revision + 1);
    if (revision < this.#ports.revision()) this.markLagging(watcher, revision + 1);
  }

  markLagging(watcher: Watcher, nextRevision: number): void {
    watcher.nextRevision = nextRevision;
    watcher.firstSubRevision = 0;
    if (watcher.isSynced) {
      watcher.isSynced = false;
      watcher.stream.laggingCount++;
      this.#lagging.add(watcher);
    }
    if (watcher.stream.isWritable) this.wantSync();
  }

  markSynced(watcher: Watcher, nextRevision: number): void {
    watcher.nextRevision = nextRevision;
    if (watcher.isSynced) return;
    watcher.isSynced = true;
    watcher.stream.onSynced();
    this.#lagging.delete(watcher);
    if (this.#lagging.size === 0) this.largeRevisions.forget();
  }

  cancelAllCompacted(): void {
    this.#handledCompaction = this.#ports.history.compactRevision();
    for (const watcher of this.#lagging) {
      if (watcher.nextRevision < this.holds.readableFrom(watcher.stream))
        this.#ports.cancelCompacted(watcher);
    }
  }

  #nextReady(): Watcher | undefined {
    for (const watcher of this.#lagging.ready()) return watcher;
    return undefined;
  }

  wantSync(): void {
    if (this.#isSyncWanted) return;
    this.#isSyncWanted = true;
    this.#ports.onSyncWanted();
  }
}
