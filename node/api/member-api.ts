// The parts that all services share: the member, response headers, and the conversion of the replica's callbacks to
// promises.

import { type Applied, type Outcome, refused } from "../core/apply/outcome.ts";
import type { Requester } from "../core/auth/requester.ts";
import type { ReadOutcome } from "../core/replica/read-barrier.ts";
import type { Replica } from "../core/replica/replica.ts";
import type { Clock } from "../lib/clock.ts";
import type { Logger } from "../lib/log.ts";
import type { Metrics } from "../lib/metrics.ts";
import type { InternalRaftRequest, ResponseHeader } from "../wire/rpc.ts";
import { Callers } from "./auth/callers.ts";
import type { Tokens } from "./auth/tokens.ts";
import type { Answer, Call } from "./call.ts";
import { apiError, responseDropped } from "./errors.ts";

const logPollMs = 5;

export interface MemberApiOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  /** `--max-txn-ops`. */
  readonly txnOpsMax: number;
  /** `--max-request-bytes`. */
  readonly requestBytesMax: number;
  /** New data is refused when the store is larger than this. Zero or less means no quota. */
  readonly quotaBytes: number;
  readonly metrics: Metrics;
  readonly log: Logger;
  /** `--warning-apply-duration`. */
  readonly slowApplyMs: number;
  readonly tokens: Tokens;
  /** `--client-cert-auth`. */
  readonly usesCertificates: boolean;
}

/** The limits of one slice of a long read. It takes much less time than there is between two heartbeats. */
export const readSlice = { recordsMax: 1000, bytesMax: 1024 * 1024 } as const;

type Case = Applied["case"];
type AppliedOf<C extends Case> = Extract<Applied, { readonly case: C }>;

export class MemberApi {
  readonly options: MemberApiOptions;
  readonly replica: Replica;
  readonly callers: Callers;
  readonly #givingWay: (() => void)[] = [];
  #fencedUntilMs: number | undefined;

  constructor(options: MemberApiOptions) {
    this.options = options;
    this.replica = options.replica;
    this.callers = new Callers(options);
  }

  /** Returns the header of a response about the store at `revision`. */
  header(revision: number): ResponseHeader {
    const { clusterId, nodeId, term } = this.replica;
    return { clusterId, memberId: nodeId, revision, raftTerm: term };
  }

  get currentRevision(): number {
    return this.replica.store.currentRevision;
  }

  /** Rejects the writes of clients for this time, as a member that has stopped does. */
  fenceWrites(durationMs: number): void {
    this.#fencedUntilMs = this.options.clock.nowMs() + durationMs;
  }

  get isFenced(): boolean {
    return this.#fencedUntilMs !== undefined && this.options.clock.nowMs() < this.#fencedUntilMs;
  }

  /**
   * Proposes a request for the user `who`. When it was applied here, `respond` builds the response. Puts use this
   * function, so it creates no promise.
   */
  proposeFor<C extends Case, Response>(
    operation: Partial<Omit<InternalRaftRequest, "header">>,
    expected: C,
    who: Requester,
    answer: Answer<Response>,
    respond: (header: ResponseHeader, applied: AppliedOf<C>) => Response,
  ): void {
    const done = (outcome: Outcome): void => {
      if (!outcome.ok) answer.fail(apiError(outcome.refusal));
      else if (outcome.applied.case === "responseDropped") answer.fail(responseDropped());
      else if (outcome.applied.case !== expected) {
        answer.fail(new Error(`a request was answered as ${outcome.applied.case}, expected ${expected}`));
      } else answer.succeed(respond(this.header(outcome.revision), outcome.applied as AppliedOf<C>));
    };
    this.#propose(operation, done, who);
  }

  /**
   * Calls `fn` when a read here includes everything that was committed before this call. If `fn` throws, the call fails
   * with that error.
   */
  afterBarrier(answer: Answer<never>, fn: () => void): void {
    this.replica.readBarrier((outcome: ReadOutcome) => {
      if (!outcome.ok) {
        answer.fail(apiError(outcome.reason));
        return;
      }
      try {
        fn();
      } catch (error) {
        answer.fail(error);
      }
    });
  }

  /** Proposes a request and waits until it was applied here. Rejects with an ApiError. */
  propose<C extends Case>(
    operation: Partial<Omit<InternalRaftRequest, "header">>,
    expected: C,
    who: Requester,
  ): Promise<{ readonly revision: number; readonly applied: AppliedOf<C> }> {
    return new Promise((resolve, reject) => {
      const done = (outcome: Outcome): void => {
        if (!outcome.ok) reject(apiError(outcome.refusal));
        else if (outcome.applied.case !== expected) {
          reject(new Error(`a request was answered as ${outcome.applied.case}, expected ${expected}`));
        } else resolve({ revision: outcome.revision, applied: outcome.applied as AppliedOf<C> });
      };
      this.#propose(operation, done, who);
    });
  }

  /** As in etcd, a request counts as a success when Raft has taken it, whatever its outcome is. */
  #propose(
    operation: Partial<Omit<InternalRaftRequest, "header">>,
    done: (outcome: Outcome) => void,
    who: Requester,
  ): void {
    // The archiver may have to authenticate again while it catches up.
    if (this.isFenced && operation.authenticate === undefined) {
      done(refused("stopped"));
      return;
    }
    const end = this.timeOperation(operation);
    if (end === undefined) {
      this.replica.propose(operation, done, who);
      return;
    }
    const timed = (outcome: Outcome): void => {
      end(outcome.ok || outcome.refusal !== "notProposed");
      done(outcome);
    };
    this.replica.propose(operation, timed, who);
  }

  /** At cluster version 3.7, returns the function that reports the duration of a request that etcd writes to its log. */
  timeOperation(operation: Partial<InternalRaftRequest>): ((isSuccess: boolean) => void) | undefined {
    if (!this.replica.members.isAt37) return undefined;
    const [field = ""] = Object.keys(operation);
    return this.#timeRequest(field.charAt(0).toUpperCase() + field.slice(1));
  }

  /** Returns an answer that also reports the duration of a read, at cluster version 3.7. */
  timedRead<Response>(type: "Range" | "ReadonlyTxn", answer: Answer<Response>): Answer<Response> {
    if (!this.replica.members.isAt37) return answer;
    const end = this.#timeRequest(type);
    return {
      succeed(response, release) {
        end(true);
        answer.succeed(response, release);
      },
      fail(error) {
        end(false);
        answer.fail(error);
      },
    };
  }

  #timeRequest(type: string): (isSuccess: boolean) => void {
    const { clock, metrics } = this.options;
    const startedMs = clock.nowMs();
    return (isSuccess) => metrics.observeRequest(type, isSuccess, (clock.nowMs() - startedMs) / 1000);
  }

  /** Waits until a read here includes everything that was committed before this call. Rejects with an ApiError. */
  readBarrier(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.replica.readBarrier((outcome: ReadOutcome) => {
        if (outcome.ok) resolve();
        else reject(apiError(outcome.reason));
      });
    });
  }

  /**
   * Runs work in slices to its end, and lets other work run after each slice. `step` returns true when it was the last
   * one. Rejects with an ApiError when the client has gone away.
   */
  async inSlices(step: () => boolean, call: Pick<Call, "isCancelled">): Promise<void> {
    const checkStore = this.storeCheck();
    while (!step()) {
      await this.givingWay();
      checkStore();
      if (call.isCancelled) throw apiError("canceled");
    }
  }

  /**
   * Returns a check for work that reads the store in slices. It throws an ApiError once a snapshot from another member
   * has replaced the store. The error tells the client to try again.
   */
  storeCheck(): () => void {
    const { store } = this.replica;
    const { replacements } = store;
    return () => {
      if (store.replacements !== replacements) throw apiError("leaderChanged");
    };
  }

  /**
   * Lets all other work run that is ready now. When several callers wait here, one of them continues in each turn of
   * the event loop. So turns stay short, and writes and heartbeats are prompt, however many long reads there are.
   */
  givingWay(): Promise<void> {
    return new Promise((resolve) => {
      this.#givingWay.push(resolve);
      if (this.#givingWay.length === 1) this.#letNextGoOn();
    });
  }

  #letNextGoOn(): void {
    this.options.clock.defer(() => {
      this.#givingWay.shift()?.();
      if (this.#givingWay.length > 0) this.#letNextGoOn();
    });
  }

  delay(ms: number): Promise<void> {
    return new Promise((resolve) => this.options.clock.after(ms, resolve));
  }

  /** Resolves when the log has synced what it was given so far. Rejects with an ApiError after the request timeout. */
  async logSynced(): Promise<void> {
    const { clock } = this.options;
    const deadlineMs = clock.nowMs() + this.replica.requestTimeoutMs;
    for (const isSynced = this.replica.markLog(); !isSynced(); await this.delay(logPollMs)) {
      if (clock.nowMs() >= deadlineMs) throw apiError("timeout");
    }
  }
}
