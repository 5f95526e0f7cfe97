// Verifies an archive against a running cluster: it gets the cluster's KV hash, waits until the archive has that
// revision, restores the revision into a temporary directory, and compares the hashes.

import { setTimeout as sleep } from "node:timers/promises";
import {
  type ClusterAccess,
  firstResponding,
  type MemberClient,
  wholeStoreTimeoutMs,
} from "../../common/etcd-client/member-client.ts";
import { hexId } from "../../lib/ids.ts";
import type { HashKVResponse } from "../../wire/rpc.ts";
import { services } from "../../wire/services.ts";
import type { StoreSummary } from "../snapshot/verify.ts";
import type { Archive } from "./archive.ts";
import { ArchiveError } from "./format.ts";
import { overviewOf } from "./overview.ts";
import { findPoint } from "./points.ts";
import type { Workspace } from "./replay.ts";
import { type RestoredState, trialRestore } from "./restore.ts";

const waitSecondsMax = 120;

/** Rejects with an ArchiveError if the archive fails the check, and with another Error if the check cannot run. */
export async function rehearse(
  archive: Archive,
  cluster: ClusterAccess,
  workspace: Workspace,
): Promise<RestoredState & StoreSummary> {
  workspace.onProgress("asking the cluster for its KV hash");
  const { client, result: live } = await firstResponding(cluster, currentHashOf);
  client.close();
  const revision = live.hashRevision;
  const timeline = await waitForRevision(
    archive,
    { clusterId: hexId(live.header?.clusterId ?? 0n), revision },
    workspace,
  );
  const point = await findPoint(archive, { kind: "revision", revision, timeline });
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
  const hashAt = (revision: number) =>
    client.call(services.maintenance.hashKV, { revision }, wholeStoreTimeoutMs);
  const first = await hashAt(0);
  if (first.hashRevision > 0) return first;
  // etcd 3.5 has no hash_revision, and hashes the revision in the header.
  const hashRevision = first.header?.revision ?? 0;
  // After a compaction to revision 0, etcd returns the hash that it has cached for that compaction.
  return { ...(first.compactRevision < 0 ? await hashAt(hashRevision) : first), hashRevision };
}

/** Waits until the archive has the cluster's revision, and returns the timeline that holds it. */
async function waitForRevision(
  archive: Archive,
  { clusterId, revision }: { readonly clusterId: string; readonly revision: number },
  { onProgress }: Workspace,
): Promise<number> {
  for (let seconds = 0; ; seconds += 2) {
    const range = (await overviewOf(archive, "end")).ranges.findLast(
      ({ record }) => record.clusterId === clusterId,
    );
    const last = range?.spans.at(-1)?.lastRevision;
    if (range !== undefined && (last ?? 0) >= revision) return range.record.timeline;
    if (seconds >= waitSecondsMax) {
      const has = last === undefined ? "nothing" : `revision ${last}`;
      throw new ArchiveError(
        `cluster ${clusterId} was at revision ${revision} ${seconds} s ago, but the archive has ${has} of it: is the archiver running?`,
      );
    }
    onProgress(`waiting until the archive has revision ${revision}`);
    await sleep(2_000);
  }
}
