// Chooses the revision at which a cluster from `archive restore` starts.
//
// The revision must be above every one that was handed out before, and the same for all members, which run the command one
// after another. The archive's highest revision alone gives neither: it moves once the first members serve, and it does not
// know a restored cluster that was never archived. So each run leaves a record in the archive, and the other members of
// that restore take their revision from it.
//
// Members can still disagree, as when the archive is read-only. Their cluster IDs then differ too, so they reject each
// other instead of serving different data.

import { hash } from "node:crypto";
import { emptyBytes } from "../../../lib/bytes.ts";
import { hexId } from "../../../lib/ids.ts";
import type { NewCluster } from "../../datadir/snapshot-restore.ts";
import type { Archive } from "../format/archive.ts";
import { ArchiveError, names, restoreRecordOf } from "../format/format.ts";
import type { RestoreRecord } from "../format/records.ts";

/** A restored cluster starts one to two steps above the highest known revision, which covers writes that were not archived. */
const revisionStep = 1_000_000_000;

/** Within this time after the last run, a member's second run corrects its first, unless the archive has the new cluster. */
const repetitionMs = 3_600_000;

/** The cluster and member ID in the record of a snapshot file, whose cluster is not known. */
const noId = "0";

export type StoredRestoreRecord = RestoreRecord & { readonly ageMs: number };

export interface RestoreRequest {
  /** The archive's highest revision. Read it before the records, so that they cover every restore that it reflects. */
  readonly highestRevision: number;
  readonly records: readonly StoredRestoreRecord[];
  /** Undefined for a snapshot file. */
  readonly cluster: Pick<NewCluster, "id" | "self" | "members"> | undefined;
}

export async function readRestoreRecords(archive: Archive): Promise<readonly StoredRestoreRecord[]> {
  const files = await Array.fromAsync(archive.files("ranges/"));
  return files.flatMap(({ name, modifiedMs }) => {
    const record = restoreRecordOf(name);
    return record === undefined ? [] : [{ ...record, ageMs: Date.now() - modifiedMs }];
  });
}

/** Returns the record of a restore to `position`. It continues the newest restore, or begins one above all others. */
export function planRestore(request: RestoreRequest, position: string): RestoreRecord {
  const { highestRevision, records, cluster } = request;
  const highest = Math.max(highestRevision, newestRevisionOf(records));
  const open = openRestoreOf(request).find((record) => record.position === position);
  return {
    revision: open?.revision ?? (Math.floor(highest / revisionStep) + 2) * revisionStep,
    position,
    ...idsOf(cluster),
  };
}

/** Throws an ArchiveError if other members were restored to a state that is no longer the latest one, at `position`. */
export function checkLatestState(request: RestoreRequest, position: string): void {
  const open = openRestoreOf(request);
  const { memberId } = idsOf(request.cluster);
  const [other] = open;
  if (other === undefined || open.some((one) => one.memberId === memberId || one.position === position))
    return;
  throw new ArchiveError(
    "the latest state has changed since another member of this cluster was restored. To join the members of that " +
      `restore, pass --to-position ${other.position}. To get the latest state, restore every member with --to-position ${position}`,
  );
}

/** Returns a cluster ID that only members with the same data and the same revision get. */
export function clusterIdOf({ revision, position, clusterId }: RestoreRecord): bigint {
  return hash("sha256", `${clusterId} ${position} ${revision}`, "buffer").readBigUInt64BE();
}

/** Stores the record, and deletes those of earlier restores, which it makes needless. Rejects with the storage's error. */
export async function writeRestoreRecord(
  archive: Archive,
  record: RestoreRecord,
  known: readonly RestoreRecord[],
): Promise<void> {
  await archive.at(names.restore(record)).replace(emptyBytes);
  // A record that may not be deleted does no harm.
  for (const earlier of known.filter((one) => one.revision < record.revision && ends(record, one)))
    await Promise.allSettled([archive.at(names.restore(earlier)).remove()]);
}

/** Returns the records of the newest restore, if it is one of this cluster and this member can still take part in it. */
function openRestoreOf({ highestRevision, records, cluster }: RestoreRequest): readonly RestoreRecord[] {
  const { clusterId, memberId } = idsOf(cluster);
  if (cluster?.members.length === 1) return [];
  const revision = newestRevisionOf(records.filter((record) => ends(record, { clusterId })));
  const own = records.filter((record) => record.revision === revision && record.clusterId === clusterId);
  const restoredIds = new Set(own.map((record) => record.memberId));
  const isUnused = highestRevision < revision - revisionStep / 2;
  if (cluster === undefined || restoredIds.size <= cluster.members.length / 2) return isUnused ? own : [];
  // A quorum may have served already. A member that it lacks is late.
  const isRepeated = isUnused && own.some(({ ageMs }) => ageMs < repetitionMs);
  return isRepeated || !restoredIds.has(memberId) ? own : [];
}

/** A snapshot file may be only for a look at the data, so it does not end the restore of a cluster. */
function ends(later: Pick<RestoreRecord, "clusterId">, earlier: Pick<RestoreRecord, "clusterId">): boolean {
  return later.clusterId !== noId || earlier.clusterId === noId;
}

function newestRevisionOf(records: readonly RestoreRecord[]): number {
  return records.reduce((highest, { revision }) => Math.max(highest, revision), 0);
}

function idsOf(cluster: RestoreRequest["cluster"]): Pick<RestoreRecord, "clusterId" | "memberId"> {
  if (cluster === undefined) return { clusterId: noId, memberId: noId };
  return { clusterId: hexId(cluster.id), memberId: hexId(cluster.self) };
}
