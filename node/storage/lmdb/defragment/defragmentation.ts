// One defragmentation, as the engine controls it. A thread copies the live store into a new generation, whose pages it writes
// itself (tree-writer.ts). Each batch reads the newest flushed state, because LMDB cannot reuse pages while an older one is
// held. Flushes continue meanwhile and are also recorded in a file. Replaying them corrects the records that changed between
// batches; the thread does that in rounds, until few are left. The next flush waits for the last round, so both stores are
// equal for a moment, in which the engine switches CURRENT. The replica and the state machines know nothing of this.

import { Worker } from "node:worker_threads";
import { smallYoungGeneration } from "../../../lib/memory/garbage.ts";
import { siblingModule } from "../../../lib/sibling-module.ts";
import type { HeldPages } from "../reader.ts";
import { Turn } from "../turn.ts";
import type { DefragmentWorkerData, FromDefragmentWorker, ToDefragmentWorker } from "./defragment-worker.ts";

/** So few bytes are applied so fast that nobody notices the waiting flush. */
const heldBytesMax = 4 * 1024 * 1024;
/** The rounds are limited, because with very fast flushes another round would leave as many bytes as the last one. */
const roundsMax = 16;
/** A batch takes some tens of milliseconds. If the disk takes longer than this, the batch will not finish either. */
const exitWaitMs = 10_000;

export type DefragmentationEnd =
  /** The new store is complete, closed and sealed. */
  | { readonly kind: "whole" }
  | { readonly kind: "interrupted" }
  | { readonly kind: "failed"; readonly text: string }
  | { readonly kind: "damaged"; readonly text: string };

export interface DefragmentationOptions {
  readonly source: string;
  /** Holds the state of the source's last flush. */
  readonly hold: () => HeldPages;
  /** The size of the source's pages that are in use. */
  readonly usedBytes: number;
  readonly target: string;
  /** Called when a flush that was held back may go on, into whichever store is live then. */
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
  /** The reason why this ends without a new store. It is set while the thread still closes its files. */
  #failure: DefragmentationEnd | undefined;

  /** Starts the thread. No flush may be under way, and later ones go through `onFlushBegins` and `onFlushEnds`. */
  constructor(options: DefragmentationOptions) {
    this.#options = options;
    this.target = options.target;
    this.recordPath = `${options.target}/flushes`;
    const turn = new Turn();
    this.#onExit = () => turn.end(exitWaitMs);
    const { source, usedBytes, target } = options;
    this.#worker = startWorker({
      source,
      usedBytes,
      target,
      recordPath: this.recordPath,
      turnMemory: turn.memory,
    });
    process.on("exit", this.#onExit);
    this.#worker.on("message", (message: FromDefragmentWorker) => this.#onMessage(message));
    // Only a bug leads here, since failures of LMDB and the disk arrive as messages.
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
    // The thread says nothing while it reads the old store.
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
        this.#end(this.#failure ?? (message.isWhole ? { kind: "whole" } : { kind: "interrupted" }));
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
