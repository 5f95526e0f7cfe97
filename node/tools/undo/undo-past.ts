// Finds the old state for an undo: in the cluster's MVCC history, or in an archive or a snapshot of this cluster.

import type { Span } from "../../common/etcd-client/key-pages.ts";
import {
  type ClusterAccess,
  type MemberClient,
  RequestError,
} from "../../common/etcd-client/member-client.ts";
import { Members } from "../../core/membership/members.ts";
import { hexId } from "../../lib/ids.ts";
import { keyText } from "../../lib/text/key-text.ts";
import type { KeyValue } from "../../wire/rpc.ts";
import { services } from "../../wire/services.ts";
import type { Archive } from "../archive/format/archive.ts";
import { timeOfRevision } from "../archive/read/marks.ts";
import { overviewOf, timeText } from "../archive/read/overview.ts";
import { findPoint, listingFor, type Point, type Target } from "../archive/read/points.ts";
import { type Workspace, withReplay, withSnapshotStore } from "../archive/restore/replay.ts";
import { canFollow, compareKeys, type RunningCluster, withOwnPast } from "./descent.ts";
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
  /** True if the running cluster has these keys at this revision, so that kube-apiserver can read them too. */
  readonly isClusterHistory?: true;
  /** Compares a key's current and old versions. Throws an Error if they show that the backup is of another timeline. */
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
    return use({
      reader: clusterSource(client, revision),
      timeMs,
      source: "the cluster's history",
      isClusterHistory: true,
    });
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
  const { target, workspace } = options;
  const overview = await overviewOf(archive, { from: listingFor(target) });
  const point = await findPoint(archive, target, { overview });
  const source = `timeline ${point.range.timeline} of the archive`;
  const withState = <R>(at: Point, onState: (state: KeySource) => Promise<R>) =>
    withReplay({ archive, point: at, workspace }, (replay) =>
      onState(storeSource(replay, replay.store.currentRevision)),
    );
  const useState = async (reader: KeySource, { isShared } = { isShared: false }) => {
    const timeMs = await timeOfRevision(archive, point, reader.revision);
    const checkHistory = isShared ? checkerOf(options, source, reader.revision) : undefined;
    return use({ reader, timeMs, source, checkHistory });
  };
  if (options.allowsOtherCluster) return withState(point, useState);
  const cluster = await runningClusterOf(options);
  const own = await withOwnPast({ overview, point, cluster, withState }, useState);
  if (own !== undefined) return own.result;
  const ids = `cluster ${point.range.clusterId}, and this cluster (${cluster.members[0]?.clusterId})`;
  throw foreignError(
    `${source} belongs to ${ids} is not known to descend from it: neither a recorded data directory nor the keys show that`,
  );
}

async function runningClusterOf({ cluster, client, span }: OldStateOptions): Promise<RunningCluster> {
  const { header } = await client.call(services.cluster.memberList, { linearizable: false });
  const members = [{ header, directory: "" }, ...(await queryTimes(cluster, { revision: 1 }))].map((one) => ({
    ...{ clusterId: hexId(one.header?.clusterId ?? 0n), memberId: hexId(one.header?.memberId ?? 0n) },
    directory: one.directory || undefined,
  }));
  const stateAt = async (revision: number) => {
    const isReadable = (await tryReadAt(client, span, revision)) !== undefined;
    return clusterSource(client, isReadable ? revision : ((await tryReadAt(client, span, 0)) ?? 0));
  };
  return { members, span, stateAt };
}

/** Reads the old keys from a snapshot. It has no cluster ID, so it must share a member ID with this cluster, and fit its keys. */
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
    const isOwn = members.some(({ ID }) => sourceIds.some((id) => hexId(id) === hexId(ID)));
    if (!isOwn && !options.allowsOtherCluster)
      throw foreignError(
        `the snapshot comes from another cluster: none of its members (${sourceIds.map(hexId).join(", ")}) is in this one`,
      );
    const source = "the snapshot";
    const reader = storeSource({ backend, store }, revision);
    const isContradicted = async () =>
      (await compareKeys(await runningClusterOf(options), reader, 1)) === "contradicted";
    if (!options.allowsOtherCluster && (await isContradicted()))
      throw foreignError(
        `${source} comes from another cluster or timeline: their keys at revision ${revision} differ`,
      );
    const timeMs = await timeInCluster(options, revision);
    return use({ reader, timeMs, source, checkHistory: checkerOf(options, source, revision) });
  });
}

/** A copy of a data directory keeps its ID, and a comparison may end early, so each key of the undo is checked too. */
function checkerOf(options: OldStateOptions, source: string, revision: number): OldState["checkHistory"] {
  return (now, old) => {
    if (!options.allowsOtherCluster && !canFollow(now, old, revision))
      throw foreignError(
        `${source} comes from another cluster or timeline: at revision ${revision}, it disagrees about ${keyText(now.key)}`,
      );
  };
}

function foreignError(text: string): Error {
  return new Error(`${text}. Nothing was changed; to use it anyway, pass --allow-other-cluster`);
}
