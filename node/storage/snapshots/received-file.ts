// The file in which a snapshot from another member is saved while it arrives. It leaves a reserve of disk space for the
// WAL, even if its size was not announced.

import { type FileHandle, open, unlink } from "node:fs/promises";
import { checkFreeSpace, type FreeBytesOf, freeBytesOf } from "../free-space.ts";

/**
 * Incoming bytes are buffered up to this size. A write for each network chunk (64 KiB) would wake another thread 10,000
 * times for a store of 600 MB.
 */
const bufferBytes = 1024 * 1024;
/** The free space on the disk is checked each time this many bytes were written. */
const checkEveryBytes = 16 * 1024 * 1024;
const what = "a snapshot from another member";

export class ReceivedFile {
  readonly path: string;
  readonly #dir: string;
  readonly #handle: FileHandle;
  readonly #freeOf: FreeBytesOf;
  readonly #buffer = new Uint8Array(bufferBytes);
  #bufferedBytes = 0;
  #bytes = 0;
  #uncheckedBytes = 0;

  private constructor(dir: string, path: string, handle: FileHandle, freeOf: FreeBytesOf) {
    this.path = path;
    this.#dir = dir;
    this.#handle = handle;
    this.#freeOf = freeOf;
  }

  /** Creates the file. Rejects when an announced file and the store built from it would not both fit on the disk. */
  static async create(
    dir: string,
    name: string,
    announcedBytes: number | undefined,
    freeOf: FreeBytesOf = freeBytesOf,
  ): Promise<ReceivedFile> {
    await checkFreeSpace(dir, { what, wantedBytes: 2 * (announcedBytes ?? 0) }, freeOf);
    const path = `${dir}/${name}`;
    return new ReceivedFile(dir, path, await open(path, "wx", 0o600), freeOf);
  }

  /** Appends bytes. Rejects with the system's error, and when only the reserve is left on the disk. */
  async write(bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length; ) {
      const part = bytes.subarray(at, at + bufferBytes - this.#bufferedBytes);
      this.#buffer.set(part, this.#bufferedBytes);
      this.#bufferedBytes += part.length;
      at += part.length;
      if (this.#bufferedBytes === bufferBytes) await this.#writeBuffer();
    }
  }

  async #writeBuffer(): Promise<void> {
    const count = this.#bufferedBytes;
    await this.#handle.writeFile(this.#buffer.subarray(0, count));
    this.#bufferedBytes = 0;
    this.#bytes += count;
    this.#uncheckedBytes += count;
    if (this.#uncheckedBytes < checkEveryBytes) return;
    this.#uncheckedBytes = 0;
    await checkFreeSpace(this.#dir, { what, wantedBytes: 0 }, this.#freeOf);
  }

  /** Closes the complete file. Rejects when the store that is built from it would not fit on the disk. */
  async finish(): Promise<void> {
    try {
      await this.#writeBuffer();
    } finally {
      await this.#handle.close();
    }
    await checkFreeSpace(this.#dir, { what: `the store of ${what}`, wantedBytes: this.#bytes }, this.#freeOf);
  }

  async abort(): Promise<void> {
    await this.#handle.close();
    await this.remove();
  }

  remove(): Promise<void> {
    return unlink(this.path);
  }
}
