// Reads records from the data file of a closed store. It does not use LMDB, which would write a lock file, and
// might crash on a file that is not a store.

import {
  type BackendReader,
  type Bucket,
  buckets,
  type Cursor,
  type KeyRange,
} from "../../../lib/backend.ts";
import { emptyBytes } from "../../../lib/bytes.ts";
import type { Disk } from "../../disk.ts";
import { BucketTree } from "./bucket-tree.ts";
import { checkedValue } from "./node-value.ts";
import { CheckedPages } from "./page-check.ts";
import { type TreeFile, withTreeFile } from "./tree.ts";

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
    cursor: (bucket, range) => cursorOf(file, bucket, range),
    get(bucket, key) {
      const tree = trees.get(bucket) as BucketTree;
      const leaf = tree.find(key)?.leaf;
      return leaf === undefined || tree.node === undefined
        ? undefined
        : checkedValue(file, bucket, leaf, tree.node);
    },
  };
}

function cursorOf(file: TreeFile, bucket: Bucket, { start, end, reverse }: KeyRange): Cursor {
  const walk = new BucketTree(file, bucket).walk(start, end, reverse);
  return {
    next: () => walk.next(),
    get key() {
      return walk.page.key(walk.node);
    },
    get value() {
      return checkedValue(file, bucket, walk.page, walk.node);
    },
    close() {},
  };
}
