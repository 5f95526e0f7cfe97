// Writes log lines to their outputs. Writing one never stops the member: a regular file takes it at once, and what a
// pipe or terminal does not take waits in a buffer. Once that is full, further lines are dropped and counted.

import { constants, fstatSync, openSync, writeSync } from "node:fs";
import { Socket } from "node:net";
import type { Level } from "pino";

export interface AboutLine {
  readonly level: Level;
  /** The place in the sources, as "folder/file.ts:line". */
  readonly caller: string;
}

export interface LogOutput {
  /** `line` ends with a line feed. */
  write(line: string, about: AboutLine): void;
}

/** Room for some thousand lines, which is what a member says in the seconds in which a reader hangs. */
const waitingBytesMaxDefault = 1024 * 1024;
const retryMs = 50;
/** The end of the process waits a second for a reader. */
const exitAttempts = 20;

export interface StreamOutputOptions {
  /** Called when lines are taken again, with the number of those that were dropped. */
  readonly onDropped: (lines: number) => void;
  readonly waitingBytesMax?: number;
}

export class StreamOutput implements LogOutput {
  readonly #descriptor: number;
  readonly #options: StreamOutputOptions;
  /** The rest of a line, and whole lines. */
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
        this.#flushesAtExit ||= process.once("exit", () => this.#flushForGood()) === process;
        return;
      }
      this.#waiting.shift();
    }
    const dropped = this.#dropped;
    this.#dropped = 0;
    if (dropped > 0) this.#options.onDropped(dropped);
  }

  /** A reader that is only slow gets the last lines, too. */
  #flushForGood(): void {
    const pause = new Int32Array(new SharedArrayBuffer(4));
    for (let left = exitAttempts; left > 0 && this.#waiting.length > 0; left--) {
      this.#flush();
      if (this.#waiting.length > 0) Atomics.wait(pause, 0, 0, retryMs);
    }
  }
}

/** Returns how many bytes were taken. A line that a closed pipe or a full disk does not take is lost: it counts as taken. */
function writtenOf(descriptor: number, bytes: Uint8Array): number {
  try {
    return writeSync(descriptor, bytes);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EAGAIN" ? 0 : bytes.length;
  }
}

/**
 * Returns a descriptor for standard output or error that does not wait for a reader. Whether one waits belongs to the
 * open file, which the process may share with the shell that started it. So it opens a pipe or terminal anew. Sockets,
 * and pipes of another user, cannot be opened again; they are what service managers and containers give to a process
 * alone.
 */
export function withoutWaiting(descriptor: 1 | 2): number {
  const stat = fstatSync(descriptor);
  if (stat.isFile()) return descriptor;
  try {
    return openSync(`/proc/self/fd/${descriptor}`, constants.O_WRONLY | constants.O_NONBLOCK);
  } catch {
    // Node makes a descriptor answer at once when it wraps it; nothing is written through the wrapper.
    if (!stat.isCharacterDevice()) new Socket({ fd: descriptor, readable: false }).unref();
    return descriptor;
  }
}
