// Decides whether a membership change endangers the quorum, before the change is proposed. This is etcd's
// `--strict-reconfig-check`. It counts the members that have started (that is, published their attributes) and the
// members that have been connected for long enough.

import type { Member } from "../core/membership/member.ts";
import type { ReplicaStatus } from "../core/replica/replica.ts";
import type { NodeId } from "../lib/ids.ts";
import type { ApiErrorName } from "./errors.ts";

/** How long a peer must have been connected without interruption to count as healthy. */
const healthyAfterMs = 5000;
/** The fraction of the leader's Raft log that a learner needs before it may be promoted. */
const learnerReadyRatio = 0.9;

/** The maximum lag of a learner for automatic promotion. It replicates this many entries in well under a second. */
const lagEntriesMax = 1000;

export interface ReconfigurationOptions {
  readonly replica: ReplicaStatus;
  readonly nowMs: () => number;
  readonly isStrict: boolean;
  /** True if the quorum check for a new learner counts the learner as a voter that is down, as etcd does. */
  readonly isStrictWithLearners: boolean;
}

export class Reconfiguration {
  readonly #options: ReconfigurationOptions;

  constructor(options: ReconfigurationOptions) {
    this.#options = options;
  }

  checkAdd({ isLearner }: { readonly isLearner: boolean }): ApiErrorName | undefined {
    if (!this.#options.isStrict) return undefined;
    const voters = this.#voters();
    const connected = this.#connectedCount(voters);
    if (isLearner) {
      // A learner does not change the quorum. Still, etcd counts it like a voter that is down.
      const added = this.#options.isStrictWithLearners && voters.length > 1 ? 1 : 0;
      return connected >= quorumOf(voters.length + added) ? undefined : "unhealthy";
    }
    const started = startedCount(voters);
    // A cluster of one member can always grow, even right after it was restored.
    if (voters.length === 1 && started === 1) return undefined;
    if (started < quorumOf(voters.length + 1)) return "notEnoughStartedMembers";
    // The new member is counted as down.
    return connected >= quorumOf(voters.length + 1) ? undefined : "unhealthy";
  }

  checkRemove(id: NodeId): ApiErrorName | undefined {
    const { replica, isStrict } = this.#options;
    if (!isStrict || replica.members.get(id)?.isLearner === true) return undefined;
    const voters = this.#voters();
    const others = voters.filter((member) => member.id !== id);
    if (startedCount(others) < quorumOf(others.length)) return "notEnoughStartedMembers";
    // Removing a member that is down does not reduce the number of active voters.
    if (id !== replica.nodeId && replica.activeSinceMs(id) === undefined) return undefined;
    return this.#connectedCount(voters) - 1 < 1 + Math.floor((voters.length - 1) / 2)
      ? "unhealthy"
      : undefined;
  }

  /**
   * Returns why a learner may not be promoted, or undefined if it may. Only the leader may call this, because only the
   * leader tracks the learner's replication progress.
   */
  checkPromote(id: NodeId): ApiErrorName | undefined {
    const { replica, isStrict } = this.#options;
    const { progress } = replica.raftStatus;
    const learner = progress.find((peer) => peer.id === id);
    if (learner === undefined) return "memberNotFound";
    const own = progress.find((peer) => peer.id === replica.nodeId);
    if (learner.match < learnerReadyRatio * (own?.match ?? 0)) return "learnerNotReady";
    if (!isStrict) return undefined;
    const voters = this.#voters();
    return startedCount(voters) + 1 < quorumOf(voters.length + 1) ? "notEnoughStartedMembers" : undefined;
  }

  /** Says whether a learner may be promoted automatically: it lags no more than a busy voter does. */
  hasCaughtUp(id: NodeId): boolean {
    const { replica } = this.#options;
    const { progress } = replica.raftStatus;
    const learner = progress.find((peer) => peer.id === id);
    const own = progress.find((peer) => peer.id === replica.nodeId);
    if (learner === undefined || own === undefined) return false;
    return own.match - learner.match <= lagEntriesMax && this.checkPromote(id) === undefined;
  }

  #voters(): readonly Member[] {
    return this.#options.replica.members.list().filter(({ isLearner }) => !isLearner);
  }

  #connectedCount(members: readonly Member[]): number {
    const { replica, nowMs } = this.#options;
    const since = nowMs() - healthyAfterMs;
    return members.filter(({ id }) => {
      const activeSinceMs = replica.activeSinceMs(id);
      return id === replica.nodeId || (activeSinceMs !== undefined && activeSinceMs < since);
    }).length;
  }
}

function quorumOf(count: number): number {
  return Math.floor(count / 2) + 1;
}

/** Counts the members that have started, which are those that have published a name. */
function startedCount(members: readonly Member[]): number {
  return members.filter(({ name }) => name !== "").length;
}
