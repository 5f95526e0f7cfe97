// What a seed draws before its run: the number of members, their settings, the clients' load, and the kinds of faults.
// Members have the shipped settings. Most seeds shrink some of the limits, so that snapshots, WAL segment cuts, full
// write buffers and the quota are reached within a few thousand events.

import type { Random } from "../../../node/lib/random.ts";
import type { LoadSettings } from "./clients/load.ts";
import { type FaultName, faultNames } from "./faults.ts";
import type { NetworkSettings } from "./network.ts";
import type { MemberSettings, ReplicaOverrides } from "./sim-member.ts";

export interface ClusterSettings {
  readonly voterCount: number;
  readonly member: MemberSettings;
  readonly network: NetworkSettings;
}

export interface RunSettings extends ClusterSettings {
  readonly load: LoadSettings;
  readonly faults: readonly FaultName[];
  /** Whether the run waits until all leases have expired. That takes many events in a cluster. */
  readonly awaitsLeases: boolean;
  /** True if the members override none of the shipped settings. */
  readonly isShipped: boolean;
}

type Pick = <const T>(...choices: readonly T[]) => T;

export function drawSettings(random: Random): RunSettings {
  const pick: Pick = (...choices) => choices[random.below(choices.length)] as (typeof choices)[number];
  const voterCount = pick(1, 1, 3, 3, 3, 3, 3, 5);
  const isShipped = random.below(8) === 0;
  const load = {
    clients: pick(3, 6, 8),
    thinkMs: pick(20, 60, 60, 100),
    keys: pick(3, 10, 40),
    valueBytesMax: pick(8, 100, 2_000),
    compacts: pick(true, true, false),
  };
  return {
    voterCount,
    isShipped,
    load,
    // Faults that are always on hide the bugs that others find.
    faults: faultNames.filter((name) => random.below(4) > 0 || name === "kill"),
    awaitsLeases: voterCount === 1 || random.below(16) === 0,
    member: {
      ...(isShipped ? {} : drawOverrides(pick, load)),
      segmentBytes: pick(4_096, 16_384, 65_536),
      logStepMsMax: pick(2, 10, 60),
      flushMsMax: pick(5, 100),
      busyPercent: pick(0, 0, 50, 100),
      logRetentionMs: isShipped ? 30_000 : pick(0, 0, 30_000),
      losses: { writes: random.below(8) > 0, torn: random.below(3) > 0, names: random.below(4) > 0 },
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

/** Each `{}` keeps the shipped value. */
function drawOverrides(pick: Pick, { keys, valueBytesMax }: LoadSettings): ReplicaOverrides {
  const liveBytes = 1_000 + keys * (100 + valueBytesMax / 2);
  const choose = (...choices: readonly ReplicaOverrides[]) => pick(...choices);
  return {
    ...choose({}, { snapshotCount: 5 }, { snapshotCount: 20 }, { snapshotCount: 100 }),
    ...choose({}, { snapshotCatchupEntries: 1 }, { snapshotCatchupEntries: 20 }),
    ...choose({}, {}, {}, {}, { flushIntervalMs: pick(10, 100, 1_000) }),
    ...choose({}, {}, { flushBytesMax: pick(1_000, 20_000) }),
    ...choose({}, { flushBytesMean: pick(500, 5_000) }),
    ...choose({}, { catchupBytesMin: pick(0, 2_000) }, { catchupBytesMin: 0, catchupBytesMax: 20_000 }),
    ...choose({}, { postponing: { changesMin: 2, filterMissesMin: 2, roundBytes: 2_000 } }),
    ...choose({}, { turnRecordsMax: pick(1, 3) }),
    ...choose({}, { passRecordsMax: 25 }),
    ...choose({}, { compactionBatchRecords: pick(1, 10) }),
    ...choose({}, {}, { compactionPauseMs: pick(1, 10) }),
    ...choose({}, {}, {}, { autoCompaction: { mode: "periodic", retentionMs: 3_000 } }),
    ...choose({}, { progressNotifyIntervalMs: pick(500, 5_000) }),
    ...choose({}, {}, { electionTicks: 4 }),
    ...choose({}, {}, { preVote: false }),
    ...choose({}, { hasLeaseCheckpoints: true, leaseCheckpointIntervalMs: 3_000 }),
    ...choose({}, {}, {}, { priorityOf: (id) => Number(id % 3n) }),
    ...choose({}, ...[1, 2, 4].map((times) => ({ quotaBytes: times * liveBytes }))),
    ...choose({}, {}, {}, {}, {}, {}, {}, { compactsNearQuota: false }),
  };
}
