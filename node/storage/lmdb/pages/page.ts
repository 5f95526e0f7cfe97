// One page of a tree in LMDB's file. The bytes are not trusted: every position in a page is checked before it is used,
// and a position outside the page counts as damage.
//
// A page begins with a header of 24 bytes: its number (8 bytes), the transaction that wrote it (8), padding (2), flags
// (2), twice the number of its nodes (2), and the lowest of their offsets (2). For a large value, the last 4 bytes are the
// number of its pages. Then follow two bytes per node, with the node's offset after the header.
// A node consists of the lower 32 bits of a size or page number, 16 bits with flags or the upper part of the page
// number, the size of the key (2), the key, and the data. It begins at an even offset. For a value that is too large
// for the page, the data is the number of its first overflow page, and the value begins after the header of that page.
// The first key of a branch page covers everything below the second key. All integers are little-endian.

import { pageBytes } from "./page-size.ts";

export const headerBytes = 24;
export const nodeHeadBytes = 8;
/** If a node with its key and value is larger than this, LMDB stores the value in overflow pages. */
export const nodeBytesMax = 4082;
export const branchFlag = 0x01;
export const leafFlag = 0x02;
export const overflowFlag = 0x04;
const kindFlags = branchFlag | leafFlag | overflowFlag;
export const overflowNodeFlag = 0x01;
export const namedDatabaseFlag = 0x02;
/** The node of a large value holds its first overflow page, the transaction ID and the page count, 8 bytes each. */
export const overflowRefBytes = 24;
const twoPow16 = 0x1_0000;
const twoPow32 = 0x1_0000_0000;
/** The tree depth limit. A deeper tree would need more pages than a valid file can have. */
export const depthMax = 32;

export type PageKind = "branch" | "leaf" | "big";
const kinds: Readonly<Record<number, PageKind>> = {
  [branchFlag]: "branch",
  [leafFlag]: "leaf",
  [overflowFlag]: "big",
};

/** Thrown when a page is damaged. */
export class PageError extends Error {
  readonly page: number;

  constructor(page: number, text: string) {
    super(`page ${page} ${text}`);
    this.page = page;
  }
}

/** Allocates an unpooled buffer for `count` pages. */
export function pageBuffer(count: number): Uint8Array<ArrayBuffer> {
  // The memory is not zeroed, because the caller fills it before anyone reads it.
  return new Uint8Array(Buffer.allocUnsafeSlow(count * pageBytes).buffer);
}

/** Returns a header's page number and page count, which exceeds 1 only for overflow pages. Nothing is checked. */
export function pageExtent(page: Uint8Array): { readonly number: number; readonly count: number } {
  const view = new DataView(page.buffer, page.byteOffset, headerBytes);
  const isOverflow = (view.getUint16(18, true) & overflowFlag) !== 0;
  return {
    number: view.getUint32(0, true) + view.getUint32(4, true) * twoPow32,
    count: isOverflow ? view.getUint32(20, true) : 1,
  };
}

/** Returns the transaction in the header of page `number`. Undefined if it has none, like a large value's later pages. */
export function transactionOf(page: Uint8Array, number: number): number | undefined {
  const view = new DataView(page.buffer, page.byteOffset, headerBytes);
  const hasHeader = pageExtent(page).number === number && kinds[view.getUint16(18, true)] !== undefined;
  return hasHeader ? Number(view.getBigUint64(8, true)) : undefined;
}

export class Page {
  readonly number: number;
  /** The bytes of the whole page. */
  readonly bytes: Uint8Array;
  readonly kind: PageKind;
  /** The number of nodes; zero for an overflow page. */
  readonly count: number;
  readonly transactionId: number;
  readonly #words: Uint16Array;
  readonly #buffer: ArrayBufferLike;
  readonly #offset: number;

  /** The page begins at the even offset `start` in `block`. Throws a PageError unless its header has this `number`. */
  constructor(number: number, block: Uint8Array, start: number) {
    this.number = number;
    this.#buffer = block.buffer;
    this.#offset = block.byteOffset + start;
    this.bytes = this.view(0, pageBytes);
    this.#words = new Uint16Array(this.#buffer, this.#offset, pageBytes / 2);
    const ownNumber = this.#uint64(0);
    if (ownNumber !== number) throw new PageError(number, `has the number ${ownNumber}`);
    this.transactionId = this.#uint64(8);
    const flags = this.#word(18);
    const kind = kinds[flags & kindFlags];
    if (kind === undefined) throw new PageError(number, `has the unknown flags ${flags.toString(16)}`);
    this.kind = kind;
    this.count = kind === "big" ? 0 : this.#word(20) >>> 1;
    if (headerBytes + this.count * 2 > pageBytes)
      throw new PageError(number, `claims ${this.count} nodes, more than fit`);
  }

  /**
   * Throws unless the nodes fill the end of the page without gap or overlap, as LMDB always leaves them. This finds a
   * wrong count, offset or size, which would hide a record. `leafFlags` are the flags that a node of a leaf may have.
   * It runs for every page that is read.
   */
  checkLayout(leafFlags = overflowNodeFlag): void {
    const words = this.#words;
    const isLeaf = this.kind === "leaf";
    const first = headerBytes + this.#word(22);
    // Each node ends where another begins, so the sums of the sizes, and of the differences of the squares, telescope.
    let sizes = 0;
    let squares = 0;
    let flags = 0;
    let offsets = 0;
    for (let i = headerBytes / 2, end = i + this.count; i < end; i++) {
      const at = headerBytes + (words[i] as number);
      if (at < first || at + nodeHeadBytes > pageBytes)
        throw new PageError(this.number, `has a node at offset ${at}`);
      const word = at >>> 1;
      let size = nodeHeadBytes + 1 + (words[word + 3] as number);
      if (isLeaf) {
        const own = words[word + 2] as number;
        flags |= own;
        if (own === overflowNodeFlag) size += overflowRefBytes;
        else size += words[word + 1] === 0 ? (words[word] as number) : pageBytes;
      }
      size &= ~1;
      offsets |= at;
      sizes += size;
      squares = (squares + Math.imul(size, 2 * at + size)) | 0;
    }
    const isFilled = sizes === pageBytes - first && squares === pageBytes * pageBytes - first * first;
    if (!isFilled || (offsets & 1) !== 0 || this.#word(20) !== 2 * this.count || this.freeBytes < 0)
      throw new PageError(this.number, `has ${this.count} nodes that do not fit together`);
    if ((flags & ~leafFlags) !== 0 || (this.#word(18) & ~kindFlags) !== 0)
      throw new PageError(this.number, "has unknown flags");
  }

  /** Returns the offset of node `i`, after checking that its header and key are inside the page. */
  node(i: number): number {
    const at = headerBytes + (this.#words[headerBytes / 2 + i] as number);
    if ((at & 1) !== 0 || at + nodeHeadBytes > pageBytes || this.keyEnd(at) > pageBytes) {
      throw new PageError(this.number, `has node ${i} of ${this.count} at the impossible offset ${at}`);
    }
    return at;
  }

  keyStart(node: number): number {
    return node + nodeHeadBytes;
  }

  keyEnd(node: number): number {
    return node + nodeHeadBytes + this.#word(node + 6);
  }

  /** Like `bytes.subarray`, but avoids its lookup of the underlying buffer. The positions must have been checked. */
  view(start: number, end: number): Uint8Array {
    return new Uint8Array(this.#buffer, this.#offset + start, end - start);
  }

  /** Returns the key as a view of the page. */
  key(node: number): Uint8Array {
    return this.view(this.keyStart(node), this.keyEnd(node));
  }

  /** Returns the page number of child `i` of a branch page. */
  child(i: number): number {
    const at = this.node(i);
    return this.#uint32(at) + this.#word(at + 4) * twoPow32;
  }

  valueBytes(node: number): number {
    return this.#uint32(node);
  }

  /** Returns the end of a value that follows its key in this page. */
  valueEnd(node: number): number {
    const end = this.keyEnd(node) + this.valueBytes(node);
    if (end > pageBytes)
      throw new PageError(this.number, `has a value that ends at offset ${end}, after the page`);
    return end;
  }

  /** Returns a value's first overflow page, or undefined if the value is stored in this page. */
  overflowPageOf(node: number): number | undefined {
    if ((this.#word(node + 4) & overflowNodeFlag) === 0) return undefined;
    return this.#overflowField(node, 0);
  }

  /** Returns the number of overflow pages that the node of a large value refers to. */
  overflowCountOf(node: number): number {
    return this.#overflowField(node, 16);
  }

  #overflowField(node: number, offset: number): number {
    const at = this.keyEnd(node) + offset;
    if (at + 8 > pageBytes)
      throw new PageError(this.number, `has a page number at offset ${at}, after the page`);
    // The key may end at an odd offset, where `#words` cannot be used.
    let number = 0;
    for (let i = at + 7; i >= at; i--) number = number * 256 + (this.bytes[i] as number);
    return number;
  }

  /** For the first overflow page of a value, the number of pages that the value occupies. */
  get overflowCount(): number {
    return this.#uint32(20);
  }

  /** The unused space between the offsets and the nodes. */
  get freeBytes(): number {
    return this.#word(22) - this.#word(20);
  }

  /** Reports whether the value is the record of a named database. */
  isNamedDatabase(node: number): boolean {
    return (this.#word(node + 4) & namedDatabaseFlag) !== 0;
  }

  /** Compares the key of node `i` with `key` bytewise: the result is negative, zero or positive. */
  compare(i: number, key: Uint8Array): number {
    const { bytes } = this;
    const at = this.node(i);
    const start = at + nodeHeadBytes;
    const length = this.#word(at + 6);
    const common = Math.min(length, key.length);
    for (let k = 0; k < common; k++) {
      const difference = (bytes[start + k] as number) - (key[k] as number);
      if (difference !== 0) return difference;
    }
    return length - key.length;
  }

  /** Says whether the key of the node at offset `node` is less than that of a node in this or another page. */
  precedes(node: number, other: Page, otherNode: number): boolean {
    const { bytes } = this;
    const otherBytes = other.bytes;
    const otherLength = other.#word(otherNode + 6);
    const common = Math.min(this.#word(node + 6), otherLength);
    for (let k = nodeHeadBytes; k < nodeHeadBytes + common; k++) {
      const difference = (bytes[node + k] as number) - (otherBytes[otherNode + k] as number);
      if (difference !== 0) return difference < 0;
    }
    return common < otherLength;
  }

  /** Returns the index of the first node at or after `from` whose key is >= `key`, or the node count if there is none. */
  lowerBound(key: Uint8Array, from = 0): number {
    let low = from;
    let high = this.count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.compare(middle, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Returns the index of the branch node whose subtree covers `key`. */
  branchOf(key: Uint8Array): number {
    const i = this.lowerBound(key, 1);
    return i < this.count && this.compare(i, key) === 0 ? i : i - 1;
  }

  #word(at: number): number {
    return this.#words[at >>> 1] as number;
  }

  #uint32(at: number): number {
    return this.#word(at) + this.#word(at + 2) * twoPow16;
  }

  #uint64(at: number): number {
    return this.#uint32(at) + this.#uint32(at + 4) * twoPow32;
  }
}
