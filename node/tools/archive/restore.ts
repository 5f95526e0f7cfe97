// Restores a point of an archive to an ordinary etcd snapshot file, or computes its KV hash and key count.

import { join } from "node:path";
import type { HashKv } from "../../core/mvcc/hash-kv.ts";
import { writeBump } from "../../core/mvcc/record-import.ts";
import type { Store } from "../../core/mvcc/store.ts";
import { assert, must } from "../../lib/assert.ts";
import { createScratchDir } from "../../lib/files/scratch.ts";
import { hexId } from "../../lib/ids.ts";
import { nodeDisk, withoutSyncs } from "../../storage/disk.ts";
import { newOrigin } from "../../storage/origin.ts";
import type { Backup, Origin } from "../../wire/rpc.ts";
import { writeBuckets, writeNewFile } from "../datadir/export-data-dir.ts";
import { storeOrigin } from "../datadir/stored-origin.ts";
import { appendOwnDigest } from "../snapshot/digest.ts";
import { loginProblemOf } from "../snapshot/login-check.ts";
import type { StoreSummary, VerifyOptions } from "../snapshot/verify.ts";
import { asArchiveError } from "./archive.ts";
import type { Point } from "./points.ts";
import { type Replay, type RestoreJob, withReplay } from "./replay.ts";

const countKeysBytesMax = 256 << 20;
const countKeysSegmentsMax = 1_000;

export interface RestoredState {
  readonly timeline: number;
  readonly revision: number;
  /** The restore point as RANGE:INDEX (range number and Raft index), which stays valid as the archive grows. */
  readonly position: string;
}

export interface RestoreResult extends RestoredState {
  /** The number of members that the archived cluster had. */
  readonly memberCount: number;
}

/** The range that is restored, and its lineage. The restored cluster keeps them, so that its timeline gets a parent. */
export type Ancestry = Pick<Backup, "range" | "lineage">;

/**
 * Writes the snapshot into the workspace, with etcd's checksum at its end. `standalone` is for a file that another program
 * may restore. Rejects as `withReplay` does.
 */
export async function restoreToSnapshot(
  job: RestoreJob,
  standalone?: { readonly ancestry: Ancestry; readonly bumpRevision: number },
): Promise<RestoreResult & { readonly path: string }> {
  const { directory, onProgress } = job.workspace;
  const path = join(directory, "snapshot.db");
  const reached = await withReplay(job, async (replay) => {
    await replay.complete();
    onProgress("writing the snapshot");
    if (standalone !== undefined) {
      storeOrigin(replay.backend, originOf(replay, standalone.ancestry));
      bumpRevisionOf(replay, standalone.bumpRevision);
    }
    writeNewFile(withoutSyncs(nodeDisk), path, (file) => writeBuckets(replay.backend, file));
    return resultOf(replay, job.point);
  });
  await appendOwnDigest(path);
  return { ...reached, path };
}

/**
 * Replays up to the point and hashes the store. A KV hash depends on the last compaction, so pass the `compactRevision`
 * of the cluster to compare with. `loginProblem` says whether, and why, `loginCheck` would fail.
 */
export function trialRestore(
  job: RestoreJob,
  {
    compactRevision = -1,
    loginCheck,
  }: { readonly compactRevision?: number } & Pick<VerifyOptions, "loginCheck"> = {},
): Promise<RestoredState & StoreSummary & { readonly loginProblem: string | undefined }> {
  return withReplay(job, async (replay) => {
    const { store, storageVersion } = replay;
    if (compactRevision > store.compactRevision) store.compact(compactRevision);
    await replay.complete();
    job.workspace.onProgress("hashing the store");
    const { hash } = hashOf(store);
    while (store.keyCount === undefined && !store.stepCounts());
    const totalKeys = must(store.keyCount, "a replay ends with a whole revision");
    const content = { hash, compactRevision: store.compactRevision, totalKeys, storageVersion };
    const loginProblem = loginCheck && (await loginProblemOf(replay.backend, loginCheck.login));
    return { ...restoredStateOf(replay, job.point), ...content, loginProblem };
  });
}

/** Returns the number of keys at a restore point. Returns undefined if the replay would take long, or if it fails. */
export async function countKeys({ archive, point, workspace }: RestoreJob): Promise<number | undefined> {
  const { range, base, lastSequence } = point;
  using scratch = createScratchDir(workspace.directory);
  try {
    const last = lastSequence < base.sequence ? base : (await archive.segment(range, lastSequence)).header;
    const isLong = base.snapshotBytes + last.totalBytes - base.totalBytes > countKeysBytesMax;
    if (isLong || lastSequence - base.sequence > countKeysSegmentsMax) return undefined;
    return (await trialRestore({ archive, point, workspace: { ...workspace, directory: scratch.path } }))
      .totalKeys;
  } catch (error) {
    asArchiveError(error);
    return undefined;
  }
}

export function resultOf(replay: Replay, point: Point): RestoreResult {
  return { ...restoredStateOf(replay, point), memberCount: replay.memberIds.size };
}

export function originOf({ memberIds, index, store }: Replay, ancestry: Ancestry): Origin {
  return newOrigin({
    members: [...memberIds].map(hexId),
    index,
    revision: store.currentRevision,
    ...ancestry,
  });
}

/** Raises the revision in the replay's backend, and marks it as compacted. Its store must not be used afterwards. */
export function bumpRevisionOf({ backend, store }: Replay, amount: number): void {
  if (amount > 0) writeBump(backend, store.currentRevision, amount);
}

function restoredStateOf({ store, index }: Replay, { range }: Point): RestoredState {
  return { timeline: range.timeline, revision: store.currentRevision, position: `${range.number}:${index}` };
}

function hashOf(store: Store): HashKv {
  const started = store.startHashKv(0);
  assert(started.ok, "the current revision can be hashed");
  if ("known" in started) return started.known;
  while (!started.job.step({ recordsMax: 1_000, bytesMax: 4 << 20 }));
  return started.job.result();
}
