// Reads records from the data file of a closed store. It does not use LMDB, which would write a lock file, and
// might crash on a file that is not a store.

import { type BackendReader, buckets } from "../../../lib/backend.ts";
import { emptyBytes } from "../../../lib/bytes.ts";
import type { Disk } from "../../disk.ts";
import { BucketTree } from "./bucket-tree.ts";
import { checkedValue, damagedRecord } from "./node-value.ts";
import { CheckedPages } from "./page-check.ts";
import { type TreeFile, withTreeFile } from "./tree.ts";
import { type CursorErrors, TreeCursor } from "./tree-cursor.ts";

const cursorErrors: CursorErrors = {
  ofRecord: (bucket, page, _node, problem) => damagedRecord(page.number, bucket, problem),
  ofRead: (error) => error,
};

/** Calls `read` with a reader of the file. Throws on a missing bucket or a damaged page. */
export function readStoreFile<T>(
  disk: Disk,
  path: string,
  read: (reader: BackendReader, file: TreeFile) => T,
): T {
  return withTreeFile(disk, path, (file) => read(readerOf(file), file), new CheckedPages());
}

function readerOf(file: TreeFile): BackendReader {
  const trees = new Map(buckets.map((bucket) => [bucket, new BucketTree(file, bucket)]));
  for (const tree of trees.values()) tree.walk(emptyBytes, undefined);
  return {
    cursor: (bucket, range) =>
      new TreeCursor(new BucketTree(file, bucket), { ...range, isLazy: true }, cursorErrors),
    get(bucket, key) {
      const tree = trees.get(bucket) as BucketTree;
      const leaf = tree.find(key)?.leaf;
      return leaf === undefined || tree.node === undefined
        ? undefined
        : checkedValue(file, bucket, leaf, tree.node);
    },
  };
}
