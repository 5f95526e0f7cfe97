// The lagging (unsynced) watchers, grouped by stream. A slow consumer may have 100,000 of them, and every catch-up
// round searches for watchers that can make progress, so it must be able to skip such a stream in one step.

import type { Watcher, WatchStream } from "./watch-stream.ts";

export class LaggingWatchers {
  /** The unsynced watchers of each stream. Both the map and the sets are in serving order, and no set is empty. */
  readonly #streams = new Map<WatchStream, Set<Watcher>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  has(watcher: Watcher): boolean {
    return this.#streams.get(watcher.stream)?.has(watcher) === true;
  }

  /** Appends a watcher that is not in the set yet, and moves its stream to the end of the order. */
  add(watcher: Watcher): void {
    const { stream } = watcher;
    const watchers = this.#streams.get(stream) ?? new Set();
    watchers.add(watcher);
    this.#streams.delete(stream);
    this.#streams.set(stream, watchers);
    this.#size++;
  }

  delete(watcher: Watcher): void {
    const watchers = this.#streams.get(watcher.stream);
    if (watchers?.delete(watcher) !== true) return;
    this.#size--;
    if (watchers.size === 0) this.#streams.delete(watcher.stream);
  }

  of(stream: WatchStream): Iterable<Watcher> {
    return this.#streams.get(stream) ?? [];
  }

  *[Symbol.iterator](): Generator<Watcher> {
    for (const watchers of this.#streams.values()) yield* watchers;
  }

  /** Yields the watchers that can make progress: their streams are writable, and they are not reading a large revision. */
  *ready(): Generator<Watcher> {
    for (const [stream, watchers] of this.#streams) {
      if (!stream.isWritable) continue;
      for (const watcher of watchers) if (!watcher.isInLargeRevision) yield watcher;
    }
  }
}
