// Asks the leader on behalf of a member that does not lead. Only the leader knows how long leases live and how far a
// learner is, and neither is in the log. So such requests are sent on to the leader's peer URLs.

import type { Replica } from "../core/replica/replica.ts";
import type { Clock } from "../lib/clock.ts";
import type { LeaseId, NodeId } from "../lib/ids.ts";
import { noNode } from "../lib/ids.ts";
import { peerUrlOf } from "../lib/net/peer-url.ts";
import { apiError } from "./errors.ts";

type LeaseFailure = {
  readonly ok: false;
  readonly reason: "notFound" | "applyTimeout" | "notPrimary";
};

/** Each function asks one member at one of its peer URLs, and rejects when it gets no response. */
export interface LeaderCalls {
  renewLease(
    url: URL,
    id: LeaseId,
  ): Promise<{ readonly ok: true; readonly ttlSeconds: number } | LeaseFailure>;
  leaseTimeToLive(
    url: URL,
    id: LeaseId,
    withKeys: boolean,
  ): Promise<
    | {
        readonly ok: true;
        readonly ttlSeconds: number;
        readonly grantedTtlSeconds: number;
        readonly keys: readonly Uint8Array[];
      }
    | LeaseFailure
  >;
  promote(
    url: URL,
    id: NodeId,
    authorization: string | undefined,
  ): Promise<
    | { readonly ok: true; readonly membersJson: string }
    | { readonly ok: false; readonly reason: "notFound" | "notLearner" | "notReady" }
    | { readonly ok: false; readonly reason: "other"; readonly text: string }
  >;
}

const retryMs = 50;

export interface LeaderAskerOptions {
  readonly replica: Replica;
  readonly clock: Clock;
}

export class LeaderAsker {
  readonly #options: LeaderAskerOptions;

  constructor(options: LeaderAskerOptions) {
    this.#options = options;
  }

  /**
   * Asks the leader until it responds. `ask` resolves with undefined when another attempt may succeed. Rejects with an
   * ApiError when the request timeout has passed.
   */
  async ask<T>(ask: (url: URL) => Promise<T | undefined>): Promise<T> {
    const { replica, clock } = this.#options;
    const deadlineMs = clock.nowMs() + replica.requestTimeoutMs;
    while (clock.nowMs() < deadlineMs) {
      const { leader } = replica;
      const urls = leader === noNode ? [] : (replica.members.get(leader)?.peerUrls ?? []);
      for (const url of urls) {
        const answer = await this.#unlessReplaced(leader, ask(peerUrlOf(url)).catch(noAnswer));
        if (answer !== undefined) return answer;
        if (replica.leader !== leader) break;
      }
      await new Promise<void>((resolve) => clock.after(retryMs, resolve));
    }
    throw apiError(replica.leader === noNode ? "noLeader" : "timeout");
  }

  /**
   * Resolves with the response, or with undefined once another member leads. A leader that hangs would otherwise hold a
   * renewal until the call times out, while the lease expires at the next leader.
   */
  #unlessReplaced<T>(leader: NodeId, answer: Promise<T | undefined>): Promise<T | undefined> {
    const { replica, clock } = this.#options;
    return new Promise((resolve) => {
      const check = (): void => {
        if (replica.leader !== leader && replica.leader !== noNode) resolve(undefined);
        else timer = clock.after(retryMs, check);
      };
      let timer = clock.after(retryMs, check);
      void answer.then((one) => {
        timer.cancel();
        resolve(one);
      });
    });
  }
}

/**
 * Treats an unreachable leader, or one that has just stopped leading, as no response, so that the caller tries again.
 */
function noAnswer(): undefined {
  return undefined;
}
