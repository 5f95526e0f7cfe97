// Reads and verifies the value of a record in an LMDB leaf page, for all code that reads pages directly.

import type { Bucket } from "../../../lib/backend.ts";
import { checkNode, checkRecord, seedOf, trailerBytes } from "../envelope.ts";
import { type Page, PageError } from "./page.ts";
import type { TreeFile } from "./tree.ts";

/**
 * Returns the value without its trailer, or a message that describes its corruption. The value is a view of the page or
 * of its overflow pages. `seed` is the bucket's checksum seed. This runs for every record of a range.
 */
export function valueOfNode(file: TreeFile, seed: number, page: Page, node: number): Uint8Array | string {
  const first = page.overflowPageOf(node);
  if (first === undefined)
    return checkNode(page, node, seed) ?? page.view(page.keyEnd(node), page.valueEnd(node) - trailerBytes);
  const data = file.readOverflow(first, page.valueBytes(node));
  return checkRecord(page.key(node), data, data.length, seed) ?? data.subarray(0, data.length - trailerBytes);
}

/** Like `valueOfNode`, but throws a PageError for a damaged record. */
export function checkedValue(file: TreeFile, bucket: Bucket, page: Page, node: number): Uint8Array {
  const value = valueOfNode(file, seedOf(bucket), page, node);
  if (typeof value !== "string") return value;
  throw damagedRecord(page.number, bucket, value);
}

export function damagedRecord(page: number, bucket: Bucket, problem: string): PageError {
  return new PageError(page, `has a damaged record of the bucket ${bucket}: ${problem}`);
}
