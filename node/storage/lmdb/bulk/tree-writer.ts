// Writes the tree of one database into LMDB's file from sorted records, bottom-up, in the format that page.ts describes. The
// package needs several microseconds to append a record; here it is one copy into a buffer. One open page for each level is
// in memory. It is tested by letting LMDB read and change what was written.

import type { Disk, DiskFile } from "../../disk.ts";
import { seal, trailerBytes } from "../envelope.ts";
import {
  bigFlag,
  bigValue,
  branchFlag,
  headerBytes,
  leafFlag,
  nodeBytesMax,
  nodeHeadBytes,
} from "../pages/page.ts";
import { pageBytes } from "../pages/page-size.ts";

/** The offset of a node takes this much after the header. */
const offsetBytes = 2;
/** In place of a large value a node has its first page, the transaction and the number of pages, 8 bytes each. */
const bigPlaceBytes = 24;
/** LMDB ends the process when it meets a branch with fewer children. Three always fit. */
const childrenMin = 2;
const bufferBytes = 32 * pageBytes;

/** Appends pages to a file through a buffer. */
export class PageAppender {
  /** The transaction that the pages claim to be of. */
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

  /** Completes the header of the first of some whole pages, copies them, and returns its number. */
  append(pages: Buffer, flags: number): number {
    if (this.#used + pages.length > bufferBytes) this.flush();
    const number = this.#lastPage + 1;
    writeNumbers(pages, 0, [number, this.transactionId]);
    pages.writeUInt16LE(flags, 18);
    if (pages.length > bufferBytes) this.#write(pages, number);
    else {
      this.#buffer.set(pages, this.#used);
      this.#used += pages.length;
    }
    this.#lastPage += pages.length / pageBytes;
    return number;
  }

  /** Writes what is in the buffer, without a sync. */
  flush(): void {
    this.#write(this.#buffer.subarray(0, this.#used), this.#lastPage + 1 - this.#used / pageBytes);
    this.#used = 0;
  }
}

interface Child {
  readonly firstKey: Uint8Array;
  readonly page: number;
}

/** The children of one level that are in no branch yet. */
interface Level {
  readonly children: Child[];
  /** The room that all but the first take in a page. */
  bytes: number;
}

export class TreeWriter {
  readonly #pages: PageAppender;
  readonly #leaf = new OpenPage();
  readonly #branch = new OpenPage();
  readonly #levels: Level[] = [];
  readonly #counts = { branches: 0, leaves: 0, bigPages: 0, records: 0 };

  constructor(pages: PageAppender) {
    this.#pages = pages;
  }

  /** Adds a node of another leaf as it is: head, key and value. Keys must ascend. */
  addNode(node: Uint8Array): void {
    this.#leaf.bytes.set(node, this.#reserve(node.length));
  }

  /** Adds a record and gives it a trailer. `seed` is that of the bucket (envelope.ts). Keys must ascend. */
  addRecord(key: Uint8Array, value: Uint8Array, seed: number): void {
    const storedBytes = value.length + trailerBytes;
    if (nodeHeadBytes + key.length + storedBytes > nodeBytesMax) {
      const record = Buffer.allocUnsafe(key.length + storedBytes);
      record.set(key);
      record.set(value, key.length);
      seal(record, 0, key.length + value.length, seed);
      this.addBig(key, record.subarray(key.length));
      return;
    }
    const at = this.#reserve(nodeHeadBytes + key.length + storedBytes);
    const { bytes } = this.#leaf;
    bytes.writeUInt32LE(storedBytes, at);
    const valueStart = writeKey(bytes, at, key);
    bytes.set(value, valueStart);
    seal(bytes, at + nodeHeadBytes, valueStart + value.length, seed);
  }

  /** Adds a record whose value gets pages of its own. The value already has its trailer. */
  addBig(key: Uint8Array, value: Uint8Array): void {
    const count = Math.ceil((headerBytes + value.length) / pageBytes);
    const pages = Buffer.alloc(count * pageBytes);
    pages.writeUInt32LE(count, 20);
    pages.set(value, headerBytes);
    const first = this.#pages.append(pages, bigFlag);
    this.#counts.bigPages += count;
    const at = this.#reserve(nodeHeadBytes + key.length + bigPlaceBytes);
    const { bytes } = this.#leaf;
    bytes.writeUInt32LE(value.length, at);
    bytes.writeUInt16LE(bigValue, at + 4);
    writeNumbers(bytes, writeKey(bytes, at, key), [first, this.#pages.transactionId, count]);
  }

  /** Writes the open pages, and completes the 48 bytes that describe an empty database (see data-file.ts). */
  finish(database: Buffer): void {
    if (this.#counts.records === 0) return;
    this.#closeLeaf();
    // Closing a level may add one above it. Only the last one has a single child.
    for (const [height, { children }] of this.#levels.entries()) {
      if (children.length > 1) this.#closeBranch(height, children);
      else {
        const { branches, leaves, bigPages, records } = this.#counts;
        database.writeUInt16LE(height + 1, 6);
        writeNumbers(database, 8, [branches, leaves, bigPages, records, (children[0] as Child).page]);
      }
    }
  }

  #reserve(nodeBytes: number): number {
    if (!this.#leaf.hasRoomFor(nodeBytes)) this.#closeLeaf();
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
    // The children that stay are enough for a branch, if no more come.
    this.#closeBranch(height, children.splice(0, children.length - childrenMin));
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

/** A page that is being filled: offsets from its header on, and nodes from its end. */
class OpenPage {
  readonly bytes = Buffer.alloc(pageBytes);
  #offsetsEnd = headerBytes;
  #nodesStart = pageBytes;

  hasRoomFor(nodeBytes: number): boolean {
    return this.#offsetsEnd + paddedBytes(nodeBytes) <= this.#nodesStart;
  }

  /** Returns the offset of a further node. */
  reserve(nodeBytes: number): number {
    this.#nodesStart -= paddedBytes(nodeBytes) - offsetBytes;
    this.#offsetsEnd = this.bytes.writeUInt16LE(this.#nodesStart - headerBytes, this.#offsetsEnd);
    return this.#nodesStart;
  }

  copyFirstKey(): Uint8Array {
    const start = headerBytes + this.bytes.readUInt16LE(headerBytes) + nodeHeadBytes;
    return new Uint8Array(this.bytes.subarray(start, start + this.bytes.readUInt16LE(start - 2)));
  }

  /** Returns the number that the page got. It is empty afterwards. */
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

/** Returns what a node takes in a page, with its offset and the byte that makes it even. */
function paddedBytes(nodeBytes: number): number {
  return offsetBytes + nodeBytes + (nodeBytes & 1);
}

/** Writes the key of the node at `at`, and returns the offset behind it. */
function writeKey(page: Buffer, at: number, key: Uint8Array): number {
  page.writeUInt16LE(key.length, at + 6);
  page.set(key, at + nodeHeadBytes);
  return at + nodeHeadBytes + key.length;
}

/** Writes integers below 2^48 as 8 bytes each. */
function writeNumbers(target: Buffer, at: number, numbers: readonly number[]): void {
  let offset = at;
  for (const number of numbers) offset = target.writeUInt16LE(0, target.writeUIntLE(number, offset, 6));
}
