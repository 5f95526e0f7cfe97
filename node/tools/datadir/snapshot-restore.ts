// `etcdlike snapshot restore` creates the data directory for a member of a new cluster, from an etcdlike or etcd
// snapshot file. Keys, leases and users come from the snapshot. The members and their IDs are derived from the flags,
// and the WAL begins with the entries that add those members. The directory is built under a temporary name and renamed
// atomically at the end.

import { rmdirSync, rmSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";
import type { Lineage } from "../../common/lineage.ts";
import { raisedRevision } from "../../common/start-revision.ts";
import { checkOwnMember, type InitialMember } from "../../config/member-config.ts";
import { SameUrls } from "../../config/same-urls.ts";
import { confChangeOf } from "../../core/membership/change.ts";
import { dataVersionOf, isVersionTooNew } from "../../core/membership/cluster-version.ts";
import { canStartText, etcdReleasesFor } from "../../core/membership/etcd-releases.ts";
import { bootstrapClusterId, bootstrapMemberId } from "../../core/membership/identity.ts";
import type { Member } from "../../core/membership/member.ts";
import { Members } from "../../core/membership/members.ts";
import { encodeV2Document } from "../../core/membership/v2-document.ts";
import type { RecordImport } from "../../core/mvcc/record-import.ts";
import { emptyConfState } from "../../core/raft/conf-state.ts";
import { type DurableState, writeDurableState } from "../../core/replica/durable-state.ts";
import { loadStore } from "../../datadir/load/load-store.ts";
import { readStore } from "../../datadir/read-store.ts";
import { contentsOfBolt, summaryOf } from "../../datadir/store-summary.ts";
import type { Bucket } from "../../lib/backend.ts";
import { textOf, utf8 } from "../../lib/bytes.ts";
import { createScratchDir, hasScratchInUse, removeAbandonedScratch } from "../../lib/files/scratch.ts";
import type { NodeId } from "../../lib/ids.ts";
import { handlePendingSignals } from "../../lib/interruption.ts";
import type { Logger } from "../../lib/log.ts";
import { sha1 } from "../../lib/sha1.ts";
import { clusterKeys, metaKeys } from "../../lib/store-keys.ts";
import { highestDataVersion } from "../../lib/version.ts";
import { BoltReader } from "../../storage/bbolt/reader.ts";
import type { StoredSnapshot } from "../../storage/bbolt/snapshot-file.ts";
import { restoringPath } from "../../storage/data-dir.ts";
import { ensureDir, nodeDisk } from "../../storage/disk.ts";
import { runSteps } from "../../storage/disk-steps.ts";
import { buildGeneration } from "../../storage/lmdb/build-generation.ts";
import { dbPath } from "../../storage/lmdb/db-link.ts";
import { findLiveStore } from "../../storage/lmdb/store-dir.ts";
import { newOrigin, writeOrigin } from "../../storage/origin.ts";
import { createLog, saveSnapshot, snapDirectory, walOptions } from "../../storage/wal/open-log.ts";
import { Wal } from "../../storage/wal/wal.ts";
import type { ConfState, Entry } from "../../wire/raft.ts";
import { raftCodecs } from "../../wire/raft-codec.ts";
import type { Origin } from "../../wire/rpc.ts";
import { dropAlarms } from "./drop-alarms.ts";
import { writeBuckets, writeNewFile } from "./export-data-dir.ts";
import { withSnapshot } from "./open-snapshot.ts";
import { hashRootPassword, setRootPassword } from "./root-password.ts";
import { storedOriginKey, storedOriginOf } from "./stored-origin.ts";

export interface RestoreOptions {
  readonly path: string;
  readonly name: string;
  readonly dataDir: string;
  /** The WAL directory, if it should not be inside the data directory. */
  readonly walDir?: string | undefined;
  readonly initialCluster: readonly InitialMember[];
  readonly initialClusterToken: string;
  readonly initialAdvertisePeerUrls: readonly string[];
  /** How to check the snapshot's trailing SHA-256. A file copied from a data directory has none, and fails "required". */
  readonly hashCheck: "required" | "ifPresent" | "skipped";
  /** The amount to add to the revision. If nonzero, everything up to the new revision is marked as compacted. */
  readonly bumpRevision: number;
  /** If the snapshot's revision is lower, it is raised to this one, in place of `bumpRevision`. */
  readonly startRevision?: number | undefined;
  /** By default, the cluster ID follows from the member IDs, as in etcd. */
  readonly clusterId?: bigint | undefined;
  /** The new root password. If undefined, the snapshot's password is kept. */
  readonly rootPassword?: string | undefined;
  /** The program whose store is written, by default etcdlike. Both programs start on etcd's, which etcdlike imports. */
  readonly layout?: "etcd" | "etcdlike" | undefined;
  /** When restoring from a continuous archive, the ID of the range that the snapshot was built from. */
  readonly range?: string | undefined;
  /** The lineage of the backup, which the new cluster continues. */
  readonly lineage?: Lineage | undefined;
  /** MEMBER:DIRECTORY for each member of the backup's cluster whose data directory ID is known. */
  readonly directories?: readonly string[] | undefined;
  /** The IDs of the clusters that were stopped for good to make way for this one. */
  readonly replaces?: readonly string[] | undefined;
  /** The newest revision of the backup's timeline that the storage has. */
  readonly endRevision?: number | undefined;
  /** The age private keys for an encrypted snapshot. */
  readonly identities?: readonly string[] | undefined;
  readonly log: Logger;
}

/** The directory, inside the new data directory, in which a bootstrap prepares the snapshot. */
export const fetchingName = "member.fetching";
/** The root of a new ext4 file system has this directory. */
export const lostAndFoundName = "lost+found";

const firstTerm = 1;
/** These buckets and keys are not copied, because the restore writes new values for the new cluster. */
const replacedBuckets: readonly Bucket[] = ["members", "members_removed"];
const replacedMetaKeys = [metaKeys.appliedIndex, metaKeys.appliedTerm, metaKeys.confState, storedOriginKey];

export interface NewCluster {
  readonly id: bigint;
  /** The members, sorted by id. */
  readonly members: readonly Member[];
  readonly self: NodeId;
  readonly confState: ConfState;
}

/** What a snapshot has held, before any bump. */
export interface RestoredContent {
  readonly revision: number;
  readonly totalKeys: number;
}

/** Also returns the number of members in the snapshot. On failure, leaves no files and rejects with an Error or FatalError. */
export async function restoreSnapshot(
  options: RestoreOptions,
): Promise<RestoredContent & { readonly memberCount: number }> {
  const { path, dataDir, walDir, identities, log } = options;
  await checkRestore(options);
  const fields = {
    path,
    "wal-dir": walDir ?? `${dataDir}/member/wal`,
    "data-dir": dataDir,
    "snap-dir": `${dataDir}/member/snap`,
  };
  log.info("restoring snapshot", fields);
  const input = { path, scratchDir: nearestDirectory(dataDir), identities };
  let content = { revision: 0, totalKeys: 0 };
  const memberCount = await withSnapshot(input, async (file) => {
    const reader = checkedReader(file, options);
    checkContent(reader);
    await createDataDir(options, async (memberDir, cluster) => {
      const build = options.layout === "etcd" ? buildEtcdStore : buildStore;
      content = await build(reader, memberDir, cluster, options);
      const { revision } = content;
      const contents = contentsOfBolt(reader);
      const { index, memberIds } = summaryOf(contents);
      // A file from `archive restore --out` names its source. Later snapshots of a cluster from it keep that record.
      const stored = storedOriginOf(contents.small("meta"))?.restoredFrom;
      if (stored?.index === index && (options.directories ?? options.range) === undefined)
        return newOrigin({ ...stored, replaces: [...stored.replaces, ...(options.replaces ?? [])] });
      const { range = "", lineage = [], directories = [], replaces = [], endRevision = 0 } = options;
      const members = [...memberIds, ...directories];
      return newOrigin({ members, index, revision, range, lineage, replaces, endRevision });
    });
    log.info(canStartText(options.layout === "etcd" ? etcdReleasesFor(contentsOfBolt(reader).metadata) : []));
    return [...reader.records("members")].length;
  });
  log.info("restored snapshot", fields);
  return { ...content, memberCount };
}

/** Returns a line for standard error if the new cluster has fewer members than the source had, and otherwise "". */
export function fewerMembersWarning(
  { initialCluster }: Omit<RestoreOptions, "path">,
  sourceCount: number,
): string {
  const count = new Set(initialCluster.map(({ name }) => name)).size;
  if (count >= sourceCount) return "";
  return (
    `Warning: the source had ${sourceCount} members, but --initial-cluster has ${count}. Members that are restored ` +
    "without each other form separate clusters, whatever flags they start with. To restore all members, pass each " +
    "one's --name and --initial-advertise-peer-urls, and the same --initial-cluster\n"
  );
}

/** Validates the cluster settings and target directories as `restoreSnapshot` does. */
export async function checkRestore(options: Omit<RestoreOptions, "path">): Promise<NewCluster> {
  const cluster = await newCluster(options);
  removeInterruptedRestore(options.dataDir);
  checkTarget(options);
  return cluster;
}

export async function newCluster(options: Omit<RestoreOptions, "path" | "hashCheck">): Promise<NewCluster> {
  const { initialCluster, initialClusterToken } = options;
  const problem = await checkOwnMember(options, new SameUrls(options.log));
  if (problem !== undefined) throw new Error(problem);
  const names = [...new Set(initialCluster.map(({ name }) => name))];
  const urls = initialCluster.map(({ url }) => url);
  if (new Set(urls).size < urls.length) throw new Error(`initial cluster has duplicate URLs: ${urls.join()}`);
  const members = names.map((name): Member => {
    const peerUrls = initialCluster
      .filter((one) => one.name === name)
      .map(({ url }) => url)
      .sort();
    const id = bootstrapMemberId(peerUrls, initialClusterToken, sha1);
    return { id, name, peerUrls, clientUrls: [], isLearner: false };
  });
  members.sort((a, b) => (a.id < b.id ? -1 : 1));
  const voters = members.map(({ id }) => id);
  const self = members.find(({ name }) => name === options.name) as Member;
  const confState = { ...emptyConfState, voters };
  return { id: options.clusterId ?? bootstrapClusterId(voters, sha1), members, self: self.id, confState };
}

/** Removes the scratch directories of a killed restore or bootstrap. */
function removeInterruptedRestore(dataDir: string): void {
  for (const path of [restoringPath(dataDir), `${dataDir}/${fetchingName}`]) removeAbandonedScratch(path);
}

function checkTarget({ dataDir, walDir }: Omit<RestoreOptions, "path">): void {
  const stat = nodeDisk.stat(dataDir);
  const names = stat?.isDirectory ? nodeDisk.readdir(dataDir) : [];
  // Only a bootstrap accepts lost+found. A restore rejects it, as etcdutl does.
  const allowed = names.includes(fetchingName) ? [fetchingName, lostAndFoundName] : [];
  const partial = restoringPath(dataDir);
  const hasPartial = names.includes(basename(partial));
  if (hasPartial && nodeDisk.readdir(partial).length === 0) allowed.push(basename(partial));
  if (stat?.isDirectory === false || names.some((name) => !allowed.includes(name))) {
    if (hasScratchInUse(partial)) throw new Error(`another restore is writing to data-dir "${dataDir}"`);
    const hint = hasPartial ? `: remove ${partial}, which is from a restore that did not finish` : "";
    throw new Error(`data-dir "${dataDir}" not empty or could not be read${hint}`);
  }
  if (walDir !== undefined && nodeDisk.stat(walDir) !== undefined)
    throw new Error(`wal-dir "${walDir}" exists`);
}

/** Returns `path` or its closest existing ancestor, for temporary files: a container may have no other writable volume. */
export function nearestDirectory(path: string): string {
  return nodeDisk.stat(path) === undefined ? nearestDirectory(dirname(path)) : path;
}

function checkedReader(file: StoredSnapshot, { hashCheck }: RestoreOptions): BoltReader {
  if (file.hasDigest && hashCheck !== "skipped") file.verifyDigest();
  // A truncated file also lacks its checksum. Open the reader first, because its error names the real problem.
  const reader = new BoltReader(file);
  if (!file.hasDigest && hashCheck === "required")
    throw new Error("snapshot missing hash but --skip-hash-check=false");
  return reader;
}

/** Rejects a file that is not an etcd store, or whose storage version is too new for this release. */
function checkContent(reader: BoltReader): void {
  for (const bucket of ["key", "meta"]) {
    if (!reader.bucketNames.includes(bucket))
      throw new Error(`not a snapshot of etcd: no bucket "${bucket}"`);
  }
  const version = textAt(reader, "meta", metaKeys.storageVersion);
  if (isVersionTooNew(version)) {
    throw new Error(
      `the snapshot has storage version ${version}, but this version reads only up to ${highestDataVersion}`,
    );
  }
}

function textAt(reader: BoltReader, bucket: Bucket, name: string): string | undefined {
  for (const { key, value } of reader.records(bucket)) if (textOf(key) === name) return textOf(value);
  return undefined;
}

/**
 * Creates a member's data directory. `writeStore` puts the store into the directory that becomes `member`, and returns
 * its origin. On failure, leaves no files. An interruption leaves the empty directory `restoringPath`, which keeps a
 * member from starting without data.
 */
export async function createDataDir(
  options: Omit<RestoreOptions, "path">,
  writeStore: (memberDir: string, cluster: NewCluster) => Promise<Origin>,
): Promise<void> {
  const { dataDir, walDir } = options;
  const cluster = await newCluster(options);
  const marker = restoringPath(dataDir);
  ensureDir(nodeDisk, marker);
  using cleanup = new DisposableStack();
  cleanup.defer(() => removeMarker(marker));
  const tempDir = `${cleanup.use(createScratchDir(marker)).path}/member`;
  ensureDir(nodeDisk, snapDirectory(tempDir));
  await writeOrigin(tempDir, await writeStore(tempDir, cluster));
  await handlePendingSignals();
  const ownWalDir = walDir !== undefined && resolve(walDir) !== resolve(dataDir) ? walDir : undefined;
  if (ownWalDir !== undefined) {
    ensureDir(nodeDisk, dirname(ownWalDir));
    // Only a directory that this restore has created may be removed, so creating one that exists must fail.
    nodeDisk.mkdir(ownWalDir);
  }
  try {
    if (ownWalDir !== undefined) nodeDisk.fsyncDir(dirname(ownWalDir));
    buildWal({ disk: nodeDisk, memberDir: tempDir, walDir }, cluster);
    nodeDisk.fsyncDir(tempDir);
    // If two restores run at once, this fails for the second.
    nodeDisk.rename(tempDir, `${dataDir}/member`);
  } catch (error) {
    if (ownWalDir !== undefined) rmSync(ownWalDir, { recursive: true, force: true });
    throw error;
  }
}

/** Removes the directory unless another restore uses it, and makes the changes to the data directory durable. */
function removeMarker(marker: string): void {
  if (nodeDisk.stat(marker) !== undefined && nodeDisk.readdir(marker).length === 0) rmdirSync(marker);
  nodeDisk.fsyncDir(dirname(marker));
}

/** Builds the new member's store from the snapshot. */
async function buildStore(
  reader: BoltReader,
  memberPath: string,
  cluster: NewCluster,
  options: RestoreOptions,
): Promise<RestoredContent> {
  const isCopied = (bucket: Bucket, name: string): boolean =>
    !replacedBuckets.includes(bucket) && !(bucket === "meta" && replacedMetaKeys.includes(name));
  const dataVersion = dataVersionOf(
    textAt(reader, "cluster", clusterKeys.version),
    textAt(reader, "meta", metaKeys.storageVersion),
  );
  const { rootPassword, log } = options;
  const rootHash = rootPassword === undefined ? undefined : await hashRootPassword(rootPassword);
  let content = { revision: 0, totalKeys: 0 };
  await buildGeneration(memberPath, (generation) =>
    loadStore(generation, reader, {
      isCopied,
      complete(backend, records) {
        content = { revision: records.revision, totalKeys: records.keyCount };
        bump(records, options);
        dropAlarms(backend, log);
        if (rootHash !== undefined) {
          if (setRootPassword(backend, rootHash)) log.info("set a new password for the user root");
          else log.warn("the snapshot has no user root, so no password was set");
        }
        const members = new Members(backend);
        for (const member of cluster.members) members.add(member);
        backend.put("meta", utf8(metaKeys.storageVersion), utf8(dataVersion));
        writeDurableState(backend, firstStateOf(cluster));
      },
    }),
  );
  return content;
}

/** Like `buildStore`, but writes etcd's store. It is converted from a temporary LMDB store, which can be changed. */
async function buildEtcdStore(
  reader: BoltReader,
  memberPath: string,
  cluster: NewCluster,
  options: RestoreOptions,
): Promise<RestoredContent> {
  using scratch = createScratchDir(memberPath);
  const content = await buildStore(reader, scratch.path, cluster, options);
  readStore(findLiveStore(scratch.path, 0) as string, (store) =>
    writeNewFile(nodeDisk, dbPath(memberPath), (file) => writeBuckets(store, file)),
  );
  return content;
}

/** Returns the state of a new member's store, which has applied the entries that add the members. */
export function firstStateOf({ members, confState }: NewCluster): DurableState {
  return { index: members.length, term: firstTerm, confState };
}

function bump(records: RecordImport, options: RestoreOptions): void {
  const from = records.revision;
  const amount = raisedRevision(from, options) - from;
  if (amount === 0) return;
  const to = records.bump(amount);
  options.log.info("bumping latest revision", {
    "latest-revision": from,
    "bump-amount": amount,
    "new-latest-revision": to,
  });
}

/** Writes the new member's WAL: committed entries that add all members, followed by a snapshot record. */
function buildWal(options: Parameters<typeof createLog>[0], cluster: NewCluster): void {
  const { members, confState, self, id } = cluster;
  const { position } = createLog(options, { nodeId: self, clusterId: id });
  const wal = new Wal(walOptions(options), position);
  const entries = members.map((member, i) => addMemberEntry(member, i + 1));
  for (const entry of entries) wal.appendEntry(entry);
  const commit = entries.length;
  wal.appendHardState({ term: firstTerm, vote: (members[0] as Member).id, commit });
  const data = utf8(encodeV2Document(members, undefined));
  runSteps(options.disk, saveSnapshot(wal, options, { index: commit, term: firstTerm, confState, data }, 0));
  runSteps(options.disk, wal.close());
}

function addMemberEntry(member: Member, index: number): Entry {
  const data = raftCodecs.ConfChange.encode(confChangeOf({ kind: "add", member }, 0n));
  return { type: "EntryConfChange", term: firstTerm, index, data };
}
