// Finds the old state for an undo: in the cluster's MVCC history, or in an archive or a snapshot of this cluster.

import type { Span } from "../../common/etcd-client/key-pages.ts";
import type { ClusterAccess, MemberClient } from "../../common/etcd-client/member-client.ts";
import { Members } from "../../core/membership/members.ts";
import { equalBytes } from "../../lib/bytes.ts";
import { hexId } from "../../lib/ids.ts";
import { keyText } from "../../lib/text/key-text.ts";
import type { KeyValue } from "../../wire/rpc.ts";
import { services } from "../../wire/services.ts";
import type { Archive } from "../archive/archive.ts";
import { timeOfRevision } from "../archive/marks.ts";
import { overviewOf, parentTimelineOf, timeText } from "../archive/overview.ts";
import { findPoint, type Target } from "../archive/points.ts";
import { type Workspace, withReplay, withStoreOf } from "../archive/replay.ts";
import { mismatchOf } from "../archive/source.ts";
import { type Keys, keysInCluster, keysInStore, queryTimes, revisionAt, tryReadAt } from "./undo.ts";

export interface PastOptions {
  readonly cluster: ClusterAccess;
  readonly client: MemberClient;
  readonly span: Span;
  readonly target: Target;
  readonly archive: Archive | undefined;
  readonly snapshotPath: string | undefined;
  readonly allowsOtherCluster: boolean;
  readonly workspace: Workspace;
}

export interface Past {
  readonly keys: Keys;
  readonly revision: number;
  /** An upper bound on the time when the revision was written, if known. */
  readonly timeMs: number | undefined;
  readonly source: string;
  /** For `planUndo`. Throws an Error if a key's versions show that the source has a different history. */
  readonly checkPair?: ((now: KeyValue, was: KeyValue | undefined) => void) | undefined;
}

type Use = (past: Past) => Promise<void>;

/** Prefers the cluster's MVCC history, unless the target names a timeline, which may differ from the cluster's. */
export async function withPast(options: PastOptions, use: Use): Promise<void> {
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
      keys: keysInCluster(client, span, revision),
      revision,
      timeMs,
      source: "the cluster's history",
    });
  }
  if (archive !== undefined) return fromArchive(archive, options, use);
  if (revision === undefined && target.kind === "time") {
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

async function timeInCluster({ cluster }: PastOptions, revision: number): Promise<number | undefined> {
  return (await queryTimes(cluster, { revision })).find(({ revisionMs }) => revisionMs > 0)?.revisionMs;
}

/** The target must be on the cluster's timeline, or on a timeline that the cluster was restored from. */
async function fromArchive(archive: Archive, options: PastOptions, use: Use): Promise<void> {
  const { cluster, client, span, target, workspace } = options;
  const overview = await overviewOf(archive);
  const { ranges } = overview;
  const point = await findPoint(archive, target, { overview });
  const { timeline, clusterId } = point.range;
  const { header } = await client.call(services.cluster.memberList, { linearizable: false });
  const members = [{ header, directory: "" }, ...(await queryTimes(cluster, { revision: 1 }))].map((one) => ({
    ...{ clusterId: hexId(one.header?.clusterId ?? 0n), memberId: hexId(one.header?.memberId ?? 0n) },
    directory: one.directory || undefined,
  }));
  const own = ranges.findLast(({ record }) =>
    members.every((member) => mismatchOf(member, record) === undefined),
  )?.record;
  let ancestor = own?.timeline;
  for (let left = ranges.length; ancestor !== undefined && ancestor !== timeline && left > 0; left--)
    ancestor = parentTimelineOf(ranges, { timeline: ancestor });
  const source = `timeline ${timeline} of the archive`;
  if (ancestor !== timeline) {
    const what = `cluster ${clusterId}, and this cluster (${members[0]?.clusterId}) is not known to descend from it`;
    failForeign(options, `${source} is the history of ${what}`);
  }
  return withReplay({ archive, point, workspace }, async ({ backend, store }) => {
    const revision = store.currentRevision;
    const timeMs = await timeOfRevision(archive, point, revision);
    const checkPair = own?.timeline === timeline ? pairCheckOf(options, source, revision) : undefined;
    return use({ keys: keysInStore(backend, span, revision), revision, timeMs, source, checkPair });
  });
}

/** A snapshot does not contain its cluster ID, so it must share a member ID with this cluster. */
function fromSnapshot(
  { path, revision: wanted }: { readonly path: string; readonly revision: number | undefined },
  options: PastOptions,
  use: Use,
): Promise<void> {
  const { client, span, workspace } = options;
  return withStoreOf(
    { path, workspace },
    async ({ backend, store: { currentRevision, compactRevision } }) => {
      const revision = wanted ?? currentRevision;
      if (revision < compactRevision || revision > currentRevision)
        throw new Error(
          `the snapshot has the revisions ${Math.max(1, compactRevision)} to ${currentRevision}, not ${revision}`,
        );
      const sourceIds = new Members(backend).list().map(({ id }) => id);
      const { members } = await client.call(services.cluster.memberList, { linearizable: false });
      if (!members.some(({ ID }) => sourceIds.some((id) => hexId(id) === hexId(ID))))
        failForeign(
          options,
          `the snapshot comes from another cluster: none of its members (${sourceIds.map(hexId).join(", ")}) is in this one`,
        );
      const source = "the snapshot";
      const [timeMs, checkPair] = [
        await timeInCluster(options, revision),
        pairCheckOf(options, source, revision),
      ];
      return use({ keys: keysInStore(backend, span, revision), revision, timeMs, source, checkPair });
    },
  );
}

/** Clusters created with the same flags have the same IDs, so also check each key's create and mod revisions. */
function pairCheckOf(options: PastOptions, source: string, revision: number): Past["checkPair"] {
  return (now, was) => {
    const isSameKey = now.createRevision > revision || was?.createRevision === now.createRevision;
    const isSameValue =
      now.modRevision > revision ||
      (was !== undefined && was.modRevision === now.modRevision && equalBytes(was.value, now.value));
    if (!isSameKey || !isSameValue)
      failForeign(
        options,
        `${source} comes from another cluster or history: at revision ${revision}, it disagrees about ${keyText(now.key)}`,
      );
  };
}

function failForeign({ allowsOtherCluster }: PastOptions, text: string): void {
  if (!allowsOtherCluster)
    throw new Error(`${text}. Nothing was changed; to use it anyway, pass --allow-other-cluster`);
}
