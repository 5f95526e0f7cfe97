// The file in which a snapshot from another member is saved while it arrives. It leaves a reserve of disk space for the
// log, even if its size was not announced.

import { type FileHandle, open, unlink } from "node:fs/promises";
import { checkFreeSpace, type FreeBytesOf, freeBytesOf } from "../free-space.ts";

/**
 * What arrives is gathered up to this size. A write for each piece of the network (64 KiB) would wake another thread
 * ten thousand times for a store of 600 MB.
 */
const gatheredBytes = 1024 * 1024;
/** The free space on the disk is checked each time this many bytes were written. */
const lookEveryBytes = 16 * 1024 * 1024;
const what = "a snapshot from another member";

export class ReceivedFile {
  readonly path: string;
  readonly #folder: string;
  readonly #handle: FileHandle;
  readonly #freeOf: FreeBytesOf;
  readonly #gathered = new Uint8Array(gatheredBytes);
  #gatheredCount = 0;
  #bytes = 0;
  #uncheckedBytes = 0;

  private constructor(folder: string, path: string, handle: FileHandle, freeOf: FreeBytesOf) {
    this.path = path;
    this.#folder = folder;
    this.#handle = handle;
    this.#freeOf = freeOf;
  }

  /** Creates the file. Rejects when an announced file and the store built from it would not both fit on the disk. */
  static async create(
    folder: string,
    name: string,
    announcedBytes: number | undefined,
    freeOf: FreeBytesOf = freeBytesOf,
  ): Promise<ReceivedFile> {
    await checkFreeSpace(folder, { what, wantedBytes: 2 * (announcedBytes ?? 0) }, freeOf);
    const path = `${folder}/${name}`;
    return new ReceivedFile(folder, path, await open(path, "wx", 0o600), freeOf);
  }

  /** Appends bytes. Rejects with the system's error, and when only the reserve is left on the disk. */
  async write(bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length; ) {
      const part = bytes.subarray(at, at + gatheredBytes - this.#gatheredCount);
      this.#gathered.set(part, this.#gatheredCount);
      this.#gatheredCount += part.length;
      at += part.length;
      if (this.#gatheredCount === gatheredBytes) await this.#writeGathered();
    }
  }

  async #writeGathered(): Promise<void> {
    const count = this.#gatheredCount;
    await this.#handle.writeFile(this.#gathered.subarray(0, count));
    this.#gatheredCount = 0;
    this.#bytes += count;
    this.#uncheckedBytes += count;
    if (this.#uncheckedBytes < lookEveryBytes) return;
    this.#uncheckedBytes = 0;
    await checkFreeSpace(this.#folder, { what, wantedBytes: 0 }, this.#freeOf);
  }

  /** Closes the complete file. Rejects when the store that is built from it would not fit on the disk. */
  async finish(): Promise<void> {
    try {
      await this.#writeGathered();
    } finally {
      await this.#handle.close();
    }
    await checkFreeSpace(
      this.#folder,
      { what: `the store of ${what}`, wantedBytes: this.#bytes },
      this.#freeOf,
    );
  }

  async abort(): Promise<void> {
    await this.#handle.close();
    await this.remove();
  }

  remove(): Promise<void> {
    return unlink(this.path);
  }
}
