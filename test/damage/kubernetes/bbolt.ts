// Reads the layout of an undamaged bbolt file. The offsets are those of bbolt's `internal/common` package.
import assert from "node:assert/strict";
import { range } from "./files.ts";
import { emptyBlocks, type Layout, progressOf, uint64At } from "./layout.ts";

const pageBytes = 4096;
const [headerBytes, elementBytes, bucketHeaderBytes] = [16, 16, 16];
const branchFlag = 1;
const metaOffsets = { root: 32, pageCount: 56, transaction: 64 } as const;

interface Page {
  readonly id: number;
  readonly level: number;
  readonly isBranch: boolean;
  /** The page and its overflow pages. */
  readonly bytes: Buffer;
}

/** Returns the ID of the last committed transaction. It needs only the meta pages. */
export function bboltTransaction(file: Buffer): number {
  return uint64At(newestMeta(file), metaOffsets.transaction);
}

export function bboltLayout(file: Buffer): Layout {
  const meta = newestMeta(file);
  const list = treeOf(file, uint64At(meta, metaOffsets.root));
  const buckets = recordsOf(list);
  const blocks = { ...emptyBlocks(), meta: [0, 1], "bucket list": list.map(({ id }) => id) };
  const keyTree = bucketOf(file, buckets.get("key"));
  const pages = [...buckets.values()].flatMap((value) => bucketOf(file, value)).filter(({ id }) => id !== 0);
  for (const { id, isBranch, bytes } of pages) {
    blocks[id === keyTree[0]?.id ? "root" : isBranch ? "branch" : "leaf"].push(id);
    blocks.overflow.push(...range(id + 1, id + bytes.length / pageBytes));
  }
  return {
    pageBytes,
    blockCount: uint64At(meta, metaOffsets.pageCount),
    blocks,
    keyLeaves: keyTree.filter(({ isBranch }) => !isBranch).map(({ id }) => id),
    keyLevelCount: keyTree.at(-1)?.level ?? 0,
    progress: progressOf(recordsOf(bucketOf(file, buckets.get("meta")))),
  };
}

function newestMeta(file: Buffer): Buffer {
  const second = file.subarray(pageBytes);
  return uint64At(file, metaOffsets.transaction) > uint64At(second, metaOffsets.transaction) ? file : second;
}

/** A small bucket has the root 0, and its only leaf is inside the list of buckets. */
function bucketOf(file: Buffer, value: Buffer | undefined): Page[] {
  if (value === undefined) return [];
  const root = uint64At(value, 0);
  if (root !== 0) return treeOf(file, root);
  return [{ id: 0, level: 1, isBranch: false, bytes: value.subarray(bucketHeaderBytes) }];
}

/** Returns the pages of a tree in depth-first order. */
function treeOf(file: Buffer, id: number, level = 1): Page[] {
  const start = id * pageBytes;
  assert.equal(uint64At(file, start), id, "a page has its own ID");
  const bytes = file.subarray(start, start + (1 + file.readUInt32LE(start + 12)) * pageBytes);
  const page = { id, level, isBranch: bytes.readUInt16LE(8) === branchFlag, bytes };
  const children = page.isBranch ? elementsOf(page).map((element) => uint64At(element, 8)) : [];
  return [page, ...children.flatMap((child) => treeOf(file, child, level + 1))];
}

function elementsOf({ bytes }: Page): Buffer[] {
  return range(0, bytes.readUInt16LE(10)).map((i) => bytes.subarray(headerBytes + i * elementBytes));
}

function recordsOf(tree: readonly Page[]): Map<string, Buffer> {
  const elements = tree.filter(({ isBranch }) => !isBranch).flatMap(elementsOf);
  return new Map(
    elements.map((element) => {
      const keyStart = element.readUInt32LE(4);
      const keyEnd = keyStart + element.readUInt32LE(8);
      const value = element.subarray(keyEnd, keyEnd + element.readUInt32LE(12));
      return [element.toString("latin1", keyStart, keyEnd), value];
    }),
  );
}
