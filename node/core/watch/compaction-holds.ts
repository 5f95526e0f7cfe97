// Delays the removals of a compaction for streams that are receiving a large revision.
//
// etcd keeps the events of a synced watcher in memory, so a compaction cannot remove them. Here the watchers of a large
// revision read it from history, and the other watchers of their streams fall behind meanwhile. So such a stream is
// protected until it has caught up: a compaction takes effect for all other requests immediately, but the records that
// the stream still needs are removed later. The delay has two limits, so that no client can starve compaction.

import type { LaggingWatchers } from "./lagging-watchers.ts";
import type { WatchHistory } from "./watch-event.ts";
import type { WatchHubOptions } from "./watch-hub-options.ts";
import type { WatchStream } from "./watch-stream.ts";

interface ProtectedStream {
  /** The stream's `consumedCount` at the last tick. */
  consumedCount: number;
  /** How long the consumer has had queued responses without reading any. */
  idleMs: number;
  /** The pin on the history that the stream needs. It is set only while a compaction waits for the stream. */
  hold: HistoryPin | undefined;
}

interface HistoryPin {
  /** The oldest revision that this hold keeps readable. */
  readonly revision: number;
  readonly release: () => void;
  heldMs: number;
}

type HoldLimits = Pick<WatchHubOptions, "holdIdleMsMax" | "holdMsMax">;

/** The most time that one tick counts. A longer gap means that the member stalled, which is not its clients' fault. */
const tickGapMsMax = 1_000;

export class CompactionHolds {
  readonly #history: WatchHistory;
  readonly #lagging: LaggingWatchers;
  readonly #limits: HoldLimits;
  readonly #streams = new Map<WatchStream, ProtectedStream>();
  #lastTickMs: number | undefined;

  constructor(history: WatchHistory, lagging: LaggingWatchers, limits: HoldLimits) {
    this.#history = history;
    this.#lagging = lagging;
    this.#limits = limits;
  }

  /** Makes later compactions keep the history that the stream needs, until the stream has caught up. */
  protect(stream: WatchStream): void {
    this.#streams.getOrInsert(stream, { consumedCount: stream.consumedCount, idleMs: 0, hold: undefined });
  }

  /** Returns the revision from which the watchers of the stream can read history. */
  readableFrom(stream: WatchStream): number {
    return this.#streams.get(stream)?.hold?.revision ?? this.#history.compactRevision();
  }

  /**
   * Pins the history that protected streams need. It must be called before the compaction has removed anything. A new
   * hold is never below the previous compact revision, so overlapping holds cannot delay one compaction forever.
   * `onDropped` is called after a stream has lost its hold to a compaction that needs the space.
   */
  compacted(previousCompactRevision: number, onDropped: () => void): void {
    for (const [stream, protection] of this.#streams) {
      if (protection.hold !== undefined || protection.idleMs >= this.#limits.holdIdleMsMax) continue;
      const revision = Math.max(previousCompactRevision, this.#oldestNeeded(stream));
      if (revision >= this.#history.compactRevision()) continue;
      const release = this.#history.hold(revision, (demand) => {
        if (demand === "wanted") return;
        this.drop(stream);
        onDropped();
      });
      protection.hold = { revision, release, heldMs: 0 };
    }
  }

  /** Releases the holds that are no longer needed or have expired. Returns true if one has expired. */
  tick(nowMs: number): boolean {
    const elapsedMs = Math.min(nowMs - (this.#lastTickMs ?? nowMs), tickGapMsMax);
    this.#lastTickMs = nowMs;
    let hasExpired = false;
    for (const [stream, protection] of this.#streams) {
      const isIdle = stream.isReadable && stream.consumedCount === protection.consumedCount;
      protection.idleMs = isIdle ? protection.idleMs + elapsedMs : 0;
      protection.consumedCount = stream.consumedCount;
      const { hold } = protection;
      if (stream.laggingCount === 0 && !stream.isFull) this.drop(stream);
      else if (hold === undefined) continue;
      else if (this.#oldestNeeded(stream) >= this.#history.compactRevision()) {
        hold.release();
        protection.hold = undefined;
      } else {
        hold.heldMs += elapsedMs;
        if (protection.idleMs < this.#limits.holdIdleMsMax && hold.heldMs < this.#limits.holdMsMax) continue;
        this.drop(stream);
        hasExpired = true;
      }
    }
    return hasExpired;
  }

  /** Stops delaying compactions for a stream, and releases any history that it has pinned. */
  drop(stream: WatchStream): void {
    this.#streams.get(stream)?.hold?.release();
    this.#streams.delete(stream);
  }

  /** Returns the oldest revision that the stream needs. A watcher with prev_kv also needs `nextRevision - 1`. */
  #oldestNeeded(stream: WatchStream): number {
    let oldest = Number.POSITIVE_INFINITY;
    for (const { nextRevision, hasPrevKv } of this.#lagging.of(stream)) {
      oldest = Math.min(oldest, hasPrevKv ? nextRevision - 1 : nextRevision);
    }
    return oldest;
  }
}
