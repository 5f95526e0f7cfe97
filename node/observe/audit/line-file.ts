// Appends whole lines to a rotated file, a named pipe, a device or an inherited descriptor. Its calls block, so only the
// audit log's own thread may use it. A failure loses the rest of one batch, and the next batch tries again.

import {
  closeSync,
  existsSync,
  fstatSync,
  ftruncateSync,
  openSync,
  readSync,
  realpathSync,
  statSync,
  writeSync,
} from "node:fs";
import { describeSystemError } from "../../lib/text/system-errors.ts";
import { openForAppending, RotatingFile, type Rotation } from "../rotating-file.ts";
import { SpecialFile } from "./special-file.ts";

export type FileTarget =
  { readonly path: string; readonly rotation: Rotation } | { readonly descriptor: number };

export interface FileFailure {
  /** The system's error code, such as ENOSPC. */
  readonly code: string | undefined;
  readonly text: string;
}

export interface WriteResult {
  /** The length of the lines that were written completely. */
  readonly writtenBytes: number;
  /** Undefined if all bytes were written. */
  readonly failure: FileFailure | undefined;
}

const lineFeed = 0x0a;
const fullPipeRetryMs = 2;
const pause = new Int32Array(new SharedArrayBuffer(4));

export class LineFile {
  readonly #target: FileTarget;
  #opened: RotatingFile | SpecialFile | number | undefined;
  /** True if the output ends with an incomplete line, which the next line must not continue. */
  #isMidLine = false;
  /** The progress of the current write. */
  #writtenBytes = 0;

  constructor(target: FileTarget) {
    this.#target = target;
  }

  /** Returns undefined if the file is open. */
  open(): FileFailure | undefined {
    try {
      this.#opened ??= this.#open();
      if (this.#opened instanceof SpecialFile) this.#opened.descriptor();
      return undefined;
    } catch (error) {
      return failureOf(error);
    }
  }

  write(lines: Uint8Array): WriteResult {
    let descriptor: number | undefined;
    this.#writtenBytes = 0;
    try {
      descriptor = this.#descriptorFor(lines.length);
      if (this.#isMidLine) this.#writeFully(descriptor, Uint8Array.of(lineFeed));
      this.#isMidLine = false;
      this.#writeFully(descriptor, lines);
      return { writtenBytes: lines.length, failure: undefined };
    } catch (error) {
      const written = lines.subarray(0, this.#writtenBytes);
      const partialBytes = written.length - (written.lastIndexOf(lineFeed) + 1);
      if (descriptor !== undefined && partialBytes > 0)
        this.#isMidLine = !this.#truncate(descriptor, partialBytes);
      return { writtenBytes: written.length - partialBytes, failure: failureOf(error) };
    }
  }

  #descriptorFor(byteCount: number): number {
    this.#opened ??= this.#open();
    if (this.#opened instanceof RotatingFile) return this.#opened.descriptorFor(byteCount);
    return this.#opened instanceof SpecialFile ? this.#opened.descriptor() : this.#opened;
  }

  #open(): RotatingFile | SpecialFile | number {
    if ("descriptor" in this.#target) return this.#target.descriptor;
    const { path, rotation } = this.#target;
    // If the path is a symbolic link without a target, this creates the target, so that the link can be resolved.
    if (!existsSync(path)) closeSync(openForAppending(path));
    const stat = statSync(path);
    if (!stat.isFile()) return new SpecialFile(path);
    this.#isMidLine = stat.size > 0 && byteAt(path, stat.size - 1) !== lineFeed;
    // A rotation must rename the file, and not a symbolic link to it.
    return new RotatingFile(realpathSync(path), rotation);
  }

  #writeFully(descriptor: number, bytes: Uint8Array): void {
    for (this.#writtenBytes = 0; this.#writtenBytes < bytes.length;) {
      try {
        this.#writtenBytes += writeSync(descriptor, bytes, this.#writtenBytes);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "EAGAIN") throw error;
        Atomics.wait(pause, 0, 0, fullPipeRetryMs);
      }
    }
  }

  /** Removes the incomplete line that a full disk has left at the end of our own file. Returns false if it cannot. */
  #truncate(descriptor: number, byteCount: number): boolean {
    if (!(this.#opened instanceof RotatingFile)) return false;
    try {
      ftruncateSync(descriptor, fstatSync(descriptor).size - byteCount);
      return true;
    } catch {
      return false;
    }
  }
}

function byteAt(path: string, position: number): number | undefined {
  const descriptor = openSync(path, "r");
  try {
    const bytes = new Uint8Array(1);
    readSync(descriptor, bytes, 0, 1, position);
    return bytes[0];
  } finally {
    closeSync(descriptor);
  }
}

function failureOf(error: unknown): FileFailure {
  return { code: (error as NodeJS.ErrnoException).code, text: describeSystemError(error) };
}
