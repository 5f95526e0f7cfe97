// A private temporary file without a name, so it is gone when it is closed or the process ends. It never fills its file
// system, which may also hold etcd's WAL.

import { readSync } from "node:fs";
import { type FileHandle, statfs } from "node:fs/promises";
import { ensurePrivateDir } from "../../lib/files/private-files.ts";
import { openUnnamedFile } from "../../lib/files/scratch.ts";
import { mebibyte } from "../../lib/memory-limit.ts";

/** This leaves space for two more of etcd's 64 MB WAL segments, and for the growth of its database. */
const reserveBytesMax = 256 * mebibyte;
/** A small volume keeps only this share free, so that it can still be used. */
const reserveShareMax = 1 / 4;
/** The bytes between syncs. Dirty pages count against a cgroup's memory limit, and delay etcd's fsync on the same disk. */
const syncIntervalBytes = 8 * mebibyte;

export interface ScratchFile {
  /** Rejects with the code ENOSPC unless `bytes` and the reserve are free. */
  checkSpace(bytes: number): Promise<void>;
  append(bytes: Uint8Array): Promise<void>;
  /** Yields the file from its start. The receiver may keep the chunks. */
  read(): AsyncGenerator<Uint8Array>;
  readAt(target: Uint8Array, position: number): number;
  /** Returns at once, even if a write hangs. It may be called more than once. */
  close(): void;
}

/** Creates `dir` if it is missing. Rejects with the file system's error. */
export async function createScratchFile(dir: string): Promise<ScratchFile> {
  ensurePrivateDir(dir);
  return new UnlinkedFile(await openUnnamedFile(dir), dir);
}

/** Rejects with the code ENOSPC unless `bytes` and a reserve for etcd are free on the file system of `dir`. */
export async function checkSpaceIn(dir: string, bytes: number): Promise<void> {
  const { blocks, bavail, bsize } = await statfs(dir);
  const freeBytes = bavail * bsize;
  const reserveBytes = Math.min(reserveBytesMax, Math.floor(blocks * bsize * reserveShareMax));
  // Some network and FUSE file systems report no size at all.
  if (blocks === 0 || freeBytes >= bytes + reserveBytes) return;
  const text = `${bytes} more bytes and a reserve of ${reserveBytes} are needed, but only ${freeBytes} are free`;
  throw Object.assign(new Error(text), { code: "ENOSPC", syscall: "statfs" });
}

class UnlinkedFile implements ScratchFile {
  readonly #handle: FileHandle;
  readonly #dir: string;
  #sizeBytes = 0;
  #unsyncedBytes = 0;
  #lastSync: Promise<void> = Promise.resolve();

  constructor(handle: FileHandle, dir: string) {
    this.#handle = handle;
    this.#dir = dir;
  }

  checkSpace(bytes: number): Promise<void> {
    return checkSpaceIn(this.#dir, bytes);
  }

  async append(bytes: Uint8Array): Promise<void> {
    await this.#handle.writeFile(bytes);
    this.#sizeBytes += bytes.length;
    this.#unsyncedBytes += bytes.length;
    if (this.#unsyncedBytes < syncIntervalBytes) return;
    // One sync runs beside the next writes, so at most two intervals are dirty.
    await this.#lastSync;
    this.#unsyncedBytes = 0;
    this.#lastSync = this.#handle.datasync();
    // The next sync or `read` reports the error.
    this.#lastSync.catch(() => {});
  }

  async *read(): AsyncGenerator<Uint8Array> {
    await this.#lastSync;
    for (let position = 0; position < this.#sizeBytes;) {
      const chunk = Buffer.allocUnsafeSlow(Math.min(mebibyte, this.#sizeBytes - position));
      const { bytesRead } = await this.#handle.read(chunk, 0, chunk.length, position);
      if (bytesRead === 0)
        throw new Error(
          `a temporary file in ${this.#dir} ends at byte ${position}, expected ${this.#sizeBytes}`,
        );
      position += bytesRead;
      yield chunk.subarray(0, bytesRead);
    }
  }

  readAt(target: Uint8Array, position: number): number {
    return readSync(this.#handle.fd, target, 0, target.length, position);
  }

  close(): void {
    // Nobody needs the file's content any more, so an error of its last writes does not matter.
    this.#handle.close().catch(() => {});
  }
}
