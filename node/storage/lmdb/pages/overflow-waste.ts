// Estimates the unused space in overflow pages. A value above half a page is stored in overflow pages, of which the
// last is partly empty; for a value of 10 kB, a third of the space is unused. bbolt packs large values, and users
// choose quotas for bbolt's files, so the reported size excludes this space.
//
// LMDB does not report the unused space. For new values it is computed. For older values it is estimated from a sample
// of records across the store. Free pages are assumed to have had the same share of unused space.

import type { PageUsage } from "../environment.ts";
import { BucketTree } from "./bucket-tree.ts";
import { headerBytes, nodeBytesMax, nodeHeadBytes, type Page } from "./page.ts";
import { pageBytes } from "./page-size.ts";
import type { TreeFile } from "./tree.ts";
import { TreePath } from "./tree-walk.ts";

const samplesMax = 64;

export interface OverflowPages {
  readonly count: number;
  /** The number of unused bytes in the overflow pages. */
  readonly unusedBytes: number;
}

/** Returns the overflow pages that a value needs. */
export function overflowPagesOf(keyLength: number, valueLength: number): OverflowPages {
  if (nodeHeadBytes + keyLength + valueLength <= nodeBytesMax) return { count: 0, unusedBytes: 0 };
  const count = Math.ceil((headerBytes + valueLength) / pageBytes);
  return { count, unusedBytes: count * pageBytes - headerBytes - valueLength };
}

export class OverflowWaste {
  #bytes: number;
  #fileBytes: number;

  constructor(file: TreeFile, use: PageUsage, fileBytes: number) {
    this.#fileBytes = fileBytes;
    this.#bytes = Math.min(fileBytes, estimate(file, use) * fileBytes);
  }

  /** The fraction of the file that is unused space in overflow pages. */
  get share(): number {
    return this.#fileBytes === 0 ? 0 : this.#bytes / this.#fileBytes;
  }

  /**
   * Updates the estimate after these pages were written. `fileBytes` is the new size of the file. Written pages that
   * did not grow the file reused free pages.
   */
  wrote({ count, unusedBytes }: OverflowPages, fileBytes: number): void {
    const grownBytes = Math.max(0, fileBytes - this.#fileBytes);
    const reusedBytes = Math.max(0, count * pageBytes - grownBytes);
    this.#bytes = Math.min(fileBytes, Math.max(0, this.#bytes - reusedBytes * this.share) + unusedBytes);
    this.#fileBytes = fileBytes;
  }
}

/** Estimates the share of unused space in the used pages, from records at evenly spaced revisions. */
function estimate(file: TreeFile, { pages, overflowPages }: PageUsage): number {
  const tree = new BucketTree(file, "key", { isTransient: true });
  const last = overflowPages === 0 ? undefined : tree.lastKey();
  if (last === undefined) return 0;
  const lastRevision = revisionOf(last);
  let count = 0;
  let unusedBytes = 0;
  for (let i = 0; i < samplesMax; i++) {
    const start = new Uint8Array(8);
    new DataView(start.buffer).setBigUint64(0, (lastRevision * BigInt(i)) / BigInt(samplesMax) + 1n);
    const page = TreePath.to(tree, start)?.leaf as Page;
    const node = page.node(Math.min(page.lowerBound(start), page.count - 1));
    const sample = overflowPagesOf(page.key(node).length, page.valueBytes(node));
    count += sample.count;
    unusedBytes += sample.unusedBytes;
  }
  return count === 0 ? 0 : ((unusedBytes / count) * overflowPages) / (pages * pageBytes);
}

function revisionOf(key: Uint8Array): bigint {
  return new DataView(key.buffer, key.byteOffset, key.length).getBigUint64(0);
}
