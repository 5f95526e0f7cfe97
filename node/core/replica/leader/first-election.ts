// Fast-forwards the first election after a start (`--initial-election-tick-advance`). Members that start together would
// otherwise have no leader for a whole election timeout. It waits until peers are connected, so that an existing
// leader's heartbeat can still arrive first.

import { hexId, type NodeId, noNode } from "../../../lib/ids.ts";
import type { Loop, ReplicaOptions } from "../options.ts";

type Options = Pick<ReplicaOptions, "nodeId" | "clock" | "electionTicks" | "logger" | "network">;

interface Parts {
  readonly raft: { readonly leader: NodeId; readonly rawNode: { tick(): void } };
  readonly members: { list(): readonly { readonly id: NodeId }[] };
  readonly loop: Pick<Loop, "isRunning" | "drive">;
}

// The poll interval, poll limit and minimum number of peers are the same as in etcd.
const pollIntervalMs = 50;
const pollsMax = 100;
const activePeersMin = 2;
/** The ticks left until the election timeout after fast-forwarding. An existing leader sends a heartbeat every tick. */
const ticksLeft = 2;

export function advanceFirstElection(options: Options, parts: Parts, polls = pollsMax): void {
  if (polls === 0) return;
  const { raft, members, loop } = parts;
  options.clock.after(pollIntervalMs, () => {
    if (!loop.isRunning || raft.leader !== noNode) return;
    const peers = members
      .list()
      .filter(({ id }) => id !== options.nodeId && options.network.activeSinceMs(id) !== undefined).length;
    if (peers < activePeersMin) return advanceFirstElection(options, parts, polls - 1);
    const ticks = options.electionTicks - ticksLeft;
    options.logger.info("initialized peer connections; fast-forwarding election ticks", {
      "local-member-id": hexId(options.nodeId),
      "forward-ticks": ticks,
      "election-ticks": options.electionTicks,
      "active-remote-members": peers,
    });
    for (let i = 0; i < ticks; i++) raft.rawNode.tick();
    loop.drive();
  });
}
