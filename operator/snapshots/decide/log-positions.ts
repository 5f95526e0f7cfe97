// Collects the members' Raft log positions after a cluster has lost quorum. For unreachable members, their volumes are read.
import type { RestoreStatus } from "../../api/restore.ts";
import { secondTime } from "../../lib/time.ts";
import type { Cluster } from "../../model/objects.ts";
import type { JobFact, Restore } from "../../model/snapshot-objects.ts";
import { inspectJobNameOf } from "../../render/inspect-job.ts";

/** The volume of an unreachable member. */
export interface UnreachableVolume {
  readonly member: string;
  readonly volumeName: string;
}

export interface LogPositions {
  readonly members: NonNullable<RestoreStatus["members"]>;
  /** The volumes whose Raft log position is still awaited. `job` is the Job that reads the volume. */
  readonly awaited: readonly { readonly volume: UnreachableVolume; readonly job: JobFact | undefined }[];
}

export function logPositionsOf(of: {
  readonly nowMs: number;
  readonly restore: Restore;
  readonly cluster: Cluster | undefined;
  readonly jobs: readonly JobFact[];
  readonly unreachableVolumes: readonly UnreachableVolume[];
}): LogPositions {
  const { nowMs, restore, cluster, jobs, unreachableVolumes } = of;
  const before = restore.status?.members ?? [];
  const jobOf = (member: string) =>
    jobs.find(
      ({ name, ownerUid }) =>
        name === inspectJobNameOf(restore.metadata.name, member) && ownerUid === restore.metadata.uid,
    );
  const members = (cluster?.status?.members ?? []).flatMap((member) => {
    const { name, raftIndex, lastLogTerm, lastLogIndex, seenAt } = member;
    if (raftIndex !== undefined) {
      const log =
        lastLogTerm === undefined || lastLogIndex === undefined ? {} : { lastLogTerm, lastLogIndex };
      return [{ name, raftIndex, ...log, ...(seenAt === undefined ? {} : { seenAt }) }];
    }
    const known = before.find((one) => one.name === name);
    const log = jobOf(name)?.result?.log;
    if (log === undefined) return known === undefined ? [] : [known];
    const { commit, lastTerm, lastIndex } = log;
    if (known?.lastLogTerm === lastTerm && known.lastLogIndex === lastIndex) return [known];
    const seen = { raftIndex: commit, lastLogTerm: lastTerm, lastLogIndex: lastIndex };
    return [{ name, ...seen, seenAt: secondTime(nowMs) }];
  });
  const awaited = unreachableVolumes.flatMap((volume) => {
    const job = jobOf(volume.member);
    // The first result is final, although Kubernetes retries a Pod that exits with code 1 for a damaged store.
    const isOver = job !== undefined && (job.outcome !== "Active" || job.result !== undefined);
    return isOver ? [] : [{ volume, job }];
  });
  return { members, awaited };
}
