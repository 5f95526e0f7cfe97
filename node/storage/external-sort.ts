// Sorts more entries than fit in memory. Entries collect in one buffer. When it is full, they are sorted and appended to a
// temporary file as a run, and at the end the runs are merged. An entry is the length of its key (2 bytes), the length of
// its value (2 bytes), the key and the value. Each block of a run has a checksum.

import { crc32 } from "node:zlib";
import { assert, must } from "../lib/assert.ts";
import type { Disk, DiskFile } from "./disk.ts";

const headerBytes = 4;
/** Runs are written and read in blocks: a CRC-32 (4 bytes), the end of the last entry (4 bytes), and whole entries. */
const blockBytes = 16 * 1024;
const blockHeaderBytes = 8;

/** A cursor over sorted entries. It is positioned before the first entry until `next` is called. */
export interface SortedEntries {
  /** Moves to the next entry, or returns false after the last one. */
  next(): boolean;
  /** The current entry's key and value. The next call of `next` may overwrite them. */
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** Sorts key-value entries by key, spilling to a temporary file. All methods propagate disk errors. */
export class ExternalSort {
  readonly #disk: Disk;
  readonly #path: string;
  readonly #memoryBytes: number;
  #buffer = new Block(0);
  #offsets: number[] = [];
  #used = 0;
  #file: DiskFile | undefined;
  #fileBytes = 0;
  readonly #runs: { readonly start: number; readonly end: number }[] = [];

  /** The file at `path` is only created when the entries exceed `memoryBytes`, which must be at least 32 KiB. */
  constructor(disk: Disk, path: string, memoryBytes: number) {
    assert(memoryBytes >= 2 * blockBytes, "a sort has too little memory to merge two runs", { memoryBytes });
    this.#disk = disk;
    this.#path = path;
    this.#memoryBytes = memoryBytes;
  }

  /** Copies an entry. Key and value together must have at most 16,000 bytes. */
  add(key: Uint8Array, value: Uint8Array): void {
    const bytes = headerBytes + key.length + value.length;
    assert(bytes <= blockBytes - blockHeaderBytes, "an entry is too large to be sorted", { bytes });
    if (this.#used + bytes > this.#buffer.bytes.length) this.#growOrSpill();
    this.#offsets.push(this.#used);
    this.#used = this.#buffer.write(this.#used, key, value);
  }

  /** Returns all entries in the byte order of their keys. Call it once, after the last `add`. */
  sorted(): SortedEntries {
    if (this.#runs.length === 0) return this.#sortBuffer();
    this.#writeRun(this.#sortBuffer());
    this.#buffer = new Block(0);
    const fanIn = Math.floor(this.#memoryBytes / blockBytes);
    while (this.#runs.length > fanIn)
      this.#writeRun(this.#mergeRuns(Math.min(fanIn, this.#runs.length - fanIn + 1)));
    return this.#mergeRuns(fanIn);
  }

  /** Removes the temporary file. */
  close(): void {
    if (this.#file === undefined) return;
    this.#disk.close(this.#file);
    this.#file = undefined;
    this.#disk.unlink(this.#path);
  }

  #growOrSpill(): void {
    if (this.#used === 0) this.#buffer = new Block(this.#memoryBytes);
    else this.#writeRun(this.#sortBuffer());
  }

  #sortBuffer(): SortedEntries {
    const block = this.#buffer;
    const offsets = this.#offsets.sort((one, other) => block.compare(one, block, other));
    this.#offsets = [];
    this.#used = 0;
    let i = 0;
    const entries = {
      key: block.bytes,
      value: block.bytes,
      next(): boolean {
        if (i === offsets.length) return false;
        const at = offsets[i++] as number;
        entries.key = block.keyAt(at);
        entries.value = block.valueAt(at);
        return true;
      },
    };
    return entries;
  }

  #mergeRuns(count: number): SortedEntries {
    const file = must(this.#file, "runs were merged without their file");
    const read = (block: Block, position: number): void => {
      const isComplete = this.#disk.pread(file, block.bytes, position) === blockBytes;
      if (!isComplete || block.view.getUint32(0) !== crc32(block.bytes.subarray(4)))
        throw new Error(`${this.#path} is damaged at offset ${position}`);
    };
    return new Merge(this.#runs.splice(0, count).map((run) => new RunReader(run, read)));
  }

  #writeRun(entries: SortedEntries): void {
    const start = this.#fileBytes;
    const block = new Block(blockBytes);
    let used = blockHeaderBytes;
    while (entries.next()) {
      const { key, value } = entries;
      if (used + headerBytes + key.length + value.length > blockBytes) {
        this.#writeBlock(block, used);
        used = blockHeaderBytes;
      }
      used = block.write(used, key, value);
    }
    this.#writeBlock(block, used);
    this.#runs.push({ start, end: this.#fileBytes });
  }

  #writeBlock({ bytes, view }: Block, used: number): void {
    view.setUint32(4, used);
    view.setUint32(0, crc32(bytes.subarray(4)));
    this.#file ??= this.#disk.create(this.#path);
    this.#disk.pwrite(this.#file, bytes, this.#fileBytes);
    this.#fileBytes += blockBytes;
  }
}

/** A buffer of entries, each of which is identified by its offset. */
class Block {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  readonly #buffer: ArrayBuffer;

  constructor(size: number) {
    this.#buffer = new ArrayBuffer(size);
    this.bytes = new Uint8Array(this.#buffer);
    this.view = new DataView(this.#buffer);
  }

  /** Returns the offset after the entry. */
  write(at: number, key: Uint8Array, value: Uint8Array): number {
    this.view.setUint16(at, key.length);
    this.view.setUint16(at + 2, value.length);
    this.bytes.set(key, at + headerBytes);
    this.bytes.set(value, at + headerBytes + key.length);
    return at + headerBytes + key.length + value.length;
  }

  keyAt(at: number): Uint8Array {
    return new Uint8Array(this.#buffer, at + headerBytes, this.view.getUint16(at));
  }

  valueAt(at: number): Uint8Array {
    return new Uint8Array(
      this.#buffer,
      at + headerBytes + this.view.getUint16(at),
      this.view.getUint16(at + 2),
    );
  }

  endOf(at: number): number {
    return at + headerBytes + this.view.getUint16(at) + this.view.getUint16(at + 2);
  }

  /** Compares the keys of two entries, four bytes at a time, because keys usually have a long common prefix. */
  compare(at: number, { view: otherView }: Block, otherAt: number): number {
    const { view } = this;
    const length = view.getUint16(at);
    const otherLength = otherView.getUint16(otherAt);
    const end = headerBytes + Math.min(length, otherLength);
    let i = headerBytes;
    while (i + 4 <= end && view.getInt32(at + i) === otherView.getInt32(otherAt + i)) i += 4;
    for (; i < end; i++) {
      const difference = view.getUint8(at + i) - otherView.getUint8(otherAt + i);
      if (difference !== 0) return difference;
    }
    return length - otherLength;
  }
}

/** A cursor in one sorted run of the temporary file. It starts at the first entry; no run is empty. */
class RunReader {
  readonly block = new Block(blockBytes);
  at = blockHeaderBytes;
  readonly #read: (block: Block, position: number) => void;
  readonly #end: number;
  #position: number;

  constructor(
    run: { readonly start: number; readonly end: number },
    read: (block: Block, position: number) => void,
  ) {
    this.#read = read;
    this.#end = run.end;
    this.#position = run.start;
    read(this.block, run.start);
  }

  /** Moves to the next entry of the run, or returns false after the last one. */
  advance(): boolean {
    this.at = this.block.endOf(this.at);
    if (this.at < this.block.view.getUint32(4)) return true;
    this.#position += blockBytes;
    if (this.#position === this.#end) return false;
    this.#read(this.block, this.#position);
    this.at = blockHeaderBytes;
    return true;
  }
}

function compareReaders(one: RunReader, other: RunReader): number {
  return one.block.compare(one.at, other.block, other.at);
}

class Merge implements SortedEntries {
  key: Uint8Array = new Uint8Array(0);
  value: Uint8Array = this.key;
  /** A binary heap, with the reader of the smallest key first. */
  readonly #heap: RunReader[];
  #hasBegun = false;

  constructor(readers: RunReader[]) {
    this.#heap = readers.sort(compareReaders);
  }

  next(): boolean {
    if (this.#hasBegun) this.#advance();
    this.#hasBegun = true;
    const first = this.#heap[0];
    if (first === undefined) return false;
    this.key = first.block.keyAt(first.at);
    this.value = first.block.valueAt(first.at);
    return true;
  }

  #advance(): void {
    const heap = this.#heap;
    const moved = heap[0]?.advance() === true ? heap[0] : heap.pop();
    if (moved === undefined || heap.length === 0) return;
    let i = 0;
    for (let child = 1; child < heap.length; child = 2 * i + 1) {
      const right = heap[child + 1];
      if (right !== undefined && compareReaders(right, heap[child] as RunReader) < 0) child++;
      if (compareReaders(moved, heap[child] as RunReader) <= 0) break;
      heap[i] = heap[child] as RunReader;
      i = child;
    }
    heap[i] = moved;
  }
}
