// The failpoints of a replica. It is deterministic and knows none itself, so they are handed in.

import type { Interference } from "../../core/replica/options.ts";
import { failpoints } from "../../lib/failpoints.ts";

/** Returns undefined in a process without failpoints. */
export function failpointInterference(): Interference | undefined {
  const points = failpoints.active;
  if (points === undefined) return undefined;
  return {
    beforeSend: (isLeader) => void points.reach(isLeader ? "raftBeforeLeaderSend" : "raftBeforeFollowerSend"),
    // A sleep stops the applying of entries only, since etcd's members answer heartbeats meanwhile.
    pauseBefore: (type) =>
      points.order(type === "EntryNormal" ? "beforeApplyOneEntryNormal" : "beforeApplyOneConfChange").sleepMs,
    // etcd locks out all readers here, so a sleep holds up the whole member.
    beforeShown: () => void points.reach("beforeWritebackBuf"),
    afterShown: () => void points.reach("afterWritebackBuf"),
    beforeCompactionSlice: () => void points.reach("compactAfterAcquiredBatchTxLock"),
  };
}
