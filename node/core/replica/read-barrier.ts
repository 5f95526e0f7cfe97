// Linearizable reads. A read may be served once the member has applied everything that was committed when the read
// arrived; that index comes from a ReadIndex round of Raft (thesis section 6.4). Reads that arrive while a round is in
// progress wait for the next round. Every round, including a retry, has a unique context, because the response to an
// earlier round must not confirm a later round. A response to any attempt of the current round confirms it, since all
// its reads arrived before the first attempt. Otherwise no read would finish while responses are slower than retries.

import { assert } from "../../lib/assert.ts";
import type { ReadReports } from "./read-reports.ts";

export type ReadOutcome =
  | { readonly ok: true }
  | { readonly ok: false; readonly reason: "leaderChanged" | "timeout" | "tooManyRequests" | "stopped" };

export type ReadDone = (outcome: ReadOutcome) => void;

interface Read {
  readonly deadlineMs: number;
  readonly done: ReadDone;
}

export interface ReadBarrierOptions {
  /** Returns an ID that this member has never used, not even before a restart. */
  readonly nextId: () => bigint;
  /** Starts a ReadIndex round with this context. The response arrives through `onReadState`, or never. */
  readonly startRound: (context: Uint8Array) => void;
  readonly nowMs: () => number;
  readonly timeoutMs: number;
  /** How long a ReadIndex round waits for its response before it is retried with a new context. */
  readonly retryMs: number;
  readonly countMax: number;
  readonly reports: ReadReports;
}

const okOutcome: ReadOutcome = { ok: true };

export class ReadBarrier {
  readonly #options: ReadBarrierOptions;
  #appliedIndex: number;
  #waiting: Read[] = [];
  #roundReads: Read[] = [];
  /** The IDs of the current round's attempts, of which there is one every `retryMs` until its reads time out. */
  #attemptIds: bigint[] = [];
  #roundStartedMs = 0;
  /** Confirmed rounds whose read index is not applied yet, in index order. */
  #confirmed: { readonly index: number; readonly reads: Read[] }[] = [];
  #count = 0;

  constructor(options: ReadBarrierOptions, appliedIndex: number) {
    this.#options = options;
    this.#appliedIndex = appliedIndex;
  }

  get count(): number {
    return this.#count;
  }

  /** True when reads wait for a round to start. The driver then calls `begin` soon, so that more reads can join. */
  get wantsRound(): boolean {
    return this.#waiting.length > 0 && this.#attemptIds.length === 0;
  }

  add(done: ReadDone): void {
    if (this.#count >= this.#options.countMax) {
      done({ ok: false, reason: "tooManyRequests" });
      return;
    }
    this.#count++;
    this.#waiting.push({ deadlineMs: this.#options.nowMs() + this.#options.timeoutMs, done });
  }

  begin(): void {
    if (!this.wantsRound) return;
    this.#roundReads = this.#waiting;
    this.#waiting = [];
    this.#startRound();
  }

  onReadState(context: Uint8Array, index: number): void {
    if (!this.#attemptIds.includes(idOf(context))) {
      this.#options.reports.onLateResponse(idOf(context));
      return;
    }
    this.#attemptIds = [];
    const reads = this.#roundReads;
    this.#roundReads = [];
    if (index <= this.#appliedIndex) this.#finish(reads, okOutcome);
    else this.#confirmed.push({ index, reads });
  }

  onApplied(index: number): void {
    assert(index >= this.#appliedIndex, "the applied index never goes back", {
      index,
      before: this.#appliedIndex,
    });
    this.#appliedIndex = index;
    while (true) {
      const first = this.#confirmed[0];
      if (first === undefined || first.index > index) return;
      this.#confirmed.shift();
      this.#finish(first.reads, okOutcome);
    }
  }

  /** Fails the reads of the current round, because a former leader's response cannot be trusted. Clients may retry. */
  onLeaderChanged(): void {
    if (this.#roundReads.length > 0) this.#options.reports.onLeaderChanged();
    this.#attemptIds = [];
    const reads = this.#roundReads;
    this.#roundReads = [];
    this.#finish(reads, { ok: false, reason: "leaderChanged" });
  }

  /** Called on every Raft tick: retries a lost round, and fails reads that have timed out. */
  onTick(): void {
    const nowMs = this.#options.nowMs();
    const timeout: ReadOutcome = { ok: false, reason: "timeout" };
    this.#roundReads = this.#expire(this.#roundReads, nowMs, timeout);
    this.#waiting = this.#expire(this.#waiting, nowMs, timeout);
    this.#confirmed = this.#confirmed
      .map(({ index, reads }) => ({ index, reads: this.#expire(reads, nowMs, timeout) }))
      .filter(({ reads }) => reads.length > 0);
    const lastId = this.#attemptIds.at(-1);
    if (lastId === undefined) return;
    if (this.#roundReads.length === 0) {
      this.#attemptIds = [];
      this.#options.reports.onTimeout();
    } else if (nowMs - this.#roundStartedMs >= this.#options.retryMs) {
      this.#options.reports.onRetry(lastId);
      this.#startRound();
    }
  }

  failAll(outcome: ReadOutcome): void {
    const reads = [...this.#confirmed.flatMap(({ reads }) => reads), ...this.#roundReads, ...this.#waiting];
    this.#confirmed = [];
    this.#roundReads = [];
    this.#waiting = [];
    this.#attemptIds = [];
    this.#finish(reads, outcome);
  }

  #startRound(): void {
    const context = new Uint8Array(8);
    const id = this.#options.nextId();
    new DataView(context.buffer).setBigUint64(0, id);
    this.#attemptIds.push(id);
    this.#roundStartedMs = this.#options.nowMs();
    this.#options.startRound(context);
  }

  #expire(reads: Read[], nowMs: number, outcome: ReadOutcome): Read[] {
    if (reads.length === 0 || (reads[0] as Read).deadlineMs > nowMs) return reads;
    const kept = reads.filter((read) => read.deadlineMs > nowMs);
    this.#finish(
      reads.filter((read) => read.deadlineMs <= nowMs),
      outcome,
    );
    return kept;
  }

  #finish(reads: readonly Read[], outcome: ReadOutcome): void {
    this.#count -= reads.length;
    for (const read of reads) read.done(outcome);
  }
}

/** Returns the ID in a round's context. The context comes back from the leader, so its length is checked. */
function idOf(context: Uint8Array): bigint {
  if (context.length !== 8) return 0n;
  return new DataView(context.buffer, context.byteOffset, context.length).getBigUint64(0);
}
