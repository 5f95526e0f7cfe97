// Decides whether etcd permits a reversed range, whose end is not above its key. Such a range selects no key, but its denial
// fails a whole transaction.
//
// etcd searches a red-black tree of the user's permissions for one that has the range's key. It skips the subtree of a
// permission that lies between the range's end and its key, so the result depends on the shape of the tree. This module
// builds a tree of the same shape. test/e2e/archive/etcd/permissions.test.ts compares the results with each release of etcd.

import type { RequestRange } from "../../../core/auth/key-ranges.ts";
import { endOf } from "../../../core/mvcc/range/range.ts";
import { compareBytes } from "../../../lib/bytes.ts";

type Side = "left" | "right";

interface TreeNode extends Record<Side, TreeNode | undefined> {
  readonly start: Uint8Array;
  /** Undefined if the permission has no upper bound. */
  readonly end: Uint8Array | undefined;
  isRed: boolean;
}

export function isReversed({ key, rangeEnd }: RequestRange): boolean {
  const end = endOf(key, rangeEnd);
  return end !== undefined && compareBytes(end, key) <= 0;
}

export class PermissionTree {
  readonly #sortsByEnd: boolean;
  readonly #root: TreeNode | undefined;

  /** `granted` is in the order of the user's roles. With `sortsByEnd`, the end orders permissions that have the same key. */
  constructor(granted: readonly RequestRange[], { sortsByEnd }: { readonly sortsByEnd: boolean }) {
    this.#sortsByEnd = sortsByEnd;
    for (const { key, rangeEnd } of granted) {
      const leaf = { start: key, end: endOf(key, rangeEnd), isRed: true, left: undefined, right: undefined };
      this.#root = this.#insert(this.#root, leaf);
      this.#root.isRed = false;
    }
  }

  permits(reversed: RequestRange): boolean {
    return finds(this.#root, reversed);
  }

  /** Returns the new root of the subtree. */
  #insert(node: TreeNode | undefined, leaf: TreeNode): TreeNode {
    if (node === undefined) return leaf;
    const side = this.#sortsBefore(leaf, node) ? "left" : "right";
    const child = this.#insert(node[side], leaf);
    node[side] = child;
    const hasTwoReds = child.isRed && (child.left?.isRed || child.right?.isRed);
    return hasTwoReds ? rebalance(node, child, side) : node;
  }

  #sortsBefore(leaf: TreeNode, node: TreeNode): boolean {
    const order = compareBytes(leaf.start, node.start);
    if (order !== 0 || !this.#sortsByEnd) return order < 0;
    return leaf.end !== undefined && isBelow(leaf.end, node.end);
  }
}

/** Returns the new root of the subtree. `child` is on `side` of `node`. It is red, and so is one of its children. */
function rebalance(node: TreeNode, child: TreeNode, side: Side): TreeNode {
  const otherSide = side === "left" ? "right" : "left";
  const [sibling, inner] = [node[otherSide], child[otherSide]];
  node.isRed = true;
  if (sibling?.isRed) {
    sibling.isRed = false;
    child.isRed = false;
    return node;
  }
  let top = child;
  if (inner?.isRed) {
    child[otherSide] = inner[side];
    inner[side] = child;
    top = inner;
  }
  node[side] = top[otherSide];
  top[otherSide] = node;
  top.isRed = false;
  return top;
}

function finds(node: TreeNode | undefined, range: RequestRange): boolean {
  if (node === undefined) return false;
  if (isBelow(range.key, node.start)) return finds(node.left, range);
  if (isBelow(range.key, node.end)) return true;
  return isBelow(node.start, range.rangeEnd) && (finds(node.left, range) || finds(node.right, range));
}

function isBelow(key: Uint8Array, bound: Uint8Array | undefined): boolean {
  return bound === undefined || compareBytes(key, bound) < 0;
}
