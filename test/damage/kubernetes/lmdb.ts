// Reads the layout of an undamaged LMDB file. The offsets are those of `mdb.c` in the package `lmdb`.
import assert from "node:assert/strict";
import { blockBytes, range } from "./files.ts";
import { emptyBlocks, type Layout, progressOf, uint64At } from "./layout.ts";

const pageBytes = 8192;
const [headerBytes, nodeHeaderBytes] = [24, 8];
const [branchFlag, overflowNodeFlag, bucketNodeFlag] = [1, 1, 2];
const metaOffsets = { mainBucket: 96, lastPage: 144, transaction: 152 } as const;
const bucketOffsets = { levelCount: 6, root: 40 } as const;

interface Page {
  readonly id: number;
  readonly isBranch: boolean;
  /** Each buffer begins at the header of a node. */
  readonly nodes: readonly Buffer[];
}

/** Returns the ID of the last committed transaction. It needs only the meta pages. */
export function lmdbTransaction(file: Buffer): number {
  return uint64At(newestMeta(file), metaOffsets.transaction);
}

export function lmdbLayout(file: Buffer): Layout {
  const meta = newestMeta(file);
  const list = bucketOf(file, meta.subarray(metaOffsets.mainBucket));
  const buckets = recordsOf(leafNodesOf(list).filter((node) => hasFlag(node, bucketNodeFlag)));
  const blocks = emptyBlocks();
  // The second half of a meta page is unused.
  blocks.meta.push(0, pageBytes / blockBytes);
  blocks["bucket list"].push(...list.flatMap(({ id }) => blocksOf(id, 1)));
  const keyTree = bucketOf(file, buckets.get("key"));
  const pages = [...buckets.values()].flatMap((bucket) => bucketOf(file, bucket));
  for (const { id, isBranch } of pages)
    blocks[id === keyTree[0]?.id ? "root" : isBranch ? "branch" : "leaf"].push(...blocksOf(id, 1));
  for (const node of leafNodesOf(pages).filter((one) => hasFlag(one, overflowNodeFlag))) {
    const pageCount = Math.ceil((headerBytes + node.readUInt32LE(0)) / pageBytes);
    blocks.overflow.push(...blocksOf(uint64At(dataOf(node), 0), pageCount));
  }
  return {
    pageBytes,
    blockCount: ((uint64At(meta, metaOffsets.lastPage) + 1) * pageBytes) / blockBytes,
    blocks,
    keyLeaves: keyTree.filter(({ isBranch }) => !isBranch).map(({ id }) => id),
    keyLevelCount: buckets.get("key")?.readUInt16LE(bucketOffsets.levelCount) ?? 0,
    progress: progressOf(recordsOf(leafNodesOf(bucketOf(file, buckets.get("meta"))))),
  };
}

function newestMeta(file: Buffer): Buffer {
  const second = file.subarray(pageBytes);
  return uint64At(file, metaOffsets.transaction) > uint64At(second, metaOffsets.transaction) ? file : second;
}

function bucketOf(file: Buffer, bucket: Buffer | undefined): Page[] {
  if (bucket === undefined || bucket.readUInt16LE(bucketOffsets.levelCount) === 0) return [];
  return treeOf(file, uint64At(bucket, bucketOffsets.root));
}

/** Returns the pages of a tree in depth-first order. */
function treeOf(file: Buffer, id: number): Page[] {
  const bytes = file.subarray(id * pageBytes, (id + 1) * pageBytes);
  assert.equal(uint64At(bytes, 0), id, "a page has its own ID");
  const nodes = range(0, bytes.readUInt16LE(20) / 2).map((i) =>
    bytes.subarray(headerBytes + bytes.readUInt16LE(headerBytes + 2 * i)),
  );
  const isBranch = (bytes.readUInt16LE(18) & branchFlag) !== 0;
  const children = isBranch ? nodes.map((node) => node.readUInt32LE(0)) : [];
  return [{ id, isBranch, nodes }, ...children.flatMap((child) => treeOf(file, child))];
}

function leafNodesOf(pages: readonly Page[]): Buffer[] {
  return pages.flatMap(({ isBranch, nodes }) => (isBranch ? [] : nodes));
}

/** The name of a bucket ends with a zero byte, which is dropped. */
function recordsOf(nodes: readonly Buffer[]): Map<string, Buffer> {
  const keyOf = (node: Buffer) =>
    node.toString("latin1", nodeHeaderBytes, nodeHeaderBytes + node.readUInt16LE(6)).replace(/\0$/, "");
  return new Map(nodes.map((node) => [keyOf(node), dataOf(node)]));
}

function dataOf(node: Buffer): Buffer {
  return node.subarray(nodeHeaderBytes + node.readUInt16LE(6));
}

function hasFlag(node: Buffer, flag: number): boolean {
  return (node.readUInt16LE(4) & flag) !== 0;
}

function blocksOf(page: number, pageCount: number): number[] {
  return range((page * pageBytes) / blockBytes, ((page + pageCount) * pageBytes) / blockBytes);
}
