// Copies all records of a store into an empty one, page by page and without the `lmdb` package. Each record is
// checked once and keeps its trailer. It is tested with the defragmentation.
//
// Each batch may read a newer view of the source, so that no view has to be held for long. A record that changes
// meanwhile is copied in any of its versions, or not at all. The caller fixes that by replaying all recorded flushes.

import { type Bucket, buckets } from "../../../lib/backend.ts";
import { emptyBytes, successor } from "../../../lib/bytes.ts";
import { FatalError } from "../../../lib/fatal.ts";
import type { Disk } from "../../disk.ts";
import { checkNode, checkRecord, seedOf } from "../envelope.ts";
import { fatalOfPage, fatalOfRecord } from "../errors.ts";
import { BulkFile } from "../page-writing/bulk-file.ts";
import type { TreeWriter } from "../page-writing/tree-writer.ts";
import { BucketTree } from "../pages/bucket-tree.ts";
import { type Meta, readDataFile } from "../pages/data-file.ts";
import { type Page, PageError } from "../pages/page.ts";
import { TreeFile } from "../pages/tree.ts";

export interface CopyOptions {
  readonly disk: Disk;
  /** The path of the file to copy. */
  readonly source: string;
  /** The view that the first batch reads. An open read transaction must protect its pages. */
  readonly meta: Meta;
  /** The data file of an empty, closed store. It is not a valid store until the copy has finished. */
  readonly target: string;
  readonly batchBytes: number;
}

export interface CopiedBatch {
  /** The size of the copy so far. */
  readonly copiedBytes: number;
  /** Syncs the copy. The caller does so after every batch, because one large sync at the end would delay WAL syncs. */
  sync(): void;
}

/** Yields after every batch, and receives the read view for the next batch. A suspended copy reads nothing. */
export type CopyBatches = Generator<CopiedBatch, void, Meta>;

/** Copies all records in batches. Throws STORE_DAMAGED for a damaged source, and propagates disk errors. */
export function* copyRecords(options: CopyOptions): CopyBatches {
  const { disk, source, meta, target } = options;
  const old = new TreeFile(disk, disk.open(source, "readOnly"), meta);
  let file: BulkFile | undefined;
  try {
    file = new BulkFile(disk, target);
    yield* copyBuckets(old, file, options);
  } catch (error) {
    throw error instanceof PageError ? fatalOfPage(error, source) : error;
  } finally {
    old.close();
    file?.close();
  }
}

function* copyBuckets(old: TreeFile, file: BulkFile, { disk, source, batchBytes }: CopyOptions): CopyBatches {
  const sync = (): void => disk.fdatasync(file.descriptor);
  let syncedBytes = file.bytes;
  for (const bucket of buckets) {
    const copy = { old, source, bucket, seed: seedOf(bucket), tree: file.tree(bucket) };
    let walk = new BucketTree(old, bucket).walk(emptyBytes, undefined);
    while (walk.next()) {
      copyRecord(copy, walk.page, walk.node);
      if (file.bytes - syncedBytes < batchBytes) continue;
      syncedBytes = file.bytes;
      const next = successor(walk.page.key(walk.node));
      old.renew(yield { copiedBytes: syncedBytes, sync });
      walk = new BucketTree(old, bucket).walk(next, undefined);
    }
  }
  file.finish();
}

/**
 * Throws unless the finished copy has as many records in each bucket as the source. A page that has kept its earlier
 * content can lack records, which no checksum would reveal.
 */
export function checkRecordCounts({ disk, source, meta, target }: Omit<CopyOptions, "batchBytes">): void {
  const countsOf = (path: string, state: Meta): readonly number[] => {
    using file = new TreeFile(disk, disk.open(path, "readOnly"), state);
    return buckets.map((bucket) => file.recordCount(bucket));
  };
  const [expected, got] = [countsOf(source, meta), countsOf(target, readDataFile(disk, target).newest)];
  for (const [i, bucket] of buckets.entries()) {
    if (got[i] === expected[i]) continue;
    const text = `the copy has ${got[i]} records in bucket ${bucket}, but ${source} has ${expected[i]}`;
    throw new FatalError("STORE_DAMAGED", text, { file: source });
  }
}

interface BucketCopy {
  readonly old: TreeFile;
  readonly source: string;
  readonly bucket: Bucket;
  readonly seed: number;
  readonly tree: TreeWriter;
}

function copyRecord({ old, source, bucket, seed, tree }: BucketCopy, page: Page, node: number): void {
  const first = page.overflowPageOf(node);
  let problem: string | undefined;
  if (first === undefined) {
    problem = checkNode(page, node, seed);
    if (problem === undefined) tree.addNode(page.view(node, page.valueEnd(node)));
  } else {
    const value = old.readOverflow(first, page.valueBytes(node));
    problem = checkRecord(page.key(node), value, value.length, seed);
    if (problem === undefined) tree.addStored(page.key(node), value);
  }
  if (problem !== undefined) throw fatalOfRecord(source, bucket, page.key(node), problem);
}
