// Fast-forwards the first election after a start (`--initial-election-tick-advance`). Members that start together would
// otherwise have no leader for a whole election timeout. It waits until peers are connected, so that an existing
// leader's heartbeat can still arrive first.

import type { Clock } from "../../../lib/clock.ts";
import { hexId, type NodeId, noNode } from "../../../lib/ids.ts";
import type { Logger } from "../../../lib/log.ts";

export interface FirstElectionOptions {
  readonly nodeId: NodeId;
  readonly clock: Clock;
  readonly electionTicks: number;
  readonly logger: Logger;
  readonly isRunning: () => boolean;
  readonly leader: () => NodeId;
  readonly activePeerCount: () => number;
  /** Advances Raft's clock by this many ticks. */
  readonly advance: (ticks: number) => void;
}

// The poll interval, poll limit and minimum number of peers are the same as in etcd.
const pollIntervalMs = 50;
const pollsMax = 100;
const activePeersMin = 2;
/** The ticks left until the election timeout after fast-forwarding. An existing leader sends a heartbeat every tick. */
const ticksLeft = 2;

export function advanceFirstElection(options: FirstElectionOptions): void {
  pollLater(options, pollsMax);
}

function pollLater(options: FirstElectionOptions, polls: number): void {
  if (polls === 0) return;
  options.clock.after(pollIntervalMs, () => {
    if (!options.isRunning() || options.leader() !== noNode) return;
    const peers = options.activePeerCount();
    if (peers < activePeersMin) return pollLater(options, polls - 1);
    const ticks = options.electionTicks - ticksLeft;
    options.logger.info("initialized peer connections; fast-forwarding election ticks", {
      "local-member-id": hexId(options.nodeId),
      "forward-ticks": ticks,
      "election-ticks": options.electionTicks,
      "active-remote-members": peers,
    });
    options.advance(ticks);
  });
}
