// Holds applied entries as bytes, in reusable blocks. Such entries are retained for seconds, in case a follower needs
// them. As objects they would outlive V8's young generation, and only a major GC would free them. It is tested through
// MemoryStorage.

import { Slab } from "../../lib/collections/slab.ts";
import type { Entry } from "../../wire/raft.ts";

const blockBytes = 64 * 1024;
/** The maximum number of free blocks that are kept for reuse, since flushes vary in size. */
const spareBlocksMax = 8;
/** The size of the largest entry that is copied into blocks. Larger copies would stall the thread and waste memory. */
const packedEntryBytesMax = 256 * 1024;

const dataSlab = new Slab(128 * 1024);

/** A queue of entries, addressed by position. The oldest entry is at position 0. */
export class PackedEntries {
  readonly #terms: number[] = [];
  /** The entries that are not packed: large entries and conf changes. */
  readonly #unpacked: (Entry | undefined)[] = [];
  /** Entry i has the bytes from `#offsets[i]` to `#offsets[i + 1]`, counted from the first byte that was ever added. */
  readonly #offsets: number[] = [0];
  readonly #blocks: Uint8Array[] = [];
  /** The offset at which the first block begins. */
  #blocksStart = 0;
  readonly #spareBlocks: Uint8Array[] = [];

  get length(): number {
    return this.#terms.length;
  }

  termAt(i: number): number | undefined {
    return this.#terms[i];
  }

  dataBytesAt(i: number): number {
    return this.#unpacked[i]?.data.length ?? this.#offsetAt(i + 1) - this.#offsetAt(i);
  }

  /** Returns the entry with a copy of its data, which stays valid when the blocks are used again. */
  entryAt(i: number, index: number): Entry {
    const unpacked = this.#unpacked[i];
    if (unpacked !== undefined) return unpacked;
    const data = dataSlab.take(this.dataBytesAt(i));
    for (let done = 0; done < data.length;) {
      const at = this.#offsetAt(i) + done - this.#blocksStart;
      const start = at % blockBytes;
      const block = this.#blocks[Math.floor(at / blockBytes)] as Uint8Array;
      const part = block.subarray(start, start + data.length - done);
      data.set(part, done);
      done += part.length;
    }
    return { type: "EntryNormal", term: this.#terms[i] as number, index, data };
  }

  /** Adds copies of the entries at the end. */
  push(entries: readonly Entry[]): void {
    let end = this.#offsetAt(this.length);
    for (const entry of entries) {
      const isPacked = entry.type === "EntryNormal" && entry.data.length <= packedEntryBytesMax;
      if (isPacked) end = this.#write(end, entry.data);
      this.#terms.push(entry.term);
      this.#unpacked.push(isPacked ? undefined : entry);
      this.#offsets.push(end);
    }
    this.#spareBlocks.splice(spareBlocksMax);
  }

  /** Removes the oldest entries. The next `push` reuses their blocks. */
  drop(count: number): void {
    this.#terms.splice(0, count);
    this.#unpacked.splice(0, count);
    this.#offsets.splice(0, count);
    const freed = Math.floor((this.#offsetAt(0) - this.#blocksStart) / blockBytes);
    for (const block of this.#blocks.splice(0, freed)) this.#spareBlocks.push(block);
    this.#blocksStart += freed * blockBytes;
  }

  /** Copies `data` into the blocks at `offset`, and returns the offset after it. */
  #write(offset: number, data: Uint8Array): number {
    for (let done = 0; done < data.length;) {
      const start = (offset + done) % blockBytes;
      if (start === 0) this.#blocks.push(this.#spareBlocks.pop() ?? new Uint8Array(blockBytes));
      const length = Math.min(blockBytes - start, data.length - done);
      const part = length === data.length ? data : data.subarray(done, done + length);
      (this.#blocks.at(-1) as Uint8Array).set(part, start);
      done += length;
    }
    return offset + data.length;
  }

  #offsetAt(i: number): number {
    return this.#offsets[i] as number;
  }
}
