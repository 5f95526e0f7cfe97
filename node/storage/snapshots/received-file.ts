// The file in which a snapshot from another member is saved while it arrives. Writing fails before it uses up the disk
// space reserved for the WAL, even if the sender did not declare the snapshot's size.

import { type FileHandle, open, unlink } from "../../lib/thread-pool.ts";
import { checkFreeSpace, freeDiskBytes, type GetFreeBytes } from "../free-space.ts";

/**
 * Incoming bytes are buffered up to this size. A write for each network chunk (64 KiB) would wake another thread 10,000
 * times for a store of 600 MB.
 */
const bufferBytes = 1024 * 1024;
/** The free space on the disk is checked each time this many bytes were written. */
const spaceCheckIntervalBytes = 16 * 1024 * 1024;
const what = "a snapshot from another member";

export class ReceivedFile {
  readonly path: string;
  readonly #dir: string;
  readonly #handle: FileHandle;
  readonly #freeSpace: GetFreeBytes;
  readonly #buffer = new Uint8Array(bufferBytes);
  #bufferedBytes = 0;
  #bytes = 0;
  #uncheckedBytes = 0;

  private constructor(dir: string, path: string, handle: FileHandle, getFreeBytes: GetFreeBytes) {
    this.path = path;
    this.#dir = dir;
    this.#handle = handle;
    this.#freeSpace = getFreeBytes;
  }

  /** Creates the file. Rejects if the disk cannot hold a snapshot of the declared size plus the store built from it. */
  static async create(
    dir: string,
    name: string,
    announcedBytes: number | undefined,
    getFreeBytes: GetFreeBytes = freeDiskBytes,
  ): Promise<ReceivedFile> {
    await checkFreeSpace(dir, { what, wantedBytes: 2 * (announcedBytes ?? 0) }, getFreeBytes);
    const path = `${dir}/${name}`;
    return new ReceivedFile(dir, path, await open(path, "wx", 0o600), getFreeBytes);
  }

  /** Appends bytes. Rejects on a system error, and when free disk space drops below the reserve for the WAL. */
  async write(bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length;) {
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
    if (this.#uncheckedBytes < spaceCheckIntervalBytes) return;
    this.#uncheckedBytes = 0;
    await checkFreeSpace(this.#dir, { what, wantedBytes: 0 }, this.#freeSpace);
  }

  /** Closes the complete file. Rejects when the store that is built from it would not fit on the disk. */
  async finish(): Promise<void> {
    try {
      await this.#writeBuffer();
    } finally {
      await this.#handle.close();
    }
    await checkFreeSpace(
      this.#dir,
      { what: `the store of ${what}`, wantedBytes: this.#bytes },
      this.#freeSpace,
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
