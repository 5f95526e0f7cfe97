// Writes audit lines to a file through a thread of their own, because any call on a file may hang with its disk. The
// thread takes nothing from libuv's pool. The queue is a ring of shared memory, so a batch is copied only once.

import { once } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { MessageChannel, type MessagePort, receiveMessageOnPort, type Worker } from "node:worker_threads";
import { must } from "../../lib/assert.ts";
import { startWorker } from "../../lib/sibling-module.ts";
import { systemFunction } from "../../lib/system-library.ts";
import type { Destination, DestinationOptions } from "./destination.ts";
import type { FileFailure, FileTarget, WriteResult } from "./line-file.ts";

export interface FileWorkerData {
  readonly target: FileTarget;
  readonly ring: Uint8Array;
  /** Receives a Batch, and sends a WriteResult for each, in order. */
  readonly port: MessagePort;
}

/** The position of whole lines in the ring. */
export interface Batch {
  readonly start: number;
  readonly end: number;
}

/** Each batch wakes two threads, which costs as much CPU as encoding several hundred lines. */
const batchBytesMax = 768 * 1024;
/** The ring holds several batches, so that it takes new lines while the thread writes, and wastes little at its end. */
const ringBatchesMin = 8;

export class FileDestination implements Destination {
  readonly batchBytes: number;
  queuedBytes = 0;
  readonly #onLost: DestinationOptions["onLost"];
  readonly #ring: Uint8Array;
  readonly #port: MessagePort;
  readonly #worker: Worker;
  /** The batches that the thread has not finished, oldest first. */
  readonly #batches: Batch[] = [];
  /** False while the thread starts, or hangs in its first attempt to open the file. */
  #hasOpened = false;
  /** The reason why nothing is written any more. */
  #closeReason: string | undefined;

  constructor(target: FileTarget, { queueBytesMax, onLost }: DestinationOptions) {
    const { port1, port2 } = new MessageChannel();
    this.batchBytes = Math.min(batchBytesMax, Math.floor(queueBytesMax / ringBatchesMin));
    this.#onLost = onLost;
    this.#ring = new Uint8Array(new SharedArrayBuffer(queueBytesMax));
    this.#port = port1;
    const data: FileWorkerData = { target, ring: this.#ring, port: port2 };
    this.#worker = startWorker(import.meta.url, "audit-file", data, [port2]);
    this.#worker.on("error", (error) => this.close(`the writing thread failed: ${String(error)}`));
    this.#worker.once("message", () => {
      this.#hasOpened = true;
    });
    this.#port.on("message", (result: WriteResult) => this.#onWritten(result));
  }

  /** Resolves with the reason why the file cannot be opened. Resolves with undefined if it is open, or after `timeoutMs`. */
  async opened(timeoutMs: number): Promise<FileFailure | undefined> {
    const timeout = delay(timeoutMs, [undefined], { ref: false });
    const [failure] = await Promise.race([once(this.#worker, "message"), timeout]);
    return failure;
  }

  write(lines: Uint8Array): boolean {
    if (this.#closeReason !== undefined) {
      this.#onLost(lines, this.#closeReason);
      return true;
    }
    const start = this.#freeStart(lines.length);
    if (start === undefined) return false;
    const batch: Batch = { start, end: start + lines.length };
    this.#ring.set(lines, start);
    this.#batches.push(batch);
    this.queuedBytes += lines.length;
    this.#port.postMessage(batch);
    return true;
  }

  poll(): void {
    for (
      let next = receiveMessageOnPort(this.#port);
      next !== undefined;
      next = receiveMessageOnPort(this.#port)
    )
      this.#onWritten(next.message);
  }

  close(reason: string): void {
    if (this.#closeReason !== undefined) return;
    this.poll();
    this.#closeReason = reason;
    this.#port.close();
    this.#worker.unref();
    void this.#worker.terminate();
    if (this.#batches.length > 0 || !this.#hasOpened) process.once("exit", (code) => this.#exitIfHung(code));
    for (const { start, end } of this.#batches.splice(0))
      this.#onLost(this.#ring.subarray(start, end), reason);
    this.queuedBytes = 0;
  }

  /** Node joins its threads at exit, and would wait forever for one that hangs in a system call. */
  #exitIfHung(exitCode: number): void {
    const hasExited = this.#worker.threadId === -1;
    if (!hasExited) systemFunction("void _exit(int)")?.(exitCode);
  }

  /** Returns where `length` bytes are free. An empty ring starts over, so that most of it is never touched. */
  #freeStart(length: number): number | undefined {
    const [oldest, newest] = [this.#batches[0], this.#batches.at(-1)];
    if (oldest === undefined || newest === undefined) return 0;
    const hasWrapped = newest.start < oldest.start;
    if (newest.end + length <= (hasWrapped ? oldest.start : this.#ring.length)) return newest.end;
    return !hasWrapped && length <= oldest.start ? 0 : undefined;
  }

  #onWritten({ writtenBytes, failure }: WriteResult): void {
    if (this.#closeReason !== undefined) return;
    const { start, end } = must(this.#batches.shift(), "every result belongs to a batch");
    this.queuedBytes -= end - start;
    if (failure !== undefined) this.#onLost(this.#ring.subarray(start + writtenBytes, end), failure.text);
  }
}
