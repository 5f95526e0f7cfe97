// Decides when the overlay (the write buffer) is flushed to the engine. The buffer is sealed at applied index i, and
// written only after the WAL has synced every entry up to i and a HardState with commit >= i, so after a power loss the
// WAL is never behind the store. Applying continues into a new buffer meanwhile. A flush in the middle of a long entry
// stores the previous entry's index, and how many steps of the long entry are done (mvcc/unfinished.ts).

import { assert } from "../../lib/assert.ts";
import type { Clock, Timer } from "../../lib/clock.ts";
import type { Overlay } from "../mvcc/overlay/overlay.ts";
import { writeDurableState } from "./durable-state.ts";
import type { AppliedState } from "./snapshot/snapshotter.ts";

export interface FlusherOptions {
  readonly overlay: Overlay;
  readonly clock: Clock;
  /** etcd's `--backend-batch-interval`. */
  readonly intervalMs: number;
  /** Says, once per interval, whether the main thread has been busy lately. Without it, every interval ends with a flush. */
  readonly wasBusy?: (() => boolean) | undefined;
  /** Says whether a flush at this index would be followed by a Raft snapshot. Such a flush is not deferred. */
  readonly isSnapshotDue: (index: number) => boolean;
  /** The write buffer size that triggers an early flush. Applying pauses if the buffer gets this large during a flush. */
  readonly layerBytesMax: number;
  /** Returns the state after the last fully applied entry. */
  readonly appliedState: () => AppliedState;
  /** Returns the index of the last entry that is at least partly applied, which may be the applied index + 1. */
  readonly lastStartedIndex: () => number;
  /** Calls back when the WAL has synced all entries up to `index`, and a commit index that covers them. */
  readonly whenSynced: (index: number, done: () => void) => void;
  /** Called when a flush is durable. */
  readonly onFlushed: (state: AppliedState) => void;
  /** Called before the write buffer is sealed, so the flush includes what this callback writes. */
  readonly beforeSeal?: () => void;
  readonly observeSeconds?: (seconds: number) => void;
}

/**
 * A flush of few changes rewrites two index pages for each of them, and the WAL has already made them durable. So a flush
 * waits for more, up to these limits. A larger flush delays the WAL's syncs, which is worth it only on a busy member, where
 * it saves a fifth of the CPU time. The records include those that a compaction has removed.
 */
const deferrals = {
  light: { intervals: 5, writes: 64, records: 64, bytes: 256 * 1024 },
  busy: { intervals: 10, writes: 1000, records: 5000, bytes: Infinity },
} as const;

export class Flusher {
  readonly #options: FlusherOptions;
  #durableIndex: number;
  #flushedState: AppliedState | undefined;
  #isIdle = true;
  #isStopped = false;
  #isSuspended = false;
  #timer: Timer | undefined;
  #intervalsSinceFlush = 0;
  #indexAtLastInterval = 0;
  #idleCallbacks: (() => void)[] = [];

  constructor(options: FlusherOptions, durableIndex: number) {
    this.#options = options;
    this.#durableIndex = durableIndex;
  }

  start(): void {
    if (this.#isStopped) return;
    this.#timer = this.#options.clock.after(this.#options.intervalMs, () => {
      if (!this.#mayDefer()) this.flushIfIdle();
      this.start();
    });
  }

  #mayDefer(): boolean {
    const { overlay, wasBusy, isSnapshotDue, lastStartedIndex } = this.#options;
    if (wasBusy === undefined) return false;
    const [isBusy, index] = [wasBusy(), lastStartedIndex()];
    // When writes end, the store's size and the commit index must reach the disk soon.
    const hasNewEntries = index > this.#indexAtLastInterval;
    this.#indexAtLastInterval = index;
    const limits = isBusy ? deferrals.busy : deferrals.light;
    return (
      (isBusy || hasNewEntries) &&
      !isSnapshotDue(index) &&
      ++this.#intervalsSinceFlush < limits.intervals &&
      overlay.activeCount("index") < limits.writes &&
      overlay.activeCount("key") < limits.records &&
      overlay.activeBytes < limits.bytes
    );
  }

  /** The applied index that the store holds durably. */
  get durableIndex(): number {
    return this.#durableIndex;
  }

  /** The applied state that the last flush wrote. Undefined before the first flush, or if it wrote part of an entry. */
  get flushedState(): AppliedState | undefined {
    return this.#flushedState;
  }

  /** True while the write buffer is full and a flush is pending. No entry may be applied until that flush finishes. */
  get isFull(): boolean {
    const { overlay, layerBytesMax } = this.#options;
    return !this.#isIdle && overlay.activeBytes >= layerBytesMax;
  }

  /** Called after entries were applied. */
  onApplied(): void {
    if (this.#options.overlay.activeBytes >= this.#options.layerBytesMax) this.flushIfIdle();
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
    const { overlay, appliedState } = this.#options;
    const isFlushed =
      appliedState().index <= this.#durableIndex && overlay.activeBytes === 0 && !overlay.hasMoreToMerge;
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
    const { overlay, clock } = this.#options;
    const state = this.#options.appliedState();
    if (state.index <= this.#durableIndex && overlay.activeBytes === 0 && !overlay.hasPostponed) return;
    this.#isIdle = false;
    this.#intervalsSinceFlush = 0;
    writeDurableState(overlay, state);
    this.#options.beforeSeal?.();
    overlay.seal();
    const lastStartedIndex = this.#options.lastStartedIndex();
    this.#options.whenSynced(lastStartedIndex, () => {
      const startedMs = clock.nowMs();
      overlay.flush(() => {
        assert(state.index >= this.#durableIndex, "a flush never goes back", { index: state.index });
        this.#options.observeSeconds?.((clock.nowMs() - startedMs) / 1000);
        this.#durableIndex = state.index;
        this.#flushedState = lastStartedIndex === state.index ? state : undefined;
        this.#isIdle = true;
        this.#options.onFlushed(state);
        const waiting = this.#idleCallbacks;
        this.#idleCallbacks = [];
        for (const done of waiting) done();
      });
    });
  }
}
