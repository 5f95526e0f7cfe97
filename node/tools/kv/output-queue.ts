// Writes to standard output without blocking the event loop, so that a command can close its stream while a pipe is
// full or a terminal is paused.

import { write } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { concatBytes, utf8 } from "../../lib/bytes.ts";
import { mebibyte } from "../../lib/memory-limit.ts";
import { plainText } from "../../lib/text/plain-text.ts";
import type { Terminal } from "../command.ts";

/** A slow reader can be this far behind before the queue is full. */
const queuedBytesMax = 16 * mebibyte;
/** The approximate memory of a queued chunk, apart from its bytes. */
const chunkOverheadBytes = 128;
const retryMs = 10;

const writeAsync = promisify(write);

export class OutputQueue {
  readonly #terminal: Terminal;
  readonly #ending = new AbortController();
  #chunks: Uint8Array[] = [];
  /** It includes the chunks that are being written. */
  #queuedBytes = 0;
  #writing: Promise<void> | undefined;
  #failure: Error | undefined;

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
  }

  /** It is aborted when the reader has gone or a write has failed. */
  get ended(): AbortSignal {
    return this.#ending.signal;
  }

  /** While this is true, the caller must push nothing more. */
  get isFull(): boolean {
    return this.#queuedBytes >= queuedBytesMax;
  }

  push(bytes: Uint8Array): void {
    if (this.ended.aborted) return;
    this.#chunks.push(bytes);
    this.#queuedBytes += bytes.length + chunkOverheadBytes;
    this.#writing ??= this.#writeQueued();
  }

  /** Resolves when the queue is empty, or the output has ended. */
  async drained(): Promise<void> {
    await this.#writing;
  }

  /** Waits for the queued output. Rejects if a write has failed for another reason than a closed pipe. */
  async finish(): Promise<void> {
    await this.drained();
    if (this.#failure !== undefined) throw this.#failure;
  }

  async #writeQueued(): Promise<void> {
    try {
      while (this.#chunks.length > 0 && !this.ended.aborted) {
        const [bytes, batchBytes] = [concatBytes(this.#chunks), this.#queuedBytes];
        this.#chunks = [];
        if (!(await this.#write(bytes))) this.#ending.abort();
        this.#queuedBytes -= batchBytes;
      }
    } catch (error) {
      this.#failure = error as Error;
      this.#ending.abort();
    }
    this.#writing = undefined;
  }

  /** Resolves with false if the reader has gone. Control characters are escaped on a terminal. */
  async #write(data: Uint8Array): Promise<boolean> {
    const { stdoutDescriptor, isTerminal } = this.#terminal;
    if (stdoutDescriptor === undefined) return this.#terminal.write(1, data);
    const bytes = isTerminal ? utf8(plainText(Buffer.from(data).toString())) : data;
    for (let written = 0; written < bytes.length;) {
      try {
        written += (await writeAsync(stdoutDescriptor, bytes.subarray(written))).bytesWritten;
      } catch (error) {
        const { code } = error as NodeJS.ErrnoException;
        if (code === "EAGAIN") await sleep(retryMs);
        else if (code === "EPIPE" || isTerminal) return false;
        else throw error;
      }
    }
    return true;
  }
}
