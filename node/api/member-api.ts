// The parts that all services share: the member, response headers, and the conversion of the replica's callbacks to
// promises.

import { type Applied, type Outcome, rejected } from "../core/apply/outcome.ts";
import type { Requester } from "../core/auth/requester.ts";
import type { ReadOutcome } from "../core/replica/read-barrier.ts";
import type { ServingReplica } from "../core/replica/replica.ts";
import type { JobEnd, JobOptions } from "../core/replica/scheduler.ts";
import type { Clock } from "../lib/clock.ts";
import type { Job } from "../lib/job.ts";
import type { Logger } from "../lib/log.ts";
import type { Metrics } from "../lib/metrics.ts";
import type { InternalRaftRequest, ResponseHeader } from "../wire/rpc.ts";
import { Callers } from "./auth/callers.ts";
import { RejectionLog } from "./auth/rejection-log.ts";
import type { Tokens } from "./auth/tokens.ts";
import type { Call, Reply } from "./call.ts";
import { apiError, responseDropped } from "./errors.ts";
import { jobError } from "./jobs.ts";

const entriesPollMs = 5;

export interface MemberApiOptions {
  readonly replica: ServingReplica;
  readonly clock: Clock;
  /** The value of `--max-txn-ops`. */
  readonly txnOpsMax: number;
  /** The value of `--max-request-bytes`. */
  readonly requestBytesMax: number;
  readonly metrics: Metrics;
  readonly log: Logger;
  /** The value of `--warning-apply-duration`. */
  readonly slowApplyMs: number;
  readonly tokens: Tokens;
  /** The value of `--client-cert-auth`. */
  readonly usesCertificates: boolean;
}

type Case = Applied["case"];
type AppliedOf<C extends Case> = Extract<Applied, { readonly case: C }>;

export class MemberApi {
  readonly options: MemberApiOptions;
  readonly replica: ServingReplica;
  readonly callers: Callers;
  readonly rejections: RejectionLog;
  #fencedUntilMs: number | undefined;

  constructor(options: MemberApiOptions) {
    this.options = options;
    this.replica = options.replica;
    this.rejections = new RejectionLog(options);
    this.callers = new Callers(options, this.rejections);
  }

  /** Returns a response header with the given store revision. */
  header(revision: number): ResponseHeader {
    const { clusterId, nodeId, term } = this.replica;
    return { clusterId, memberId: nodeId, revision, raftTerm: term };
  }

  get currentRevision(): number {
    return this.replica.store.currentRevision;
  }

  /** Rejects client writes with "server stopped" for the next `durationMs`. */
  fenceWrites(durationMs: number): void {
    this.#fencedUntilMs = this.options.clock.nowMs() + durationMs;
  }

  get isFenced(): boolean {
    return this.#fencedUntilMs !== undefined && this.options.clock.nowMs() < this.#fencedUntilMs;
  }

  /**
   * Proposes a request on behalf of the user `who`. Once it is applied locally, `respond` builds the response. This is
   * the hot path of puts, so it creates no promise.
   */
  proposeAndReply<C extends Case, Response>(
    operation: Partial<Omit<InternalRaftRequest, "header">>,
    expected: C,
    who: Requester,
    call: Call,
    reply: Reply<Response>,
    respond: (header: ResponseHeader, applied: AppliedOf<C>) => Response,
  ): void {
    const done = (outcome: Outcome): void => {
      if (!outcome.ok) reply.fail(apiError(outcome.rejection));
      else if (outcome.applied.case === "responseDropped") reply.fail(responseDropped());
      else if (outcome.applied.case !== expected) {
        reply.fail(new Error(`a request was applied as ${outcome.applied.case}, expected ${expected}`));
      } else reply.succeed(respond(this.header(outcome.revision), outcome.applied as AppliedOf<C>));
    };
    this.#propose(operation, done, who, call);
  }

  /**
   * Calls `fn` when a local read includes everything that was committed before this call. If `fn` throws, the request
   * fails with that error.
   */
  afterBarrier(reply: Reply<never>, fn: () => void): void {
    this.replica.readBarrier((outcome: ReadOutcome) => {
      if (!outcome.ok) {
        reply.fail(apiError(outcome.reason));
        return;
      }
      try {
        fn();
      } catch (error) {
        reply.fail(error);
      }
    });
  }

  /** Proposes a request and waits until it is applied locally. Rejects with an ApiError. `call` is for the log. */
  propose<C extends Case>(
    operation: Partial<Omit<InternalRaftRequest, "header">>,
    expected: C,
    who: Requester,
    call?: Call,
  ): Promise<{ readonly revision: number; readonly applied: AppliedOf<C> }> {
    return new Promise((resolve, reject) => {
      const done = (outcome: Outcome): void => {
        if (!outcome.ok) reject(apiError(outcome.rejection));
        else if (outcome.applied.case !== expected) {
          reject(new Error(`a request was applied as ${outcome.applied.case}, expected ${expected}`));
        } else resolve({ revision: outcome.revision, applied: outcome.applied as AppliedOf<C> });
      };
      this.#propose(operation, done, who, call);
    });
  }

  /** As in etcd, the duration metric counts a request as successful once Raft has accepted it, whatever its outcome. */
  #propose(
    operation: Partial<Omit<InternalRaftRequest, "header">>,
    done: (outcome: Outcome) => void,
    who: Requester,
    call: Call | undefined,
  ): void {
    // Authenticate is allowed while writes are blocked, because the archiver may need a new token to catch up.
    if (this.isFenced && operation.authenticate === undefined) {
      done(rejected("stopped"));
      return;
    }
    const end = this.timeOperation(operation);
    if (end === undefined) {
      this.replica.writes.propose(operation, done, who, call);
      return;
    }
    const timed = (outcome: Outcome): void => {
      end(outcome.ok || outcome.rejection !== "notProposed");
      done(outcome);
    };
    this.replica.writes.propose(operation, timed, who, call);
  }

  /** Starts timing a Raft request for etcd 3.7's duration metric. Returns the stop function, or undefined below 3.7. */
  timeOperation(operation: Partial<InternalRaftRequest>): ((isSuccess: boolean) => void) | undefined {
    if (!this.replica.members.isAt37) return undefined;
    const [field = ""] = Object.keys(operation);
    return this.#timeRequest(field.charAt(0).toUpperCase() + field.slice(1));
  }

  /** Wraps the reply to record the read in etcd 3.7's request duration metric, if the cluster version is 3.7. */
  timedRead<Response>(type: "Range" | "ReadonlyTxn", reply: Reply<Response>): Reply<Response> {
    if (!this.replica.members.isAt37) return reply;
    const end = this.#timeRequest(type);
    return {
      succeed(response, release) {
        end(true);
        reply.succeed(response, release);
      },
      fail(error) {
        end(false);
        reply.fail(error);
      },
    };
  }

  #timeRequest(type: string): (isSuccess: boolean) => void {
    const { clock, metrics } = this.options;
    const startedMs = clock.nowMs();
    return (isSuccess) => metrics.observeRequest(type, isSuccess, (clock.nowMs() - startedMs) / 1000);
  }

  /** Waits until a local read includes everything that was committed before this call. Rejects with an ApiError. */
  readBarrier(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.replica.readBarrier((outcome: ReadOutcome) => {
        if (outcome.ok) resolve();
        else reject(apiError(outcome.reason));
      });
    });
  }

  /** Runs a job for a request, and closes it. Rejects with the job's error, or with an ApiError if it is interrupted. */
  run(job: Job, signal: Pick<Call, "isCancelled">, options: JobOptions = {}): Promise<void> {
    return new Promise((resolve, reject) => {
      const done = (end: JobEnd) => (end === "finished" ? resolve() : reject(jobError(end)));
      this.replica.scheduler.run(job, { ...options, signal }, done, reject);
    });
  }

  /** Resolves when a compaction's removals are durable, and speeds it up. Rejects if the member stops or `call` is cancelled. */
  finishCompaction(revision: number, call: Call): Promise<void> {
    return new Promise((resolve, reject) => {
      const done = (isFinished: boolean) => (isFinished ? resolve() : reject(apiError("stopped")));
      const leave = this.replica.maintenance.compactor.finish(revision, done);
      call.onCancel(() => {
        leave();
        reject(apiError("canceled"));
      });
    });
  }

  /**
   * Finishes a compaction that a snapshot or a hash of the whole store has paused. New ones wait for that, because the
   * compaction would never end if they kept overlapping.
   */
  async finishHeldCompaction(call: Call): Promise<void> {
    const { heldRevision } = this.replica.store.compaction;
    if (heldRevision !== undefined) await this.finishCompaction(heldRevision, call);
  }

  /** See `Scheduler.takeTurn`. */
  takeTurn(): Promise<void> {
    return new Promise((resolve) => this.replica.scheduler.takeTurn(resolve));
  }

  delay(ms: number): Promise<void> {
    return new Promise((resolve) => this.options.clock.after(ms, resolve));
  }

  /**
   * Resolves when this member's WAL and a quorum have synced the entries that it has now. Rejects with an ApiError once
   * an entry has waited for the request timeout.
   */
  async entriesFinished(): Promise<void> {
    const { clock } = this.options;
    const { stalls, requestTimeoutMs } = this.replica;
    const waitedMs = Math.max(stalls.stalledMs("wal"), stalls.stalledMs("commit"));
    const deadlineMs = clock.nowMs() + requestTimeoutMs - waitedMs;
    for (const isFinished = stalls.markEntries(); !isFinished(); await this.delay(entriesPollMs)) {
      if (clock.nowMs() >= deadlineMs) throw apiError("timeout");
    }
  }
}
