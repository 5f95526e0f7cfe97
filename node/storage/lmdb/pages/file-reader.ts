// Reads a few records from the data file of a closed store. It does not use LMDB, which would write a lock file, and
// might crash on a file that is not a store.

import { assert } from "../../../lib/assert.ts";
import {
  type BackendReader,
  type Bucket,
  buckets,
  type Cursor,
  type KeyRange,
} from "../../../lib/backend.ts";
import { emptyBytes, successor } from "../../../lib/bytes.ts";
import type { Disk } from "../../disk.ts";
import { seedOf } from "../envelope.ts";
import { valueOfNode } from "./node-value.ts";
import { PageError } from "./page.ts";
import { BucketTree, TreeFile } from "./tree.ts";

/** Calls `read` with a reader of the file, which has no reverse cursors. Throws on a missing bucket or a damaged page. */
export function readStoreFile<T>(disk: Disk, path: string, read: (reader: BackendReader) => T): T {
  const file = TreeFile.open(disk, path);
  const cursor = (bucket: Bucket, range: KeyRange): Cursor => cursorOf(file, bucket, range);
  const get = (bucket: Bucket, key: Uint8Array): Uint8Array | undefined => {
    const found = cursor(bucket, { start: key, end: successor(key) });
    return found.next() ? found.value : undefined;
  };
  try {
    for (const bucket of buckets) cursor(bucket, { start: emptyBytes });
    return read({ cursor, get });
  } finally {
    file.close();
  }
}

function cursorOf(file: TreeFile, bucket: Bucket, { start, end, reverse }: KeyRange): Cursor {
  assert(reverse !== true, "the file of a store cannot be read backwards");
  const walk = new BucketTree(file, bucket).walk(start, end);
  return {
    next: () => walk.next(),
    get key() {
      return walk.page.key(walk.node);
    },
    get value() {
      const value = valueOfNode(file, seedOf(bucket), walk.page, walk.node);
      if (typeof value !== "string") return value;
      throw new PageError(walk.page.number, `has a damaged record of the bucket ${bucket}: ${value}`);
    },
    close() {},
  };
}
