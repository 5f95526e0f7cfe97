// Fast failover when the leader's process has exited: its host is still up and refuses connections, so there is no need
// to wait for an election timeout. Each follower forgets the leader, which lets it grant pre-votes immediately (Raft
// thesis 9.6 and etcd-raft's ForgetLeader). The followers then campaign in ID order, the first after half a heartbeat
// interval and the others one interval apart, to avoid split votes. After a false report, the follower's pre-vote fails
// because the others have a leader, and it follows that leader again after the next heartbeat.

import { type NodeId, noNode } from "../../../lib/ids.ts";
import type { AppliedPosition } from "../applied.ts";
import type { Loop, ReplicaOptions } from "../options.ts";
import type { RaftNode } from "../raft-node.ts";

export interface FailoverParts {
  readonly raft: RaftNode;
  readonly applied: AppliedPosition;
  readonly loop: Loop;
}

/** Called when the process of member `id` has exited. Without pre-vote, a campaign could disrupt a healthy leader. */
export function failOverFrom(
  id: NodeId,
  options: ReplicaOptions,
  { raft, applied, loop }: FailoverParts,
): void {
  const { nodeId, clock, heartbeatIntervalMs, preVote } = options;
  if (!preVote || id === nodeId || raft.leader !== id) return;
  raft.rawNode.forgetLeader();
  loop.driveSoon();
  const rank = applied.confState.voters.filter((voter) => voter !== id && voter < nodeId).length;
  const { term } = raft;
  clock.after((rank + 0.5) * heartbeatIntervalMs, () => {
    if (!loop.isRunning || raft.leader !== noNode || raft.term !== term) return;
    raft.rawNode.campaign();
    loop.driveSoon();
  });
}
