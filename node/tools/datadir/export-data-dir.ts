// `etcdlike export-datadir` creates a data directory on which etcd starts as the same member. It writes the store into
// a bbolt file with all of etcd's buckets. The WAL segments and the `.snap` files are copied unchanged, since they
// already have etcd's format. The new directory appears atomically at the end; the source is not changed.

import { dataVersionOf } from "../../core/membership/cluster-version.ts";
import { completeRecords } from "../../core/mvcc/unfinished.ts";
import { checkDataDir } from "../../datadir/check-data-dir.ts";
import { readStore } from "../../datadir/read-store.ts";
import { findMismatch } from "../../datadir/store-match.ts";
import { StoreMetadata } from "../../datadir/store-metadata.ts";
import { type BackendReader, type Bucket, etcdBucketsByName } from "../../lib/backend.ts";
import { compareBytes, emptyBytes, utf8 } from "../../lib/bytes.ts";
import { createScratchDir, removeAbandonedScratch } from "../../lib/files/scratch.ts";
import { handlePendingSignals } from "../../lib/interruption.ts";
import type { Logger } from "../../lib/log.ts";
import { etcdRecordsOf } from "../../lib/named-records.ts";
import { metaKeys } from "../../lib/store-keys.ts";
import { BoltWriter, metaPagesBytes } from "../../storage/bbolt/writer.ts";
import { dataDirPaths, lockForReading } from "../../storage/data-dir.ts";
import { type Disk, type DiskFile, ensureDir, nodeDisk } from "../../storage/disk.ts";
import { rejectIfEtcdRuns } from "../../storage/etcd-lock.ts";
import type { ParsedWal } from "../../storage/wal/read.ts";
import { segmentName } from "../../storage/wal/segments.ts";
import { snapName } from "../../storage/wal/snap-file.ts";

export interface ExportOptions {
  readonly dataDir: string;
  /** The WAL directory, if it is not inside the data directory. */
  readonly walDir: string | undefined;
  /** The new data directory. It must be empty or not exist yet. */
  readonly out: string;
  readonly log: Logger;
}

/** Files are copied in blocks of this size, a tradeoff between system calls and memory. */
const blockBytes = 4 << 20;

/** On failure, leaves no files and rejects with an Error or FatalError (LOCKED if a member is using the directory). */
export async function exportDataDir({ dataDir, walDir, out, log }: ExportOptions): Promise<void> {
  const { member, wal, snap } = dataDirPaths(dataDir);
  if (nodeDisk.stat(`${member}/CURRENT`) === undefined) {
    throw new Error(`${dataDir} holds no store of etcdlike: there is no ${member}/CURRENT`);
  }
  removeAbandonedScratch(out);
  const target = nodeDisk.stat(out);
  if (target !== undefined && (!target.isDirectory || nodeDisk.readdir(out).length > 0)) {
    throw new Error(`"${out}" is not an empty directory`);
  }
  const unlock = lockForReading(dataDir);
  try {
    const walDirectory = walDir ?? wal;
    const { reading, generation } = checkSource(member, walDirectory);
    ensureDir(nodeDisk, out);
    using scratch = createScratchDir(out);
    const tempDir = `${scratch.path}/member`;
    for (const dir of ["wal", "snap"]) ensureDir(nodeDisk, `${tempDir}/${dir}`);
    copyWal(reading, walDirectory, `${tempDir}/wal`);
    copySnapFiles(reading, snap, `${tempDir}/snap`);
    readStore(generation, (reader) =>
      writeNewFile(nodeDisk, `${tempDir}/snap/db`, (file) => writeBuckets(reader, file)),
    );
    for (const dir of ["wal", "snap"]) nodeDisk.fsyncDir(`${tempDir}/${dir}`);
    await handlePendingSignals();
    nodeDisk.rename(tempDir, `${out}/member`);
    nodeDisk.fsyncDir(out);
  } finally {
    unlock();
  }
  log.info("exported data directory", { "data-dir": dataDir, out });
}

/** Returns the WAL contents and the current store's directory. Throws if a member could not start on the directory. */
function checkSource(memberDir: string, walDir: string): { reading: ParsedWal; generation: string } {
  rejectIfEtcdRuns(nodeDisk, walDir);
  const checked = checkDataDir({ memberDir, walDir });
  if (checked?.own === undefined) throw new Error(`there is no write-ahead log in ${walDir}`);
  const { own, takeover, reading } = checked;
  if (takeover !== undefined && (own.index === 0 || findMismatch(own, checked) !== undefined)) {
    throw new Error(
      `${takeover.path} is newer than ${own.path}, so there is nothing to export: etcd starts on this data ` +
        "directory as it is",
    );
  }
  return { reading, generation: own.path };
}

/** Copies the WAL, without the preallocated zeros or torn write after the last record. */
function copyWal({ segments, end }: ParsedWal, from: string, to: string): void {
  for (const [i, segment] of segments.entries()) {
    const name = segmentName(segment);
    const isLast = i === segments.length - 1;
    copyFile(`${from}/${name}`, `${to}/${name}`, isLast ? end.offset : undefined);
  }
}

function copySnapFiles({ snapshots }: ParsedWal, from: string, to: string): void {
  for (const record of snapshots) {
    const name = snapName(record);
    if (nodeDisk.stat(`${from}/${name}`) !== undefined)
      copyFile(`${from}/${name}`, `${to}/${name}`, undefined);
  }
}

function copyFile(from: string, to: string, bytesMax: number | undefined): void {
  const source = nodeDisk.open(from, "readOnly");
  try {
    writeNewFile(nodeDisk, to, (target) => {
      const block = new Uint8Array(blockBytes);
      let position = 0;
      for (;;) {
        const wanted = Math.min(block.length, (bytesMax ?? Number.MAX_SAFE_INTEGER) - position);
        const read = nodeDisk.pread(source, block.subarray(0, wanted), position);
        if (read === 0) return;
        nodeDisk.pwrite(target, block.subarray(0, read), position);
        position += read;
      }
    });
  } finally {
    nodeDisk.close(source);
  }
}

/** Writes a store into an empty file, in the format of etcd. Returns the size of the file. */
export function writeBuckets(reader: BackendReader, file: DiskFile): number {
  let position = metaPagesBytes;
  const writer = new BoltWriter((pages) => {
    nodeDisk.pwrite(file, pages, position);
    position += pages.length;
  });
  for (const bucket of etcdBucketsByName) {
    writer.beginBucket(bucket);
    for (const [key, value] of recordsOf(reader, bucket)) writer.add(key, value);
  }
  nodeDisk.pwrite(file, writer.finish(), 0);
  return position;
}

/** Returns a bucket's records in key order. The storage version is recomputed from the cluster version. */
function* recordsOf(reader: BackendReader, bucket: Bucket): Generator<readonly [Uint8Array, Uint8Array]> {
  const versionKey = utf8(metaKeys.storageVersion);
  const metadata = StoreMetadata.of(reader);
  const storageVersion = dataVersionOf(metadata.clusterVersion, metadata.storageVersion);
  let isVersionDue = bucket === "meta";
  const cursor = reader.cursor(bucket, bucket === "key" ? completeRecords(reader) : { start: emptyBytes });
  while (cursor.next()) {
    const order = compareBytes(cursor.key, versionKey);
    if (isVersionDue && order >= 0) {
      isVersionDue = false;
      yield [versionKey, utf8(storageVersion)];
    }
    if (bucket !== "meta" || order !== 0) yield* etcdRecordsOf(bucket, cursor.key, cursor.value);
  }
  cursor.close();
  if (isVersionDue) yield [versionKey, utf8(storageVersion)];
}

export function writeNewFile(disk: Disk, path: string, write: (file: DiskFile) => void): void {
  const file = disk.create(path);
  try {
    write(file);
    disk.fdatasync(file);
  } finally {
    disk.close(file);
  }
}
