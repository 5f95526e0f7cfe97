// Moves through the tree of one bucket, and checks what its result depends on: each page on its way, and the records
// next to a missing key or to the ends of a range. A damaged record there could be one that belongs to the result.

import type { Bucket } from "../../../lib/backend.ts";
import { checkedValue } from "./node-value.ts";
import { type Page, pageBuffer } from "./page.ts";
import { type Bounds, boundsOfChild, checkBounds, rootBounds } from "./page-check.ts";
import type { TreeFile } from "./tree.ts";

export interface Leaves {
  readonly file: TreeFile;
  readonly bucket: Bucket;
  leaf(number: number): Page;
}

const besideBlock = pageBuffer(1);

interface Level {
  readonly branch: Page;
  readonly bounds: Bounds;
  readonly child: number;
}

/** The way from the root of a tree to a leaf. */
export class TreePath {
  readonly leaf: Page;
  readonly #tree: Leaves;
  readonly #levels: readonly Level[];
  readonly #bounds: Bounds;
  #checkedGap = -1;

  /** Continues `levels` down to a leaf at `depth`, through the child that `choose` returns for each branch. */
  private constructor(
    tree: Leaves,
    levels: Level[],
    root: number,
    depth: number,
    choose: (branch: Page) => number,
  ) {
    for (;;) {
      const parent = levels[levels.length - 1];
      const number = parent === undefined ? root : parent.branch.child(parent.child);
      const bounds =
        parent === undefined ? rootBounds : boundsOfChild(parent.branch, parent.child, parent.bounds);
      const page = levels.length + 1 < depth ? tree.file.branch(number) : tree.leaf(number);
      checkBounds(page, bounds);
      if (page.kind === "leaf") {
        this.leaf = page;
        this.#bounds = bounds;
        break;
      }
      levels.push({ branch: page, bounds, child: choose(page) });
    }
    this.#tree = tree;
    this.#levels = levels;
  }

  /** Returns the path to the leaf in which a key belongs, or without a key to the last leaf. Undefined in an empty bucket. */
  static to(tree: Leaves, key: Uint8Array | undefined): TreePath | undefined {
    const root = tree.file.root(tree.bucket);
    const choose = key === undefined ? lastChild : (branch: Page) => branch.branchOf(key);
    return root && new TreePath(tree, [], root.page, root.depth, choose);
  }

  /** Returns the path to the next leaf (1) or the previous one (-1), if there is one. `tree` reads that leaf. */
  beside(direction: 1 | -1, tree = this.#tree): TreePath | undefined {
    const levels = this.#levels.slice();
    for (let level = levels.pop(); level !== undefined; level = levels.pop()) {
      const { branch, bounds } = level;
      const child = level.child + direction;
      if (child < 0 || child === branch.count) continue;
      levels.push({ branch, bounds, child });
      return new TreePath(tree, levels, 0, this.#levels.length + 1, direction === 1 ? firstChild : lastChild);
    }
    return undefined;
  }

  /** Says whether a key belongs in this leaf. */
  covers(key: Uint8Array): boolean {
    const { low, high } = this.#bounds;
    return (
      (low === undefined || low.branch.compare(low.i, key) <= 0) &&
      (high === undefined || high.branch.compare(high.i, key) > 0)
    );
  }

  /** Checks that no record is missing before record `i` of the leaf. */
  checkGap(i: number): void {
    if (i === this.#checkedGap) return;
    this.checkNeighbor(i - 1);
    this.checkNeighbor(i);
    this.#checkedGap = i;
  }

  /**
   * Checks record `i` of the leaf, which a search has passed over. If `i` is outside the leaf, a damaged branch may have
   * led the search past the key, so the adjacent leaf is checked against its bounds.
   */
  checkNeighbor(i: number): void {
    const { file, bucket } = this.#tree;
    const { leaf } = this;
    if (i >= 0 && i < leaf.count) checkedValue(file, bucket, leaf, leaf.node(i));
    else this.checkBeside(i < 0 ? -1 : 1);
  }

  /** Checks an adjacent leaf. It is not read through the tree, which may have only one buffer. */
  checkBeside(direction: 1 | -1): void {
    const { file, bucket } = this.#tree;
    this.beside(direction, {
      file,
      bucket,
      leaf: (number) => file.page(number, file.read(number, 1, besideBlock), 0, "leaf"),
    });
  }
}

const firstChild = (): number => 0;
const lastChild = (branch: Page): number => branch.count - 1;

/** A cursor over the records of [start, end). It is positioned before the first record until `next` is called. */
export class TreeWalk {
  readonly #file: TreeFile;
  readonly #view: object;
  readonly #start: Uint8Array;
  readonly #end: Uint8Array | undefined;
  readonly #direction: 1 | -1;
  #path: TreePath | undefined;
  #leaf: Page | undefined;
  #nodeIndex = 0;
  /** The first index in the walk's direction that is outside the range or the current leaf. */
  #stopIndex: number;

  constructor(tree: Leaves, start: Uint8Array, end: Uint8Array | undefined, isReverse: boolean) {
    this.#file = tree.file;
    this.#view = tree.file.view;
    this.#start = start;
    this.#end = end;
    this.#direction = isReverse ? -1 : 1;
    this.#stopIndex = this.#direction;
    const from = isReverse ? end : start;
    const path = TreePath.to(tree, from);
    if (path === undefined) return;
    const { leaf } = path;
    const i = from === undefined ? leaf.count : leaf.lowerBound(from);
    this.#enter(path, isReverse ? i : i - 1);
    const startsOnRecord = !isReverse && i < leaf.count && leaf.compare(i, start) === 0;
    if (!startsOnRecord) path.checkNeighbor(this.#nodeIndex);
  }

  /** True until the file switches to a newer read view, which invalidates this cursor. */
  get isCurrent(): boolean {
    return this.#file.view === this.#view;
  }

  /** Moves to the next record of the range, or returns false at its end. The caller verifies that record. */
  next(): boolean {
    this.#nodeIndex += this.#direction;
    return this.#nodeIndex !== this.#stopIndex || this.#leaveLeaf();
  }

  /** The page with the current record. `node` is the record's offset in it. */
  get page(): Page {
    return this.#leaf as Page;
  }

  get node(): number {
    return this.page.node(this.#nodeIndex);
  }

  #leaveLeaf(): boolean {
    const [path, direction, i] = [this.#path, this.#direction, this.#nodeIndex];
    this.#path = undefined;
    this.#nodeIndex = this.#stopIndex - direction;
    if (path === undefined) return false;
    if (i >= 0 && i < path.leaf.count) {
      path.checkNeighbor(i);
      return false;
    }
    const next = path.beside(direction);
    if (next === undefined) return false;
    this.#enter(next, direction === 1 ? -1 : next.leaf.count);
    return this.next();
  }

  #enter(path: TreePath, nodeIndex: number): void {
    const { leaf } = path;
    const end = this.#end;
    this.#path = path;
    this.#leaf = leaf;
    this.#nodeIndex = nodeIndex;
    if (this.#direction === -1) this.#stopIndex = leaf.lowerBound(this.#start) - 1;
    else if (end === undefined || leaf.compare(leaf.count - 1, end) < 0) this.#stopIndex = leaf.count;
    else this.#stopIndex = leaf.lowerBound(end);
    // The range is empty if it ends before it starts.
    if ((this.#stopIndex - nodeIndex) * this.#direction <= 0) this.#stopIndex = nodeIndex + this.#direction;
  }
}
