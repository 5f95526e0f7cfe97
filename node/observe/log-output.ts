// Writes log lines to their outputs. Logging never blocks the member: a regular file accepts a line immediately, and
// lines that a pipe or terminal does not accept are buffered. Once the buffer is full, further lines are dropped and
// counted.

import { constants, fstatSync, openSync, writeSync } from "node:fs";
import { Socket } from "node:net";
import type { Level } from "pino";
import { backoffMs } from "../lib/backoff.ts";

export interface LineInfo {
  readonly level: Level;
  /** The source location, as "directory/file.ts:line". */
  readonly caller: string;
}

export interface LogOutput {
  /** Writes one log line, which must end with a line feed. */
  write(line: string, info: LineInfo): void;
}

/** The default size of the log buffer. It holds a few thousand lines, enough for a reader that stalls for seconds. */
const bufferBytesMaxDefault = 1024 * 1024;
/** A pipe takes only 64 KiB at a time, so retries are fast while its reader makes progress, and slow down otherwise. */
const backoff = { firstMs: 1, maxMs: 50 };
/** The number of flush attempts at exit, which gives a slow reader up to 1 s. */
const exitFlushAttempts = 20;
const lineFeed = 0x0a;

export interface StreamOutputOptions {
  /** Called with the number of dropped lines when the output accepts lines again. */
  readonly onDropped?: (lines: number) => void;
  /** Called with the bytes that are lost because of a closed pipe or a full disk. */
  readonly onFailed?: (bytes: Uint8Array, error: unknown) => void;
  readonly bufferBytesMax?: number;
}

/**
 * The output whose last line is half written, by the pipe that it writes to. The log and the audit log may share a pipe,
 * also through two descriptors, so every writer completes that line before it writes its own.
 */
const midLineOutputs = new Map<string, StreamOutput>();

export class StreamOutput implements LogOutput {
  readonly #descriptor: number;
  readonly #pipe: string;
  readonly #options: StreamOutputOptions;
  /** The unwritten lines. The first may be partly written. */
  readonly #buffer: Uint8Array[] = [];
  #bufferBytes = 0;
  #dropped = 0;
  #timer: NodeJS.Timeout | undefined;
  #retryCount = 0;
  #flushesAtExit = false;

  constructor(descriptor: number, options: StreamOutputOptions) {
    this.#descriptor = descriptor;
    this.#pipe = pipeOf(descriptor);
    this.#options = options;
  }

  /** Tries to complete the half-written line on the pipe of `descriptor`. Returns true if no such line is left. */
  static completeLineOn(descriptor: number): boolean {
    const output = midLineOutputs.size === 0 ? undefined : midLineOutputs.get(pipeOf(descriptor));
    return output === undefined || output.#completeLine();
  }

  get bufferBytes(): number {
    return this.#bufferBytes;
  }

  write(line: string): void {
    if (!this.writeBytes(Buffer.from(line))) this.#dropped++;
  }

  /** Writes whole lines, and copies those that have to wait. Returns false if the buffer has no space for them. */
  writeBytes(lines: Uint8Array): boolean {
    if (this.#buffer.length > 0 && this.#bufferBytes + lines.length > this.#bufferBytesMax) return false;
    this.#buffer.push(lines);
    this.#bufferBytes += lines.length;
    if (this.#timer === undefined) this.flush();
    const waiting = this.#buffer.at(-1);
    if (waiting?.buffer === lines.buffer) this.#buffer[this.#buffer.length - 1] = Buffer.from(waiting);
    return true;
  }

  /** Writes as much as the output takes without blocking, and retries later with the rest. */
  flush(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    for (let next = this.#buffer[0]; next !== undefined; next = this.#buffer[0]) {
      const other = midLineOutputs.get(this.#pipe);
      const isFree = other === undefined || other === this || other.#completeLine();
      if (isFree && this.#writeFirst(next.length)) continue;
      this.#timer = setTimeout(() => this.flush(), backoffMs(++this.#retryCount, backoff)).unref();
      this.#flushesAtExit ||= process.once("exit", () => this.#flushBlocking()) === process;
      return;
    }
    const dropped = this.#dropped;
    this.#dropped = 0;
    if (dropped > 0) this.#options.onDropped?.(dropped);
  }

  /** Removes and returns the unwritten lines. The rest of a half-written line stays, so that others can still complete it. */
  discard(): readonly Uint8Array[] {
    const discarded = this.#buffer.splice(0);
    const [first] = discarded;
    this.#bufferBytes = 0;
    if (first === undefined || midLineOutputs.get(this.#pipe) !== this) return discarded;
    this.#bufferBytes = first.indexOf(lineFeed) + 1;
    this.#buffer.push(first.subarray(0, this.#bufferBytes));
    return discarded;
  }

  get #bufferBytesMax(): number {
    return this.#options.bufferBytesMax ?? bufferBytesMaxDefault;
  }

  #completeLine(): boolean {
    return this.#writeFirst((this.#buffer[0] as Uint8Array).indexOf(lineFeed) + 1);
  }

  /** Writes the first `length` buffered bytes, which end a line. Returns true if they were all written, or are lost. */
  #writeFirst(length: number): boolean {
    const first = this.#buffer[0] as Uint8Array;
    let failure: unknown;
    let written = length;
    try {
      written = writeSync(this.#descriptor, first, 0, length);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "EAGAIN") return false;
      failure = error;
    }
    if (written === 0) return false;
    this.#retryCount = 0;
    this.#bufferBytes -= written;
    if (written === first.length) this.#buffer.shift();
    else this.#buffer[0] = first.subarray(written);
    if (first[written - 1] === lineFeed) midLineOutputs.delete(this.#pipe);
    else midLineOutputs.set(this.#pipe, this);
    if (failure !== undefined) this.#options.onFailed?.(first.subarray(0, length), failure);
    return written === length;
  }

  /** Blocks briefly at exit, so that a slow reader also gets the last lines. */
  #flushBlocking(): void {
    const pause = new Int32Array(new SharedArrayBuffer(4));
    for (let left = exitFlushAttempts; left > 0 && this.#buffer.length > 0; left--) {
      this.flush();
      if (this.#buffer.length > 0) Atomics.wait(pause, 0, 0, backoff.maxMs);
    }
  }
}

/** Returns a name that is the same for all descriptors of one pipe, socket, terminal or file. */
function pipeOf(descriptor: number): string {
  const { dev, ino } = fstatSync(descriptor);
  return `${dev}:${ino}`;
}

/** Returns true if a write to the result of `nonBlocking` can still block: for a file, or another user's terminal. */
export function mayBlock(descriptor: 1 | 2): boolean {
  const stat = fstatSync(descriptor);
  return stat.isFile() || (stat.isCharacterDevice() && nonBlocking(descriptor) === descriptor);
}

const nonBlockingDescriptors = new Map<number, number>();

/**
 * Returns a non-blocking descriptor for stdout or stderr. O_NONBLOCK belongs to the open file description, which the
 * process may share with the shell that started it, so a pipe or terminal is reopened. Sockets, and pipes of another
 * user, cannot be reopened; but service managers and container runtimes do not share those with other processes.
 */
export function nonBlocking(descriptor: 1 | 2): number {
  return nonBlockingDescriptors.getOrInsertComputed(descriptor, () => openNonBlocking(descriptor));
}

function openNonBlocking(descriptor: 1 | 2): number {
  const stat = fstatSync(descriptor);
  if (stat.isFile()) return descriptor;
  try {
    return openSync(`/proc/self/fd/${descriptor}`, constants.O_WRONLY | constants.O_NONBLOCK);
  } catch {
    // Wrapping the descriptor in a Socket makes it non-blocking; nothing is written through the wrapper.
    if (!stat.isCharacterDevice()) new Socket({ fd: descriptor, readable: false }).unref();
    return descriptor;
  }
}
