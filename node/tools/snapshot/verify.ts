// Verifies that a stored snapshot can be restored: it downloads the file, checks its SHA-256, restores it into a store,
// and compares that store's revision and KV hash with the expected values.

import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import type { KvHash, Login } from "../../common/etcd-client/member-client.ts";
import { Overlay } from "../../core/mvcc/overlay/overlay.ts";
import { contentsOfBolt, summaryOf } from "../../datadir/store-summary.ts";
import { withStore } from "../../datadir/stored-state.ts";
import { KeyError } from "../../lib/age.ts";
import { isFaultOfData } from "../../lib/fatal.ts";
import { openPrivateFile } from "../../lib/files/private-files.ts";
import { createScratchDir } from "../../lib/files/scratch.ts";
import type { Logger } from "../../lib/log.ts";
import { BoltReader } from "../../storage/bbolt/reader.ts";
import { dataDirPaths } from "../../storage/data-dir.ts";
import { withSnapshot } from "../datadir/open-snapshot.ts";
import { type RestoreOptions, restoreSnapshot } from "../datadir/snapshot-restore.ts";
import type { ArtifactStore } from "../object-store/store.ts";
import { type Digest, Digester } from "./digest.ts";
import { loginProblemOf } from "./login-check.ts";
import { hashOfStore } from "./scratch-store.ts";

/** The values that were recorded when the snapshot was written. Undefined values are not compared. */
export interface ExpectedValues {
  /** The SHA-256 in lower-case hexadecimal. */
  readonly sha256: string | undefined;
  readonly revision: number | undefined;
  /** The KV hash (as from HashKV) at `revision`. */
  readonly hash: number | undefined;
}

export interface StoreSummary {
  readonly revision: number;
  /** The last compacted revision; -1 before the first compaction. */
  readonly compactRevision: number;
  /** The KV hash (as from HashKV) at `revision`. */
  readonly hash: number;
  readonly totalKeys: number;
  readonly storageVersion: string;
}

export type Verdict =
  | {
      readonly isSound: true;
      readonly digest: Digest;
      readonly content: StoreSummary;
      readonly source: SnapshotSource;
      /** Whether the KV hash was compared with a cluster member's. */
      readonly isCompared: boolean;
      readonly loginProblem?: string;
    }
  | (Fault & { readonly digest: Digest });

interface Fault {
  readonly isSound: false;
  readonly reason: FailureReason;
  readonly message: string;
}

/** The IDs of the members in a snapshot, and the last Raft index that it includes. */
export interface SnapshotSource {
  readonly members: readonly string[];
  readonly index: number;
}

/**
 * `DigestDiffers`: the SHA-256 does not match. `NotRestorable`: restoring the file failed. `ContentDiffers`: the
 * restored store has a different revision or KV hash than expected.
 */
export type FailureReason = "DigestDiffers" | "NotRestorable" | "ContentDiffers";

export interface VerifyOptions {
  readonly store: ArtifactStore;
  readonly expected: ExpectedValues;
  /** The private keys for a snapshot that is encrypted with age. */
  readonly identities: readonly string[];
  /** The directory for temporary files. */
  readonly scratchDir: string;
  /**
   * Returns a cluster member's HashKV result at a revision. Returns undefined if no member is available, or if all
   * members have compacted the revision.
   */
  readonly hashOfCluster: (revision: number) => Promise<KvHash | undefined>;
  /** If set, the verdict says whether, and why, the restored cluster would reject the login. */
  readonly loginCheck?: { readonly login: Login | undefined } | undefined;
  readonly log: Logger;
}

/** Verifies the snapshot. Rejects with an Error if it cannot be checked, such as when the storage is unreachable. */
export async function verify(options: VerifyOptions): Promise<Verdict> {
  using work = createScratchDir(options.scratchDir);
  return await verifyIn(work.path, options);
}

async function verifyIn(work: string, options: VerifyOptions): Promise<Verdict> {
  const { expected, loginCheck } = options;
  const file = join(work, "snapshot.db");
  const digest = await fetchTo(options.store, file);
  const differing = digestFault(digest, expected.sha256);
  if (differing !== undefined) return { ...differing, digest };
  const dataDir = join(work, "data");
  const restored = await restoredContent(file, dataDir, options);
  // The temporary directory has a random name, and is gone when the message is read.
  if ("isSound" in restored)
    return { ...restored, message: restored.message.replaceAll(`${work}/`, ""), digest };
  const { content, source } = restored;
  const memberPath = dataDirPaths(dataDir).member;
  const loginProblem =
    loginCheck &&
    (await withStore(memberPath, (engine) => loginProblemOf(new Overlay(engine), loginCheck.login)));
  const clusterHash = comparableHashOf(await options.hashOfCluster(content.revision), content);
  const fault = contentFault(content, expected, clusterHash);
  if (fault !== undefined) return { ...fault, digest };
  const isCompared = clusterHash !== undefined;
  return { isSound: true, digest, content, source, isCompared, ...(loginProblem && { loginProblem }) };
}

/** Writes the artifact to a new file in a scratch directory. Rejects with the store's or the disk's error. */
export async function fetchTo(store: ArtifactStore, file: string): Promise<Digest> {
  const digest = new Digester();
  const output = (await openPrivateFile(file)).createWriteStream();
  await pipeline(digest.through(store.read()), output);
  return digest.result();
}

export function digestFault({ sha256 }: Digest, expected: string | undefined) {
  if (expected === undefined || sha256 === expected) return undefined;
  const message = `its SHA-256 is ${sha256}, expected ${expected}`;
  return { isSound: false, reason: "DigestDiffers", message } as const;
}

/** Files copied from a data directory have no checksum, and are accepted only when their SHA-256 is known from elsewhere. */
export function hashCheckOf(hasKnownSha256: boolean): RestoreOptions["hashCheck"] {
  return hasKnownSha256 ? "ifPresent" : "required";
}

async function restoredContent(
  file: string,
  dataDir: string,
  { expected, identities, log }: VerifyOptions,
): Promise<{ readonly content: StoreSummary; readonly source: SnapshotSource } | Fault> {
  const name = "verify";
  const url = "http://localhost:2380";
  try {
    await restoreSnapshot({
      path: file,
      name,
      dataDir,
      initialCluster: [{ name, url }],
      initialClusterToken: name,
      initialAdvertisePeerUrls: [url],
      hashCheck: hashCheckOf(expected.sha256 !== undefined),
      bumpRevision: 0,
      identities,
      log,
    });
    const { hash, hashRevision, compactRevision, keyCount } = await hashOfStore(dataDirPaths(dataDir).member);
    return await withSnapshot({ path: file, scratchDir: dataDir, identities }, (snapshot) => {
      const contents = contentsOfBolt(new BoltReader(snapshot));
      const storageVersion = contents.metadata.storageVersion ?? "";
      const { index, memberIds } = summaryOf(contents);
      return {
        content: { revision: hashRevision, compactRevision, hash, totalKeys: keyCount, storageVersion },
        source: { members: memberIds, index },
      };
    });
  } catch (error) {
    if (!(error instanceof Error) || !isFaultOfFile(error)) throw error;
    return { isSound: false, reason: "NotRestorable", message: error.message };
  }
}

/** A disk error or a missing or wrong private key does not mean that the snapshot is bad. */
function isFaultOfFile(error: Error): boolean {
  const { cause } = error;
  return (
    isFaultOfData(error) &&
    !(error instanceof KeyError) &&
    (!(cause instanceof Error) || isFaultOfFile(cause))
  );
}

/**
 * Hashes are comparable only at the same compact revision, because they cover the records that compaction kept. The hash at
 * the compact revision itself was computed by the compaction, under a slightly different rule.
 */
function comparableHashOf(cluster: KvHash | undefined, { revision, compactRevision }: StoreSummary) {
  return cluster?.compactRevision === compactRevision && compactRevision !== revision
    ? cluster.hash
    : undefined;
}

function contentFault(content: StoreSummary, expected: ExpectedValues, clusterHash: number | undefined) {
  const fault = (message: string) => ({ isSound: false, reason: "ContentDiffers", message }) as const;
  const { revision, hash } = content;
  if (expected.revision !== undefined && revision !== expected.revision) {
    return fault(`the restored store is at revision ${revision}, expected ${expected.revision}`);
  }
  if (expected.hash !== undefined && hash !== expected.hash) {
    return fault(
      `the hash of the restored store at revision ${revision} is ${hash}, expected ${expected.hash}`,
    );
  }
  if (clusterHash === undefined || clusterHash === hash) return undefined;
  return fault(
    `the hash of the restored store at revision ${revision} is ${hash}, but that of the cluster is ${clusterHash}`,
  );
}
