// Logs the flushes that are made to the live store during a defragmentation, for replay into the copy. Each record has
// an 8-byte length and then the flush in the format of `arena.ts`, with checksum trailers filled in. The store worker
// appends to the file, and the copying thread reads it. Only this process uses the file, so it is never synced, and it
// is deleted when the copy is complete.

import type { Disk, DiskFile } from "../../disk.ts";
import { availableBytesAt } from "../errors.ts";

const lengthBytes = 8;

/** The disk space that a defragmentation must leave free for the WAL and the live store. */
export const reserveBytes = 64 * 1024 * 1024;

export class FlushRecorder {
  readonly #disk: Disk;
  #open: { readonly path: string; readonly file: DiskFile; bytes: number } | undefined;

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  /**
   * Appends a flush to the file at `path`, which the first call creates. Without a path, it closes the last file.
   * Returns the length of the file, or an error message; such an error does not affect the flush itself.
   */
  record(path: string | undefined, arena: Uint8Array | undefined = undefined): number | string | undefined {
    try {
      if (this.#open !== undefined && this.#open.path !== path) this.#close(this.#open.file);
      if (path === undefined || arena === undefined) return undefined;
      const available = availableBytesAt(path.slice(0, path.lastIndexOf("/")));
      if (available < reserveBytes + arena.byteLength) {
        return `the next ${arena.byteLength} bytes do not fit: ${available} bytes are free on the disk, and ${reserveBytes} must stay free`;
      }
      this.#open ??= { path, file: this.#disk.create(path), bytes: 0 };
      const length = new Uint8Array(lengthBytes);
      new DataView(length.buffer).setBigUint64(0, BigInt(arena.length));
      this.#disk.pwrite(this.#open.file, length, this.#open.bytes);
      this.#disk.pwrite(this.#open.file, arena, this.#open.bytes + lengthBytes);
      this.#open.bytes += lengthBytes + arena.length;
      return this.#open.bytes;
    } catch (error) {
      return error instanceof Error ? error.message : String(error);
    }
  }

  #close(file: DiskFile): void {
    this.#open = undefined;
    this.#disk.close(file);
  }
}

/** Reads the recorded flushes one by one. */
export class RecordedFlushes {
  readonly #disk: Disk;
  readonly #path: string;
  #position = 0;

  constructor(disk: Disk, path: string) {
    this.#disk = disk;
    this.#path = path;
  }

  /** The position of the next flush in the file. */
  get position(): number {
    return this.#position;
  }

  /** Reads the next recorded flush. The caller must check first that the file has another flush. */
  next(): Uint8Array {
    const file = this.#disk.open(this.#path, "readOnly");
    try {
      const length = this.#read(file, lengthBytes);
      const bytes = Number(new DataView(length.buffer, length.byteOffset).getBigUint64(0));
      return this.#read(file, bytes);
    } finally {
      this.#disk.close(file);
    }
  }

  #read(file: DiskFile, count: number): Uint8Array {
    const bytes = new Uint8Array(count);
    const got = this.#disk.pread(file, bytes, this.#position);
    if (got !== count) {
      throw new Error(`${this.#path}: read ${got} bytes at offset ${this.#position}, expected ${count}`);
    }
    this.#position += count;
    return bytes;
  }
}
