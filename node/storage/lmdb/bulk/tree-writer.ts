// Writes the tree of one database into LMDB's file from sorted records, bottom-up, in the format that page.ts
// describes. The `lmdb` package takes several microseconds per append; here an append is one buffer copy. One open page
// per level is in memory. It is tested by letting LMDB read and change the result.

import type { Disk, DiskFile } from "../../disk.ts";
import { trailerBytes, writeTrailer } from "../envelope.ts";
import {
  branchFlag,
  headerBytes,
  leafFlag,
  nodeBytesMax,
  nodeHeadBytes,
  overflowFlag,
  overflowNodeFlag,
  overflowRefBytes,
} from "../pages/page.ts";
import { pageBytes } from "../pages/page-size.ts";

/** The size of each node's offset in the array that follows the page header. */
const offsetBytes = 2;
/** The fewest children of a branch page; LMDB aborts the process on fewer. Three children always fit in a page. */
const branchChildrenMin = 2;
const bufferBytes = 32 * pageBytes;

/** Appends pages to a file through a buffer. */
export class PageAppender {
  /** The transaction ID that is written into the page headers. */
  readonly transactionId: number;
  readonly #write: (bytes: Uint8Array, page: number) => void;
  readonly #buffer = Buffer.alloc(bufferBytes);
  #used = 0;
  #lastPage: number;

  constructor(
    disk: Disk,
    file: DiskFile,
    end: { readonly lastPage: number; readonly transactionId: number },
  ) {
    this.#write = (bytes, page) => disk.pwrite(file, bytes, page * pageBytes);
    this.#lastPage = end.lastPage;
    this.transactionId = end.transactionId;
  }

  get lastPage(): number {
    return this.#lastPage;
  }

  /** Appends one or more whole pages, fills in the header of the first, and returns its page number. */
  append(pages: Buffer, flags: number): number {
    if (this.#used + pages.length > bufferBytes) this.flush();
    const number = this.#lastPage + 1;
    writeUint64s(pages, 0, [number, this.transactionId]);
    pages.writeUInt16LE(flags, 18);
    if (pages.length > bufferBytes) this.#write(pages, number);
    else {
      this.#buffer.set(pages, this.#used);
      this.#used += pages.length;
    }
    this.#lastPage += pages.length / pageBytes;
    return number;
  }

  /** Writes the buffered pages, without a sync. */
  flush(): void {
    this.#write(this.#buffer.subarray(0, this.#used), this.#lastPage + 1 - this.#used / pageBytes);
    this.#used = 0;
  }
}

interface Child {
  readonly firstKey: Uint8Array;
  readonly page: number;
}

/** The pages of one tree level that have not been added to a parent branch page yet. */
interface Level {
  readonly children: Child[];
  /** The bytes that these children need in a branch page, not counting the first child, whose key is not stored. */
  bytes: number;
}

export class TreeWriter {
  readonly #pages: PageAppender;
  readonly #leaf = new OpenPage();
  readonly #branch = new OpenPage();
  readonly #levels: Level[] = [];
  readonly #counts = { branches: 0, leaves: 0, overflows: 0, records: 0 };

  constructor(pages: PageAppender) {
    this.#pages = pages;
  }

  /** Copies a node from another leaf unchanged: header, key and value. Keys must ascend. */
  addNode(node: Uint8Array): void {
    this.#leaf.bytes.set(node, this.#reserve(node.length));
  }

  /** Adds a record and appends its checksum trailer. `seed` is the bucket's seed (envelope.ts). Keys must ascend. */
  addRecord(key: Uint8Array, value: Uint8Array, seed: number): void {
    const storedBytes = value.length + trailerBytes;
    if (nodeHeadBytes + key.length + storedBytes > nodeBytesMax) {
      const record = Buffer.allocUnsafe(key.length + storedBytes);
      record.set(key);
      record.set(value, key.length);
      writeTrailer(record, 0, key.length + value.length, seed);
      this.addOverflow(key, record.subarray(key.length));
      return;
    }
    const at = this.#reserve(nodeHeadBytes + key.length + storedBytes);
    const { bytes } = this.#leaf;
    bytes.writeUInt32LE(storedBytes, at);
    const valueStart = writeKey(bytes, at, key);
    bytes.set(value, valueStart);
    writeTrailer(bytes, at + nodeHeadBytes, valueStart + value.length, seed);
  }

  /** Adds a record whose value goes into overflow pages. The value already has its trailer. */
  addOverflow(key: Uint8Array, value: Uint8Array): void {
    const count = Math.ceil((headerBytes + value.length) / pageBytes);
    const pages = Buffer.alloc(count * pageBytes);
    pages.writeUInt32LE(count, 20);
    pages.set(value, headerBytes);
    const first = this.#pages.append(pages, overflowFlag);
    this.#counts.overflows += count;
    const at = this.#reserve(nodeHeadBytes + key.length + overflowRefBytes);
    const { bytes } = this.#leaf;
    bytes.writeUInt32LE(value.length, at);
    bytes.writeUInt16LE(overflowNodeFlag, at + 4);
    writeUint64s(bytes, writeKey(bytes, at, key), [first, this.#pages.transactionId, count]);
  }

  /** Writes the open pages, and stores the tree's root and counts in the 48-byte database record (data-file.ts). */
  finish(database: Buffer): void {
    if (this.#counts.records === 0) return;
    this.#closeLeaf();
    // Closing a level may add another level above it. Only the top level has a single child.
    for (const [height, { children }] of this.#levels.entries()) {
      if (children.length > 1) this.#closeBranch(height, children);
      else {
        const { branches, leaves, overflows, records } = this.#counts;
        database.writeUInt16LE(height + 1, 6);
        writeUint64s(database, 8, [branches, leaves, overflows, records, (children[0] as Child).page]);
      }
    }
  }

  #reserve(nodeBytes: number): number {
    if (!this.#leaf.hasSpaceFor(nodeBytes)) this.#closeLeaf();
    this.#counts.records++;
    return this.#leaf.reserve(nodeBytes);
  }

  #closeLeaf(): void {
    const firstKey = this.#leaf.copyFirstKey();
    this.#counts.leaves++;
    this.#addChild(0, { firstKey, page: this.#leaf.appendTo(this.#pages, leafFlag) });
  }

  #addChild(height: number, child: Child): void {
    const level = this.#levels[height];
    if (level === undefined) {
      this.#levels.push({ children: [child], bytes: 0 });
      return;
    }
    const { children } = level;
    const childBytes = paddedBytes(nodeHeadBytes + child.firstKey.length);
    children.push(child);
    level.bytes += childBytes;
    if (headerBytes + paddedBytes(nodeHeadBytes) + level.bytes <= pageBytes) return;
    // Carry enough children over to the next branch page that it is valid even if no more are added.
    this.#closeBranch(height, children.splice(0, children.length - branchChildrenMin));
    level.bytes = childBytes;
  }

  #closeBranch(height: number, children: readonly Child[]): void {
    const branch = this.#branch;
    for (const [i, { firstKey, page }] of children.entries()) {
      const key = i === 0 ? firstKey.subarray(0, 0) : firstKey;
      const at = branch.reserve(nodeHeadBytes + key.length);
      branch.bytes.writeUIntLE(page, at, 6);
      writeKey(branch.bytes, at, key);
    }
    this.#counts.branches++;
    const { firstKey } = children[0] as Child;
    this.#addChild(height + 1, { firstKey, page: branch.appendTo(this.#pages, branchFlag) });
  }
}

/** A page that is being filled: the offset array grows up from the header, and nodes grow down from the page's end. */
class OpenPage {
  readonly bytes = Buffer.alloc(pageBytes);
  #offsetsEnd = headerBytes;
  #nodesStart = pageBytes;

  hasSpaceFor(nodeBytes: number): boolean {
    return this.#offsetsEnd + paddedBytes(nodeBytes) <= this.#nodesStart;
  }

  /** Reserves space for another node and returns its offset. */
  reserve(nodeBytes: number): number {
    this.#nodesStart -= paddedBytes(nodeBytes) - offsetBytes;
    this.#offsetsEnd = this.bytes.writeUInt16LE(this.#nodesStart - headerBytes, this.#offsetsEnd);
    return this.#nodesStart;
  }

  copyFirstKey(): Uint8Array {
    const start = headerBytes + this.bytes.readUInt16LE(headerBytes) + nodeHeadBytes;
    return new Uint8Array(this.bytes.subarray(start, start + this.bytes.readUInt16LE(start - 2)));
  }

  /** Appends the page, resets this buffer, and returns the page number. */
  appendTo(pages: PageAppender, flags: number): number {
    this.bytes.writeUInt16LE(this.#offsetsEnd - headerBytes, 20);
    this.bytes.writeUInt16LE(this.#nodesStart - headerBytes, 22);
    const number = pages.append(this.bytes, flags);
    this.bytes.fill(0);
    this.#offsetsEnd = headerBytes;
    this.#nodesStart = pageBytes;
    return number;
  }
}

/** Returns the space that a node needs in a page, including its offset and the padding to an even size. */
function paddedBytes(nodeBytes: number): number {
  return offsetBytes + nodeBytes + (nodeBytes & 1);
}

/** Writes the key of the node at `at`, and returns the offset after the key. */
function writeKey(page: Buffer, at: number, key: Uint8Array): number {
  page.writeUInt16LE(key.length, at + 6);
  page.set(key, at + nodeHeadBytes);
  return at + nodeHeadBytes + key.length;
}

/** Writes integers below 2^48 as 8 bytes each. */
function writeUint64s(target: Buffer, at: number, numbers: readonly number[]): void {
  let offset = at;
  for (const number of numbers) offset = target.writeUInt16LE(0, target.writeUIntLE(number, offset, 6));
}
