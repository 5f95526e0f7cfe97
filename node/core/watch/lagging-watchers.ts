// The lagging watchers, by their streams. A slow consumer may leave a hundred thousand of them behind, and every round of
// catching up looks for those that can go on, so it must pass over such a stream in one step.

import type { Watcher, WatchStream } from "./watch-stream.ts";

export class LaggingWatchers {
  /** Streams and watchers are in the order in which they are served. No set is empty. */
  readonly #streams = new Map<WatchStream, Set<Watcher>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  has(watcher: Watcher): boolean {
    return this.#streams.get(watcher.stream)?.has(watcher) === true;
  }

  /** Adds a watcher that is not among them, at the end, and its stream goes to the end, too. */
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

  /** The watchers that can go on now: their streams have room, and no large revision is read for them. */
  *ready(): Generator<Watcher> {
    for (const [stream, watchers] of this.#streams) {
      if (!stream.isWritable) continue;
      for (const watcher of watchers) if (!watcher.isTaken) yield watcher;
    }
  }
}
