// Checks the pages that a flush will change, before LMDB reads them. LMDB trusts its pages: from a damaged one it would
// build new pages that look intact, free pages that are in use, or crash.

import { buckets } from "../../../lib/backend.ts";
import { ArenaReader } from "../../../lib/collections/arena.ts";
import { BucketTree } from "./bucket-tree.ts";
import { pageBuffer } from "./page.ts";
import type { TreeFile } from "./tree.ts";
import type { TreePath } from "./tree-walk.ts";

/** `arena` has the operations of the flush. Throws a PageError for a damaged page. */
export function checkWrittenPages(file: TreeFile, arena: Uint8Array): void {
  const operations = new ArenaReader(arena);
  const block = pageBuffer(1);
  let tree: BucketTree | undefined;
  /** The last leaf whose neighbors were checked. */
  let shrinking: TreePath | undefined;
  while (operations.next()) {
    const bucket = buckets[operations.bucketNumber] ?? "key";
    if (tree?.bucket !== bucket) tree = new BucketTree(file, bucket, { isTransient: true });
    const path = tree.find(arena.subarray(operations.keyStart, operations.keyEnd));
    const { node } = tree;
    if (path === undefined || node === undefined) continue;
    if (path.leaf.overflowPageOf(node) !== undefined) file.overflowHead(path.leaf, node, block);
    if (!operations.isDelete || path === shrinking) continue;
    // LMDB refills a leaf from its neighbors.
    shrinking = path;
    path.checkBeside(-1);
    path.checkBeside(1);
  }
}
