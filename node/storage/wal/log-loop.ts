// The main loop of the WAL worker. It takes all queued commands, writes them with one system call, syncs once, and then
// completes all waiting requests. While a sync runs, the next batch collects in the queue. This is group commit.

import { type MessagePort, parentPort, receiveMessageOnPort } from "node:worker_threads";
import { assert, must } from "../../lib/assert.ts";
import { failpoints } from "../../lib/failpoints.ts";
import { FatalError, type FatalFields } from "../../lib/fatal.ts";
import { raftCodecs } from "../../wire/raft-codec.ts";
import type { Disk } from "../disk.ts";
import { BatchStats, type WrittenBatch } from "./batch-stats.ts";
import { commandKinds, type QueueMemory, QueueReceiver } from "./log-queue.ts";
import { installSnapshot, type LogOptions, saveSnapshot, walOptions } from "./open-log.ts";
import type { SnapTimes } from "./snap-file.ts";
import { Wal, type WalPosition } from "./wal.ts";
import { WalEnd, type WalEndMemory } from "./wal-end.ts";

/** The data with which the worker is started. */
export interface LogWorkerData {
  readonly memory: QueueMemory;
  /** Shared memory in which the two threads exchange the WAL's write position. */
  readonly endMemory: WalEndMemory;
  readonly statsMemory: SharedArrayBuffer;
  readonly memberDir: string;
  readonly walDir: string | undefined;
  readonly segmentBytes: number;
  readonly position: WalPosition;
  /** False disables fsync. */
  readonly syncs: boolean;
}

/** A command that is too large for the ring buffer, and is sent through the message port instead. */
export interface LargeCommand {
  readonly number: number;
  readonly body: Uint8Array;
}

export type LogResponse =
  /** The ID of the last completed request. The batch's size and timings are in shared memory (BatchStats). */
  | number
  | (WrittenBatch & {
      readonly kind: "done";
      /** All requests up to this ID are complete. */
      readonly request: number;
      /** The timings of the batch's `.snap` file; undefined when none was written. */
      readonly snapTimes: SnapTimes | undefined;
    })
  | ({ readonly kind: "fatal" } & FatalFields)
  /** The first response, unless the WAL cannot be opened. */
  | { readonly kind: "started" };

/** The size at which a batch is written without collecting more commands, so that its first entries are not delayed. */
const batchBytesMax = 8 << 20;
/**
 * A sync is usually followed by a new commit index. That waits for the next entries, up to this long after the sync. The
 * time must be short, because --force-new-cluster drops the entries above the commit index in the WAL.
 */
const commitWaitMs = 5;

/** Runs the loop in a worker thread. It returns when the WAL is closed, or after it has reported a failure. */
export function runLogLoop(data: LogWorkerData, disk: Disk): void {
  assert(parentPort !== null, "the log loop must run in a worker thread");
  const port = parentPort;
  const post = (response: LogResponse) => port.postMessage(response);
  try {
    const loop = new LogLoop(data, disk, port);
    post({ kind: "started" });
    loop.run(post);
  } catch (error) {
    if (!(error instanceof FatalError)) throw error;
    post({ kind: "fatal", reason: error.reason, message: error.message, details: error.details });
  }
}

class LogLoop {
  readonly #queue: QueueReceiver;
  readonly #options: LogOptions & { readonly segmentBytes: number };
  readonly #port: MessagePort;
  readonly #wal: Wal;
  readonly #end: WalEnd;
  readonly #stats: BatchStats;
  /** The ID of the batch's newest request that waits for a sync; 0 when there is none. */
  #request = 0;
  #snapTimes: SnapTimes | undefined;
  #isClosing = false;
  #sleepMs = Infinity;
  #unreportedBytes = 0;

  constructor(data: LogWorkerData, disk: Disk, port: MessagePort) {
    this.#queue = new QueueReceiver(data.memory);
    const { memberDir, walDir, segmentBytes } = data;
    this.#options = { disk, memberDir, walDir, segmentBytes };
    this.#port = port;
    this.#wal = new Wal(walOptions(this.#options), data.position);
    this.#end = new WalEnd(data.endMemory);
    this.#stats = new BatchStats(data.statsMemory);
  }

  run(post: (response: LogResponse) => void): void {
    while (!this.#isClosing) {
      this.#request = 0;
      this.#snapTimes = undefined;
      const count = this.#takeBatch();
      if (count === 0) {
        if (!this.#wal.prepare()) this.#sleep();
        continue;
      }
      const bytes = this.#unreportedBytes + this.#wal.pendingBytes;
      const points = failpoints.active;
      points?.reach("raftBeforeSave");
      const startedAt = performance.now();
      this.#wal.write();
      const writtenAt = performance.now();
      const writeSeconds = (writtenAt - startedAt) / 1000;
      let syncSeconds: number | undefined;
      if (this.#request > 0) {
        points?.reach("walBeforeSync");
        this.#wal.sync();
        this.#sleepMs = commitWaitMs;
        points?.reach("walAfterSync");
        syncSeconds = (performance.now() - writtenAt) / 1000;
      }
      points?.reach("raftAfterSave");
      // Nothing waits for a commit index, so the main thread is not woken for it.
      const isSilent = count === 1 && this.#queue.kind === commandKinds.hardState;
      this.#unreportedBytes = isSilent ? bytes : 0;
      if (isSilent) continue;
      const snapTimes = this.#snapTimes;
      const batch = { bytes, writeSeconds, syncSeconds };
      if (snapTimes === undefined && this.#stats.put(batch)) post(this.#request);
      else post({ kind: "done", request: this.#request, bytes, writeSeconds, syncSeconds, snapTimes });
      this.#wal.prepare();
    }
    this.#wal.close();
  }

  /** Waits for commands. The main thread may write to the WAL meanwhile. */
  #sleep(): void {
    this.#wal.handOver(this.#end);
    this.#queue.wait(this.#sleepMs);
    this.#sleepMs = Infinity;
    this.#wal.takeOver(this.#end);
  }

  /** Appends the queued commands to the WAL, and returns their number. */
  #takeBatch(): number {
    const queue = this.#queue;
    let count = 0;
    while (this.#wal.pendingBytes < batchBytesMax && queue.next()) {
      count++;
      if (queue.kind === commandKinds.entry)
        this.#wal.appendEntryFrom(queue.number, queue.bytes, queue.bodyStart, queue.bodyEnd);
      else if (!this.#execute(queue.kind, queue.number, queue.body)) break;
    }
    // Free the ring space before responding, because the main thread may be waiting to refill the ring.
    queue.free();
    return count;
  }

  /** Executes a command. Returns false when the batch must end after it. */
  #execute(kind: number, number: number, body: Uint8Array): boolean {
    switch (kind) {
      case commandKinds.entry:
        this.#wal.appendEncodedEntry(number, body);
        return true;
      case commandKinds.hardState:
        this.#wal.appendHardState(raftCodecs.HardState.decode(body));
        return true;
      case commandKinds.sync:
        this.#request = number;
        return true;
      case commandKinds.respond:
        return true;
      case commandKinds.snapshot:
        this.#saveSnapshot(body);
        this.#request = number;
        return false;
      case commandKinds.install:
        this.#installSnapshot(body);
        this.#request = number;
        return false;
      case commandKinds.close:
        this.#isClosing = true;
        return false;
      case commandKinds.large: {
        const received = must(
          receiveMessageOnPort(this.#port),
          "a large command is missing from the message port",
        );
        const large = received.message as LargeCommand;
        return this.#execute(number, large.number, large.body);
      }
      default:
        assert(false, "unknown command", { kind });
    }
  }

  #saveSnapshot(body: Uint8Array): void {
    // The body is copied, because decoded bytes are views, and the memory of the ring is shared.
    const copy = body.slice();
    const releaseIndex = new DataView(copy.buffer).getFloat64(0, true);
    const { data, metadata } = raftCodecs.Snapshot.decode(copy.subarray(8));
    const { index, term, confState } = metadata;
    const snapshot = { index, term, confState, data };
    this.#snapTimes = saveSnapshot(this.#wal, this.#options, snapshot, releaseIndex);
  }

  #installSnapshot(body: Uint8Array): void {
    const copy = body.slice();
    const end = 8 + new DataView(copy.buffer).getFloat64(0, true);
    const hardState = raftCodecs.HardState.decode(copy.subarray(8, end));
    const { data, metadata } = raftCodecs.Snapshot.decode(copy.subarray(end));
    const { index, term, confState } = metadata;
    const snapshot = { index, term, confState, data };
    this.#snapTimes = installSnapshot(this.#wal, this.#options, snapshot, hardState);
  }
}
