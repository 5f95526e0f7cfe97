// Lets a restore recognise a copy of member/snap/db that may be stale. After a rollback, 0.6.0 does not maintain that link
// (db-link.ts), so the link leads to the old file once 0.6.0 has replaced the store.
//
// The mark is the ID of the last transaction that a release with the link has begun. It is in the unused end of the second
// meta page, and is written before each commit, whose sync makes it durable. 0.6.0 ignores it, so its first commit
// overtakes the mark.
//
// 0.6.0 can also replace a store without a commit of data, by an offline defragmentation or a received snapshot. But it
// first rewrites a free list that is out of order (pages/free-list.ts), which is a commit too. So two slots of the list are
// swapped while the store is closed. A killed member cannot do that, because LMDB must only see an ordered list.

import type { Disk, DiskFile } from "../disk.ts";
import { fatalOfStoreError } from "./errors.ts";
import { readDataFile } from "./pages/data-file.ts";
import { readFreeList } from "./pages/free-list.ts";
import { pageBytes } from "./pages/page-size.ts";
import { withTreeFile } from "./pages/tree.ts";

const markBytes = 8;
const markPosition = 2 * pageBytes - markBytes;
const slotBytes = 8;
/** A power cut does not tear a write within one sector. */
const sectorBytes = 512;

/** Marks the transaction that is about to be committed. */
export function markCommit(disk: Disk, path: string, transactionId: number): void {
  const mark = Buffer.alloc(markBytes);
  mark.writeBigUInt64LE(BigInt(transactionId));
  withWritable(disk, path, (file) => disk.pwrite(file, mark, markPosition));
}

/** Durably marks the newest transaction of a store that nobody is writing. Call this before the store is linked. */
export function markStore(disk: Disk, path: string): void {
  const { transactionId } = readDataFile(disk, path).newest;
  if (markOf(disk, path) === transactionId) return;
  markCommit(disk, path, transactionId);
  withWritable(disk, path, (file) => disk.fdatasync(file));
}

/** Says whether 0.6.0 has committed to the file since it was linked. A file without a mark was never linked. */
export function isMarkOvertaken(disk: Disk, path: string): boolean {
  // A running member raises the mark before the transaction ID, so the ID is read first.
  const { transactionId } = readDataFile(disk, path).newest;
  const mark = markOf(disk, path);
  return mark !== 0 && mark < transactionId;
}

function markOf(disk: Disk, path: string): number {
  const mark = Buffer.alloc(markBytes);
  const file = disk.open(path, "readOnly");
  try {
    disk.pread(file, mark, markPosition);
  } finally {
    disk.close(file);
  }
  return Number(mark.readBigUInt64LE());
}

/**
 * Puts one pair of slots of the free list into the given order. LMDB must not have the file open, and must not open it
 * before `prepareFreeList`. Throws STORE_DAMAGED for a damaged list.
 */
export function orderSlotPair(disk: Disk, path: string, order: "ascending" | "descending"): void {
  const pair = findSlotPair(disk, path);
  if (pair === undefined) return;
  const { position, bytes } = pair;
  const isAscending = bytes.readBigInt64LE(0) < bytes.readBigInt64LE(slotBytes);
  if (isAscending === (order === "ascending")) return;
  const swapped = Buffer.concat([bytes.subarray(slotBytes), bytes.subarray(0, slotBytes)]);
  withWritable(disk, path, (file) => {
    disk.pwrite(file, swapped, position);
    disk.fdatasync(file);
  });
}

interface SlotPair {
  readonly position: number;
  readonly bytes: Buffer;
}

function findSlotPair(disk: Disk, path: string): SlotPair | undefined {
  let pair: SlotPair | undefined;
  try {
    withTreeFile(disk, path, (file) =>
      readFreeList(file, (_, value, position) => {
        pair ??= slotPairIn(Buffer.from(value.buffer, value.byteOffset, value.length), position);
      }),
    );
  } catch (error) {
    throw fatalOfStoreError(error, path);
  }
  return pair;
}

/** Returns the first two neighbouring page numbers of a record that are in one sector. It stops at an empty slot or a run. */
function slotPairIn(value: Buffer, valuePosition: number): SlotPair | undefined {
  const slot = (i: number) => Number(value.readBigInt64LE(i * slotBytes));
  for (let i = 1; i < slot(0) && slot(i) > 0 && slot(i + 1) > 0; i++) {
    const position = valuePosition + i * slotBytes;
    if ((position % sectorBytes) + 2 * slotBytes <= sectorBytes)
      return { position, bytes: Buffer.from(value.subarray(i * slotBytes, (i + 2) * slotBytes)) };
  }
  return undefined;
}

function withWritable(disk: Disk, path: string, write: (file: DiskFile) => void): void {
  const file = disk.open(path, "readWrite");
  try {
    write(file);
  } finally {
    disk.close(file);
  }
}
