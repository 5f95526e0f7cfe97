// Drops pages of the store's file from the resident set (RSS). Every page that LMDB has read, and its neighbours, count
// towards the RSS, so it would grow to the size of the store, and users size their machines by the RSS. Dropped pages
// stay in the page cache; the next access to such a page costs a few microseconds more.
//
// On a page fault the kernel also reads ahead, often 512 KiB, which warms up a store that fits in memory. For a larger
// store, read-ahead makes every miss slower and evicts the key index, so it is turned off.

import { readFileSync, realpathSync, statSync } from "node:fs";
import { dropPages, stopReadAhead } from "../../lib/memory/allocator.ts";
import { exceedsMemory, mebibyte } from "../../lib/memory-limit.ts";

/**
 * The growth of the file-backed RSS that starts a sweep, which drops all of the store's pages from the RSS. The
 * threshold is higher for a busy member, so that it does not fault the same pages in again every second.
 */
const rssGrowthBytesMax = { idle: 16 * mebibyte, busy: 128 * mebibyte } as const;
/** The size of the address range per madvise call. Dropping that many bytes of pages takes up to a millisecond. */
const chunkBytes = 16 * mebibyte;
/** The time limit of one sweep step. Steps are shorter when the RSS grows fast, because they then run frequently. */
const stepMs = { normal: 5, urgent: 1 } as const;

export class MappedPages {
  #baselineRssBytes = residentFileBytes();
  /** The file offset at which the sweep continues; 0 between sweeps. */
  #offset = 0;
  /** True if the RSS grows so fast that the steps of this sweep must follow each other quickly. */
  #isUrgent = false;

  readonly #exceedsMemory: typeof exceedsMemory;

  constructor(isLarge = exceedsMemory) {
    this.#exceedsMemory = isLarge;
  }

  /**
   * Drops store pages from the RSS for a few milliseconds at most. Returns true if the RSS grows so fast that the next
   * step should follow soon. This thread must have the store at `path` open: LMDB then keeps all its mappings, so their
   * addresses cannot be reused for other memory meanwhile.
   */
  dropSome(path: string, load: keyof typeof rssGrowthBytesMax): boolean {
    if (this.#offset === 0) {
      const bytes = residentFileBytes();
      this.#baselineRssBytes = Math.min(this.#baselineRssBytes, bytes);
      this.#isUrgent = bytes - this.#baselineRssBytes > rssGrowthBytesMax.busy;
      if (bytes - this.#baselineRssBytes <= rssGrowthBytesMax[load]) return false;
    }
    const mappings = mappingsOf(path);
    for (const { address, bytes, mappedBytes } of mappings)
      if (this.#exceedsMemory(bytes)) stopReadAhead(address, mappedBytes);
    const endMs = performance.now() + stepMs[this.#isUrgent ? "urgent" : "normal"];
    while (mappings.some(({ bytes }) => bytes > this.#offset)) {
      if (performance.now() > endMs) return this.#isUrgent;
      for (const { address, bytes } of mappings) {
        if (bytes > this.#offset)
          dropPages(address + this.#offset, Math.min(chunkBytes, bytes - this.#offset));
      }
      this.#offset += chunkBytes;
    }
    this.#offset = 0;
    this.#baselineRssBytes = residentFileBytes();
    return this.#isUrgent;
  }
}

/** Returns the file-backed RSS, or 0 if the OS does not report it. */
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
  /** The length of the mapping up to the end of the file. LMDB maps more address space than the file's size. */
  readonly bytes: number;
  readonly mappedBytes: number;
}

/** Returns the shared, read-only mappings of a file, or none if the OS does not report them. */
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
