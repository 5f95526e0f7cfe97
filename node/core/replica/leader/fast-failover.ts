// Fast failover when the leader's process has exited: its host is still up and refuses connections, so there is no need
// to wait for an election timeout. Each follower forgets the leader, which lets it grant pre-votes immediately (Raft
// thesis 9.6 and etcd-raft's ForgetLeader). The followers then campaign in ID order, the first after half a heartbeat
// interval and the others one interval apart, to avoid split votes. After a false report, the follower's pre-vote fails
// because the others have a leader, and it follows that leader again after the next heartbeat.

import type { Clock } from "../../../lib/clock.ts";
import { type NodeId, noNode } from "../../../lib/ids.ts";

export interface FastFailoverOptions {
  readonly nodeId: NodeId;
  readonly clock: Clock;
  readonly heartbeatIntervalMs: number;
  /** Whether pre-vote is on. Without it, fast failover is disabled, because a campaign could disrupt a healthy leader. */
  readonly preVote: boolean;
  readonly voters: () => readonly NodeId[];
  readonly leader: () => NodeId;
  readonly term: () => number;
  readonly forgetLeader: () => void;
  readonly campaign: () => void;
}

export class FastFailover {
  readonly #options: FastFailoverOptions;

  constructor(options: FastFailoverOptions) {
    this.#options = options;
  }

  /** Called when the process of member `id` has exited. */
  onGone(id: NodeId): void {
    const { nodeId, clock, heartbeatIntervalMs, preVote, voters, leader, term } = this.#options;
    if (!preVote || id === nodeId || leader() !== id) return;
    this.#options.forgetLeader();
    const rank = voters().filter((voter) => voter !== id && voter < nodeId).length;
    const termOfLeader = term();
    clock.after((rank + 0.5) * heartbeatIntervalMs, () => {
      if (leader() === noNode && term() === termOfLeader) this.#options.campaign();
    });
  }
}
