// The failpoints of the replica. They are injected, because the replica is deterministic and does not import them.

import type { FailpointHooks } from "../../core/replica/options.ts";
import { failpoints } from "../../lib/failpoints.ts";

/** Returns undefined in a process without failpoints. */
export function createFailpointHooks(): FailpointHooks | undefined {
  const points = failpoints.active;
  if (points === undefined) return undefined;
  return {
    beforeSend: (isLeader) => void points.reach(isLeader ? "raftBeforeLeaderSend" : "raftBeforeFollowerSend"),
    // A sleep pauses only the apply loop, since etcd members keep responding to heartbeats meanwhile.
    pauseBefore: (type) =>
      points.check(type === "EntryNormal" ? "beforeApplyOneEntryNormal" : "beforeApplyOneConfChange").sleepMs,
    // etcd locks out all readers here, so a sleep blocks the whole member.
    beforeVisible: () => void points.reach("beforeWritebackBuf"),
    afterVisible: () => void points.reach("afterWritebackBuf"),
    beforeCompactionSlice: () => void points.reach("compactAfterAcquiredBatchTxLock"),
  };
}
