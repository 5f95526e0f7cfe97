// Verifies an archive against a running cluster: it gets the cluster's KV hash, waits until the archive has that
// revision, restores the revision into a temporary directory, and compares the hashes.

import { setTimeout as sleep } from "node:timers/promises";
import {
  type ClusterAccess,
  firstResponding,
  type MemberClient,
  wholeStoreTimeoutMs,
} from "../../../common/etcd-client/member-client.ts";
import { hexId } from "../../../lib/ids.ts";
import type { HashKVResponse } from "../../../wire/rpc.ts";
import { services } from "../../../wire/services.ts";
import type { StoreSummary } from "../../snapshot/verify.ts";
import type { Archive } from "../format/archive.ts";
import { ArchiveError } from "../format/format.ts";
import { type Overview, overviewOf } from "../read/overview.ts";
import { findPoint, type Point, type Target } from "../read/points.ts";
import type { Span } from "../read/spans.ts";
import type { Workspace } from "./replay.ts";
import { type RestoredState, trialRestore } from "./restore.ts";

const waitSecondsMax = 120;
/** Longer than an election takes, and than etcd waits for a quorum. */
const quorumTimeoutMs = 15_000;

interface Rehearsal {
  readonly archive: Archive;
  /** Read before the call, so that the cluster cannot be behind it. */
  readonly overview: Overview;
  readonly workspace: Workspace;
}

/** Rejects with an ArchiveError if the archive fails the check, and with another Error if the check cannot run. */
export async function rehearse(
  { archive, overview, workspace }: Rehearsal,
  cluster: ClusterAccess,
): Promise<RestoredState & StoreSummary> {
  workspace.onProgress("asking the cluster for its KV hash");
  const { client, result: live } = await firstResponding(cluster, currentHashOf).catch((cause: Error) => {
    throw new Error(`no member with a quorum has reported its KV hash: ${cause.message}`, { cause });
  });
  client.close();
  const [clusterId, revision] = [hexId(live.header?.clusterId ?? 0n), live.hashRevision];
  const before = endOf(overview, clusterId);
  if (before !== undefined && before.lastRevision > revision) {
    throw new ArchiveError(
      `${client.endpoint} is at revision ${revision}, but the archive already has ${textOf(before)} of cluster ${clusterId}, ` +
        "so it does not follow this member. If the member was restored or forced, see the archiver's log",
    );
  }
  await waitForRevision(archive, { clusterId, revision }, workspace);
  const point = await pointOf(archive, { clusterId, revision });
  const restored = await trialRestore(
    { archive, point, workspace },
    { compactRevision: live.compactRevision },
  );
  if (restored.compactRevision !== live.compactRevision) {
    throw new Error("the cluster was compacted at the moment of the rehearsal: run it again");
  }
  if (restored.hash === live.hash) return restored;
  throw new ArchiveError(
    `the hash of the restored store at revision ${revision} is ${restored.hash}, but that of the cluster is ${live.hash}`,
  );
}

async function currentHashOf(client: MemberClient): Promise<HashKVResponse> {
  // HashKV reads only the member's own store, which can be arbitrarily old.
  await client.call(services.cluster.memberList, { linearizable: true }, quorumTimeoutMs);
  const hashAt = (revision: number) =>
    client.call(services.maintenance.hashKV, { revision }, wholeStoreTimeoutMs);
  const first = await hashAt(0);
  if (first.hashRevision > 0) return first;
  // etcd 3.5 has no hash_revision, and hashes the revision in the header.
  const hashRevision = first.header?.revision ?? 0;
  // After a compaction to revision 0, etcd returns the hash that it has cached for that compaction.
  return { ...(first.compactRevision < 0 ? await hashAt(hashRevision) : first), hashRevision };
}

type End = Pick<Span, "lastRevision" | "revisionMax"> & { readonly timeline: number };

const textOf = ({ lastRevision, timeline }: End) => `revision ${lastRevision} on timeline ${timeline}`;

/** Returns the end of the newest range of a cluster. */
function endOf({ ranges }: Overview, clusterId: string): End | undefined {
  const range = ranges.findLast(({ record }) => record.clusterId === clusterId);
  const span = range?.spans.at(-1);
  return range && span && { ...span, timeline: range.record.timeline };
}

/** Waits until the archive has the cluster's revision. */
async function waitForRevision(
  archive: Archive,
  { clusterId, revision }: { readonly clusterId: string; readonly revision: number },
  { onProgress }: Workspace,
): Promise<void> {
  for (let seconds = 0; ; seconds += 2) {
    const end = endOf(await overviewOf(archive, { from: "end", trustsMarkers: true }), clusterId);
    if (end !== undefined && end.lastRevision >= revision) return;
    if (seconds >= waitSecondsMax) {
      const has = end === undefined ? "nothing" : textOf(end);
      throw new ArchiveError(
        `cluster ${clusterId} was at revision ${revision} ${seconds} s ago, but the archive has ${has} of it: is the archiver running?`,
      );
    }
    onProgress(`waiting until the archive has revision ${revision}`);
    await sleep(2_000);
  }
}

/** A restore by revision avoids the files since that write, which a restore of a quiet cluster's latest state needs. */
async function pointOf(
  archive: Archive,
  { clusterId, revision }: { readonly clusterId: string; readonly revision: number },
): Promise<Point> {
  const overview = await overviewOf(archive);
  const { timeline, revisionMax } = endOf(overview, clusterId) ?? {};
  const target: Target = revisionMax === revision ? { kind: "latest" } : { kind: "revision", revision };
  return findPoint(archive, { ...target, timeline }, { overview });
}
