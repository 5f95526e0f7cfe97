// Writes log lines to their outputs. Logging never blocks the member: a regular file accepts a line immediately, and
// lines that a pipe or terminal does not accept are buffered. Once the buffer is full, further lines are dropped and
// counted.

import { constants, fstatSync, openSync, writeSync } from "node:fs";
import { Socket } from "node:net";
import type { Level } from "pino";

export interface LineInfo {
  readonly level: Level;
  /** The source location, as "directory/file.ts:line". */
  readonly caller: string;
}

export interface LogOutput {
  /** `line` ends with a line feed. */
  write(line: string, info: LineInfo): void;
}

/** Holds a few thousand lines, which is what a member logs while a reader stalls for some seconds. */
const waitingBytesMaxDefault = 1024 * 1024;
const retryMs = 50;
/** At exit, the process waits up to 1 s for a slow reader. */
const exitAttempts = 20;

export interface StreamOutputOptions {
  /** Called with the number of dropped lines when the output accepts lines again. */
  readonly onDropped: (lines: number) => void;
  readonly waitingBytesMax?: number;
}

export class StreamOutput implements LogOutput {
  readonly #descriptor: number;
  readonly #options: StreamOutputOptions;
  /** The unwritten lines. The first may be partly written. */
  readonly #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  #dropped = 0;
  #timer: NodeJS.Timeout | undefined;
  #flushesAtExit = false;

  constructor(descriptor: number, options: StreamOutputOptions) {
    this.#descriptor = descriptor;
    this.#options = options;
  }

  write(line: string): void {
    const bytes = Buffer.from(line);
    if (this.#waiting.length > 0 && this.#waitingBytes + bytes.length > this.#waitingBytesMax) {
      this.#dropped++;
      return;
    }
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
    if (this.#timer === undefined) this.#flush();
  }

  get #waitingBytesMax(): number {
    return this.#options.waitingBytesMax ?? waitingBytesMaxDefault;
  }

  #flush(): void {
    this.#timer = undefined;
    for (let next = this.#waiting[0]; next !== undefined; next = this.#waiting[0]) {
      const written = writtenOf(this.#descriptor, next);
      this.#waitingBytes -= written;
      if (written < next.length) {
        this.#waiting[0] = next.subarray(written);
        this.#timer = setTimeout(() => this.#flush(), retryMs).unref();
        this.#flushesAtExit ||= process.once("exit", () => this.#flushBlocking()) === process;
        return;
      }
      this.#waiting.shift();
    }
    const dropped = this.#dropped;
    this.#dropped = 0;
    if (dropped > 0) this.#options.onDropped(dropped);
  }

  /** Blocks briefly at exit, so that a slow reader also gets the last lines. */
  #flushBlocking(): void {
    const pause = new Int32Array(new SharedArrayBuffer(4));
    for (let left = exitAttempts; left > 0 && this.#waiting.length > 0; left--) {
      this.#flush();
      if (this.#waiting.length > 0) Atomics.wait(pause, 0, 0, retryMs);
    }
  }
}

/** Returns the number of bytes written. A line that a closed pipe or a full disk rejects is lost, and counts as written. */
function writtenOf(descriptor: number, bytes: Uint8Array): number {
  try {
    return writeSync(descriptor, bytes);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EAGAIN" ? 0 : bytes.length;
  }
}

/**
 * Returns a non-blocking descriptor for stdout or stderr. O_NONBLOCK belongs to the open file description, which the
 * process may share with the shell that started it, so a pipe or terminal is reopened. Sockets, and pipes of another
 * user, cannot be reopened; but service managers and container runtimes do not share those with other processes.
 */
export function nonBlocking(descriptor: 1 | 2): number {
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
