// Finds the states and the intact records in a damaged LMDB file. Nothing in the file is trusted but a record's checksum,
// which also proves the record's bucket. page.ts describes the format.

import { type Bucket, buckets } from "../../../lib/backend.ts";
import { textOf } from "../../../lib/bytes.ts";
import { type DiskFile, nodeDisk } from "../../../storage/disk.ts";
import { checkRecord, seedOf, trailerBytes } from "../../../storage/lmdb/envelope.ts";
import { type Meta, readMeta } from "../../../storage/lmdb/pages/data-file.ts";
import { pageRoles, readFreeList } from "../../../storage/lmdb/pages/free-list.ts";
import { headerBytes, nodeHeadBytes, Page } from "../../../storage/lmdb/pages/page.ts";
import { pageBytes } from "../../../storage/lmdb/pages/page-size.ts";
import { databaseBytes, TreeFile } from "../../../storage/lmdb/pages/tree.ts";
import { unlessDamaged } from "../damage.ts";

/** The store as of one transaction. `meta` is absent if its meta page is damaged. */
export interface StoreState {
  readonly transactionId: number;
  readonly mainRoot: number | undefined;
  readonly meta?: Meta;
}

export interface LeafRecord {
  readonly bucket: Bucket;
  readonly node: number;
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** A bucket's entry in LMDB's main database. */
export interface Database {
  readonly root: number;
  readonly count: number;
}

/** The two pages before this one are the meta pages. */
export const firstDataPage = 2;

/** A file can end before its last page, but not by this many pages. */
const missingPagesMax = 1 << 24;

/** Limits what is read for overflow pages whose leaf is lost, since their header has no checksum. */
const valueBytesMax = 64 << 20;

export class StoreFile {
  readonly pageCount: number;
  /** The highest transaction ID on any page. It is known after `states`. */
  lastTransactionId = 0;
  readonly #path: string;
  readonly #file: DiskFile;
  readonly #fileBytes: number;

  constructor(path: string) {
    this.#path = path;
    this.#file = nodeDisk.open(path, "readOnly");
    this.#fileBytes = nodeDisk.stat(path)?.bytes ?? 0;
    this.pageCount = Math.ceil(this.#fileBytes / pageBytes);
  }

  close(): void {
    nodeDisk.close(this.#file);
  }

  /** Returns the states, the newest first. In a copy of a running member, the meta pages do not name the newest. */
  states(): StoreState[] {
    const location = { path: this.#path, fileBytes: this.#fileBytes };
    const named: StoreState[] = [0, 1]
      .flatMap((page) => unlessDamaged(() => readMeta(nodeDisk, this.#file, { ...location, page })) ?? [])
      .map((meta) => ({ ...meta, meta }));
    const found: StoreState[] = [];
    for (let number = firstDataPage; number < this.pageCount; number++) {
      const { page } = this.read(number);
      if (page === undefined) continue;
      const { transactionId } = page;
      this.lastTransactionId = Math.max(this.lastTransactionId, transactionId);
      const isNamed = named.some(
        (state) => state.mainRoot === number && state.transactionId >= transactionId,
      );
      if (!isNamed && databasesIn(page).size > 0) found.push({ transactionId, mainRoot: number });
    }
    return [...named, ...found].sort((a, b) => b.transactionId - a.transactionId);
  }

  /** Returns 1 for each page that the state's trees use; undefined if its free list cannot be read. */
  usedPages({ meta }: StoreState): Uint8Array | undefined {
    if (meta === undefined || meta.lastPage > this.pageCount + missingPagesMax) return undefined;
    const list = unlessDamaged(() => readFreeList(new TreeFile(nodeDisk, this.#file, meta)));
    return list?.roles.map((role) => Number(role === pageRoles.other));
  }

  /** Reads a page, with zeros after the end of the file. `page` is undefined if its header is damaged. */
  read(number: number): { readonly bytes: Buffer; readonly page: Page | undefined } {
    const bytes = Buffer.alloc(pageBytes);
    if (number < this.pageCount) nodeDisk.pread(this.#file, bytes, number * pageBytes);
    return { bytes, page: unlessDamaged(() => new Page(number, bytes, 0)) };
  }

  /** Yields the content of each run of overflow pages, which begins with a large value. */
  *largeValues(): Generator<Uint8Array> {
    for (let number = firstDataPage; number < this.pageCount; number++) {
      const { page } = this.read(number);
      if (page?.kind !== "big" || page.overflowCount * pageBytes > valueBytesMax) continue;
      const bytes = new Uint8Array(page.overflowCount * pageBytes);
      nodeDisk.pread(this.#file, bytes, number * pageBytes + headerBytes);
      yield bytes;
    }
  }

  /** Tries every offset from `start` on, so it needs no page header. `isWhole` means that it has skipped no bytes. */
  recordsIn(bytes: Buffer, start: number, bucket?: Bucket): { records: LeafRecord[]; isWhole: boolean } {
    const records: LeafRecord[] = [];
    let isWhole = true;
    for (let node = start; node < pageBytes;) {
      const known = bucket ?? records[0]?.bucket;
      const found = this.recordAt(bytes, node, known === undefined ? buckets : [known]);
      if (found === undefined) isWhole = false;
      else records.push(found);
      node += found?.nodeBytes ?? 2;
    }
    return { records, isWhole };
  }

  /** Returns the record whose node begins at this offset of a leaf, if it is intact and in one of these buckets. */
  recordAt(bytes: Buffer, node: number, candidates: readonly Bucket[]) {
    if (node + nodeHeadBytes > pageBytes) return undefined;
    const size = bytes.readUInt32LE(node);
    const flags = bytes.readUInt16LE(node + 4);
    const keyEnd = node + nodeHeadBytes + bytes.readUInt16LE(node + 6);
    // The node of a large value holds its first overflow page, a transaction ID and the page count.
    const end = keyEnd + (flags === 1 ? 24 : size);
    if (flags > 1 || size < trailerBytes || end > pageBytes) return undefined;
    let stored = bytes.subarray(keyEnd, end);
    if (flags === 1) {
      const position = bytes.readUIntLE(keyEnd, 6) * pageBytes + headerBytes;
      if (size > bytes.readUInt32LE(keyEnd + 16) * pageBytes || position + size > this.#fileBytes)
        return undefined;
      stored = Buffer.allocUnsafeSlow(size);
      nodeDisk.pread(this.#file, stored, position);
    }
    const key = bytes.subarray(node + nodeHeadBytes, keyEnd);
    const bucket = candidates.find((one) => checkRecord(key, stored, size, seedOf(one)) === undefined);
    const value = new Uint8Array(stored.buffer, stored.byteOffset, size - trailerBytes);
    return bucket && { bucket, node, key: new Uint8Array(key), value, nodeBytes: end - node + (end % 2) };
  }
}

/** Returns the root page and the record count of each bucket that a page of LMDB's main database lists. */
export function databasesIn(page: Page | undefined): Map<string, Database> {
  const databases = new Map<string, Database>();
  for (let i = 0; page?.kind === "leaf" && i < page.count; i++) {
    const node = unlessDamaged(() => page.node(i));
    if (node === undefined || !page.isNamedDatabase(node) || page.keyEnd(node) + databaseBytes > pageBytes)
      continue;
    const record = Buffer.from(page.view(page.keyEnd(node), page.keyEnd(node) + databaseBytes));
    const count = Number(record.readBigUInt64LE(32));
    const root = Number(record.readBigInt64LE(40));
    databases.set(textOf(page.key(node).subarray(0, -1)), { root, count });
  }
  return databases;
}

/** Returns the offset of a leaf's lowest node, if the header and the table of offsets agree on it. */
export function firstNodeOf(bytes: Buffer): number | undefined {
  const tableBytes = bytes.readUInt16LE(20);
  const lowest = bytes.readUInt16LE(22);
  if (tableBytes > lowest || headerBytes + lowest >= pageBytes) return undefined;
  const offsets = new Uint16Array(bytes.buffer, bytes.byteOffset + headerBytes, tableBytes >>> 1);
  return Math.min(...offsets) === lowest ? headerBytes + lowest : undefined;
}
