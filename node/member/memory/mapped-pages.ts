// Drops pages of the store's file from the resident set (RSS). Every page that LMDB has read counts there, and its neighbours
// too, so in time the whole store would, and operators size their machines by that number. The pages stay in the page cache;
// the next access to one costs a few microseconds more.
//
// On a page fault the kernel also reads the neighbouring pages, often 512 KiB. That warms up a store that fits in memory. For a larger one it
// makes every miss slower and evicts the key index, so it is turned off.

import { readFileSync, realpathSync, statSync } from "node:fs";
import { exceedsMemory, mebibyte } from "../../lib/memory-limit.ts";
import { dropPages, stopReadAhead } from "./allocator.ts";

/**
 * A round through the file begins when this much more of files is resident than after the last one. A busy member keeps more,
 * so that it does not look the same pages up again every second.
 */
const newBytesMax = { idle: 16 * mebibyte, busy: 128 * mebibyte } as const;
/** Dropping this much takes up to a millisecond. */
const partBytes = 16 * mebibyte;
/** Urgent steps are frequent, so that many calls meet one. */
const stepMs = { seldom: 5, urgent: 1 } as const;

export class MappedPages {
  #bytesAfterRound = residentFileBytes();
  /** Where in the file the round goes on; 0 between two rounds. */
  #offset = 0;
  /** True when the round began with more than even a busy member keeps. */
  #isUrgent = false;

  readonly #isLarge: typeof exceedsMemory;

  constructor(isLarge = exceedsMemory) {
    this.#isLarge = isLarge;
  }

  /**
   * Works for some milliseconds at most. Returns true while so many pages come that the next step should follow soon.
   * This thread must have the store at `path` open: LMDB then keeps all its mappings, so that their addresses cannot come
   * to mean other memory meanwhile.
   */
  step(path: string, load: keyof typeof newBytesMax): boolean {
    if (this.#offset === 0) {
      const bytes = residentFileBytes();
      this.#bytesAfterRound = Math.min(this.#bytesAfterRound, bytes);
      this.#isUrgent = bytes - this.#bytesAfterRound > newBytesMax.busy;
      if (bytes - this.#bytesAfterRound <= newBytesMax[load]) return false;
    }
    const mappings = mappingsOf(path);
    for (const { address, bytes, mappedBytes } of mappings)
      if (this.#isLarge(bytes)) stopReadAhead(address, mappedBytes);
    const endMs = performance.now() + stepMs[this.#isUrgent ? "urgent" : "seldom"];
    while (mappings.some(({ bytes }) => bytes > this.#offset)) {
      if (performance.now() > endMs) return this.#isUrgent;
      for (const { address, bytes } of mappings) {
        if (bytes > this.#offset)
          dropPages(address + this.#offset, Math.min(partBytes, bytes - this.#offset));
      }
      this.#offset += partBytes;
    }
    this.#offset = 0;
    this.#bytesAfterRound = residentFileBytes();
    return this.#isUrgent;
  }
}

/** Returns how much of mapped files is resident, or 0 where the system does not tell. */
export function residentFileBytes(): number {
  try {
    // Files of a tmpfs count as shared memory.
    const sizes = readFileSync("/proc/self/status", "latin1").matchAll(/^Rss(?:File|Shmem):\s+(\d+) kB/gm);
    return [...sizes].reduce((sum, [, kibibytes]) => sum + Number(kibibytes) * 1024, 0);
  } catch {
    return 0;
  }
}

interface Mapping {
  readonly address: number;
  /** Up to the end of the file. */
  readonly bytes: number;
  readonly mappedBytes: number;
}

/** Returns the shared, read-only mappings of a file. None where the system does not tell. */
function mappingsOf(path: string): readonly Mapping[] {
  try {
    const [name, { size }] = [realpathSync(path), statSync(path)];
    const lines = readFileSync("/proc/self/maps", "utf8").matchAll(/^(\w+)-(\w+) r--s \S+ \S+ \d+ +(.*)$/gm);
    return [...lines]
      .filter(([, , , file]) => file === name)
      .map(([, start, end]) => {
        const address = Number(`0x${start}`);
        const mappedBytes = Number(`0x${end}`) - address;
        return { address, bytes: Math.min(size, mappedBytes), mappedBytes };
      });
  } catch {
    return [];
  }
}
