// Estimates the space that is lost in the pages of large values. A value above half a page has pages of its own, and
// the last one is partly empty; for a value of 10 kB, this is a third of its pages. bbolt packs large values, and users
// choose quotas for bbolt's files, so the reported size leaves this space out.
//
// LMDB does not report it. For new values it is computed. For older ones it is estimated from some records across the
// store. Free pages are assumed to have had the same share of empty space.

import { type Environment, lastKeyOf, type PageUse } from "../environment.ts";
import { headerBytes, nodeBytesMax, nodeHeadBytes } from "./page.ts";
import { pageBytes } from "./page-size.ts";

const samplesMax = 64;

export interface OverflowPages {
  readonly count: number;
  /** The empty bytes in these pages. */
  readonly roomBytes: number;
}

/** Returns the pages that a value gets for itself. */
export function overflowPagesOf(keyLength: number, valueLength: number): OverflowPages {
  if (nodeHeadBytes + keyLength + valueLength <= nodeBytesMax) return { count: 0, roomBytes: 0 };
  const count = Math.ceil((headerBytes + valueLength) / pageBytes);
  return { count, roomBytes: count * pageBytes - headerBytes - valueLength };
}

export class OverflowWaste {
  #bytes: number;
  #fileBytes: number;

  constructor(environment: Environment, fileBytes: number) {
    this.#fileBytes = fileBytes;
    this.#bytes = Math.min(fileBytes, estimate(environment, environment.readPageUse()) * fileBytes);
  }

  /** The share of the file that is lost in this way. */
  get share(): number {
    return this.#fileBytes === 0 ? 0 : this.#bytes / this.#fileBytes;
  }

  /**
   * Updates the estimate after these pages were written. `fileBytes` is the new size of the file. Pages by which the
   * file did not grow were free before.
   */
  wrote({ count, roomBytes }: OverflowPages, fileBytes: number): void {
    const grownBytes = Math.max(0, fileBytes - this.#fileBytes);
    const reusedBytes = Math.max(0, count * pageBytes - grownBytes);
    this.#bytes = Math.min(fileBytes, Math.max(0, this.#bytes - reusedBytes * this.share) + roomBytes);
    this.#fileBytes = fileBytes;
  }
}

/** Estimates the share of lost space in the used pages, from records at equal distances in the order of revisions. */
function estimate(environment: Environment, { pages, overflowPages }: PageUse): number {
  const last = lastKeyOf(environment, "key");
  if (last === undefined || overflowPages === 0) return 0;
  const lastRevision = revisionOf(last);
  const transaction = environment.beginRead();
  let count = 0;
  let roomBytes = 0;
  for (let i = 0; i < samplesMax; i++) {
    const start = new Uint8Array(8);
    new DataView(start.buffer).setBigUint64(0, (lastRevision * BigInt(i)) / BigInt(samplesMax) + 1n);
    const records = environment.database("key").getRange({ transaction, start })[Symbol.iterator]();
    const found = records.next();
    if (found.done !== true) {
      const sample = overflowPagesOf(found.value.key.length, found.value.value.length);
      count += sample.count;
      roomBytes += sample.roomBytes;
    }
    records.return();
  }
  transaction.done();
  return count === 0 ? 0 : ((roomBytes / count) * overflowPages) / (pages * pageBytes);
}

function revisionOf(key: Uint8Array): bigint {
  return new DataView(key.buffer, key.byteOffset, key.length).getBigUint64(0);
}
