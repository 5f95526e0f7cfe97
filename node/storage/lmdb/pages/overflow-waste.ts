// Estimates the unused space in overflow pages. A value above half a page is stored in overflow pages, of which the
// last is partly empty; for a value of 10 kB, a third of the space is unused. bbolt packs large values, and users
// choose quotas for bbolt's files, so the reported size excludes this space.
//
// LMDB does not report the unused space. For new values it is computed. For older values it is estimated from a sample
// of records across the store. Free pages are assumed to have had the same share of unused space.

import { type Environment, iterate, lastKeyOf, type PageUsage } from "../environment.ts";
import { headerBytes, nodeBytesMax, nodeHeadBytes } from "./page.ts";
import { pageBytes } from "./page-size.ts";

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

  constructor(environment: Environment, fileBytes: number) {
    this.#fileBytes = fileBytes;
    this.#bytes = Math.min(fileBytes, estimate(environment, environment.readPageUsage()) * fileBytes);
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
function estimate(environment: Environment, { pages, overflowPages }: PageUsage): number {
  const last = lastKeyOf(environment, "key");
  if (last === undefined || overflowPages === 0) return 0;
  const lastRevision = revisionOf(last);
  const transaction = environment.beginRead();
  let count = 0;
  let unusedBytes = 0;
  for (let i = 0; i < samplesMax; i++) {
    const start = new Uint8Array(8);
    new DataView(start.buffer).setBigUint64(0, (lastRevision * BigInt(i)) / BigInt(samplesMax) + 1n);
    const records = iterate(environment.database("key"), { transaction, start });
    const found = records.next();
    if (found.done !== true) {
      const sample = overflowPagesOf(found.value.key.length, found.value.value.length);
      count += sample.count;
      unusedBytes += sample.unusedBytes;
    }
    records.return();
  }
  transaction.done();
  return count === 0 ? 0 : ((unusedBytes / count) * overflowPages) / (pages * pageBytes);
}

function revisionOf(key: Uint8Array): bigint {
  return new DataView(key.buffer, key.byteOffset, key.length).getBigUint64(0);
}
