// Reads and verifies the value of a record in an LMDB leaf page, for all code that reads pages directly.

import { checkNode, checkRecord, trailerBytes } from "../envelope.ts";
import type { Page } from "./page.ts";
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
