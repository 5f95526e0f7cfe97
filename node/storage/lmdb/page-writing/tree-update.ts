// Applies changes to the tree of one bucket without LMDB. Like LMDB, it writes a copy of each page that changes, and
// keeps every other subtree. Unlike LMDB, it adds up the sizes of the nodes that it puts into a page, so it cannot fail.
//
// It first replaces the changed leaves. The tree is then a list of subtrees of various heights, in key order. It joins
// the lowest ones under new branch pages, level by level, until one is left.

import { must } from "../../../lib/assert.ts";
import type { Bucket } from "../../../lib/backend.ts";
import { emptyBytes } from "../../../lib/bytes.ts";
import { overflowPagesOf } from "../pages/overflow-waste.ts";
import {
  branchFlag,
  headerBytes,
  leafFlag,
  nodeHeadBytes,
  overflowRefBytes,
  type Page,
} from "../pages/page.ts";
import { pageBytes } from "../pages/page-size.ts";
import { depthOffset, pageCountsOffset, type TreeFile } from "../pages/tree.ts";
import { branchNode, leafNode, OpenPage, type PageSink, paddedBytes } from "./new-pages.ts";

export interface Change {
  readonly key: Uint8Array;
  /** The value with its trailer; undefined deletes the key. */
  readonly value: Uint8Array | undefined;
}

export interface TransactionPages extends PageSink {
  /** Notes that the transaction no longer uses these pages of the previous one. */
  free(first: number, count: number): void;
}

interface Subtree {
  /** A leaf has the height 1. */
  readonly height: number;
  /** A lower bound of the subtree's keys that is above the keys of all earlier subtrees. */
  readonly key: Uint8Array;
  readonly page: number;
}

const capacityBytes = pageBytes - headerBytes;
const keyLengthOffset = 6;

export class TreeUpdate {
  readonly #file: TreeFile;
  readonly #pages: TransactionPages;
  readonly #changes: readonly Change[];
  readonly #newPage = new OpenPage();
  /** By how much the counts of the database record change, in the record's order. */
  readonly #added = { branches: 0, leaves: 0, overflows: 0, records: 0 };
  #nextChange = 0;
  #subtrees: Subtree[] = [];
  /** The nodes of changed leaves that are not written yet. They follow the last of `#subtrees`. */
  #nodes: Uint8Array[] = [];

  /** Of several changes to one key, the last counts. */
  constructor(file: TreeFile, pages: TransactionPages, changes: readonly Change[]) {
    const sorted = changes.toSorted((a, b) => Buffer.compare(a.key, b.key));
    this.#file = file;
    this.#pages = pages;
    this.#changes = sorted.filter(
      ({ key }, i) => Buffer.compare(key, sorted[i + 1]?.key ?? emptyBytes) !== 0,
    );
  }

  /** Writes the new tree, and updates the bucket's database record. Throws a PageError, and propagates disk errors. */
  apply(bucket: Bucket, database: Buffer): void {
    const old = this.#file.root(bucket);
    if (old === undefined) this.#mergeLeaf(undefined, undefined);
    else this.#visit({ height: old.depth, key: emptyBytes, page: old.page }, undefined);
    this.#writeLeaves();
    for (let height = 1; this.#subtrees.length > 1; height++) this.#join(height);
    const root = this.#subtrees[0];
    database.writeUInt16LE(root?.height ?? 0, depthOffset);
    let at = pageCountsOffset;
    for (const count of Object.values(this.#added))
      at = database.writeBigInt64LE(database.readBigInt64LE(at) + BigInt(count), at);
    database.writeBigInt64LE(BigInt(root?.page ?? -1), at);
  }

  /** Returns the next change if its key is below `end`. Without `end` there is no bound. */
  #changeBefore(end: Uint8Array | undefined): Change | undefined {
    const change = this.#changes[this.#nextChange];
    return change !== undefined && (end === undefined || Buffer.compare(change.key, end) < 0)
      ? change
      : undefined;
  }

  #visit(tree: Subtree, end: Uint8Array | undefined): void {
    if (this.#changeBefore(end) === undefined) {
      this.#writeLeaves();
      this.#subtrees.push(tree);
    } else if (tree.height > 1) {
      const children = this.#dissolve(tree);
      for (const [i, child] of children.entries()) this.#visit(child, children[i + 1]?.key ?? end);
    } else {
      this.#pages.free(tree.page, 1);
      this.#added.leaves--;
      this.#mergeLeaf(this.#file.page(tree.page, this.#file.read(tree.page, 1), 0, "leaf"), end);
      // What is left of a leaf after deletions shares a page with the next leaf, if that changes too.
      if (bytesOf(this.#nodes) >= capacityBytes / 2) this.#writeLeaves();
    }
  }

  /** Frees a branch page, and returns its children. */
  #dissolve({ height, key, page }: Subtree): Subtree[] {
    const branch = this.#file.branch(page);
    this.#pages.free(page, 1);
    this.#added.branches--;
    return Array.from({ length: branch.count }, (_, i) => ({
      height: height - 1,
      key: i === 0 ? key : branch.key(branch.node(i)),
      page: branch.child(i),
    }));
  }

  #mergeLeaf(leaf: Page | undefined, end: Uint8Array | undefined): void {
    let kept = 0;
    const keepUntil = (stop: number): void => {
      for (; leaf !== undefined && kept < stop; kept++) this.#nodes.push(nodeAt(leaf, leaf.node(kept)));
    };
    for (let change = this.#changeBefore(end); change !== undefined; change = this.#changeBefore(end)) {
      const { key, value } = change;
      this.#nextChange++;
      keepUntil(leaf?.lowerBound(key, kept) ?? 0);
      if (leaf !== undefined && kept < leaf.count && leaf.compare(kept, key) === 0)
        this.#drop(leaf, leaf.node(kept++));
      if (value === undefined) continue;
      this.#nodes.push(leafNode(this.#pages, key, value));
      this.#added.overflows += overflowPagesOf(key.length, value.length).count;
      this.#added.records++;
    }
    keepUntil(leaf?.count ?? 0);
  }

  #drop(leaf: Page, node: number): void {
    this.#added.records--;
    const first = leaf.overflowPageOf(node);
    if (first === undefined) return;
    this.#pages.free(first, leaf.overflowCountOf(node));
    this.#added.overflows -= leaf.overflowCountOf(node);
  }

  #writeLeaves(): void {
    this.#writePages(1, this.#nodes);
    this.#nodes = [];
  }

  /** Puts each run of adjacent subtrees of this height, which is the lowest, under new branch pages. */
  #join(height: number): void {
    const trees = this.#subtrees;
    // A branch page needs two children, so a single subtree takes the children of a neighbor into its run.
    for (let i = 0; i < trees.length; i++) {
      if (trees[i]?.height !== height || trees[i - 1]?.height === height || trees[i + 1]?.height === height)
        continue;
      const neighbor = i === 0 ? 1 : i - 1;
      trees.splice(neighbor, 1, ...this.#dissolve(must(trees[neighbor], "a subtree has no neighbor")));
      i = neighbor - 2;
    }
    this.#subtrees = [];
    const run: Uint8Array[] = [];
    for (const tree of trees) {
      if (tree.height === height) run.push(branchNode(tree.key, tree.page));
      else {
        this.#writePages(height + 1, run.splice(0));
        this.#subtrees.push(tree);
      }
    }
    this.#writePages(height + 1, run);
  }

  /** Spreads nodes evenly over new pages of this height, and adds those to `#subtrees`. */
  #writePages(height: number, nodes: readonly Uint8Array[]): void {
    const isBranch = height > 1;
    for (let start = 0, bytesLeft = bytesOf(nodes); start < nodes.length;) {
      const group = nodes.slice(start, endOfPage(nodes, { start, bytesLeft, isBranch }));
      const first = group[0] as Uint8Array;
      const key = keyOf(first);
      start += group.length;
      bytesLeft -= bytesOf(group);
      if (isBranch) group[0] = first.subarray(0, nodeHeadBytes).fill(0, keyLengthOffset);
      for (const node of group) this.#newPage.add(node);
      this.#added[isBranch ? "branches" : "leaves"]++;
      const page = this.#newPage.writeTo(this.#pages, isBranch ? branchFlag : leafFlag);
      this.#subtrees.push({ height, key, page });
    }
  }
}

/**
 * Returns the index of the first node of the next page. Two nodes always fit into a page, and three into a branch page,
 * which does not store its first key. A branch page can therefore leave the last page a second child.
 */
function endOfPage(
  nodes: readonly Uint8Array[],
  { start, bytesLeft, isBranch }: { start: number; bytesLeft: number; isBranch: boolean },
): number {
  const goalBytes = bytesLeft / Math.ceil(bytesLeft / capacityBytes);
  let end = start;
  for (let bytes = 0; end < nodes.length && bytes < goalBytes; end++) {
    bytes += paddedBytes((nodes[end] as Uint8Array).length);
    if (bytes > capacityBytes) break;
  }
  if (!isBranch) return end;
  end = Math.min(Math.max(end, start + 3), nodes.length);
  return end === nodes.length - 1 ? end - 1 : end;
}

function bytesOf(nodes: readonly Uint8Array[]): number {
  return nodes.reduce((bytes, node) => bytes + paddedBytes(node.length), 0);
}

/** Returns a copy, which does not keep the node's page in memory. */
function keyOf(node: Uint8Array): Uint8Array {
  const length = new DataView(node.buffer, node.byteOffset).getUint16(keyLengthOffset, true);
  return new Uint8Array(node.subarray(nodeHeadBytes, nodeHeadBytes + length));
}

function nodeAt(leaf: Page, node: number): Uint8Array {
  const isInline = leaf.overflowPageOf(node) === undefined;
  return leaf.view(node, isInline ? leaf.valueEnd(node) : leaf.keyEnd(node) + overflowRefBytes);
}
