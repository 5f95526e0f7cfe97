// Brings the first election after a start forward, as `--initial-election-tick-advance` asks for: members that start
// together would otherwise be without a leader for a whole election timeout. It waits until others are connected, so
// that a leader which is there already can still be heard.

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
  /** Lets Raft count so many ticks at once. */
  readonly advance: (ticks: number) => void;
}

// All as in etcd.
const lookEveryMs = 50;
const looksMax = 100;
const activePeersMin = 2;
/** This many ticks are left before the election timeout: a leader sends a heartbeat every tick. */
const ticksLeft = 2;

export function hastenFirstElection(options: FirstElectionOptions): void {
  lookLater(options, looksMax);
}

function lookLater(options: FirstElectionOptions, looks: number): void {
  if (looks === 0) return;
  options.clock.after(lookEveryMs, () => {
    if (!options.isRunning() || options.leader() !== noNode) return;
    const peers = options.activePeerCount();
    if (peers < activePeersMin) return lookLater(options, looks - 1);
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
