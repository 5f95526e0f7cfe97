// Tracks what a leader knows about one member's log, and how fast the leader may send to that member.

import { assert } from "../../lib/assert.ts";
import type { NodeId } from "../../lib/ids.ts";
import { Inflights } from "./inflights.ts";

/**
 * How the leader sends to a member:
 * - StateProbe: the leader does not know where the member's log ends, so it sends one message at a time.
 * - StateReplicate: the leader knows it, so it streams messages within the inflight window.
 * - StateSnapshot: the entries the member needs are compacted. The leader sends nothing until the snapshot has arrived
 *   or failed.
 */
export type ProgressState = "StateProbe" | "StateReplicate" | "StateSnapshot";

/** A copy of the progress for status responses and log lines. */
export interface ProgressStatus {
  readonly id: NodeId;
  readonly state: ProgressState;
  readonly match: number;
  readonly next: number;
  readonly isLearner: boolean;
  readonly isPaused: boolean;
  /** The index of the snapshot that is being sent, or zero. */
  readonly pendingSnapshot: number;
  /** True when a message of the member arrived since the last check-quorum round. */
  readonly recentActive: boolean;
  readonly inflightCount: number;
  readonly inflightIsFull: boolean;
}

export class Progress {
  readonly id: NodeId;
  isLearner: boolean;
  state: ProgressState = "StateProbe";
  recentActive: boolean;
  readonly #inflights: Inflights;
  // Invariant: match < next. All entries up to match are known to equal those of the leader's log.
  #match = 0;
  #next: number;
  /** The highest commit index that was sent to the member. */
  #sentCommit = 0;
  #pendingSnapshot = 0;
  /** True while the leader sends no appends until a response arrives: after a probe, or with a full inflight window. */
  #appendsPaused = false;
  #hasProbedWithEntries = false;

  constructor(
    id: NodeId,
    options: {
      readonly isLearner: boolean;
      readonly next: number;
      readonly recentActive: boolean;
      readonly inflightCountMax: number;
      readonly inflightBytesMax: number;
    },
  ) {
    this.id = id;
    this.isLearner = options.isLearner;
    this.recentActive = options.recentActive;
    this.#next = options.next;
    this.#inflights = new Inflights({
      countMax: options.inflightCountMax,
      bytesMax: options.inflightBytesMax,
    });
  }

  get match(): number {
    return this.#match;
  }

  get next(): number {
    return this.#next;
  }

  get windowIsFull(): boolean {
    return this.#inflights.isFull;
  }

  /** True when the entries from `next` on were sent as a probe that has had no response yet. */
  get hasProbedWithEntries(): boolean {
    return this.#hasProbedWithEntries;
  }

  get isPaused(): boolean {
    return this.state === "StateSnapshot" || this.#appendsPaused;
  }

  /** Resets the progress for a new term, when nothing is known of the other members' logs. */
  reset(options: { readonly match: number; readonly next: number }): void {
    this.#enter("StateProbe");
    this.recentActive = false;
    this.#match = options.match;
    this.#next = options.next;
    this.#sentCommit = 0;
    assert(this.#match < this.#next, "match reached next");
  }

  becomeProbe(): void {
    // Assume that the member installed the snapshot, and probe right after it. If it did not, it rejects the probe.
    const from = this.state === "StateSnapshot" ? Math.max(this.#match, this.#pendingSnapshot) : this.#match;
    this.#enter("StateProbe");
    this.#moveNext(from + 1);
  }

  becomeReplicate(): void {
    this.#enter("StateReplicate");
    this.#next = this.#match + 1;
  }

  becomeSnapshot(index: number): void {
    this.#enter("StateSnapshot");
    this.#pendingSnapshot = index;
    this.#next = index + 1;
    this.#sentCommit = index;
  }

  /** Records that an append was sent with `count` entries from `next` on, which hold `bytes` of payload. */
  sentEntries(count: number, bytes: number): void {
    assert(this.state !== "StateSnapshot", "an append was sent to a member that waits for a snapshot");
    if (this.state === "StateReplicate") {
      if (count > 0) {
        this.#next += count;
        this.#inflights.add(this.#next - 1, bytes);
      }
      this.#appendsPaused = this.#inflights.isFull;
    } else if (count > 0 || this.#hasProbedWithEntries) {
      this.#hasProbedWithEntries = true;
      this.#appendsPaused = true;
    }
  }

  sentCommit(commit: number): void {
    this.#sentCommit = commit;
  }

  /** Says whether sending `commit` would raise the member's commit index, given the entries that were sent to it. */
  canBumpCommit(commit: number): boolean {
    return commit > this.#sentCommit && this.#sentCommit < this.#next - 1;
  }

  /** Records that the member has all entries up to `index`. Returns false if that was already known. */
  acknowledge(index: number): boolean {
    if (index <= this.#match) return false;
    this.#match = index;
    this.#next = Math.max(this.#next, index + 1);
    this.#appendsPaused = false;
    return true;
  }

  /**
   * Handles the rejection of an append that follows entry `rejected`. The member suggests retrying after index `hint`.
   * Returns false if the rejection is stale.
   */
  handleRejection(rejected: number, hint: number): boolean {
    if (this.state === "StateReplicate") {
      if (rejected <= this.#match) return false;
      this.#moveNext(this.#match + 1);
      return true;
    }
    if (this.#next - 1 !== rejected) return false;
    this.#moveNext(Math.max(Math.min(rejected, hint + 1), this.#match + 1));
    this.#appendsPaused = false;
    return true;
  }

  freeInflights(index: number): void {
    this.#inflights.freeUpTo(index);
  }

  pauseAppends(): void {
    this.#appendsPaused = true;
  }

  resumeAppends(): void {
    this.#appendsPaused = false;
  }

  /** Records that the member received a snapshot at `index`, which may be newer than the snapshot that Raft requested. */
  snapshotArrived(index: number): void {
    this.#pendingSnapshot = Math.max(this.#pendingSnapshot, index);
  }

  forgetSnapshot(): void {
    this.#pendingSnapshot = 0;
  }

  status(): ProgressStatus {
    return {
      id: this.id,
      state: this.state,
      match: this.#match,
      next: this.#next,
      isLearner: this.isLearner,
      isPaused: this.isPaused,
      pendingSnapshot: this.#pendingSnapshot,
      recentActive: this.recentActive,
      inflightCount: this.#inflights.count,
      inflightIsFull: this.#inflights.isFull,
    };
  }

  #enter(state: ProgressState): void {
    this.state = state;
    this.#appendsPaused = false;
    this.#hasProbedWithEntries = false;
    this.#pendingSnapshot = 0;
    this.#inflights.clear();
  }

  #moveNext(next: number): void {
    assert(this.#match < next, "match reached next", { match: this.#match, next });
    this.#next = next;
    this.#hasProbedWithEntries = false;
    this.#sentCommit = Math.min(this.#sentCommit, next - 1);
  }
}

/**
 * Returns a text such as "StateReplicate match=11 next=12 paused inactive inflight=3[full]", without parts that do not
 * apply.
 */
export function describeProgress(status: ProgressStatus): string {
  let text = `${status.state} match=${status.match} next=${status.next}`;
  if (status.isLearner) text += " learner";
  if (status.isPaused) text += " paused";
  if (status.pendingSnapshot > 0) text += ` pendingSnap=${status.pendingSnapshot}`;
  if (!status.recentActive) text += " inactive";
  if (status.inflightCount > 0) text += ` inflight=${status.inflightCount}`;
  if (status.inflightCount > 0 && status.inflightIsFull) text += "[full]";
  return text;
}
