// Tracks a revision that is being written and has too many events to buffer until it is published. It only records
// which watchers watch the changed keys. They will read the events from history.

import type { WatchEvent } from "./watch-event.ts";
import type { WatchIndex } from "./watch-index.ts";
import type { Watcher, WatchStream } from "./watch-stream.ts";

export class UnbufferedRevision {
  readonly #index: WatchIndex<Watcher>;
  /** The groups of watchers of the changed keys. */
  readonly #groups = new Set<ReadonlySet<Watcher>>();
  /** Watchers that were created after the revision's first changes, and so may be missing from `#groups`. */
  readonly #lateWatchers: Watcher[] = [];
  readonly #scratchGroups: Set<Watcher>[] = [];
  #affectsAllKeys = false;

  constructor(index: WatchIndex<Watcher>) {
    this.#index = index;
  }

  touch(events: readonly WatchEvent[]): void {
    if (this.#index.isEmpty) return;
    for (const { key } of events) {
      this.#index.findGroups(key, this.#scratchGroups);
      for (const group of this.#scratchGroups) this.#groups.add(group);
    }
  }

  /** Treats every key as changed, for when the changed keys are unknown. */
  touchAll(): void {
    this.#affectsAllKeys = true;
  }

  /** Adds a watcher that was created while the revision is being written. */
  join(watcher: Watcher): void {
    this.#lateWatchers.push(watcher);
  }

  /** Yields the watchers that may match some of the events. The result can include duplicates and canceled watchers. */
  *watchers(streams: Iterable<WatchStream>): Generator<Watcher> {
    if (this.#affectsAllKeys) for (const stream of streams) yield* stream.watchers.values();
    for (const group of this.#groups) yield* group;
    yield* this.#lateWatchers;
  }
}
