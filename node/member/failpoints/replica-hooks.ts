// The failpoints in Raft and the apply loop. They are injected, because that code must stay deterministic.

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
    // etcd holds its read buffer's lock at this failpoint, so a sleep here blocks the whole member too.
    beforeVisible: () => void points.reach("beforeWritebackBuf"),
    afterVisible: () => void points.reach("afterWritebackBuf"),
    beforeCompactionSlice: () => void points.reach("compactAfterAcquiredBatchTxLock"),
  };
}
