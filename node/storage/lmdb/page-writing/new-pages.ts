// Builds pages and nodes in the format that page.ts describes, for the code that writes trees without LMDB.

import { overflowPagesOf } from "../pages/overflow-waste.ts";
import {
  headerBytes,
  nodeHeadBytes,
  overflowFlag,
  overflowNodeFlag,
  overflowRefBytes,
} from "../pages/page.ts";
import { pageBytes } from "../pages/page-size.ts";

/** The size of each node's offset in the array that follows the page header. */
const offsetBytes = 2;

/** Chooses where in the file new pages go. */
export interface PageSink {
  /** The transaction ID that is written into the page headers. */
  readonly transactionId: number;
  /** Writes one or more consecutive pages, with the header of the first filled in, and returns its page number. */
  write(pages: Buffer, flags: number): number;
}

export function writeHeader(
  page: Buffer,
  header: Record<"number" | "transactionId" | "flags", number>,
): void {
  writeUint64s(page, 0, [header.number, header.transactionId]);
  page.writeUInt16LE(header.flags, 18);
}

/** Returns the node of a record. A value that is too large for a leaf is written to overflow pages. */
export function leafNode(sink: PageSink, key: Uint8Array, value: Uint8Array): Buffer {
  const { count } = overflowPagesOf(key.length, value.length);
  const node = Buffer.allocUnsafe(
    nodeHeadBytes + key.length + (count === 0 ? value.length : overflowRefBytes),
  );
  node.writeUInt32LE(value.length, 0);
  node.writeUInt16LE(count === 0 ? 0 : overflowNodeFlag, 4);
  const valueStart = writeKey(node, 0, key);
  if (count === 0) node.set(value, valueStart);
  else {
    const pages = Buffer.alloc(count * pageBytes);
    pages.writeUInt32LE(count, 20);
    pages.set(value, headerBytes);
    writeUint64s(node, valueStart, [sink.write(pages, overflowFlag), sink.transactionId, count]);
  }
  return node;
}

/** Returns the node for a child whose keys begin at `key`. */
export function branchNode(key: Uint8Array, page: number): Buffer {
  const node = Buffer.allocUnsafe(nodeHeadBytes + key.length);
  node.writeUIntLE(page, 0, 6);
  writeKey(node, 0, key);
  return node;
}

/** A page that is being filled: the offset array grows up from the header, and nodes grow down from the page's end. */
export class OpenPage {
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

  add(node: Uint8Array): void {
    this.bytes.set(node, this.reserve(node.length));
  }

  copyFirstKey(): Uint8Array {
    const start = headerBytes + this.bytes.readUInt16LE(headerBytes) + nodeHeadBytes;
    return new Uint8Array(this.bytes.subarray(start, start + this.bytes.readUInt16LE(start - 2)));
  }

  /** Writes the page, resets this buffer, and returns the page number. */
  writeTo(pages: PageSink, flags: number): number {
    this.bytes.writeUInt16LE(this.#offsetsEnd - headerBytes, 20);
    this.bytes.writeUInt16LE(this.#nodesStart - headerBytes, 22);
    const number = pages.write(this.bytes, flags);
    this.bytes.fill(0);
    this.#offsetsEnd = headerBytes;
    this.#nodesStart = pageBytes;
    return number;
  }
}

/** Returns the space that a node needs in a page, including its offset and the padding to an even size. */
export function paddedBytes(nodeBytes: number): number {
  return offsetBytes + nodeBytes + (nodeBytes & 1);
}

/** Writes the key of the node at `at`, and returns the offset after the key. */
export function writeKey(page: Buffer, at: number, key: Uint8Array): number {
  page.writeUInt16LE(key.length, at + 6);
  page.set(key, at + nodeHeadBytes);
  return at + nodeHeadBytes + key.length;
}

/** Writes integers below 2^48 as 8 bytes each. */
export function writeUint64s(target: Buffer, at: number, numbers: readonly number[]): void {
  let offset = at;
  for (const number of numbers) offset = target.writeUInt16LE(0, target.writeUIntLE(number, offset, 6));
}
