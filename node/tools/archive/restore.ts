// Restores a point of an archive to an ordinary etcd snapshot file, or computes its KV hash and key count.

import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { appendFile, mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import type { HashKv } from "../../core/mvcc/hash-kv.ts";
import type { Store } from "../../core/mvcc/store.ts";
import { assert, must } from "../../lib/assert.ts";
import { nodeDisk, withoutSyncs } from "../../storage/disk.ts";
import { writeBuckets, writeNew } from "../datadir/export-data-dir.ts";
import { loginProblemOf } from "../snapshot/login-check.ts";
import type { Content, VerifyOptions } from "../snapshot/verify.ts";
import { asArchiveError } from "./archive.ts";
import type { Point } from "./points.ts";
import { type Replay, type RestoreJob, withReplay } from "./replay.ts";

const countedBytesMax = 256 << 20;
const countedSegmentsMax = 1_000;

export interface Restored {
  readonly timeline: number;
  readonly revision: number;
  /** RANGE:INDEX, which identifies the same state even as the archive grows. */
  readonly position: string;
}

/** Writes the snapshot into the workspace, with etcd's checksum at its end. Rejects as `withReplay` does. */
export async function restoreToSnapshot(job: RestoreJob): Promise<Restored & { readonly path: string }> {
  const { directory, onProgress } = job.workspace;
  const path = join(directory, "snapshot.db");
  const reached = await withReplay(job, async (replay) => {
    await replay.complete();
    onProgress("writing the snapshot");
    writeNew(withoutSyncs(nodeDisk), path, (file) => writeBuckets(replay.backend, file));
    return restoredBy(replay, job.point);
  });
  const sha = createHash("sha256");
  for await (const block of createReadStream(path, { highWaterMark: 1 << 20 })) sha.update(block);
  await appendFile(path, sha.digest());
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
): Promise<Restored & Content & { readonly loginProblem: string | undefined }> {
  return withReplay(job, async (replay) => {
    const { store, storageVersion } = replay;
    if (compactRevision > store.compactRevision) store.compact(compactRevision);
    await replay.complete();
    job.workspace.onProgress("hashing the store");
    const { hash } = hashOf(store);
    while (store.keyCount === undefined && store.stepCounts());
    const totalKeys = must(store.keyCount, "a replay ends with a whole revision");
    const content = { hash, compactRevision: store.compactRevision, totalKeys, storageVersion };
    const loginProblem = loginCheck && (await loginProblemOf(replay.backend, loginCheck.login));
    return { ...restoredBy(replay, job.point), ...content, loginProblem };
  });
}

/** Returns the number of keys at a point. Returns undefined if a replay would take long, or if it fails. */
export async function countKeys({ archive, point, workspace }: RestoreJob): Promise<number | undefined> {
  const { range, base, lastSequence } = point;
  const directory = await mkdtemp(join(workspace.directory, "count-"));
  try {
    const last = lastSequence < base.sequence ? base : (await archive.segment(range, lastSequence)).header;
    const isLong = base.snapshotBytes + last.totalBytes - base.totalBytes > countedBytesMax;
    if (isLong || lastSequence - base.sequence > countedSegmentsMax) return undefined;
    return (await trialRestore({ archive, point, workspace: { ...workspace, directory } })).totalKeys;
  } catch (error) {
    asArchiveError(error);
    return undefined;
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

function restoredBy({ store, index }: Replay, { range }: Point): Restored {
  return { timeline: range.timeline, revision: store.currentRevision, position: `${range.number}:${index}` };
}

function hashOf(store: Store): HashKv {
  const started = store.startHashKv(0);
  assert(started.ok, "the current revision can be hashed");
  if ("known" in started) return started.known;
  while (!started.job.step({ recordsMax: 1_000, bytesMax: 4 << 20 }));
  return started.job.result();
}
