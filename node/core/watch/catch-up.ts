// Brings lagging watchers (etcd's unsynced watchers) up to date from history, in bounded rounds. A watcher lags when it
// starts at a past revision, when its stream's consumer is slow, or when the store was replaced. If a compaction
// removes events that a watcher still needs, its watch is canceled with the compact revision, unless it is behind only
// because of a large revision (compaction-holds.ts). It is tested through the hub.

import { assert } from "../../lib/assert.ts";
import { CatchUpRound, type CatchUpRoundParts } from "./catch-up-round.ts";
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
  /** The last revision that was reported to the hub. */
  readonly revision: () => number;
  readonly push: (watcher: Watcher, batch: EventChain) => void;
  /** Cancels a watch with the compact revision. */
  readonly cancelCompacted: (watcher: Watcher) => void;
  readonly cancelTooLarge: (watcher: Watcher) => void;
}

/** One revision's events are buffered for a watcher up to this multiple of `roundEventsMax`. */
const bufferedRoundsMax = 25;

export class CatchUp {
  readonly #ports: CatchUpPorts;
  readonly #options: WatchHubOptions;
  readonly #lagging = new LaggingWatchers();
  /** The last compact revision for which the compacted watchers were canceled. */
  #canceledUpTo: number;
  #isSyncWanted = false;
  readonly holds: CompactionHolds;
  readonly large: LargeRevisions;
  readonly #roundParts: CatchUpRoundParts;

  constructor(ports: CatchUpPorts, options: WatchHubOptions) {
    this.#ports = ports;
    this.#options = options;
    this.#canceledUpTo = ports.history.compactRevision();
    const { roundEventsMax, batchBytesMax, revisionBytesMax, fragmentBytesMax, messageBytesMax } =
      this.#options;
    const partBytesMax = Math.min(batchBytesMax, fragmentBytesMax - responseOverheadBytes);
    this.#roundParts = {
      history: ports.history,
      revisionBytesMax,
      batchBytesMax,
      push: ports.push,
    };
    this.holds = new CompactionHolds(ports.history, this.#lagging, this.#options);
    this.large = new LargeRevisions({
      history: ports.history,
      partLimits: { recordsMax: roundEventsMax, bytesMax: partBytesMax },
      bufferLimits: { eventsMax: bufferedRoundsMax * roundEventsMax, bytesMax: revisionBytesMax },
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

  /** True when another `step` would have work. */
  get hasWork(): boolean {
    return this.large.hasWork || this.#nextReady() !== undefined;
  }

  /** Does one bounded round of catching up. */
  step(): void {
    this.#isSyncWanted = false;
    if (this.#ports.history.compactRevision() !== this.#canceledUpTo) this.cancelAllCompacted();
    this.large.stepPass();
    const first = this.#nextReady();
    if (first !== undefined) this.#catchUpFrom(first.nextRevision);
    this.large.fillReader();
  }

  /** Cancels the watchers whose next revision was compacted, unless a compaction hold protects their stream. */
  compacted(): void {
    this.holds.compacted(this.#canceledUpTo);
    this.cancelAllCompacted();
  }

  /** Reads history once from `fromRevision` on, and serves the lagging watchers whose next revision is in that read. */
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
    const round = new CatchUpRound(this.#roundParts, chosen);
    for (const one of revisions) round.add(one);
    for (const watcher of chosen) this.#resumeAt(watcher, round.finish(watcher, nextRevision));
  }

  #resumeAt(watcher: Watcher, nextRevision: number): void {
    if (watcher.isReadingLarge) {
      this.large.readInParts(watcher, nextRevision);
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
    if (this.large.hasPass) return;
    const watchers = new Set<Watcher>();
    for (const watcher of this.#lagging.ready()) {
      const isNext = fromRevision <= watcher.nextRevision && watcher.nextRevision <= revision;
      if (isNext) watchers.add(watcher);
    }
    this.large.begin(revision, watchers);
  }

  /** Resumes a watcher that has received all events up to and including the revision. */
  resumeAfter(watcher: Watcher, revision: number): void {
    watcher.isReadingLarge = false;
    this.markSynced(watcher, revision + 1);
    if (revision < this.#ports.revision()) this.markLagging(watcher, revision + 1);
  }

  markLagging(watcher: Watcher, nextRevision: number): void {
    watcher.nextRevision = nextRevision;
    watcher.firstSub = 0;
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
    watcher.stream.laggingCount--;
    this.#lagging.delete(watcher);
    if (this.#lagging.size === 0) this.large.forget();
  }

  cancelAllCompacted(): void {
    this.#canceledUpTo = this.#ports.history.compactRevision();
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
