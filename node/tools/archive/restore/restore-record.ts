// Lets the members of one `archive restore` agree on their start revision.
//
// That revision follows the clock (common/start-revision.ts), and each member runs the command at another time. So the first one
// records its revision in the archive, and the others take it. A member takes part in a restore once. Its second run begins a
// new one, because nothing shows whether the first cluster has handed out revisions.
//
// Members of different restores get different cluster IDs, so they reject each other instead of serving different data.

import { hash } from "node:crypto";
import { startRevisionAbove } from "../../../common/start-revision.ts";
import { emptyBytes, textOf, utf8 } from "../../../lib/bytes.ts";
import { withDeadline } from "../../../lib/deadline.ts";
import { hexId } from "../../../lib/ids.ts";
import type { NewCluster } from "../../datadir/snapshot-restore.ts";
import type { Archive } from "../format/archive.ts";
import { ArchiveError, names, restoreRecordOf } from "../format/format.ts";
import type { RestoreRecord } from "../format/records.ts";
import { highestRevisionOf, type Overview } from "../read/overview.ts";
import type { RestoredState } from "./restore.ts";

/** A person is waiting, and can do without the record. */
const timeoutMs = 30_000;
/** Each further attempt follows a restore that has begun since the listing. */
const attemptsMax = 100;

export interface RestoreRequest {
  /** The highest revision that the archive knew before the replay, from `highestKnownRevisionOf`. */
  readonly highestRevision: number;
  readonly state: Pick<RestoredState, "position" | "revision">;
  /** Whether the target is the latest state, which can change between the members' runs. */
  readonly isLatest: boolean;
  readonly cluster: Pick<NewCluster, "id" | "self" | "members">;
}

export interface Participation {
  readonly startRevision: number;
  readonly clusterId: bigint;
  /** Whether this member has begun the restore. */
  readonly isFirst: boolean;
}

/** The members of this restore would get different states. */
class ChangedStateError extends Error {}

/** Returns the highest revision that the archive holds, or has recorded for a restore. */
export async function highestKnownRevisionOf(archive: Archive, overview: Overview): Promise<number> {
  return Math.max(highestRevisionOf(overview), newestRevisionOf(await readRecords(archive)));
}

/** Joins the newest restore, or begins a new one. Rejects with advice if that cannot be recorded. */
export async function takePartInRestore(archive: Archive, request: RestoreRequest): Promise<Participation> {
  const lateError = () => new Error(`the storage has not responded within ${timeoutMs / 1000} s`);
  try {
    return await withDeadline(recordMember(archive, request), timeoutMs, lateError);
  } catch (cause) {
    if (cause instanceof ChangedStateError) throw cause;
    const { position, revision } = request.state;
    const amount = startRevisionAbove(request.highestRevision, Date.now()) - revision;
    throw new Error(
      `cannot record the restore in the archive, which gives all members the same revision: ${(cause as Error).message}. ` +
        `To do without the record, restore every member with the target --to-position ${position} and --bump-revision ${amount}`,
      { cause },
    );
  }
}

async function recordMember(archive: Archive, request: RestoreRequest): Promise<Participation> {
  const { highestRevision, state, cluster } = request;
  const own = { position: state.position, clusterId: hexId(cluster.id), memberId: hexId(cluster.self) };
  const store = async (record: RestoreRecord, isFirst: boolean): Promise<Participation> => {
    await archive.at(names.restore(record)).replace(emptyBytes);
    return { startRevision: record.revision, clusterId: clusterIdOf(record), isFirst };
  };
  const records = await readRecords(archive);
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const open = openRestoreOf(records, request);
    if (open?.position === state.position) return store({ ...own, revision: open.revision }, false);
    if (open !== undefined && request.isLatest) throw changedStateError(open, state.position);
    const previous = newestRevisionOf(records);
    const record = { ...own, revision: startRevisionAbove(Math.max(highestRevision, previous), Date.now()) };
    const rival = await claim(archive, previous, record);
    if (rival === undefined) return store(record, true);
    records.push(rival);
  }
  throw new ArchiveError(`${attemptsMax} other restores have begun meanwhile`);
}

/** Returns a record of the newest restore, if it is one of this cluster and still lacks this member. */
function openRestoreOf(
  records: readonly RestoreRecord[],
  { highestRevision, cluster }: RestoreRequest,
): RestoreRecord | undefined {
  const revision = newestRevisionOf(records);
  const own = records.filter((one) => one.revision === revision && one.clusterId === hexId(cluster.id));
  const memberIds = new Set(own.map(({ memberId }) => memberId));
  // Without a quorum the restored cluster has not served, so a higher revision is another cluster's.
  const isOvertaken = highestRevision > revision && memberIds.size <= cluster.members.length / 2;
  return isOvertaken || memberIds.has(hexId(cluster.self)) ? undefined : own[0];
}

/** Members may run at the same time, so only one can begin the restore after `previous`. The others get its record. */
async function claim(
  archive: Archive,
  previous: number,
  record: RestoreRecord,
): Promise<RestoreRecord | undefined> {
  const name = names.nextRestore(previous);
  if (await archive.create(name, [utf8(names.restore(record))])) return undefined;
  const rival = restoreRecordOf(textOf((await archive.read(name)) ?? emptyBytes));
  if (rival === undefined) throw new ArchiveError(`${name} is damaged`);
  return rival;
}

async function readRecords(archive: Archive): Promise<RestoreRecord[]> {
  const files = await Array.fromAsync(archive.files("ranges/"));
  return files.flatMap(({ name }) => restoreRecordOf(name) ?? []);
}

function newestRevisionOf(records: readonly RestoreRecord[]): number {
  return records.reduce((highest, { revision }) => Math.max(highest, revision), 0);
}

/** Returns a cluster ID that only members with the same data and the same revision get. */
function clusterIdOf({ revision, position, clusterId }: RestoreRecord): bigint {
  return hash("sha256", `${clusterId} ${position} ${revision}`, "buffer").readBigUInt64BE();
}

function changedStateError(other: RestoreRecord, position: string): Error {
  return new ChangedStateError(
    "the latest state has changed since another member of this cluster was restored. To join the members of that " +
      `restore, pass --to-position ${other.position}. To get the latest state, restore every member with --to-position ${position}`,
  );
}
