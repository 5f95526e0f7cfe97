// Controls one defragmentation for the engine. A thread copies the live store into a new generation, writing the pages
// itself (tree-writer.ts). Each batch reads the newest flushed view, because LMDB cannot reuse pages while an older
// view is held. Flushes continue meanwhile and are also recorded in a file. Replaying them corrects the records that
// changed between batches; the thread does that in rounds, until few are left. The next flush waits for the last round,
// so that both stores are equal while the engine switches CURRENT. Replica and state machines are unaware of this.

import { Worker } from "node:worker_threads";
import { smallYoungGeneration } from "../../../lib/memory/garbage.ts";
import { siblingModule } from "../../../lib/sibling-module.ts";
import { ExitLock } from "../exit-lock.ts";
import type { HeldPages } from "../reader.ts";
import type { DefragmentWorkerData, FromDefragmentWorker, ToDefragmentWorker } from "./defragment-worker.ts";

/** Flushes are paused once the replay backlog is this small, because replaying it causes no noticeable delay. */
const heldBytesMax = 4 * 1024 * 1024;
/** The rounds are limited, because under heavy writes the backlog would not shrink from round to round. */
const roundsMax = 16;
/** How long process exit waits for a batch. A batch takes tens of milliseconds, so a longer wait means a hung disk. */
const exitWaitMs = 10_000;

export type DefragmentationEnd =
  /** The new store is complete and closed, and has its FORMAT file. */
  | { readonly kind: "complete" }
  | { readonly kind: "interrupted" }
  | { readonly kind: "failed"; readonly text: string }
  | { readonly kind: "damaged"; readonly text: string };

export interface DefragmentationOptions {
  readonly source: string;
  /** Holds a read view of the source as of its last flush. */
  readonly hold: () => HeldPages;
  /** The size of the source's pages that are in use. */
  readonly usedBytes: number;
  readonly target: string;
  /** Called when a paused flush may proceed, into whichever store is live then. */
  readonly onReleased: () => void;
  /** Called last; the new store is closed. */
  readonly onEnded: (end: DefragmentationEnd) => void;
}

export class Defragmentation {
  readonly target: string;
  /** The file to which the store worker writes every flush. */
  readonly recordPath: string;
  readonly #options: DefragmentationOptions;
  readonly #worker: Worker;
  readonly #onExit: () => void;
  #held: HeldPages | undefined;
  #recordedBytes = 0;
  #rounds = 0;
  #replayedBytes = 0;
  #isWorkerBusy = true;
  #isFlushing = false;
  #isHolding = false;
  /** The reason why the defragmentation ends without a new store. It is set while the thread is still closing its files. */
  #failure: DefragmentationEnd | undefined;

  /** Starts the thread. No flush may be in progress, and later flushes must call `onFlushBegins` and `onFlushEnds`. */
  constructor(options: DefragmentationOptions) {
    this.#options = options;
    this.target = options.target;
    this.recordPath = `${options.target}/flushes`;
    const lock = new ExitLock();
    this.#onExit = () => lock.end(exitWaitMs);
    const { source, usedBytes, target } = options;
    this.#worker = startWorker({
      source,
      usedBytes,
      target,
      recordPath: this.recordPath,
      lockMemory: lock.memory,
    });
    process.on("exit", this.#onExit);
    this.#worker.on("message", (message: FromDefragmentWorker) => this.#onMessage(message));
    // Only a bug causes this event, since LMDB and disk failures arrive as messages.
    this.#worker.on("error", (error) => {
      throw error;
    });
  }

  /** True while the next flush has to wait. */
  get isHolding(): boolean {
    return this.#isHolding;
  }

  onFlushBegins(): void {
    this.#isFlushing = true;
  }

  /** `recorded` is the length of the file with the recorded flushes, or the reason why this flush is not in it. */
  onFlushEnds(recorded: number | string | undefined): void {
    this.#isFlushing = false;
    if (typeof recorded === "number") this.#recordedBytes = recorded;
    else this.#fail({ kind: "failed", text: recorded ?? "a flush was not recorded" });
    this.#advance();
  }

  /** Ends the defragmentation without a new store. */
  cancel(): void {
    this.#fail({ kind: "interrupted" });
  }

  #fail(end: DefragmentationEnd): void {
    if (this.#failure !== undefined) return;
    this.#failure = end;
    this.#post({ kind: "cancel" });
    this.#release();
  }

  #onMessage(message: FromDefragmentWorker): void {
    // Any message means that the thread has stopped reading the old store.
    this.#held?.release();
    this.#held = undefined;
    switch (message.kind) {
      case "hold":
        if (this.#failure !== undefined) return;
        this.#held = this.#options.hold();
        this.#post({ kind: "held", meta: this.#held.meta });
        return;
      case "release":
        return;
      case "copied":
        this.#isWorkerBusy = false;
        this.#advance();
        return;
      case "replayed":
        this.#isWorkerBusy = false;
        this.#replayedBytes = message.end;
        this.#advance();
        return;
      case "ended":
        this.#end(this.#failure ?? (message.isComplete ? { kind: "complete" } : { kind: "interrupted" }));
        return;
      case "failed": {
        const { isDamaged, text } = message;
        this.#end(isDamaged ? { kind: "damaged", text } : (this.#failure ?? { kind: "failed", text }));
      }
    }
  }

  #advance(): void {
    if (this.#isWorkerBusy || this.#failure !== undefined) return;
    const left = this.#recordedBytes - this.#replayedBytes;
    if (left <= heldBytesMax || this.#rounds >= roundsMax) this.#isHolding = true;
    if (left > 0) {
      this.#rounds++;
      this.#isWorkerBusy = true;
      this.#post({ kind: "replay", end: this.#recordedBytes });
      return;
    }
    if (this.#isFlushing) return;
    this.#isWorkerBusy = true;
    this.#post({ kind: "finish" });
  }

  #end(end: DefragmentationEnd): void {
    process.off("exit", this.#onExit);
    this.#options.onEnded(end);
    this.#release();
  }

  #release(): void {
    if (!this.#isHolding) return;
    this.#isHolding = false;
    this.#options.onReleased();
  }

  #post(message: ToDefragmentWorker): void {
    this.#worker.postMessage(message);
  }
}

function startWorker(workerData: DefragmentWorkerData): Worker {
  const module = siblingModule(import.meta.url, "defragment-worker");
  return new Worker(module, { name: "defragment", resourceLimits: smallYoungGeneration, workerData });
}
