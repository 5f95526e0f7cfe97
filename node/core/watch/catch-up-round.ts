// Serves many unsynced (lagging) watchers with one read of history. Each watcher gets its matching events, as long as
// its stream has budget left.

import type { EventChain } from "./event-chain.ts";
import { type RevisionEvents, SharedEvent, type WatchHistory } from "./watch-event.ts";
import { WatchIndex } from "./watch-index.ts";
import { concatEvents, wants } from "./watch-spec.ts";
import type { Watcher } from "./watch-stream.ts";

export interface CatchUpRoundOptions {
  readonly history: WatchHistory;
  /** The most bytes of one revision that are buffered for a watcher. A larger revision is sent in parts. */
  readonly revisionBytesMax: number;
  /** The size at which a watcher's batch of events from several revisions is sent. */
  readonly batchBytesMax: number;
  readonly push: (watcher: Watcher, batch: EventChain) => void;
}

export class CatchUpRound {
  readonly #options: CatchUpRoundOptions;
  readonly #index = new WatchIndex<Watcher>();
  readonly #groups: Set<Watcher>[] = [];
  readonly watchers: readonly Watcher[];

  constructor(options: CatchUpRoundOptions, watchers: readonly Watcher[]) {
    this.#options = options;
    this.watchers = watchers;
    for (const watcher of watchers) this.#index.add(watcher);
  }

  add({ revision, events }: RevisionEvents): void {
    if (events.length === 1) this.#addSingle(revision, events);
    else this.#addSeveral(revision, events);
  }

  /** Queues the remaining events for the watcher, and returns the revision that it needs next. */
  finish(watcher: Watcher, readUntil: number): number {
    if (watcher.batch !== undefined) this.#push(watcher, watcher.batch);
    const nextRevision = watcher.queueFullRevision === 0 ? readUntil : watcher.queueFullRevision;
    watcher.queueFullRevision = 0;
    return nextRevision;
  }

  /**
   * Adds a revision with one event to the batches of the watchers that want it and have budget left. This runs for
   * every revision of a read.
   */
  #addSingle(revision: number, events: RevisionEvents["events"]): void {
    for (const source of events) {
      const event = new SharedEvent(source, this.#options.history);
      this.#index.findGroups(source.key, this.#groups);
      for (const group of this.#groups) {
        for (const watcher of group) {
          if (watcher.queueFullRevision !== 0 || !wants(watcher, event)) continue;
          if (watcher.stream.isFullWithStaged) watcher.queueFullRevision = revision;
          else this.#stage(watcher, event.encoded(watcher.hasPrevKv));
        }
      }
    }
  }

  /**
   * Adds one revision to the batches of the watchers that want it. A watcher gets either all its events or, without
   * budget, none.
   */
  #addSeveral(revision: number, events: RevisionEvents["events"]): void {
    const touched = new Map<Watcher, EventChain>();
    for (const source of events) {
      const event = new SharedEvent(source, this.#options.history);
      this.#index.findGroups(source.key, this.#groups);
      for (const group of this.#groups) {
        for (const watcher of group) {
          if (watcher.queueFullRevision !== 0 || !wants(watcher, event)) continue;
          const wanted = touched.get(watcher);
          if (wanted === undefined && watcher.stream.isFullWithStaged) {
            watcher.queueFullRevision = revision;
            continue;
          }
          const more = concatEvents(wanted, event.encoded(watcher.hasPrevKv));
          touched.set(watcher, more);
          if (more.cost <= this.#options.revisionBytesMax) continue;
          touched.delete(watcher);
          watcher.queueFullRevision = revision;
          watcher.isInLargeRevision = true;
        }
      }
    }
    for (const [watcher, wanted] of touched) {
      // The budget is checked again, because other watchers of the same stream may have added this revision meanwhile.
      if (watcher.stream.isFullWithStaged) watcher.queueFullRevision = revision;
      else this.#stage(watcher, wanted);
    }
  }

  #stage(watcher: Watcher, events: EventChain): void {
    const batch = concatEvents(watcher.batch, events);
    watcher.batch = batch;
    watcher.stream.stagedBytes += events.cost;
    if (batch.cost >= this.#options.batchBytesMax) this.#push(watcher, batch);
  }

  #push(watcher: Watcher, batch: EventChain): void {
    watcher.stream.stagedBytes -= batch.cost;
    this.#options.push(watcher, batch);
  }
}
