// A log file that is rotated when it is full. As in etcd, a rotated file has a timestamp between its name and its
// extension. Rotated files are compressed and removed in the background, one at a time.

import {
  closeSync,
  createReadStream,
  createWriteStream,
  existsSync,
  fstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  writeSync,
} from "node:fs";
import { basename, dirname, extname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import { describeSystemError } from "../lib/text/system-errors.ts";
import { poolQueue } from "../lib/thread-pool.ts";
import type { LogOutput } from "./log-output.ts";

export interface Rotation {
  readonly fileBytesMax: number;
  /** The maximum age of rotated files, in days. Zero means no limit. */
  readonly keepDays: number;
  /** The maximum number of rotated files. Zero means no limit. */
  readonly keepFiles: number;
  readonly usesLocalTime: boolean;
  readonly compresses: boolean;
}

const dayMs = 24 * 3_600_000;
const modeDefault = 0o600;
/** A new directory may be the data directory, which only its owner may read. */
const directoryMode = 0o700;
const gzipSuffix = ".gz";

export class RotatingFile implements LogOutput {
  readonly #path: string;
  readonly #rotation: Rotation;
  readonly #now: () => Date;
  #descriptor: number;
  #bytes: number;
  /** The running cleanup of rotated files, if any. */
  #cleanup: Promise<void> | undefined;
  #needsCleanup = false;

  /** Throws the system's error when the file cannot be opened. */
  constructor(path: string, rotation: Rotation, now = () => new Date()) {
    this.#path = path;
    this.#rotation = rotation;
    this.#now = now;
    this.#descriptor = openForAppending(path);
    this.#bytes = fstatSync(this.#descriptor).size;
    this.#startCleanup();
  }

  write(line: string): void {
    const bytes = Buffer.from(line);
    if (this.#bytes > 0 && this.#bytes + bytes.length > this.#rotation.fileBytesMax) {
      try {
        this.#rotate();
      } catch {
        // Keep writing to the open file, and retry after another `fileBytesMax` bytes.
        this.#bytes = 0;
      }
    }
    try {
      this.#bytes += writeSync(this.#descriptor, bytes);
    } catch {
      // The disk is full or has failed. The line is lost, and the member keeps running.
    }
  }

  /**
   * Returns the descriptor to which the caller appends `byteCount` bytes itself. The file is first rotated if they would
   * not fit, or created again if another program has moved or deleted it. Throws if either fails, so the file never
   * grows beyond its limit.
   */
  descriptorFor(byteCount: number): number {
    const named = statSync(this.#path, { throwIfNoEntry: false });
    if (named?.ino !== fstatSync(this.#descriptor).ino) this.#reopen(modeDefault);
    const size = named?.size ?? 0;
    if (size > 0 && size + byteCount > this.#rotation.fileBytesMax) this.#rotate();
    return this.#descriptor;
  }

  /** Resolves when old files are compressed and removed. */
  async cleanedUp(): Promise<void> {
    while (this.#cleanup !== undefined) await this.#cleanup;
  }

  #rotate(): void {
    const { prefix, extension } = partsOf(this.#path);
    const time = timeText(this.#now(), this.#rotation.usesLocalTime);
    const rotatedPath = join(dirname(this.#path), `${prefix}${time}${extension}`);
    // A second rotation within one millisecond would overwrite the first file, so it waits for the next write.
    if (existsSync(rotatedPath)) return;
    try {
      const { mode } = fstatSync(this.#descriptor);
      renameSync(this.#path, rotatedPath);
      this.#reopen(mode & 0o777);
      this.#bytes = 0;
    } catch (cause) {
      throw new Error(`cannot rotate the full file: ${describeSystemError(cause)}`, { cause });
    } finally {
      this.#startCleanup();
    }
  }

  #reopen(mode: number): void {
    const previous = this.#descriptor;
    this.#descriptor = openForAppending(this.#path, mode);
    closeSync(previous);
  }

  #startCleanup(): void {
    this.#needsCleanup = this.#cleanup !== undefined;
    if (this.#needsCleanup) return;
    this.#cleanup = this.#cleanUp()
      // A file that cannot be compressed or removed is tried again at the next rotation.
      .catch(() => {})
      .then(() => {
        this.#cleanup = undefined;
        if (this.#needsCleanup) this.#startCleanup();
      });
  }

  async #cleanUp(): Promise<void> {
    const { keepFiles, keepDays, compresses, usesLocalTime } = this.#rotation;
    const oldest = timeText(new Date(this.#now().getTime() - keepDays * dayMs), usesLocalTime);
    const dir = dirname(this.#path);
    for (const [at, { name, time }] of this.#oldFiles().entries()) {
      const path = join(dir, name);
      if ((keepFiles > 0 && at >= keepFiles) || (keepDays > 0 && time < oldest))
        rmSync(path, { force: true });
      else if (compresses && !name.endsWith(gzipSuffix)) await oneAtATime(() => compress(path));
    }
  }

  /** Lists the rotated log files, newest first. */
  #oldFiles(): readonly { readonly name: string; readonly time: string }[] {
    const { prefix, extension } = partsOf(this.#path);
    return readdirSync(dirname(this.#path))
      .flatMap((name) => {
        const plain = name.endsWith(gzipSuffix) ? name.slice(0, -gzipSuffix.length) : name;
        if (!plain.startsWith(prefix) || !plain.endsWith(extension)) return [];
        const time = plain.slice(prefix.length, plain.length - extension.length);
        return /^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}$/.test(time) ? [{ name, time }] : [];
      })
      .sort((a, b) => (a.time < b.time ? 1 : -1));
  }
}

/** Creates the file and its directories if they are missing, and returns a descriptor. Throws the system's error. */
export function openForAppending(path: string, mode = modeDefault): number {
  mkdirSync(dirname(path), { recursive: true, mode: directoryMode });
  return openSync(path, "a", mode);
}

function partsOf(path: string): { readonly prefix: string; readonly extension: string } {
  const extension = extname(path);
  return { prefix: `${basename(path, extension)}-`, extension };
}

/** Returns a timestamp that sorts as a string and is valid in a file name. */
function timeText(at: Date, isLocal: boolean): string {
  const shifted = isLocal ? new Date(at.getTime() - at.getTimezoneOffset() * 60_000) : at;
  return shifted.toISOString().slice(0, -1).replaceAll(":", "-");
}

/** All log files together have the threads of one pipeline (`poolShares.logCompression`). */
const oneAtATime = poolQueue(1);

/** Compresses a file, and overwrites the output of an interrupted compression. */
async function compress(path: string): Promise<void> {
  await pipeline(
    createReadStream(path),
    createGzip(),
    createWriteStream(`${path}${gzipSuffix}`, { mode: modeDefault }),
  );
  rmSync(path);
}
