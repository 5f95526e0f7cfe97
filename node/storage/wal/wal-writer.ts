// The LogStore of a member and of the simulator. It makes one asynchronous disk call at a time, so a stalled disk blocks
// nothing but the WAL. Appends that arrive during a write share the next one, which is group commit.
//
// Raft bounds the uncommitted entries. If `queueBytesMax` is still exceeded, the disk is not accepting writes, and the
// member exits with IO_ERROR instead of using ever more memory.

import type { LogAppend, LogSnapshot, LogStore } from "../../core/replica/log-store.ts";
import { failpoints } from "../../lib/failpoints.ts";
import { FatalError } from "../../lib/fatal.ts";
import type { HardState } from "../../wire/raft.ts";
import type { AsyncDisk } from "../async-disk.ts";
import type { DiskSteps } from "../disk-steps.ts";
import { CommittedReader } from "./committed.ts";
import { installSnapshot, type LogOptions, saveSnapshot, walDirectory, walOptions } from "./open-log.ts";
import type { SnapTimes } from "./snap-file.ts";
import { Wal, type WalPosition } from "./wal.ts";

export interface WalMetrics {
  /** `seconds` lasts until the main thread learns that the bytes are durable. */
  onWrite(bytes: number, seconds: number): void;
  onSnapFile(times: SnapTimes): void;
}

export interface WalWriterOptions extends LogOptions {
  /** The same disk as `disk`, which only opens the last segment. */
  readonly asyncDisk: AsyncDisk;
  /** The position that `createLog` or `openLog` has returned. */
  readonly position: WalPosition;
  /** Called once when the WAL has failed. No completion runs after that. */
  readonly onFatal: (error: FatalError) => void;
  readonly metrics?: WalMetrics;
  readonly queueBytesMax?: number;
}

interface Command {
  readonly work: LogAppend | (() => DiskSteps);
  readonly done: (() => void) | undefined;
}

/** A batch is written when it has this size. That bounds its buffer, and the time for which encoding it blocks the thread. */
const batchBytesMax = 2 << 20;
/** The queue limit is far above what Raft allows to be in flight, so only an unresponsive disk reaches it. */
const queueBytesMaxDefault = 1 << 30;

export class WalWriter implements LogStore {
  readonly #options: WalWriterOptions;
  readonly #wal: Wal;
  #queue: Command[] = [];
  #queuedBytes = 0;
  /** True if a command in the queue has a completion. The others wait for such a command. */
  #isAwaited = false;
  /** The completions of the batch that is being encoded or written. */
  #unwritten: (() => void)[] = [];
  /** The completions that are due. */
  #finished: (() => void)[] = [];
  /** Defined while a disk call is in progress. */
  #steps: DiskSteps | undefined;
  #hasFailed = false;

  constructor(options: WalWriterOptions) {
    this.#options = options;
    this.#wal = new Wal(walOptions(options), options.position);
  }

  append(append: LogAppend, done?: () => void): void {
    for (const { data } of append.entries) this.#queuedBytes += data.length;
    if (this.#queuedBytes > (this.#options.queueBytesMax ?? queueBytesMaxDefault)) {
      const message = `${this.#queuedBytes} bytes of the log wait to be written: the disk is too slow or accepts no writes`;
      this.#fail(new FatalError("IO_ERROR", message, { file: this.#options.memberDir }));
    }
    this.#submit(append, done);
  }

  saveSnapshot(snapshot: LogSnapshot, releaseIndex: number, done: () => void): void {
    this.#submit(() => this.#report(saveSnapshot(this.#wal, this.#options, snapshot, releaseIndex)), done);
  }

  installSnapshot(snapshot: LogSnapshot, hardState: HardState, done: () => void): void {
    this.#submit(
      () => this.#report(installSnapshot(this.#wal, this.#options, snapshot, hardState)),
      () => {
        failpoints.active?.reach("raftBeforeApplySnap");
        done();
        failpoints.active?.reach("raftAfterApplySnap");
      },
    );
  }

  close(done: () => void): void {
    this.#submit(() => this.#wal.close(), done);
  }

  /** Returns a reader of entries that are committed and synced. The caller runs its steps, and closes it. */
  openReader(): CommittedReader {
    return new CommittedReader(walDirectory(this.#options), this.#wal.index);
  }

  #submit(work: Command["work"], done: Command["done"]): void {
    if (this.#hasFailed) return;
    this.#queue.push({ work, done });
    if (done === undefined) return;
    this.#isAwaited = true;
    if (this.#steps !== undefined) return;
    this.#steps = this.#executeQueue();
    this.#advance(null, undefined);
  }

  *#executeQueue(): DiskSteps {
    const wal = this.#wal;
    while (this.#isAwaited) {
      const commands = this.#queue;
      this.#queue = [];
      this.#isAwaited = false;
      for (const { work, done } of commands) {
        if (typeof work === "function") {
          yield* this.#writeBatch();
          yield* work();
          if (done !== undefined) this.#finished.push(done);
          continue;
        }
        for (const entry of work.entries) {
          if (wal.pendingBytes >= batchBytesMax) yield* this.#writeBatch();
          wal.appendEntry(entry);
          this.#queuedBytes -= entry.data.length;
        }
        if (work.hardState !== undefined) wal.appendHardState(work.hardState);
        if (done !== undefined) this.#unwritten.push(done);
      }
      yield* this.#writeBatch();
    }
  }

  *#writeBatch(): DiskSteps {
    const wal = this.#wal;
    // A completion never runs during its own submission, even if it has nothing to write.
    if (this.#unwritten.length > 0) wal.beginBatch();
    const bytes = wal.pendingBytes;
    if (bytes === 0) return;
    yield "raftBeforeSave";
    const startedMs = performance.now();
    yield "walBeforeSync";
    yield* wal.write();
    yield "walAfterSync";
    this.#options.metrics?.onWrite(bytes, (performance.now() - startedMs) / 1000);
    yield "raftAfterSave";
    this.#finished = this.#finished.concat(this.#unwritten);
    this.#unwritten = [];
    yield* wal.prepare();
  }

  *#report(saving: DiskSteps<SnapTimes>): DiskSteps {
    const times = yield* saving;
    this.#options.metrics?.onSnapFile(times);
  }

  /** Starts the next call before it runs the completions, so that the disk works meanwhile. */
  readonly #onCallDone = (error: unknown, result?: unknown): void => {
    this.#advance(error, result);
    const finished = this.#finished;
    this.#finished = [];
    for (const done of finished) if (!this.#hasFailed) done();
  };

  /** Resumes the steps with the outcome of their last call, until they start another call or end. */
  #advance(error: unknown, result: unknown): void {
    const steps = this.#steps;
    if (steps === undefined || this.#hasFailed) return;
    try {
      let step = error === null ? steps.next(result) : steps.throw(error);
      for (; typeof step.value === "string"; step = steps.next()) {
        const sleepMs = failpoints.active?.check(step.value).sleepMs ?? 0;
        if (sleepMs > 0) return void setTimeout(this.#onCallDone, sleepMs, null);
      }
      if (step.value === undefined) this.#steps = undefined;
      else this.#options.asyncDisk(step.value, this.#onCallDone);
    } catch (thrown) {
      if (!(thrown instanceof FatalError)) throw thrown;
      this.#fail(thrown);
    }
  }

  #fail(error: FatalError): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    this.#queue = [];
    this.#options.onFatal(error);
  }
}
