// The LogStore that the replica uses. It encodes entries directly into memory that it shares with the WAL worker, and
// runs completions when the worker reports a finished sync. Only a member without peers writes small appends on the
// main thread, if the worker sleeps and the disk is fast. A member with peers must keep responding during a disk stall.
//
// The amount of data that waits for the worker is limited. Commands that do not fit into the ring wait here, in order,
// and Raft bounds the uncommitted entries. If `queueBytesMax` is still exceeded, the disk is not accepting writes, and
// the member exits with IO_ERROR instead of using ever more memory.

import { Worker } from "node:worker_threads";
import type { LogAppend, LogSnapshot, LogStore } from "../../core/replica/log-store.ts";
import { assert } from "../../lib/assert.ts";
import { emptyBytes } from "../../lib/bytes.ts";
import { failpoints } from "../../lib/failpoints.ts";
import { FatalError } from "../../lib/fatal.ts";
import { smallYoungGeneration } from "../../lib/memory/garbage.ts";
import { siblingModule } from "../../lib/sibling-module.ts";
import type { Entry, HardState } from "../../wire/raft.ts";
import { raftCodecs, type SizedCodec } from "../../wire/raft-codec.ts";
import { writeEntryHead } from "../../wire/raft-write.ts";
import { type Disk, nodeDisk, withoutSyncs } from "../disk.ts";
import { BatchStats, type WrittenBatch } from "./batch-stats.ts";
import type { LargeCommand, LogResponse, LogWorkerData } from "./log-loop.ts";
import { commandKinds, createQueueMemory, QueueSender } from "./log-queue.ts";
import { walDirectory } from "./open-log.ts";
import { defaultSegmentBytes } from "./segments.ts";
import { SmallAppends } from "./small-appends.ts";
import type { SnapTimes } from "./snap-file.ts";
import type { WalPosition } from "./wal.ts";

/** Receives the sizes and times of each batch that the worker has written. */
export interface LogMetrics {
  /** `snapTimes` is undefined when no `.snap` file was written. */
  onWrite(batch: WrittenBatch & { readonly snapTimes?: SnapTimes | undefined }): void;
}

export interface WorkerLogOptions {
  readonly memberDir: string;
  /** The WAL directory, if it is not `member/wal`. */
  readonly walDir?: string | undefined;
  /** The position that `createLog` or `openLog` has returned. */
  readonly position: WalPosition;
  readonly segmentBytes?: number;
  /** False for `--unsafe-no-fsync`: completions then run although a power cut could still lose the data. */
  readonly syncs?: boolean;
  /** Called once when the WAL has failed. No completion runs after that. */
  readonly onFatal: (error: FatalError) => void;
  readonly metrics?: LogMetrics;
  readonly ringBytes?: number;
  readonly queueBytesMax?: number;
  /** The module that runs the WAL loop. Tests substitute a module with a faulty disk. */
  readonly worker?: URL;
  /** Reports whether this member is the only member of its cluster. The default is that it has peers. */
  readonly isAlone?: () => boolean;
  /** The disk for writes on the main thread. Tests substitute it. */
  readonly disk?: Disk;
}

interface PendingCommand {
  readonly kind: number;
  readonly number: number;
  readonly body: Uint8Array;
}

interface Completion {
  readonly request: number;
  readonly done: () => void;
}

const ringBytesDefault = 16 << 20;
/** The queue limit is far above what Raft allows to be in flight, so only an unresponsive disk reaches it. */
const queueBytesMaxDefault = 1 << 30;

const workerModule = siblingModule(import.meta.url, "log-worker");

export class WorkerLogStore implements LogStore {
  /** Resolves when the worker has opened the WAL. Appends may be submitted before that. */
  readonly started: Promise<void>;
  readonly #options: WorkerLogOptions;
  readonly #queue: QueueSender;
  readonly #worker: Worker;
  readonly #smallAppends: SmallAppends;
  readonly #stats = new BatchStats();
  /** The commands that do not fit into the ring yet, in order. */
  #waiting: PendingCommand[] = [];
  #waitingBytes = 0;
  readonly #completions: Completion[] = [];
  #nextRequest = 1;
  #onClosed: (() => void) | undefined;
  #hasFailed = false;

  constructor(options: WorkerLogOptions) {
    this.#options = options;
    const memory = createQueueMemory(options.ringBytes ?? ringBytesDefault);
    this.#queue = new QueueSender(memory);
    const syncs = options.syncs ?? true;
    const disk = options.disk ?? (syncs ? nodeDisk : withoutSyncs(nodeDisk));
    const { memberDir, walDir, position, segmentBytes = defaultSegmentBytes } = options;
    this.#smallAppends = new SmallAppends(disk, walDirectory(options));
    const { endMemory } = this.#smallAppends;
    const statsMemory = this.#stats.memory;
    const worker = this.#startWorker({
      memory,
      endMemory,
      statsMemory,
      memberDir,
      walDir,
      segmentBytes,
      position,
      syncs,
    });
    this.#worker = worker;
    this.started = new Promise((resolve) => worker.once("message", () => resolve()));
  }

  /** The number of queued bytes that the worker has not consumed yet. */
  get queuedBytes(): number {
    return this.#queue.queuedBytes + this.#waitingBytes;
  }

  /** True while commands wait for space in the ring. */
  get isFull(): boolean {
    return this.#waiting.length > 0;
  }

  append(append: LogAppend, done?: () => void): void {
    if (this.#hasFailed || this.#tryWriteInline(append, done)) return;
    for (const entry of append.entries) {
      this.#putEncoded(commandKinds.entry, entry.index, ringEntryEncoder, entry);
    }
    if (append.hardState !== undefined) {
      this.#putEncoded(commandKinds.hardState, 0, raftCodecs.HardState, append.hardState);
    }
    if (done !== undefined) this.#putRequest(commandKinds.sync, emptyBytes, done);
    if (done === undefined && !this.isFull && !this.#isAlone) this.#queue.publishSoon();
    else this.#queue.publish();
    this.#checkQueueLimit();
  }

  saveSnapshot(snapshot: LogSnapshot, releaseIndex: number, done: () => void): void {
    if (this.#hasFailed) return;
    const { index, term, confState, data } = snapshot;
    const value = { data, metadata: { index, term, confState } };
    const body = new Uint8Array(8 + raftCodecs.Snapshot.size(value));
    new DataView(body.buffer).setFloat64(0, releaseIndex, true);
    raftCodecs.Snapshot.writeTo(body, 8, value);
    this.#putRequest(commandKinds.snapshot, body, done);
    this.#queue.publish();
    this.#checkQueueLimit();
  }

  installSnapshot(snapshot: LogSnapshot, hardState: HardState, done: () => void): void {
    if (this.#hasFailed) return;
    const { index, term, confState, data } = snapshot;
    const value = { data, metadata: { index, term, confState } };
    const stateBytes = raftCodecs.HardState.size(hardState);
    const body = new Uint8Array(8 + stateBytes + raftCodecs.Snapshot.size(value));
    new DataView(body.buffer).setFloat64(0, stateBytes, true);
    raftCodecs.HardState.writeTo(body, 8, hardState);
    raftCodecs.Snapshot.writeTo(body, 8 + stateBytes, value);
    this.#putRequest(commandKinds.install, body, () => {
      failpoints.active?.reach("raftBeforeApplySnap");
      done();
      failpoints.active?.reach("raftAfterApplySnap");
    });
    this.#queue.publish();
    this.#checkQueueLimit();
  }

  close(done: () => void): void {
    assert(this.#onClosed === undefined, "the log was closed twice");
    if (this.#hasFailed) return;
    this.#onClosed = done;
    this.#put(commandKinds.close, 0, emptyBytes);
    this.#queue.publish();
  }

  /** Writes an append on the main thread if the worker is idle. Returns false when the worker has to write it. */
  #tryWriteInline(append: LogAppend, done: (() => void) | undefined): boolean {
    // Completions must run in order, and appends that are submitted together share one sync in the worker.
    if (this.#completions.length > 0 || this.#waiting.length > 0) return false;
    if (!this.#isAlone || !this.#smallAppends.qualifies(append) || !this.#queue.tryLock()) return false;
    let written: WrittenBatch | undefined;
    try {
      written = this.#smallAppends.write(append, done !== undefined);
    } catch (error) {
      if (!(error instanceof FatalError)) throw error;
      this.#fail(error);
      return true;
    } finally {
      this.#queue.unlock();
    }
    if (written === undefined) return false;
    this.#options.metrics?.onWrite(written);
    if (done === undefined) return true;
    const request = this.#nextRequest++;
    this.#completions.push({ request, done });
    queueMicrotask(() => this.#complete(request));
    return true;
  }

  get #isAlone(): boolean {
    return this.#options.isAlone?.() === true;
  }

  #putRequest(kind: number, body: Uint8Array, done: () => void): void {
    const request = this.#nextRequest++;
    this.#completions.push({ request, done });
    this.#put(kind, request, body);
  }

  /** Encodes a value directly into the ring if it has space. This runs for every entry. */
  #putEncoded<T>(kind: number, number: number, codec: Encoder<T>, value: T): void {
    const size = codec.size(value);
    if (this.#waiting.length === 0 && size <= this.#queue.bodyBytesMax) {
      const offset = this.#queue.put(kind, number, size);
      if (offset >= 0) {
        codec.writeTo(this.#queue.bytes, offset, value);
        return;
      }
    }
    this.#put(kind, number, codec.encode(value));
  }

  #put(kind: number, number: number, body: Uint8Array): void {
    const command = { kind, number, body };
    if (this.#waiting.length === 0 && this.#tryPut(command)) return;
    this.#waiting.push(command);
    this.#waitingBytes += body.length;
  }

  /** Puts a command into the ring. Returns false when the ring has no space for it. */
  #tryPut({ kind, number, body }: PendingCommand): boolean {
    if (body.length > this.#queue.bodyBytesMax) {
      // A large command waits for an empty queue: its body is outside the ring, so the ring's size does not bound it.
      if (this.#queue.queuedBytes > 0) {
        this.#queue.put(commandKinds.respond, 0, 0);
        return false;
      }
      assert(this.#queue.put(commandKinds.large, kind, 0) >= 0, "a command fits into the empty ring");
      // The command is not published yet, so its message arrives before the worker looks for it.
      this.#worker.postMessage({ number, body } satisfies LargeCommand);
      return true;
    }
    const offset = this.#queue.put(kind, number, body.length);
    if (offset < 0) return false;
    this.#queue.bytes.set(body, offset);
    return true;
  }

  #refill(): void {
    if (this.#waiting.length === 0) return;
    let count = 0;
    for (const command of this.#waiting) {
      if (!this.#tryPut(command)) break;
      this.#waitingBytes -= command.body.length;
      count++;
    }
    this.#waiting = this.#waiting.slice(count);
    this.#queue.publish();
  }

  #startWorker(workerData: LogWorkerData): Worker {
    const worker = new Worker(this.#options.worker ?? workerModule, {
      workerData,
      name: "log",
      resourceLimits: smallYoungGeneration,
    });
    worker.on("message", (response: LogResponse) => this.#onResponse(response));
    worker.on("error", (error) => this.#fail(workerExitError(error)));
    worker.on("exit", () => {
      if (this.#onClosed === undefined) this.#fail(workerExitError(undefined));
      this.#onClosed?.();
    });
    return worker;
  }

  #checkQueueLimit(): void {
    const queueBytesMax = this.#options.queueBytesMax ?? queueBytesMaxDefault;
    if (this.queuedBytes <= queueBytesMax) return;
    const message = `${this.queuedBytes} bytes of the log wait to be written: the disk is too slow or accepts no writes`;
    this.#fail(new FatalError("IO_ERROR", message, { file: this.#options.memberDir }));
  }

  #onResponse(response: LogResponse): void {
    if (this.#hasFailed) return;
    if (typeof response === "number") this.#onDone(response, this.#stats.take());
    else if (response.kind === "done") this.#onDone(response.request, response);
    else if (response.kind === "fatal")
      this.#fail(new FatalError(response.reason, response.message, response.details));
  }

  #onDone(request: number, batch: WrittenBatch): void {
    this.#refill();
    this.#options.metrics?.onWrite(batch);
    if (batch.syncSeconds !== undefined) this.#smallAppends.onSynced(batch.syncSeconds);
    this.#complete(request);
  }

  /** Runs the completions of all requests up to this one. */
  #complete(request: number): void {
    while (!this.#hasFailed) {
      const [first] = this.#completions;
      if (first === undefined || first.request > request) return;
      this.#completions.shift();
      first.done();
    }
  }

  #fail(error: FatalError): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    this.#completions.length = 0;
    this.#waiting = [];
    // The worker may be asleep, waiting for commands that will not come.
    void this.#worker.terminate();
    this.#options.onFatal(error);
  }
}

type Encoder<T> = Pick<SizedCodec<T>, "size" | "writeTo" | "encode">;

/** The entry size from which copying with `Buffer.fill` instead of `set` is worth the overhead of its native call. */
const fillCopyBytesMin = 256;

/**
 * Encodes entries into the ring. `set` copies into shared memory byte by byte, while `fill` with a pattern as long as
 * the target range is one memcpy (measured: 2.3 us against 0.3 us for 3 kB).
 */
const ringEntryEncoder: Encoder<Entry> = {
  ...raftCodecs.Entry,
  writeTo(ring, offset, entry) {
    const { data } = entry;
    if (data.length < fillCopyBytesMin) return raftCodecs.Entry.writeTo(ring, offset, entry);
    const start = writeEntryHead(ring, offset, entry);
    Buffer.prototype.fill.call(ring, data, start, start + data.length);
    return start + data.length;
  },
};

function workerExitError(cause: unknown): FatalError {
  const message = cause instanceof Error ? cause.message : "its thread is gone";
  return new FatalError("IO_ERROR", `the worker thread that writes the log has ended: ${message}`, {}, cause);
}
