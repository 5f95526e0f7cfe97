// The random settings of a run: the cluster's size, its members' configuration, and its network's fault rates.

import type { Random } from "../../../node/lib/random.ts";
import type { NetworkSettings } from "./network.ts";
import type { MemberSettings } from "./sim-member.ts";

export interface ClusterSettings {
  readonly voterCount: number;
  readonly member: MemberSettings;
  readonly network: NetworkSettings;
}

/** With `hasQuotas`, members also have a small quota and leader priorities. */
export function drawSettings(random: Random, hasQuotas: boolean): ClusterSettings {
  const pick = <T>(...choices: readonly T[]): T => choices[random.below(choices.length)] as T;
  return {
    voterCount: pick(1, 3, 3, 3, 5),
    member: {
      snapshotCount: pick(20, 100, 10_000),
      snapshotCatchupEntries: pick(1, 20, 5_000),
      segmentBytes: pick(4_096, 65_536),
      flushIntervalMs: pick(20, 100, 1_000),
      flushBytesMax: pick(32 << 20, 32 << 20, 1_000),
      electionTicks: pick(10, 10, 4),
      advancesFirstElection: true,
      preVote: pick(true, true, false),
      hasLeaseCheckpoints: pick(true, false),
      logStepMsMax: pick(2, 10, 60),
      flushMsMax: pick(5, 100),
      ...(hasQuotas && { quotaBytes: pick(1_500, 3_000, 6_000), priorityOf: (id) => Number(id % 3n) }),
    },
    network: {
      drop: pick(0, 0, 5, 25),
      duplicate: pick(0, 5, 30),
      delayMsMax: pick(2, 10, 80),
      clog: pick(0, 0, 2),
      replay: pick(0, 0, 5, 20),
    },
  };
}
