// Linearizable reads. A read may be served once the member has applied everything that was committed when the read
// arrived; that index comes from a ReadIndex round of Raft (thesis section 6.4). Reads that arrive while a round is in
// progress wait for the next round. Every round, including a retry, has a unique context, because the response to an
// earlier round must not confirm a later round. A response to any attempt of the current round confirms it, since all
// its reads arrived before the first attempt. Otherwise no read would finish while responses are slower than retries.

import { assert } from "../../lib/assert.ts";
import { formatDuration } from "../../lib/text/duration.ts";
import type { RawNode } from "../raft/raw-node.ts";
import { type Loop, type ReplicaOptions, requestTimeoutMs } from "./options.ts";
import type { RequestIds } from "./proposals/request-ids.ts";

export type ReadOutcome =
  | { readonly ok: true }
  | { readonly ok: false; readonly reason: "leaderChanged" | "timeout" | "tooManyRequests" | "stopped" };

export type ReadDone = (outcome: ReadOutcome) => void;

interface Read {
  readonly deadlineMs: number;
  readonly done: ReadDone;
}

type Options = Pick<
  ReplicaOptions,
  "clock" | "afterInput" | "logger" | "metrics" | "electionTicks" | "heartbeatIntervalMs"
>;

interface Parts {
  readonly raft: { readonly rawNode: Pick<RawNode, "readIndex"> };
  readonly applied: { readonly index: number };
  readonly requestIds: RequestIds;
  readonly loop: Loop;
}

/** How long a ReadIndex round waits for its response before it is retried with a new context. */
const retryMs = 500;
/** The maximum number of waiting reads. It is far above the number of concurrent requests on a busy member. */
export const waitingReadsMax = 100_000;
const okOutcome: ReadOutcome = { ok: true };

export class ReadBarrier {
  readonly #options: Options;
  readonly #parts: Parts;
  #appliedIndex: number;
  #waiting: Read[] = [];
  #roundReads: Read[] = [];
  /** The IDs of the current round's attempts, of which there is one every `retryMs` until its reads time out. */
  #attemptIds: bigint[] = [];
  #roundStartedMs = 0;
  /** Confirmed rounds whose read index is not applied yet, in index order. */
  #confirmed: { readonly index: number; readonly reads: Read[] }[] = [];
  #count = 0;
  #isRoundScheduled = false;

  constructor(options: Options, parts: Parts) {
    this.#options = options;
    this.#parts = parts;
    this.#appliedIndex = parts.applied.index;
  }

  get count(): number {
    return this.#count;
  }

  /** See `Replica.readBarrier`. */
  add(done: ReadDone): void {
    if (!this.#parts.loop.isRunning) done({ ok: false, reason: "stopped" });
    else if (this.#count >= waitingReadsMax) done({ ok: false, reason: "tooManyRequests" });
    else {
      this.#count++;
      this.#waiting.push({ deadlineMs: this.#options.clock.nowMs() + requestTimeoutMs(this.#options), done });
      this.beginSoon();
    }
  }

  /** Starts one round for all reads of the current input, unless a round is in progress. */
  beginSoon(): void {
    if (this.#isRoundScheduled || this.#waiting.length === 0 || this.#attemptIds.length > 0) return;
    this.#isRoundScheduled = true;
    this.#options.afterInput(this.#begin);
  }

  readonly #begin = (): void => {
    this.#isRoundScheduled = false;
    if (this.#waiting.length === 0) return;
    this.#roundReads = this.#waiting;
    this.#waiting = [];
    this.#startRound();
  };

  onReadState(context: Uint8Array, index: number): void {
    if (!this.#attemptIds.includes(idOf(context))) {
      this.#options.metrics.slowReadIndexes.increment();
      this.#options.logger.warn(
        "ignored out-of-date read index response; local node read indexes queueing up and waiting to be in sync with leader",
        { "received-request-id": String(idOf(context)) },
      );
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
    if (this.#roundReads.length > 0) this.#options.metrics.readIndexesFailed.increment();
    this.#attemptIds = [];
    const reads = this.#roundReads;
    this.#roundReads = [];
    this.#finish(reads, { ok: false, reason: "leaderChanged" });
  }

  /** Called on every Raft tick: retries a lost round, and fails reads that have timed out. */
  onTick(): void {
    const { clock, logger, metrics } = this.#options;
    const nowMs = clock.nowMs();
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
      metrics.slowReadIndexes.increment();
      logger.warn("timed out waiting for read index response (local node might have slow network)", {
        timeout: formatDuration(requestTimeoutMs(this.#options)),
      });
    } else if (nowMs - this.#roundStartedMs >= retryMs) {
      logger.warn("waiting for ReadIndex response took too long, retrying", {
        "sent-request-id": String(lastId),
        "retry-timeout": formatDuration(retryMs),
      });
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
    const { requestIds, raft, loop } = this.#parts;
    const id = requestIds.fullId(requestIds.next());
    new DataView(context.buffer).setBigUint64(0, id);
    this.#attemptIds.push(id);
    this.#roundStartedMs = this.#options.clock.nowMs();
    raft.rawNode.readIndex(context);
    loop.driveSoon();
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
