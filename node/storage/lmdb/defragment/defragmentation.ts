// Controls one defragmentation for the engine. A thread copies the live store into a new generation, writing the pages
// itself (tree-writer.ts). Each batch reads the newest flushed view, because LMDB cannot reuse pages while an older
// view is pinned. Flushes continue meanwhile and are also logged to a file. The thread replays them in rounds, which
// corrects the records that changed between batches. Flushes are paused during the last round, so that both stores are
// equal while the engine switches CURRENT. The replica and the state machines are unaware of this.

import type { Worker } from "node:worker_threads";
import { onStartFailure, startWorker } from "../../../lib/sibling-module.ts";
import { ExitLock } from "../exit-lock.ts";
import type { PinnedView } from "../reader.ts";
import type { DefragmentWorkerData, FromDefragmentWorker, ToDefragmentWorker } from "./defragment-worker.ts";

/** The replay backlog at which flushes are paused, because replaying this little causes no noticeable delay. */
const finalBacklogBytesMax = 4 * 1024 * 1024;
/** The most replay rounds before flushes are paused anyway, because under heavy writes the backlog may never shrink. */
const replayRoundsMax = 16;
/** How long process exit waits for the thread's transaction, which takes tens of milliseconds unless the disk hangs. */
const exitWaitMs = 10_000;

export type DefragmentResult =
  /** The new store is complete and closed, and has its FORMAT file. */
  | { readonly kind: "complete" }
  | { readonly kind: "interrupted" }
  | { readonly kind: "failed"; readonly text: string }
  | { readonly kind: "damaged"; readonly text: string };

export interface DefragmentationOptions {
  readonly source: string;
  /** Pins a read view of the source store as of its last flush. */
  readonly pin: () => PinnedView;
  /** The size of the source's pages that are in use. */
  readonly usedBytes: number;
  readonly target: string;
  /** Called when paused flushes may resume. They go to the store that is live at that point. */
  readonly onResume: () => void;
  /** Called once with the outcome, after the new store is closed. */
  readonly onEnded: (end: DefragmentResult) => void;
}

export class Defragmentation {
  readonly target: string;
  /** The file to which the store worker writes every flush. */
  readonly flushLogPath: string;
  readonly #options: DefragmentationOptions;
  readonly #worker: Worker;
  readonly #onExit: () => void;
  #pinnedView: PinnedView | undefined;
  #recordedBytes = 0;
  #rounds = 0;
  #replayedBytes = 0;
  #isWorkerBusy = true;
  #isFlushing = false;
  #pausesFlushes = false;
  /** Why the defragmentation failed or was canceled. It is kept here until the thread has closed its files. */
  #failure: DefragmentResult | undefined;

  /**
   * Starts the thread, or throws an Error. No flush may be in progress, and later flushes must call `onFlushBegins` and
   * `onFlushEnds`.
   */
  constructor(options: DefragmentationOptions) {
    this.#options = options;
    this.target = options.target;
    this.flushLogPath = `${options.target}/flushes`;
    const lock = new ExitLock();
    this.#onExit = () => lock.end(exitWaitMs);
    const { source, usedBytes, target } = options;
    this.#worker = startWorker<DefragmentWorkerData>(import.meta.url, "defragment", {
      source,
      usedBytes,
      target,
      flushLogPath: this.flushLogPath,
      lockMemory: lock.memory,
    });
    process.on("exit", this.#onExit);
    this.#worker.on("message", (message: FromDefragmentWorker) => this.#onMessage(message));
    onStartFailure(this.#worker, "defragment", ({ message }) => this.#end({ kind: "failed", text: message }));
  }

  /** True while flushes are paused for the last replay round. */
  get pausesFlushes(): boolean {
    return this.#pausesFlushes;
  }

  onFlushBegins(): void {
    this.#isFlushing = true;
  }

  /** `recorded` is the new length of the flush log file, or an error message if this flush could not be logged. */
  onFlushEnds(recorded: number | string | undefined): void {
    this.#isFlushing = false;
    if (typeof recorded === "number") this.#recordedBytes = recorded;
    else this.#fail({ kind: "failed", text: recorded ?? "a flush was not recorded" });
    this.#advance();
  }

  /** Aborts the defragmentation and leaves the live store in place. */
  cancel(): void {
    this.#fail({ kind: "interrupted" });
  }

  #fail(end: DefragmentResult): void {
    if (this.#failure !== undefined) return;
    this.#failure = end;
    this.#post({ kind: "cancel" });
    this.#resumeFlushes();
  }

  #onMessage(message: FromDefragmentWorker): void {
    // Any message from the thread means that it has stopped reading the pinned view, so the view can be released.
    this.#pinnedView?.release();
    this.#pinnedView = undefined;
    switch (message.kind) {
      case "hold":
        if (this.#failure !== undefined) return;
        this.#pinnedView = this.#options.pin();
        this.#post({ kind: "held", meta: this.#pinnedView.meta });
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
    if (left <= finalBacklogBytesMax || this.#rounds >= replayRoundsMax) this.#pausesFlushes = true;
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

  #end(end: DefragmentResult): void {
    process.off("exit", this.#onExit);
    this.#options.onEnded(end);
    this.#resumeFlushes();
  }

  #resumeFlushes(): void {
    if (!this.#pausesFlushes) return;
    this.#pausesFlushes = false;
    this.#options.onResume();
  }

  #post(message: ToDefragmentWorker): void {
    this.#worker.postMessage(message);
  }
}
