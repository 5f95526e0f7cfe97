// Forwards requests from a follower to the leader's peer URLs. Only the leader knows the remaining TTL of a lease and
// the progress of a learner, because neither is in the Raft log.

import type { ReplicaStatus } from "../core/replica/replica.ts";
import type { Clock } from "../lib/clock.ts";
import type { LeaseId, NodeId } from "../lib/ids.ts";
import { noNode } from "../lib/ids.ts";
import { peerUrlOf } from "../lib/net/peer-url.ts";
import { apiError } from "./errors.ts";

type LeaseFailure = {
  readonly ok: false;
  readonly reason: "notFound" | "applyTimeout" | "notPrimary";
};

/** Each method sends one request to a peer URL, and rejects if it gets no response. */
export interface LeaderCalls {
  /** Renewals with the same `stream` may share a request. */
  renewLease(
    url: URL,
    id: LeaseId,
    stream: object,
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

export interface LeaderClientOptions {
  readonly replica: ReplicaStatus;
  readonly clock: Clock;
}

export class LeaderClient {
  readonly #options: LeaderClientOptions;

  constructor(options: LeaderClientOptions) {
    this.#options = options;
  }

  /**
   * Retries a request until the leader responds. The callback resolves with undefined to ask for a retry. Rejects with
   * an ApiError after the request timeout.
   */
  async send<T>(send: (url: URL) => Promise<T | undefined>): Promise<T> {
    const { replica, clock } = this.#options;
    const deadlineMs = clock.nowMs() + replica.requestTimeoutMs;
    while (clock.nowMs() < deadlineMs) {
      const { leader } = replica;
      const urls = leader === noNode ? [] : (replica.members.get(leader)?.peerUrls ?? []);
      for (const url of urls) {
        const response = await this.#untilNewLeader(leader, send(peerUrlOf(url)).catch(noResponse));
        if (response !== undefined) return response;
        if (replica.leader !== leader) break;
      }
      await new Promise<void>((resolve) => clock.after(retryMs, resolve));
    }
    throw apiError(replica.leader === noNode ? "noLeader" : "timeout");
  }

  /**
   * Resolves with the response, or with undefined once another member is the leader. A hung leader would otherwise
   * block a renewal until the request times out, while the lease expires on the new leader.
   */
  #untilNewLeader<T>(leader: NodeId, response: Promise<T | undefined>): Promise<T | undefined> {
    const { replica, clock } = this.#options;
    return new Promise((resolve) => {
      const check = (): void => {
        if (replica.leader !== leader && replica.leader !== noNode) resolve(undefined);
        else timer = clock.after(retryMs, check);
      };
      let timer = clock.after(retryMs, check);
      void response.then((result) => {
        timer.cancel();
        resolve(result);
      });
    });
  }
}

/** Treats an unreachable or former leader as no response, so that the caller retries. */
function noResponse(): undefined {
  return undefined;
}
