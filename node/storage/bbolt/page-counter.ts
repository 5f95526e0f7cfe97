// Computes how many pages the writer will need for records of given sizes. A file begins with its number of pages, so a
// file that is sent while it is written needs that number beforehand. A property test compares the result with the
// writer.

import { defaultPageBytes, elementBytes, pageHeaderBytes } from "./format.ts";
import { branchCountMin, leafCountMin, metaPages } from "./writer.ts";

/** A page that is being filled. Its parent will hold its first key, so the size of that key is kept. */
interface Level {
  count: number;
  bytes: number;
  firstKeyBytes: number;
}

export class PageCounter {
  #pages = metaPages;
  /** The page being filled at each tree level of the current bucket, leaf first. Empty before the first bucket. */
  #levels: Level[] = [];

  /** Ends the previous bucket and begins the next. */
  beginBucket(): void {
    this.#endBucket();
    this.#levels = [newLevel()];
  }

  /** Counts a record. Hot path: this runs for every record of a snapshot. */
  add(keyBytes: number, valueBytes: number): void {
    this.#add(0, keyBytes, keyBytes + valueBytes);
  }

  /** Ends the last bucket. Returns the number of all pages, with the two meta pages and the root. */
  finish(): number {
    this.#endBucket();
    return this.#pages + 1;
  }

  #add(number: number, keyBytes: number, bytes: number): void {
    const levels = this.#levels;
    if (number === levels.length) levels.push(newLevel());
    const level = levels[number] as Level;
    const countMin = number === 0 ? leafCountMin : branchCountMin;
    if (level.count >= countMin && level.bytes + elementBytes + bytes > defaultPageBytes)
      this.#closePage(number);
    if (level.count === 0) level.firstKeyBytes = keyBytes;
    level.count++;
    level.bytes += elementBytes + bytes;
  }

  #closePage(number: number): void {
    const level = this.#levels[number] as Level;
    this.#flush(level);
    this.#add(number + 1, level.firstKeyBytes, level.firstKeyBytes);
  }

  #flush(level: Level): void {
    this.#pages += Math.ceil(level.bytes / defaultPageBytes);
    level.count = 0;
    level.bytes = pageHeaderBytes;
  }

  #endBucket(): void {
    if (this.#levels.length === 0) return;
    let number = 0;
    for (; number < this.#levels.length - 1; number++) this.#closePage(number);
    this.#flush(this.#levels[number] as Level);
    this.#levels = [];
  }
}

function newLevel(): Level {
  return { count: 0, bytes: pageHeaderBytes, firstKeyBytes: 0 };
}
