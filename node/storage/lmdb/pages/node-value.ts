// Reads and checks the value of a node in a page. Every thread that reads whole pages does this.

import { faultOf, faultOfNode, trailerBytes } from "../envelope.ts";
import type { Page } from "./page.ts";
import type { TreeFile } from "./tree.ts";

/**
 * Returns the value without its trailer, or a text that says what is wrong with it. The value is a view of the page,
 * or of separate pages. `seed` is that of the bucket. This runs for every record of a range.
 */
export function valueOfNode(file: TreeFile, seed: number, page: Page, node: number): Uint8Array | string {
  const first = page.bigValueOf(node);
  if (first === undefined)
    return faultOfNode(page, node, seed) ?? page.view(page.keyEnd(node), page.valueEnd(node) - trailerBytes);
  const value = file.bigValue(first, page.valueBytes(node));
  return faultOf(page.key(node), value, value.length, seed) ?? value.subarray(0, value.length - trailerBytes);
}
