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
  /** Writes one log line, which must end with a line feed. */
  write(line: string, info: LineInfo): void;
}

/** The default size of the log buffer. It holds a few thousand lines, enough for a reader that stalls for seconds. */
const bufferBytesMaxDefault = 1024 * 1024;
const retryMs = 50;
/** The number of flush attempts at exit, which gives a slow reader up to 1 s. */
const exitFlushAttempts = 20;

export interface StreamOutputOptions {
  /** Called with the number of dropped lines when the output accepts lines again. */
  readonly onDropped: (lines: number) => void;
  readonly bufferBytesMax?: number;
}

export class StreamOutput implements LogOutput {
  readonly #descriptor: number;
  readonly #options: StreamOutputOptions;
  /** The unwritten lines. The first may be partly written. */
  readonly #buffer: Uint8Array[] = [];
  #bufferBytes = 0;
  #dropped = 0;
  #timer: NodeJS.Timeout | undefined;
  #flushesAtExit = false;

  constructor(descriptor: number, options: StreamOutputOptions) {
    this.#descriptor = descriptor;
    this.#options = options;
  }

  write(line: string): void {
    const bytes = Buffer.from(line);
    if (this.#buffer.length > 0 && this.#bufferBytes + bytes.length > this.#bufferBytesMax) {
      this.#dropped++;
      return;
    }
    this.#buffer.push(bytes);
    this.#bufferBytes += bytes.length;
    if (this.#timer === undefined) this.#flush();
  }

  get #bufferBytesMax(): number {
    return this.#options.bufferBytesMax ?? bufferBytesMaxDefault;
  }

  #flush(): void {
    this.#timer = undefined;
    for (let next = this.#buffer[0]; next !== undefined; next = this.#buffer[0]) {
      const written = tryWrite(this.#descriptor, next);
      this.#bufferBytes -= written;
      if (written < next.length) {
        this.#buffer[0] = next.subarray(written);
        this.#timer = setTimeout(() => this.#flush(), retryMs).unref();
        this.#flushesAtExit ||= process.once("exit", () => this.#flushBlocking()) === process;
        return;
      }
      this.#buffer.shift();
    }
    const dropped = this.#dropped;
    this.#dropped = 0;
    if (dropped > 0) this.#options.onDropped(dropped);
  }

  /** Blocks briefly at exit, so that a slow reader also gets the last lines. */
  #flushBlocking(): void {
    const pause = new Int32Array(new SharedArrayBuffer(4));
    for (let left = exitFlushAttempts; left > 0 && this.#buffer.length > 0; left--) {
      this.#flush();
      if (this.#buffer.length > 0) Atomics.wait(pause, 0, 0, retryMs);
    }
  }
}

/** Writes without blocking, and returns the byte count. On a closed pipe or full disk, the bytes count as written. */
function tryWrite(descriptor: number, bytes: Uint8Array): number {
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
