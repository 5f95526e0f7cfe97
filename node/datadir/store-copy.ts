// Reads a copy of an LMDB store, which may have been made while its member was writing.
//
// A copy begins with the meta pages, and the member may reuse the pages of that state before the copy reaches them. A
// page that was replaced as a whole is newer than its state, which every read detects. But pages have no checksum, so
// one that was replaced between two reads of the copying program could pass. The copy is therefore also rejected if any
// page, even a free one, is from a transaction that was allowed to reuse pages. The check of the key index finds pages
// that are too old, as in a copy whose parts were read out of order.

import type { BackendReader } from "../lib/backend.ts";
import { FatalError } from "../lib/fatal.ts";
import type { FileRange } from "../storage/bbolt/snapshot-file.ts";
import { type Disk, nodeDisk } from "../storage/disk.ts";
import { fatalOfStoreError } from "../storage/lmdb/errors.ts";
import { isMarkOvertaken } from "../storage/lmdb/link-mark.ts";
import { checkFile, checkOpenable } from "../storage/lmdb/pages/file-check.ts";
import { readStoreFile } from "../storage/lmdb/pages/file-reader.ts";
import { PageError, transactionOf } from "../storage/lmdb/pages/page.ts";
import { pageBytes } from "../storage/lmdb/pages/page-size.ts";
import { checkIndexOf } from "./read-store.ts";
import { StoreMetadata } from "./store-metadata.ts";

/** The pages of a state are freed by the next transaction at the earliest, and the one after that cannot reuse them yet. */
const harmlessTransactions = 2;
const pagesPerRead = 128;

/** Calls `read` with the store in `range`. Throws an Error that names `label` unless all of it is of one state. */
export function readStoreCopy<T>(range: FileRange, label: string, read: (reader: BackendReader) => T): T {
  const disk = diskOf(range);
  try {
    checkOpenable(disk, label);
    return readStoreFile(disk, label, (reader, file) => {
      for (const _ of checkFile(file));
      checkIndexOf(reader, () => false);
      if ((StoreMetadata.of(reader).appliedIndex ?? 0) === 0)
        throw new Error(`${label} is the store of a member that had not received its cluster's data yet`);
      const result = read(reader);
      // This comes last, because the file may be the live store itself.
      checkNoReuse(disk, range, file.transactionId);
      return result;
    });
  } catch (error) {
    if (!(error instanceof PageError || error instanceof FatalError)) throw error;
    const { reason, message } = fatalOfStoreError(error, label);
    if (reason !== "STORE_DAMAGED") throw error;
    throw new Error(
      `${label} is damaged, or its member changed it while it was copied (${message.replace(`${label}: `, "")}). ` +
        'Back up a running member with "etcdctl snapshot save". "etcdlike snapshot salvage" recovers what is intact',
      { cause: error },
    );
  }
}

/** Throws if the LMDB file in `range` may be a store that 0.6.0 has replaced. Damage is reported when the file is read. */
export function rejectIfRolledBack(range: FileRange, label: string): void {
  try {
    if (!isMarkOvertaken(diskOf(range), label)) return;
  } catch (error) {
    if (error instanceof FatalError) return;
    throw error;
  }
  throw new Error(
    `${label} may be stale: its member was rolled back to etcdlike 0.6.0, which does not keep member/snap/db current. ` +
      'Use "etcdctl snapshot save" on a running member, or name the data directory of a stopped one instead of this ' +
      'file. "etcdlike snapshot salvage" recovers the data of this file anyway',
  );
}

function checkNoReuse(disk: Disk, { file, bytes }: FileRange, transactionId: number): void {
  const block = Buffer.alloc(pagesPerRead * pageBytes);
  for (let first = 2; first * pageBytes < bytes; first += pagesPerRead) {
    const count = Math.floor(disk.pread(file, block, first * pageBytes) / pageBytes);
    for (let i = 0; i < count; i++) {
      const written = transactionOf(block.subarray(i * pageBytes), first + i) ?? 0;
      if (written > transactionId + harmlessTransactions)
        throw new PageError(first + i, `is of transaction ${written}, newer than ${transactionId}`);
    }
  }
}

/** Returns a disk on which every path leads to the range, so that a store can be read inside a tar file. */
function diskOf({ file, start, bytes }: FileRange): Disk {
  return {
    ...nodeDisk,
    open: () => file,
    close() {},
    stat: () => ({ bytes, isDirectory: false }),
    pread: (_, target, position) =>
      nodeDisk.pread(file, target.subarray(0, Math.max(0, bytes - position)), start + position),
  };
}
