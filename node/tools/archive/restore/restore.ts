// Restores a point of an archive to an ordinary etcd snapshot file, or computes its KV hash and key count.

import { join } from "node:path";
import { etcdReleasesFor } from "../../../core/membership/etcd-releases.ts";
import type { HashKv } from "../../../core/mvcc/hash-kv.ts";
import { type BumpTarget, writeBump } from "../../../core/mvcc/record-import.ts";
import type { Store } from "../../../core/mvcc/store.ts";
import { StoreMetadata } from "../../../datadir/store-metadata.ts";
import { assert, must } from "../../../lib/assert.ts";
import { createScratchDir } from "../../../lib/files/scratch.ts";
import { hexId } from "../../../lib/ids.ts";
import type { Logger } from "../../../lib/log.ts";
import { nodeDisk, withoutSyncs } from "../../../storage/disk.ts";
import { newOrigin } from "../../../storage/origin.ts";
import type { Origin } from "../../../wire/rpc.ts";
import { dropAlarms } from "../../datadir/drop-alarms.ts";
import { writeBuckets, writeNewFile } from "../../datadir/export-data-dir.ts";
import { storeOrigin } from "../../datadir/stored-origin.ts";
import { appendOwnDigest } from "../../snapshot/digest.ts";
import { loginProblemOf } from "../../snapshot/login-check.ts";
import type { StoreSummary, VerifyOptions } from "../../snapshot/verify.ts";
import { asArchiveError } from "../format/archive.ts";
import type { Overview } from "../read/overview.ts";
import { findPoint, type Point, type Target } from "../read/points.ts";
import type { Ancestry } from "./ancestry.ts";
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
  /** The etcd releases that can start on the output. */
  readonly etcdReleases: readonly string[];
}

export interface NewTimeline {
  readonly ancestry: Ancestry;
  /** Called once, after the replay and before any output exists. */
  readonly startOf: (state: RestoredState) => Promise<Start>;
  readonly log: Logger;
}

/** The first revision of the restored cluster, and its ID if that does not follow from its members. */
export interface Start {
  readonly startRevision: number;
  readonly clusterId?: bigint;
}

/** Rejects as `findPoint` does. */
export async function restoreJobOf(
  { overview, ...job }: Omit<RestoreJob, "point"> & { readonly overview: Overview },
  target: Target,
): Promise<RestoreJob> {
  const options = { overview, countKeys: (point: Point) => countKeys({ ...job, point }) };
  return { ...job, point: await findPoint(job.archive, target, options) };
}

/**
 * Writes the snapshot into the workspace, with etcd's checksum at its end. `standalone` is for a file that another program
 * may restore. Rejects as `withReplay` does.
 */
export async function restoreToSnapshot(
  job: RestoreJob,
  standalone?: NewTimeline,
): Promise<RestoreResult & { readonly path: string; readonly index: number; readonly totalKeys: number }> {
  const { directory, onProgress } = job.workspace;
  const path = join(directory, "snapshot.db");
  const reached = await withReplay(job, async (replay) => {
    await replay.complete();
    onProgress("writing the snapshot");
    const result = {
      ...resultOf(replay, job.point),
      index: replay.index,
      totalKeys: keyCountOf(replay.store),
    };
    if (standalone !== undefined) prepareStore(replay, standalone, await standalone.startOf(result), "file");
    writeNewFile(withoutSyncs(nodeDisk), path, (file) => writeBuckets(replay.backend, file));
    return result;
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
    const totalKeys = keyCountOf(store);
    const content = { hash, compactRevision: store.compactRevision, totalKeys, storageVersion };
    const loginProblem = loginCheck && (await loginProblemOf(replay.backend, loginCheck.login));
    return { ...restoredStateOf(replay, job.point), ...content, loginProblem };
  });
}

/** Returns the number of keys at a restore point. Returns undefined if the replay would take long, or if it fails. */
async function countKeys({ archive, point, workspace }: RestoreJob): Promise<number | undefined> {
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
  const etcdReleases = etcdReleasesFor(StoreMetadata.of(replay.backend));
  return { ...restoredStateOf(replay, point), memberCount: replay.memberIds.size, etcdReleases };
}

/** Turns the replay's backend into the store of a new cluster, and returns its origin. `replay.store` is then out of date. */
export function prepareStore(
  { backend, memberIds, index, store: { currentRevision: revision } }: Replay,
  { ancestry, log }: NewTimeline,
  { startRevision }: Start,
  target: BumpTarget,
): Origin {
  const origin = newOrigin({
    members: [...memberIds].map(hexId),
    index,
    revision,
    ...ancestry,
  });
  storeOrigin(backend, origin);
  dropAlarms(backend, log);
  if (startRevision > revision) writeBump(backend, revision, startRevision - revision, target);
  return origin;
}

function restoredStateOf({ store, index }: Replay, { range }: Point): RestoredState {
  return { timeline: range.timeline, revision: store.currentRevision, position: `${range.number}:${index}` };
}

function keyCountOf(store: Store): number {
  while (store.keyCount === undefined && !store.stepCounts());
  return must(store.keyCount, "a replay ends with a whole revision");
}

function hashOf(store: Store): HashKv {
  const started = store.startHashKv(0);
  assert(started.ok, "the current revision can be hashed");
  if ("known" in started) return started.known;
  while (!started.job.step({ recordsMax: 1_000, bytesMax: 4 << 20 }));
  return started.job.result();
}
