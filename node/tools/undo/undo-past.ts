// Finds the old state for an undo: in the cluster's MVCC history, or in an archive or a snapshot of this cluster.

import type { Span } from "../../common/etcd-client/key-pages.ts";
import {
  type ClusterAccess,
  type MemberClient,
  RequestError,
} from "../../common/etcd-client/member-client.ts";
import { Members } from "../../core/membership/members.ts";
import { equalBytes } from "../../lib/bytes.ts";
import { hexId } from "../../lib/ids.ts";
import { keyText } from "../../lib/text/key-text.ts";
import type { KeyValue } from "../../wire/rpc.ts";
import { services } from "../../wire/services.ts";
import type { Archive } from "../archive/format/archive.ts";
import { timeOfRevision } from "../archive/read/marks.ts";
import { overviewOf, timeText } from "../archive/read/overview.ts";
import { findPoint, listingFor, type Target } from "../archive/read/points.ts";
import { type Workspace, withReplay, withSnapshotStore } from "../archive/restore/replay.ts";
import { relationTo } from "./descent.ts";
import { clusterSource, type KeySource, storeSource } from "./key-source.ts";
import { queryTimes, revisionAt, tryReadAt } from "./undo.ts";

export interface OldStateOptions {
  readonly cluster: ClusterAccess;
  readonly client: MemberClient;
  /** Contains all keys that the undo reads. */
  readonly span: Span;
  readonly target: Target;
  readonly archive: Archive | undefined;
  readonly snapshotPath: string | undefined;
  readonly allowsOtherCluster: boolean;
  readonly workspace: Workspace;
}

export interface OldState {
  readonly reader: KeySource;
  /** An upper bound on the time when the revision was written, if known. */
  readonly timeMs: number | undefined;
  readonly source: string;
  /** Compares a key's current and old versions. Throws an Error if they show that the backup has a different history. */
  readonly checkHistory?: ((now: KeyValue, old: KeyValue | undefined) => void) | undefined;
}

type OnOldState<T> = (past: OldState) => Promise<T>;

/** Calls `use` with the old keys. Reads them from the cluster's MVCC history if possible, unless a timeline is named. */
export async function withOldState<T>(options: OldStateOptions, use: OnOldState<T>): Promise<T> {
  const { cluster, client, span, target, archive, snapshotPath } = options;
  const revision =
    target.kind === "time"
      ? await revisionAt(cluster, target.timeMs)
      : target.kind === "revision"
        ? target.revision
        : undefined;
  if (
    revision !== undefined &&
    target.timeline === undefined &&
    (await tryReadAt(client, span, revision)) !== undefined
  ) {
    const timeMs = await timeInCluster(options, revision);
    return use({ reader: clusterSource(client, revision), timeMs, source: "the cluster's history" });
  }
  if (archive !== undefined) return fromArchive(archive, options, use);
  if (revision === undefined && target.kind === "time") {
    if (await isEtcd(client))
      throw new Error(
        "etcd does not record the times of its revisions: pass --archive with an archive of this cluster, or --to-revision instead",
      );
    throw new Error(
      `no member knows its revision at ${timeText(target.timeMs)}. Members forget the times at a restart or a jump of their ` +
        "clock, which must also agree with this machine's: pass --archive, or --to-revision instead",
    );
  }
  if (snapshotPath !== undefined) return fromSnapshot({ path: snapshotPath, revision }, options, use);
  throw new Error(
    `revision ${revision} is compacted or in the future: pass --archive or --snapshot to read it from a backup`,
  );
}

/** Only etcdlike has the service that maps times to revisions. */
function isEtcd(client: MemberClient): Promise<boolean> {
  return client.call(services.archive.revisionAt, { timeMs: 0, revision: 1 }).then(
    () => false,
    (error: unknown) => error instanceof RequestError && error.status === "UNIMPLEMENTED",
  );
}

async function timeInCluster({ cluster }: OldStateOptions, revision: number): Promise<number | undefined> {
  return (await queryTimes(cluster, { revision })).find(({ revisionMs }) => revisionMs > 0)?.revisionMs;
}

/** The target must be on the cluster's timeline, or on a timeline that the cluster was restored from. */
async function fromArchive<T>(archive: Archive, options: OldStateOptions, use: OnOldState<T>): Promise<T> {
  const { cluster, client, target, workspace } = options;
  const overview = await overviewOf(archive, { from: listingFor(target) });
  const point = await findPoint(archive, target, { overview });
  const { timeline, clusterId } = point.range;
  const { header } = await client.call(services.cluster.memberList, { linearizable: false });
  const members = [{ header, directory: "" }, ...(await queryTimes(cluster, { revision: 1 }))].map((one) => ({
    ...{ clusterId: hexId(one.header?.clusterId ?? 0n), memberId: hexId(one.header?.memberId ?? 0n) },
    directory: one.directory || undefined,
  }));
  const relation = relationTo(overview, { members, range: point.range });
  const source = `timeline ${timeline} of the archive`;
  if (relation === undefined) {
    const what = `cluster ${clusterId}, and this cluster (${members[0]?.clusterId}) is not known to descend from it`;
    rejectForeign(options, `${source} belongs to ${what}`);
  }
  return withReplay({ archive, point, workspace }, async ({ backend, store }) => {
    const revision = store.currentRevision;
    const timeMs = await timeOfRevision(archive, point, revision);
    const isShared = revision <= (relation?.sharedRevision ?? 0);
    const checkHistory = isShared ? checkerOf(options, source, revision) : undefined;
    return use({ reader: storeSource({ backend, store }, revision), timeMs, source, checkHistory });
  });
}

/** Reads the old keys from a snapshot. A snapshot has no cluster ID, so it must share a member ID with this cluster. */
function fromSnapshot<T>(
  { path, revision: wanted }: { readonly path: string; readonly revision: number | undefined },
  options: OldStateOptions,
  use: OnOldState<T>,
): Promise<T> {
  const { client, workspace } = options;
  return withSnapshotStore({ path, workspace }, async ({ backend, store }) => {
    const { currentRevision, compactRevision } = store;
    const revision = wanted ?? currentRevision;
    if (revision < compactRevision || revision > currentRevision)
      throw new Error(
        `the snapshot has the revisions ${Math.max(1, compactRevision)} to ${currentRevision}, not ${revision}`,
      );
    const sourceIds = new Members(backend).list().map(({ id }) => id);
    const { members } = await client.call(services.cluster.memberList, { linearizable: false });
    if (!members.some(({ ID }) => sourceIds.some((id) => hexId(id) === hexId(ID))))
      rejectForeign(
        options,
        `the snapshot comes from another cluster: none of its members (${sourceIds.map(hexId).join(", ")}) is in this one`,
      );
    const source = "the snapshot";
    const [timeMs, checkHistory] = [
      await timeInCluster(options, revision),
      checkerOf(options, source, revision),
    ];
    return use({ reader: storeSource({ backend, store }, revision), timeMs, source, checkHistory });
  });
}

/** Clusters created with the same flags have the same IDs, so also check each key's create and mod revisions. */
function checkerOf(options: OldStateOptions, source: string, revision: number): OldState["checkHistory"] {
  return (now, old) => {
    const isSameKey = now.createRevision > revision || old?.createRevision === now.createRevision;
    const isSameValue =
      now.modRevision > revision ||
      (old !== undefined && old.modRevision === now.modRevision && equalBytes(old.value, now.value));
    if (!isSameKey || !isSameValue)
      rejectForeign(
        options,
        `${source} comes from another cluster or history: at revision ${revision}, it disagrees about ${keyText(now.key)}`,
      );
  };
}

function rejectForeign({ allowsOtherCluster }: OldStateOptions, text: string): void {
  if (!allowsOtherCluster)
    throw new Error(`${text}. Nothing was changed; to use it anyway, pass --allow-other-cluster`);
}
