// Reads a bbolt file of any page size: the buckets, and their records in order. Adjacent pages are read together.
//
// The reader trusts nothing in the file: it checks every number before it uses it, keys must ascend, and no page may be
// read twice in one walk. So a damaged file leads to a BoltError, and never to an endless loop.

import { compareBytes, emptyBytes, textOf } from "../../lib/bytes.ts";
import { fileKindOf, sniffBytes, wrongFormatText } from "../../lib/file-kind.ts";
import {
  BoltError,
  bucketFlag,
  bucketHeaderBytes,
  decodeMeta,
  elementBytes,
  type Meta,
  magic,
  metaBytes,
  pageFlags,
  pageHeaderBytes,
} from "./format.ts";

/** The source of the file's bytes. */
export interface ByteSource {
  readonly bytes: number;
  /** Reads into `target` from `position`, and returns the number of bytes read, which is lower at the end of the file. */
  read(target: Uint8Array, position: number): number;
}

export interface BoltRecord {
  /** Key and value are never modified. They share memory with other records, so copy them before retaining them. */
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

interface Bucket {
  readonly name: string;
  /** The page of the bucket's root. When it is zero, `inline` holds the bucket's only leaf. */
  readonly root: number;
  readonly inline: Uint8Array;
}

interface Page {
  readonly number: number;
  readonly isLeaf: boolean;
  readonly count: number;
  readonly bytes: Uint8Array;
  readonly view: DataView;
}

export interface Element {
  readonly flags: number;
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

export class BoltReader {
  readonly #source: ByteSource;
  readonly #meta: Meta;
  readonly #buckets: readonly Bucket[];
  /** The bytes of the last read, and their position in the file. */
  #block: Uint8Array = emptyBytes;
  #blockStart = 0;

  /** Reads the list of buckets. Throws BoltError. */
  constructor(source: ByteSource) {
    this.#source = source;
    this.#meta = readMeta(source);
    const { pages, pageBytes } = this.#meta;
    if (pages * pageBytes > source.bytes) {
      throw new BoltError(
        `the file has ${source.bytes} bytes, but its ${pages} pages take ${pages * pageBytes}: it is truncated`,
      );
    }
    this.#buckets = this.#readBuckets(new PageSet(pages));
  }

  /** The size of all pages in bytes. The file may be longer. */
  get bytes(): number {
    return this.#meta.pages * this.#meta.pageBytes;
  }

  /** The names of all buckets in byte order. */
  get bucketNames(): readonly string[] {
    return this.#buckets.map(({ name }) => name);
  }

  /** Returns the records of a bucket, or none when there is no such bucket. Throws BoltError while it reads. */
  *records(name: string): Generator<BoltRecord, void, undefined> {
    const bucket = this.#buckets.find((one) => one.name === name);
    if (bucket === undefined) return;
    let last: Uint8Array | undefined;
    for (const page of this.#leavesOf(bucket, new PageSet(this.#meta.pages))) {
      for (const element of leafElements(page, last)) {
        if (element.flags !== 0) throw new BoltError(`bucket "${name}" contains another bucket`);
        last = element.key;
        yield { key: element.key, value: element.value };
      }
    }
  }

  /** Returns the last record of a bucket without reading all others; undefined for an empty bucket. Throws BoltError. */
  lastRecord(name: string): BoltRecord | undefined {
    const bucket = this.#buckets.find((one) => one.name === name);
    if (bucket === undefined) return undefined;
    const seen = new PageSet(this.#meta.pages);
    if (bucket.root === 0) return leafElements(inlineLeaf(bucket), undefined).at(-1);
    let page = this.#readPage(bucket.root, seen);
    // This loop ends, because no page may be read twice.
    while (!page.isLeaf) {
      if (page.count === 0) throw new BoltError(`page ${page.number} is a branch without children`);
      page = this.#readPage(childOf(page, page.count - 1), seen);
    }
    return leafElements(page, undefined).at(-1);
  }

  #readBuckets(seen: PageSet): Bucket[] {
    const elements: Element[] = [];
    for (const page of this.#leavesBelow(this.#meta.rootPage, 0, seen))
      for (const element of leafElements(page, elements.at(-1)?.key)) elements.push(element);
    return elements.map(({ flags, key, value }) => {
      const name = textOf(key);
      if ((flags & bucketFlag) === 0 || value.length < bucketHeaderBytes) {
        throw new BoltError(`"${name}" in the list of buckets is not a bucket`);
      }
      const root = pageNumber(new DataView(value.buffer, value.byteOffset, value.length), 0);
      return { name, root, inline: value.subarray(bucketHeaderBytes) };
    });
  }

  #leavesOf(bucket: Bucket, seen: PageSet): Iterable<Page> {
    return bucket.root === 0 ? [inlineLeaf(bucket)] : this.#leavesBelow(bucket.root, 0, seen);
  }

  *#leavesBelow(number: number, depth: number, seen: PageSet): Generator<Page, void, undefined> {
    const page = this.#readPage(number, seen);
    if (page.isLeaf) {
      yield page;
      return;
    }
    if (depth === depthMax) throw new BoltError(`page ${number} is a branch ${depth} levels below the root`);
    for (let i = 0; i < page.count; i++) yield* this.#leavesBelow(childOf(page, i), depth + 1, seen);
  }

  #readPage(number: number, seen: PageSet): Page {
    const { pages, pageBytes } = this.#meta;
    const first = this.#readPages(number, 1);
    const overflow = new DataView(first.buffer, first.byteOffset).getUint32(12, true);
    if (number + overflow >= pages || overflow * pageBytes >= overflowBytesMax) {
      throw new BoltError(
        `page ${number} claims ${overflow} overflow pages, but the file has only ${pages} pages`,
      );
    }
    for (let one = number; one <= number + overflow; one++) {
      if (!seen.add(one)) throw new BoltError(`page ${one} is used twice`);
    }
    const page = parsePage(overflow === 0 ? first : this.#readPages(number, 1 + overflow), number);
    if (page.bytes.length !== (1 + overflow) * pageBytes) throw new BoltError(`page ${number} is incomplete`);
    return page;
  }

  /** Reads ahead: a read that starts at or shortly after the end of the previous read is twice as large. */
  #readPages(number: number, count: number): Uint8Array {
    const { pages, pageBytes } = this.#meta;
    if (number < 2 || number >= pages)
      throw new BoltError(`page ${number} does not exist: the file has ${pages} pages`);
    const bytes = count * pageBytes;
    const offset = number * pageBytes - this.#blockStart;
    const { length } = this.#block;
    if (offset >= 0 && offset + bytes <= length) return this.#block.subarray(offset, offset + bytes);
    const aheadBytes = offset >= 0 && offset <= 2 * length ? Math.min(2 * length, readAheadBytesMax) : 0;
    const block = new Uint8Array(Buffer.allocUnsafeSlow(Math.max(bytes, aheadBytes)).buffer);
    const read = this.#source.read(block, number * pageBytes);
    if (read < bytes) throw new BoltError(`page ${number} is incomplete`);
    this.#block = block.subarray(0, read);
    this.#blockStart = number * pageBytes;
    return block.subarray(0, bytes);
  }
}

const readAheadBytesMax = 64 * 1024;
/** The tree depth limit. It is far above what any file needs, because a branch has dozens of children. */
const depthMax = 64;
/** bbolt's maximum value size, which also bounds the length of a page with its overflow pages. */
const overflowBytesMax = 2 ** 31;

/** A bitmap of the pages that a tree traversal has visited, to detect cycles. */
class PageSet {
  readonly #bits: Uint8Array;

  constructor(pages: number) {
    this.#bits = new Uint8Array(Math.ceil(pages / 8));
  }

  /** Returns false when the page was already in the set. */
  add(page: number): boolean {
    const at = Math.floor(page / 8);
    const bit = 1 << (page % 8);
    const before = this.#bits[at] as number;
    this.#bits[at] = before | bit;
    return (before & bit) === 0;
  }
}

/**
 * Returns the valid meta records, the newer first. The second one is at page 1, whose position depends on the unknown page
 * size, so all sizes are tried.
 */
export function metasOf(source: ByteSource): Meta[] {
  const found: Meta[] = [];
  const bytes = new Uint8Array(metaBytes);
  for (const position of metaPositions) {
    const read = source.read(bytes, position + pageHeaderBytes);
    const meta = decodeMeta(bytes.subarray(0, read));
    if (meta !== undefined && (position === 0 || position === meta.pageBytes)) found.push(meta);
  }
  return found.sort((a, b) => b.transactionId - a.transactionId);
}

function readMeta(source: ByteSource): Meta {
  const [newest] = metasOf(source);
  if (newest !== undefined) return newest;
  const reason = notBoltReason(source);
  throw new BoltError(
    `invalid database: ${reason === undefined ? "both of its meta pages are damaged" : `the file is ${reason}`}`,
  );
}

const metaPositions = [0, 1024, 2048, 4096, 8192, 16_384, 32_768, 65_536];
const magicBytes = Buffer.from(Uint32Array.of(magic).buffer);

/** Reports whether a page starts with the magic number of a meta page. */
export function hasBoltMagic(page: Uint8Array): boolean {
  return magicBytes.equals(page.subarray(pageHeaderBytes, pageHeaderBytes + magicBytes.length));
}

/** Says what a non-bbolt file is, such as "empty, not an etcd snapshot". Undefined for a bbolt file, even if damaged. */
export function notBoltReason(source: ByteSource): string | undefined {
  const read = (position: number, count: number): Buffer => {
    const bytes = Buffer.alloc(count);
    return bytes.subarray(0, source.read(bytes, position));
  };
  const head = read(0, sniffBytes);
  const kind = fileKindOf(head);
  // A tar or zip archive may contain a bbolt file at exactly the offset of a meta page, so archives skip this check.
  if (kind?.packing === undefined && metaPositions.some((at) => hasBoltMagic(read(at, metaBytes))))
    return undefined;
  const expected = "an etcd snapshot";
  if (kind !== undefined) return wrongFormatText(kind, expected);
  if (head.length === 0) return `empty, not ${expected}`;
  if (head.every((byte) => byte === 0)) return `filled with zeros at its start, not ${expected}`;
  const again = "copy it again as binary data, without a terminal or a shell that converts text";
  if (head[0] === 0xff && head[1] === 0xfe)
    return `UTF-16 text, as PowerShell's ">" writes it, not ${expected}: ${again}`;
  const extraBytes = head.indexOf(magicBytes) - pageHeaderBytes;
  if (extraBytes > 0) return `a snapshot with ${extraBytes} bytes of other output before it: ${again}`;
  const isText = head.every((byte) => byte >= 0x20 || (byte >= 0x09 && byte <= 0x0d));
  return isText
    ? `text, not ${expected}`
    : `not ${expected}: it has no bbolt header, and its format is unknown`;
}

export function parsePage(bytes: Uint8Array, number: number): Page {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const flags = view.getUint16(8, true);
  const count = view.getUint16(10, true);
  if (flags !== pageFlags.leaf && flags !== pageFlags.branch) {
    throw new BoltError(`page ${number} is neither branch nor leaf: flags ${flags}`);
  }
  if (number !== 0 && pageNumber(view, 0) !== number) {
    throw new BoltError(`page ${number} has the number of page ${pageNumber(view, 0)}`);
  }
  if (pageHeaderBytes + count * elementBytes > bytes.length) {
    throw new BoltError(`page ${number} is too small for its ${count} elements`);
  }
  return { number, isLeaf: flags === pageFlags.leaf, count, bytes, view };
}

function inlineLeaf({ name, inline }: Bucket): Page {
  if (inline.length < pageHeaderBytes) throw new BoltError(`bucket "${name}" has no page`);
  const page = parsePage(inline, 0);
  if (!page.isLeaf) throw new BoltError(`bucket "${name}" has an inline page that is not a leaf`);
  return page;
}

/** Returns the records of a leaf. `after` is the last key of the leaves before it. */
export function leafElements(page: Page, after: Uint8Array | undefined): Element[] {
  const elements: Element[] = [];
  const { number, count, bytes, view } = page;
  let last = after;
  for (let i = 0; i < count; i++) {
    const at = pageHeaderBytes + i * elementBytes;
    const start = at + view.getUint32(at + 4, true);
    const keyEnd = start + view.getUint32(at + 8, true);
    const end = keyEnd + view.getUint32(at + 12, true);
    if (end > bytes.length) throw new BoltError(`record ${i} of page ${number} ends after the page`);
    const key = bytes.subarray(start, keyEnd);
    if (last !== undefined && compareBytes(last, key) >= 0) {
      throw new BoltError(`record ${i} of page ${number} is out of order`);
    }
    last = key;
    elements.push({ flags: view.getUint32(at, true), key, value: bytes.subarray(keyEnd, end) });
  }
  return elements;
}

export function childOf({ view }: Page, i: number): number {
  return pageNumber(view, pageHeaderBytes + i * elementBytes + 8);
}

/** Returns a page number. A value above 2^53 loses precision, but it stays too large for any file and is rejected. */
function pageNumber(view: DataView, offset: number): number {
  return view.getUint32(offset, true) + view.getUint32(offset + 4, true) * 2 ** 32;
}
