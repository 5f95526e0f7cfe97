// Estimates the space that a defragmentation would gain by packing leaf pages. LMDB merges a page only when it is less
// than a quarter full, and counts all others as in use.

import { buckets } from "../../../lib/backend.ts";
import { headerBytes, type Page, pageBuffer } from "./page.ts";
import { pageBytes } from "./page-size.ts";
import type { TreeFile } from "./tree.ts";

const samplesPerBucket = 96;
const goldenRatio = (Math.sqrt(5) - 1) / 2;

/** Reads a sample of each bucket's leaves. Throws a PageError for a damaged page. */
export function sparseBytesOf(file: TreeFile): number {
  const block = pageBuffer(1);
  let bytes = 0;
  for (const bucket of buckets) {
    const root = file.root(bucket);
    for (let i = 0; root !== undefined && root.depth > 1 && i < samplesPerBucket; i++) {
      // These positions spread evenly without following a period in the data.
      let position = (i * goldenRatio) % 1;
      let number = root.page;
      // The number of leaves for which this one stands.
      let weight = 1 / samplesPerBucket;
      for (let level = 1; level < root.depth; level++) {
        const branch = file.branch(number);
        number = branch.child(Math.floor(position * branch.count));
        position = (position * branch.count) % 1;
        weight *= branch.count;
      }
      bytes += weight * pageBytes * emptyShareOf(file.page(number, file.read(number, 1, block), 0, "leaf"));
    }
  }
  return bytes;
}

/** Returns the share of a leaf that further records of its own average size could fill. */
function emptyShareOf({ count, freeBytes }: Page): number {
  const moreCount = Math.floor((count * freeBytes) / (pageBytes - headerBytes - freeBytes));
  return moreCount / (count + moreCount);
}
