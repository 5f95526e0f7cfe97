// Moves the unsent part of a snapshot into a temporary file, so that a slow download no longer delays compactions. The
// file has no name, so it is gone when it is closed or the process ends.

import type { SnapshotFile, SpoolableFile } from "../../api/snapshot-port.ts";
import { mebibyte } from "../../lib/memory-limit.ts";
import { type FileHandle, open, unlink } from "../../lib/thread-pool.ts";
import { checkFreeSpace, diskReserveBytes } from "../free-space.ts";

const what = "the temporary file of a slow snapshot download";
/** The pieces between syncs, so that a WAL fsync on the same disk never waits behind much unsynced data. */
const piecesPerSync = 4;
const diskCheckIntervalMs = 1000;
let fileCount = 0;

export class SpooledFile implements SpoolableFile {
  readonly bytes: number;
  readonly #source: SnapshotFile;
  readonly #dir: string;
  #handle: FileHandle | undefined;
  #sentBytes = 0;
  /** The part of the temporary file that is still to be sent. */
  #start = 0;
  #end = 0;
  /** The piece that follows the temporary file, if writing it has failed. */
  #unwritten: Uint8Array | undefined;
  #buffer: Uint8Array | undefined;
  /** True while the receiver may be using the source's last piece. */
  #isPieceLent = false;
  #lastStep: Promise<unknown> = Promise.resolve();
  #diskCheck: NodeJS.Timeout | undefined;
  #closedBy: Error | undefined;

  constructor(source: SnapshotFile, dir: string) {
    this.bytes = source.bytes;
    this.#source = source;
    this.#dir = dir;
  }

  get digest(): Uint8Array {
    return this.#source.digest;
  }

  next(reusesBuffer = false): Promise<Uint8Array | undefined> {
    return this.#step(async () => {
      if (this.#handle !== undefined && this.#start < this.#end) {
        if (!reusesBuffer || this.#buffer === undefined) this.#buffer = new Uint8Array(mebibyte);
        const length = Math.min(mebibyte, this.#end - this.#start);
        const { bytesRead } = await this.#handle.read(this.#buffer, 0, length, this.#start);
        if (bytesRead === 0) throw new Error(`${what} ends at byte ${this.#start}, expected ${this.#end}`);
        this.#start += bytesRead;
        return this.#buffer.subarray(0, bytesRead);
      }
      const piece = this.#unwritten ?? (await this.#source.next(reusesBuffer));
      this.#unwritten = undefined;
      this.#isPieceLent = true;
      this.#sentBytes += piece?.length ?? 0;
      return piece;
    });
  }

  async spool(keptFreeBytes: number, onDiskFull: () => void): Promise<void> {
    const checkSpace = (bytes: number) =>
      checkFreeSpace(this.#dir, { what, wantedBytes: bytes + diskReserveBytes });
    const checkRest = () => checkSpace(keptFreeBytes + this.bytes - this.#sentBytes - this.#end);
    await checkRest();
    const handle = await this.#step(async () => {
      // After a crash between these two calls, the next start removes the file by its suffix.
      const path = `${this.#dir}/sent-${fileCount++}.snap.tmp`;
      this.#handle = await open(path, "w+", 0o600);
      await unlink(path);
      this.#diskCheck = setInterval(() => checkSpace(0).catch(onDiskFull), diskCheckIntervalMs).unref();
      return this.#handle;
    });
    for (let count = 1; await this.#step(() => this.#writePiece(handle)); count++) {
      if (count % piecesPerSync === 0) await Promise.all([handle.datasync(), checkRest()]);
    }
    this.#source.close();
  }

  close(reason = new Error("the snapshot was ended")): void {
    this.#closedBy ??= reason;
    this.#source.close();
    const closeFile = async (): Promise<void> => {
      clearInterval(this.#diskCheck);
      await this.#handle?.close();
    };
    // Nobody needs the file's content any more, so an error of its last writes does not matter.
    this.#lastStep.then(closeFile).catch(() => {});
  }

  /** Resolves with false at the end of the snapshot. */
  async #writePiece(handle: FileHandle): Promise<boolean> {
    const piece = await this.#source.next(!this.#isPieceLent);
    if (piece === undefined) return false;
    this.#isPieceLent = false;
    this.#unwritten = piece;
    await handle.writeFile(piece);
    this.#unwritten = undefined;
    this.#end += piece.length;
    return true;
  }

  /** Runs the steps of the receiver and of the copy one at a time. */
  #step<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#lastStep
      .then(() => (this.#closedBy === undefined ? work() : Promise.reject(this.#closedBy)))
      .catch((error: unknown) => Promise.reject(this.#closedBy ?? error));
    this.#lastStep = Promise.allSettled([result]);
    return result;
  }
}
