// Checks LMDB's file before LMDB maps it. LMDB trusts its file: when it opens a truncated one, the process gets a
// SIGBUS, which no handler can turn into an exit reason. So this file reads both meta pages first.
//
// Meta page i is page i of the file. It has a header of 24 bytes, with the flags at 18. Then follow, little-endian:
// magic and version (4 bytes each), address and map size (8 each), two database records of 48 bytes, the last page and
// the transaction ID (8 each). The first database record is for the free pages, the second for the main database. Such
// a record holds the page size or padding (4), flags (2), depth (2), and the numbers of branch, leaf and overflow
// pages, the number of entries, and the root page (8 each). Transaction t writes meta page t mod 2.
//
// When LMDB fails to write a meta page, it restores the last page and the transaction ID in it, but leaves the roots of
// the failed transaction. Such a page is always the older one, and nothing is ever read through it.

import { FatalError } from "../../../lib/fatal.ts";
import type { Disk, DiskFile } from "../../disk.ts";
import { pageBytes } from "./page-size.ts";

const magic = 0xbeefc0de;
const dataVersion = 2;
const metaFlag = 0x08;
const integerKeyFlag = 0x08;
/** LMDB keeps some of the options with which it created the file among the flags of the free list. */
const environmentFlags = 0xf000;
const headerBytes = 24;
const metaBytes = 136;
const noPage = 0xffff_ffff_ffff_ffffn;
/** The highest accepted page number. It keeps every byte offset a safe integer. */
const pagesMax = 2 ** 40;
/** The offsets in a meta page of two root page numbers: the freelist's and the main database's. */
const rootPositions = [88, 136] as const;
const freeListPosition = 48;
const lastPagePosition = 144;
const transactionPosition = 152;

export interface Meta {
  /** The number of the meta page, 0 or 1. */
  readonly page: number;
  readonly transactionId: number;
  readonly lastPage: number;
  /** The root page of LMDB's freelist; undefined when no page is free. */
  readonly freeListRoot: number | undefined;
  /** The root page of LMDB's main database, which lists the buckets; undefined when it is empty. */
  readonly mainRoot: number | undefined;
  /** The used part of the meta page. */
  readonly bytes: Uint8Array;
}

export interface DataFile {
  /** The meta page of the newest transaction. */
  readonly newest: Meta;
  readonly fileBytes: number;
  /**
   * True when the file ends before its last page. LMDB does not write pages at the end that are free again at commit.
   * So this is damage only if one of the missing pages is in use.
   */
  readonly endsEarly: boolean;
}

/** Reads both meta pages. Throws STORE_DAMAGED, with file and offset, when LMDB could not open the file safely. */
export function readDataFile(disk: Disk, path: string): DataFile {
  const file = disk.open(path, "readOnly");
  try {
    const fileBytes = disk.stat(path)?.bytes ?? 0;
    const first = readMeta(disk, file, { path, fileBytes, page: 0 });
    const second = readMeta(disk, file, { path, fileBytes, page: 1 });
    const newest = first.transactionId > second.transactionId ? first : second;
    checkRoots(path, newest, newest.lastPage);
    checkRoots(path, newest === first ? second : first, pagesMax);
    // A new file has two equal meta pages of transaction 0.
    const distance = Math.abs(first.transactionId - second.transactionId);
    if (distance > 1 || (distance === 0 && newest.transactionId !== 0)) {
      const ids = `${first.transactionId} and ${second.transactionId}`;
      throw damage(path, pageBytes, `the meta pages are of transactions ${ids}, expected consecutive ones`);
    }
    return { newest, fileBytes, endsEarly: fileBytes < (newest.lastPage + 1) * pageBytes };
  } finally {
    disk.close(file);
  }
}

/** Says whether either meta page has LMDB's magic number, so that a damaged store is recognised too. */
export function hasLmdbMagic(source: { read(target: Uint8Array, position: number): number }): boolean {
  return [0, 1].some((page) => {
    const bytes = Buffer.alloc(4);
    source.read(bytes, page * pageBytes + headerBytes);
    return bytes.readUInt32LE() === magic;
  });
}

interface MetaLocation {
  readonly path: string;
  readonly fileBytes: number;
  readonly page: number;
}

export function readMeta(disk: Disk, file: DiskFile, { path, fileBytes, page }: MetaLocation): Meta {
  const bytes = new Uint8Array(headerBytes + metaBytes);
  const start = page * pageBytes;
  const count = disk.pread(file, bytes, start);
  if (count < bytes.length) throw damage(path, fileBytes, `the file ends within meta page ${page}`);
  const view = new DataView(bytes.buffer);
  const expect = (at: number, what: string, got: number, expected: number): void => {
    if (got === expected) return;
    const text = `meta page ${page} has ${what} ${got.toString(16)}, expected ${expected.toString(16)}`;
    throw damage(path, start + at, text);
  };
  expect(18, "page flags", view.getUint16(18, true), metaFlag);
  expect(24, "magic", view.getUint32(24, true), magic);
  expect(28, "data version", view.getUint32(28, true), dataVersion);
  expect(48, "page size", view.getUint32(48, true), pageBytes);
  expect(52, "free list flags", view.getUint16(52, true) & ~environmentFlags, integerKeyFlag);
  expect(100, "main database flags", view.getUint16(100, true), 0);
  const lastPage = view.getBigUint64(lastPagePosition, true);
  const transactionId = view.getBigUint64(transactionPosition, true);
  if (lastPage < 1n || lastPage > BigInt(pagesMax)) {
    throw damage(
      path,
      start + lastPagePosition,
      `meta page ${page} has the impossible last page ${lastPage}`,
    );
  }
  const isWrongParity = transactionId !== 0n && transactionId % 2n !== BigInt(page);
  if (isWrongParity || transactionId > BigInt(Number.MAX_SAFE_INTEGER)) {
    throw damage(
      path,
      start + transactionPosition,
      `meta page ${page} has the impossible transaction id ${transactionId}`,
    );
  }
  const [freeListRoot, mainRoot] = rootPositions.map((at) => {
    const root = view.getBigUint64(at, true);
    return root === noPage ? undefined : Number(root);
  });
  return {
    page,
    transactionId: Number(transactionId),
    lastPage: Number(lastPage),
    freeListRoot,
    mainRoot,
    bytes,
  };
}

function checkRoots(path: string, { page, freeListRoot, mainRoot }: Meta, lastPage: number): void {
  for (const [i, root] of [freeListRoot, mainRoot].entries()) {
    if (root === undefined || (root >= 2 && root <= lastPage)) continue;
    const offset = page * pageBytes + (rootPositions[i] as number);
    throw damage(path, offset, `meta page ${page} has root page ${root}, but the last page is ${lastPage}`);
  }
}

/** Returns the two meta pages for a file that contains only this transaction. */
export function metaPagesOf({ bytes, page, transactionId }: Meta): Uint8Array {
  const pages = Buffer.alloc(2 * pageBytes);
  for (const number of [0, 1]) {
    const start = number * pageBytes;
    pages.set(bytes, start);
    pages.writeBigUInt64LE(BigInt(number), start);
    pages.writeBigUInt64LE(BigInt(transactionId - (number === page ? 0 : 1)), start + transactionPosition);
  }
  return pages;
}

/** Updates the last page number in the meta page of a closed store, after pages were appended. */
export function writeLastPage(disk: Disk, file: DiskFile, { page }: Meta, lastPage: number): void {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64LE(BigInt(lastPage));
  disk.pwrite(file, bytes, page * pageBytes + lastPagePosition);
}

/**
 * Durably commits the transaction after `meta`, without LMDB. `write` writes the new pages, fills in the database record
 * of the free list, and returns the last page, and the root of the main database if that has changed.
 */
export function commitTransaction(
  disk: Disk,
  file: DiskFile,
  meta: Meta,
  write: (freeList: Buffer) => { readonly lastPage: number; readonly mainRoot?: number },
): void {
  const bytes = Buffer.from(meta.bytes);
  const page = 1 - meta.page;
  const { lastPage, mainRoot } = write(bytes.subarray(freeListPosition));
  bytes.writeBigUInt64LE(BigInt(page));
  if (mainRoot !== undefined) bytes.writeBigUInt64LE(BigInt(mainRoot), rootPositions[1]);
  bytes.writeBigUInt64LE(BigInt(lastPage), lastPagePosition);
  bytes.writeBigUInt64LE(BigInt(meta.transactionId + 1), transactionPosition);
  disk.fdatasync(file);
  disk.pwrite(file, bytes, page * pageBytes);
  disk.fdatasync(file);
}

/** Extends the file to its last page. From then on its size alone shows whether it was truncated. */
export function extendDataFile(disk: Disk, path: string, dataFile: DataFile): void {
  if (!dataFile.endsEarly) return;
  const file = disk.open(path, "readWrite");
  try {
    disk.truncate(file, (dataFile.newest.lastPage + 1) * pageBytes);
  } finally {
    disk.close(file);
  }
}

function damage(path: string, offset: number, text: string): FatalError {
  return new FatalError("STORE_DAMAGED", `${path}: ${text} (offset ${offset})`, { file: path, offset });
}
