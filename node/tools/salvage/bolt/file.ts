// Reads the pages of a damaged bbolt file. A page has no checksum and no transaction ID, so it counts as readable if it
// has its own number and the exact layout that bbolt writes. storage/bbolt/format.ts describes the format.

import { isTombstoneKey } from "../../../core/mvcc/revision.ts";
import type { Bucket } from "../../../lib/backend.ts";
import { compareBytes } from "../../../lib/bytes.ts";
import {
  bucketFlag,
  bucketHeaderBytes,
  defaultPageBytes,
  elementBytes,
  type Meta,
  pageFlags,
  pageHeaderBytes,
} from "../../../storage/bbolt/format.ts";
import { childOf, type Element, leafElements, metasOf, parsePage } from "../../../storage/bbolt/reader.ts";
import { StoredSnapshot } from "../../../storage/bbolt/snapshot-file.ts";
import { unlessDamaged } from "../damage.ts";
import { blockBytes, isWellFormed, isZero } from "./records.ts";

/** A page with its overflow pages. The leaf of a small bucket is inside the list of buckets, and has the number 0. */
export interface Page {
  readonly number: number;
  readonly bytes: Uint8Array;
}

/** An element of a branch: a page, and the first key below it. */
export interface Child {
  readonly number: number;
  readonly firstKey: Uint8Array;
}

/** A real tree has at most five levels. The limit ends cycles. */
export const depthMax = 16;
/** The two pages before this one are the meta pages. */
export const firstDataPage = 2;
/** Limits what is read for one page with its overflow pages, since its header has no checksum. */
const runBytesMax = 256 << 20;
const headerFlags: readonly number[] = [pageFlags.branch, pageFlags.leaf, pageFlags.freelist];

export class BoltFile {
  /** The valid meta pages, the newest first. */
  readonly metas: readonly Meta[];
  readonly pageBytes: number;
  readonly pageCount: number;
  readonly #file: StoredSnapshot;

  constructor(path: string) {
    this.#file = new StoredSnapshot(path);
    this.metas = metasOf(this.#file);
    const fits = (size: number) =>
      [2, 3, 4].some((number) => isHeader(this.read(number * size, pageHeaderBytes), number));
    this.pageBytes = this.metas[0]?.pageBytes ?? [4096, 16_384, 65_536].find(fits) ?? defaultPageBytes;
    this.pageCount = Math.ceil(this.#file.bytes / this.pageBytes);
  }

  /** True for a backup, which ends with a checksum. */
  get isSnapshot(): boolean {
    return this.#file.hasDigest;
  }

  /** Returns undefined if the page lacks its header, or another page has overwritten one of its overflow pages. */
  page(number: number): Page | undefined {
    if (number < firstDataPage || number >= this.pageCount) return undefined;
    const head = this.#headOf(number);
    const count = 1 + head.readUInt32LE(12);
    if (!isHeader(head, number) || this.pagesToNextHeader(number, count) !== count) return undefined;
    return { number, bytes: this.read(number * this.pageBytes, count * this.pageBytes) };
  }

  /** Returns the number of pages from this one to the next that has a header, but at most `countMax`. */
  pagesToNextHeader(number: number, countMax = Infinity): number {
    const end = Math.min(number + countMax, number + runBytesMax / this.pageBytes, this.pageCount);
    let next = number + 1;
    while (next < end && !isHeader(this.#headOf(next), next)) next++;
    return next - number;
  }

  /** Returns zeros after the end of the file. */
  read(position: number, length: number): Buffer {
    const bytes = Buffer.alloc(length);
    this.#file.read(bytes, position);
    return bytes;
  }

  close(): void {
    this.#file.close();
  }

  #headOf(number: number): Buffer {
    return this.read(number * this.pageBytes, pageHeaderBytes);
  }
}

/** Returns undefined unless the page is a branch whose keys ascend. */
export function childrenOf({ number, bytes }: Page): [Child, ...Child[]] | undefined {
  const page = unlessDamaged(() => parsePage(bytes, number));
  if (page === undefined || page.isLeaf || page.count === 0) return undefined;
  // The keys follow the elements, so their position confirms the count.
  if (page.view.getUint32(pageHeaderBytes, true) !== page.count * elementBytes) return undefined;
  const children: Child[] = [];
  for (let i = 0; i < page.count; i++) {
    const element = pageHeaderBytes + i * elementBytes;
    const start = element + page.view.getUint32(element, true);
    const firstKey = bytes.subarray(start, start + page.view.getUint32(element + 4, true));
    const previous = children.at(-1);
    if (previous !== undefined && compareBytes(previous.firstKey, firstKey) >= 0) return undefined;
    children.push({ number: unlessDamaged(() => childOf(page, i)) ?? 0, firstKey });
  }
  return children as [Child, ...Child[]];
}

/**
 * Returns undefined unless the page is a leaf that holds well-formed records of this bucket and nothing else. `bucket`
 * is undefined for the list of buckets.
 */
export function elementsOf({ number, bytes }: Page, bucket: Bucket | undefined): Element[] | undefined {
  if (bytes.length < pageHeaderBytes) return undefined;
  const page = unlessDamaged(() => parsePage(bytes, number));
  const elements = page?.isLeaf ? unlessDamaged(() => leafElements(page, undefined)) : undefined;
  if (elements === undefined) return undefined;
  let end = pageHeaderBytes + elements.length * elementBytes;
  for (const element of elements) {
    const followsPrevious = element.key.byteOffset - bytes.byteOffset === end;
    if (!followsPrevious || !isElementOf(bucket, element)) return undefined;
    end += element.key.length + element.value.length;
  }
  const last = elements.at(-1);
  if (last !== undefined && end <= blockBytes) return elements;
  const isTombstoneCut =
    bucket === "key" && last !== undefined && endsInLostBlock(last, bytes.subarray(0, end));
  // Only the padding shows the state of a last block that holds the rest of a record.
  return isZero(bytes.subarray(end)) && !isTombstoneCut ? elements : undefined;
}

function isElementOf(bucket: Bucket | undefined, element: Element): boolean {
  if (bucket === undefined) return element.flags === bucketFlag && element.value.length >= bucketHeaderBytes;
  return element.flags === 0 && isWellFormed(bucket, element);
}

/** A tombstone ends with its key, so a zeroed last block would rename it. `content` is the leaf without its padding. */
function endsInLostBlock(last: Element, content: Uint8Array): boolean {
  const tailBytes = content.length % blockBytes;
  if (!isTombstoneKey(last.key) || tailBytes === 0 || last.value.length <= tailBytes) return false;
  return isZero(content.subarray(-tailBytes));
}

function isHeader(head: Buffer, number: number): boolean {
  return head.readBigUInt64LE() === BigInt(number) && headerFlags.includes(head.readUInt16LE(8));
}
