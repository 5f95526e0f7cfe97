// Decides when the overlay (the write buffer) is flushed to the engine. The buffer is sealed at applied index i, and
// written only after the WAL has synced every entry up to i and a HardState with commit >= i, so after a power loss the
// WAL is never behind the store. Applying continues into a new buffer meanwhile. A flush in the middle of a long entry
// stores the previous entry's index, and how many steps of the long entry are done (mvcc/unfinished.ts).

import { assert } from "../../lib/assert.ts";
import type { Timer } from "../../lib/clock.ts";
import type { Overlay } from "../mvcc/overlay/overlay.ts";
import type { Store } from "../mvcc/store.ts";
import type { AppliedPosition, AppliedState } from "./applied.ts";
import { writeDurableState } from "./durable-state.ts";
import type { Loop, ReplicaPorts, ReplicaSettings } from "./options.ts";
import type { RaftNode } from "./raft-node.ts";
import type { Snapshotter } from "./snapshot/snapshotter.ts";

type Options = ReplicaSettings & Pick<ReplicaPorts, "clock" | "wasBusy" | "metrics" | "random">;

interface Parts {
  readonly overlay: Overlay;
  readonly store: Store;
  readonly applied: AppliedPosition;
  readonly raft: Pick<RaftNode, "whenSynced">;
  readonly snapshotter: Pick<Snapshotter, "isDue" | "onFlushed">;
  readonly loop: Pick<Loop, "apply">;
}

/**
 * A flush of few changes rewrites two index pages for each of them, and the WAL has already made them durable. So a flush
 * waits for more, up to these limits. A larger flush delays the WAL's syncs, which is worth it only on a busy member, where
 * it saves CPU time, and only up to about `flushBytesMean`. The records include those that a compaction has removed.
 */
const deferrals = {
  light: { intervals: 5, writes: 64, records: 64, bytes: 256 * 1024 },
  busy: { intervals: 10, writes: 1000, records: 5000, bytes: Infinity },
} as const;

export class Flusher {
  readonly #options: Options;
  readonly #parts: Parts;
  /** The applied index that the store holds durably. */
  #durableIndex: number;
  #flushedState: AppliedState | undefined;
  #isIdle = true;
  /** The backend commits that have begun, which is after the wait for the WAL, and those that have finished. */
  #begunCount = 0;
  #finishedCount = 0;
  #isStopped = false;
  #isSuspended = false;
  #timer: Timer | undefined;
  #intervalsSinceFlush = 0;
  /** The size of the write buffer at which the next flush starts. */
  #dueBytes: number;
  #indexAtLastInterval = 0;
  #idleCallbacks: (() => void)[] = [];

  constructor(options: Options, parts: Parts) {
    this.#options = options;
    this.#parts = parts;
    this.#durableIndex = parts.applied.index;
    this.#dueBytes = this.#drawDueBytes();
  }

  /**
   * A flush slows down its member's WAL and main thread. All members apply the same entries, so with a fixed size they
   * would flush together, and every quorum would be slow.
   */
  #drawDueBytes(): number {
    const { flushBytesMean, flushBytesMax, random } = this.#options;
    if (flushBytesMean === undefined) return flushBytesMax;
    return Math.min(flushBytesMax, flushBytesMean / 2 + random.below(flushBytesMean));
  }

  start(): void {
    if (this.#isStopped) return;
    this.#timer = this.#options.clock.after(
      this.#options.flushIntervalMs,
      () => {
        if (!this.#mayDefer()) this.flushIfIdle();
        this.start();
      },
      "periodic",
    );
  }

  #mayDefer(): boolean {
    const { overlay, snapshotter, applied } = this.#parts;
    if (!this.#options.defersFlushes) return false;
    const [isBusy, index] = [this.#options.wasBusy(), applied.startedIndex];
    // When writes end, the store's size and the commit index must reach the disk soon.
    const hasNewEntries = index > this.#indexAtLastInterval;
    this.#indexAtLastInterval = index;
    const limits = isBusy ? deferrals.busy : deferrals.light;
    return (
      (isBusy || hasNewEntries) &&
      !snapshotter.isDue(index) &&
      ++this.#intervalsSinceFlush < limits.intervals &&
      overlay.activeCount("index") < limits.writes &&
      overlay.activeCount("key") < limits.records &&
      overlay.activeBytes < limits.bytes
    );
  }

  /** The applied state that the last flush wrote. Undefined before the first flush, or if it wrote part of an entry. */
  get flushedState(): AppliedState | undefined {
    return this.#flushedState;
  }

  /** True while the write buffer is full and a flush is pending. No entry may be applied until that flush finishes. */
  get isFull(): boolean {
    return !this.#isIdle && this.#parts.overlay.activeBytes >= this.#options.flushBytesMax;
  }

  /** Returns a function that says whether the backend commit that is running now, if any, has finished. */
  mark(): () => boolean {
    const count = this.#begunCount;
    return () => this.#finishedCount >= count;
  }

  /** Called after every entry, and after every slice of a long one. */
  onApplied(): void {
    if (this.#parts.overlay.activeBytes >= this.#dueBytes) this.flushIfIdle();
  }

  /**
   * Calls back once the store's file holds every change made before this call: applied entries, and records that a
   * compaction removed. Otherwise a caller that reads the file in parts could see a removal between two parts.
   */
  flushAll(done: () => void): void {
    if (!this.#isIdle) {
      this.#idleCallbacks.push(() => this.flushAll(done));
      return;
    }
    // While flushing is suspended, the unflushed changes are about to be replaced by a snapshot.
    const { overlay, applied } = this.#parts;
    const isFlushed =
      applied.index <= this.#durableIndex && overlay.activeBytes === 0 && !overlay.hasMoreToMerge;
    if (this.#isSuspended || isFlushed) {
      done();
      return;
    }
    this.#idleCallbacks.push(() => {
      if (overlay.hasMoreToMerge) this.flushAll(done);
      else done();
    });
    this.flushIfIdle();
  }

  /** Suspends flushing until `restart`, and calls back when no flush is in progress. */
  hold(done: () => void): void {
    this.#isSuspended = true;
    if (this.#isIdle) done();
    else this.#idleCallbacks.push(done);
  }

  /** Resumes flushing after the store was replaced by a snapshot whose applied index is `durableIndex`. */
  restart(durableIndex: number): void {
    assert(this.#isIdle, "no flush is under way");
    this.#durableIndex = durableIndex;
    this.#flushedState = undefined;
    this.#isSuspended = false;
  }

  /** Starts no further flush. A flush in progress still finishes. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** Starts a flush, unless one is in progress or there is nothing to write. */
  flushIfIdle(): void {
    if (!this.#isIdle || this.#isStopped || this.#isSuspended) return;
    const { clock, metrics } = this.#options;
    const { overlay, store, applied, raft, snapshotter, loop } = this.#parts;
    if (applied.index <= this.#durableIndex && overlay.activeBytes === 0 && !overlay.hasPostponed) return;
    const state = applied.state();
    this.#isIdle = false;
    this.#intervalsSinceFlush = 0;
    this.#dueBytes = this.#drawDueBytes();
    writeDurableState(overlay, state);
    store.beforeFlush();
    overlay.seal();
    const { startedIndex } = applied;
    raft.whenSynced(startedIndex, () => {
      const startedMs = clock.nowMs();
      this.#begunCount++;
      overlay.flush(() => {
        this.#finishedCount++;
        assert(state.index >= this.#durableIndex, "a flush never goes back", { index: state.index });
        metrics.backendCommitSeconds.observe((clock.nowMs() - startedMs) / 1000);
        this.#durableIndex = state.index;
        this.#flushedState = startedIndex === state.index ? state : undefined;
        this.#isIdle = true;
        snapshotter.onFlushed(state);
        loop.apply();
        const waiting = this.#idleCallbacks;
        this.#idleCallbacks = [];
        for (const done of waiting) done();
      });
    });
  }
}
