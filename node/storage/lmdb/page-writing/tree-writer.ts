// Writes the tree of one database into LMDB's file from sorted records, bottom-up, in the format that page.ts
// describes. The `lmdb` package takes several microseconds per append; here an append is one buffer copy. One open page
// per level is in memory. It is tested by letting LMDB read and change the result.

import { emptyBytes } from "../../../lib/bytes.ts";
import type { Disk, DiskFile } from "../../disk.ts";
import { trailerBytes, writeTrailer } from "../envelope.ts";
import { overflowPagesOf } from "../pages/overflow-waste.ts";
import { branchFlag, headerBytes, leafFlag, nodeBytesMax, nodeHeadBytes } from "../pages/page.ts";
import { pageBytes } from "../pages/page-size.ts";
import {
  branchNode,
  leafNode,
  OpenPage,
  type PageSink,
  paddedBytes,
  writeHeader,
  writeKey,
  writeUint64s,
} from "./new-pages.ts";

/** The fewest children of a branch page; LMDB aborts the process on fewer. Three children always fit in a page. */
const branchChildrenMin = 2;
const bufferBytes = 32 * pageBytes;

/** Appends pages to a file through a buffer. */
export class PageAppender implements PageSink {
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

  write(pages: Buffer, flags: number): number {
    if (this.#used + pages.length > bufferBytes) this.flush();
    const number = this.#lastPage + 1;
    writeHeader(pages, { number, transactionId: this.transactionId, flags });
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
  readonly #pages: PageSink;
  readonly #leaf = new OpenPage();
  readonly #branch = new OpenPage();
  readonly #levels: Level[] = [];
  readonly #counts = { branches: 0, leaves: 0, overflows: 0, records: 0 };

  constructor(pages: PageSink) {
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
      this.addStored(key, record.subarray(key.length));
      return;
    }
    const at = this.#reserve(nodeHeadBytes + key.length + storedBytes);
    const { bytes } = this.#leaf;
    bytes.writeUInt32LE(storedBytes, at);
    const valueStart = writeKey(bytes, at, key);
    bytes.set(value, valueStart);
    writeTrailer(bytes, at + nodeHeadBytes, valueStart + value.length, seed);
  }

  /** Adds a record whose value already has its trailer, or needs none. */
  addStored(key: Uint8Array, value: Uint8Array): void {
    this.#counts.overflows += overflowPagesOf(key.length, value.length).count;
    this.addNode(leafNode(this.#pages, key, value));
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
    this.#addChild(0, { firstKey, page: this.#leaf.writeTo(this.#pages, leafFlag) });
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
    for (const [i, { firstKey, page }] of children.entries())
      branch.add(branchNode(i === 0 ? emptyBytes : firstKey, page));
    this.#counts.branches++;
    const { firstKey } = children[0] as Child;
    this.#addChild(height + 1, { firstKey, page: branch.writeTo(this.#pages, branchFlag) });
  }
}
