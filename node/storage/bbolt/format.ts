// The file format of bbolt, in which etcd keeps its store and sends its snapshots. This file has only its structure and
// constants.
//
// A file consists of equally sized pages. Pages 0 and 1 each hold a meta record; the one with the higher transaction ID
// and a correct checksum is used. Every other page has a header of 16 bytes and is a branch, a leaf or a freelist.
// Content that does not fit into one page continues in overflow pages, which have no header. A bucket is a B+tree:
// leaves hold records, and branches hold the first key of each child. The records of the root bucket are the other
// buckets. Such a record has 16 bytes with the page of the bucket's root; when that is zero, the bucket's only leaf
// follows inline. All integers are little-endian.

export const magic = 0xed0cdaed;
const formatVersion = 2;
export const defaultPageBytes = 4096;

export const pageHeaderBytes = 16;
/** The size of the element that describes a record or a child of a branch. All elements precede keys and values. */
export const elementBytes = 16;
export const bucketHeaderBytes = 16;
/** Marks a leaf record as a bucket. */
export const bucketFlag = 1;

export const pageFlags = { branch: 0x01, leaf: 0x02, meta: 0x04, freelist: 0x10 } as const;

export const metaBytes = 64;
const metaChecksumOffset = 56;
/** The freelist page number of a file without a freelist. bbolt then finds the free pages itself before writing. */
const noFreelist = 0xffff_ffff_ffff_ffffn;

export interface Meta {
  readonly pageBytes: number;
  /** The root page of the root bucket. */
  readonly rootPage: number;
  /** The number of pages in the file. */
  readonly pages: number;
  readonly transactionId: number;
}

/** Thrown when a file is not valid for bbolt: it is truncated, damaged, or something else. */
export class BoltError extends Error {
  override readonly name = "BoltError";
}

/** Returns a meta page without a freelist. */
export function encodeMetaPage(pageId: number, meta: Meta): Uint8Array {
  const page = new Uint8Array(meta.pageBytes);
  const header = new DataView(page.buffer, 0, pageHeaderBytes);
  header.setBigUint64(0, BigInt(pageId), true);
  header.setUint16(8, pageFlags.meta, true);
  const view = new DataView(page.buffer, pageHeaderBytes, metaBytes);
  view.setUint32(0, magic, true);
  view.setUint32(4, formatVersion, true);
  view.setUint32(8, meta.pageBytes, true);
  view.setBigUint64(16, BigInt(meta.rootPage), true);
  view.setBigUint64(32, noFreelist, true);
  view.setBigUint64(40, BigInt(meta.pages), true);
  view.setBigUint64(48, BigInt(meta.transactionId), true);
  const sum = fnv1a64(page.subarray(pageHeaderBytes, pageHeaderBytes + metaChecksumOffset));
  view.setBigUint64(metaChecksumOffset, sum, true);
  return page;
}

/** Decodes the record after a meta page's header. Returns undefined when it is not valid. */
export function decodeMeta(bytes: Uint8Array): Meta | undefined {
  if (bytes.length < metaBytes) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, metaBytes);
  if (view.getUint32(0, true) !== magic || view.getUint32(4, true) !== formatVersion) return undefined;
  const sum = view.getBigUint64(metaChecksumOffset, true);
  if (sum !== fnv1a64(bytes.subarray(0, metaChecksumOffset))) return undefined;
  const meta = {
    pageBytes: view.getUint32(8, true),
    rootPage: Number(view.getBigUint64(16, true)),
    pages: Number(view.getBigUint64(40, true)),
    transactionId: Number(view.getBigUint64(48, true)),
  };
  const isValid =
    isPageSize(meta.pageBytes) && Number.isSafeInteger(meta.pages) && Number.isSafeInteger(meta.rootPage);
  return isValid ? meta : undefined;
}

/** Reports whether a page size is possible. bbolt uses the page size of the machine, which is a power of two. */
function isPageSize(bytes: number): boolean {
  return bytes >= 1024 && bytes <= 65_536 && (bytes & (bytes - 1)) === 0;
}

const fnvOffset = 0xcbf29ce484222325n;
const fnvPrime = 0x100000001b3n;

/** Computes the 64-bit FNV-1a hash of a few dozen bytes. */
export function fnv1a64(bytes: Uint8Array): bigint {
  let hash = fnvOffset;
  for (const byte of bytes) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * fnvPrime);
  return hash;
}
