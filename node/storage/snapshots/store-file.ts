// Provides the live store piece by piece, for clients and for members that are too far behind: as etcd's bbolt file, or as
// LMDB's pages. A separate thread makes the pieces while they are being sent. The main thread passes them on, and keeps
// the pages that the thread reads in place for the time of one piece.

import { close } from "node:fs";
import { Worker } from "node:worker_threads";
import type { SnapshotFile, SnapshotFiles } from "../../api/snapshot-port.ts";
import { must } from "../../lib/assert.ts";
import { FatalError } from "../../lib/fatal.ts";
import { smallYoungGeneration } from "../../lib/memory/garbage.ts";
import { siblingModule } from "../../lib/sibling-module.ts";
import { type DiskFile, nodeDisk } from "../disk.ts";
import type { StorePages } from "../lmdb/engine.ts";
import type { HeldPages } from "../lmdb/reader.ts";
import type { FromStoreFileWorker, StoreFileWorkerData, ToStoreFileWorker } from "./store-file-worker.ts";

type Source = Parameters<SnapshotFiles["open"]>[0];

export class StoreFiles implements SnapshotFiles {
  readonly #pages: () => StorePages;

  /** `pages` returns the pages of the store that is live at that time. */
  constructor(pages: () => StorePages) {
    this.#pages = pages;
  }

  async open(source: Source, isCancelled: () => boolean): Promise<SnapshotFile | undefined> {
    const { keyEnd, small } = source;
    const thread = new StoreFileThread(this.#pages(), { format: "bbolt", keyEnd, small });
    try {
      while (!isCancelled()) {
        const answer = await thread.ask();
        if (answer.kind === "counted") return new StoreFile(thread, answer.fileBytes, async () => {});
      }
    } catch (error) {
      thread.end();
      throw error;
    }
    thread.end();
    return undefined;
  }

  /**
   * Starts to copy the pages of the store (lmdb/pages/page-copy.ts). Reading them rejects when another store has become live
   * before `onCaughtUp` has resolved. They have no digest.
   */
  openPages({ estimatedBytes, pieceBytes, onCaughtUp }: PagesOptions): SnapshotFile {
    const pages = this.#pages();
    const thread = new StoreFileThread(pages, { format: "pages", pieceBytes });
    let isKept = false;
    const checkLive = (): void => {
      if (!isKept && this.#pages().path !== pages.path)
        throw new Error("the store was defragmented or replaced while it was being sent");
    };
    return new StoreFile(thread, estimatedBytes, async ({ kind }) => {
      checkLive();
      if (kind !== "caughtUp") return;
      await onCaughtUp(() => {
        checkLive();
        thread.keepView();
        isKept = true;
      });
    });
  }
}

interface PagesOptions {
  readonly estimatedBytes: number;
  readonly pieceBytes: number;
  /** Called when little is left to copy. It must call `keep` once: the copy becomes what the engine holds at that moment. */
  readonly onCaughtUp: (keep: () => void) => Promise<void>;
}

class StoreFile implements SnapshotFile {
  readonly bytes: number;
  readonly #thread: StoreFileThread;
  readonly #onAnswer: (answer: FromStoreFileWorker) => Promise<void>;
  /** The next piece, which is requested before the caller asks for it. */
  #coming: Promise<FromStoreFileWorker>;
  #digest: Uint8Array | undefined;
  /** The piece that the caller got last. */
  #given: Uint8Array<ArrayBuffer> | undefined;

  /** The thread gets its next request when `onAnswer` has resolved. */
  constructor(
    thread: StoreFileThread,
    bytes: number,
    onAnswer: (answer: FromStoreFileWorker) => Promise<void>,
  ) {
    this.#thread = thread;
    this.#onAnswer = onAnswer;
    this.bytes = bytes;
    this.#coming = thread.ask();
    this.#coming.catch(() => {});
  }

  async next(isLastFree = false): Promise<Uint8Array | undefined> {
    for (;;) {
      const answer = await this.#coming;
      if (answer.kind === "ended") {
        this.#digest = answer.digest;
        return undefined;
      }
      await this.#onAnswer(answer);
      const isPiece = answer.kind === "piece";
      this.#coming = this.#thread.ask(isPiece && isLastFree ? this.#given?.buffer : undefined);
      this.#coming.catch(() => {});
      if (!isPiece) continue;
      this.#given = answer.bytes;
      return answer.bytes;
    }
  }

  get digest(): Uint8Array {
    return must(this.#digest, "the digest was requested before the whole file was read");
  }

  close(): void {
    this.#thread.end();
  }
}

const ended = "the snapshot was ended";

class StoreFileThread {
  readonly #pages: StorePages;
  readonly #worker: Worker;
  #reject: (error: Error) => void = () => {};
  #resolve: (answer: FromStoreFileWorker) => void = () => {};
  #release: () => void = () => {};
  #kept: HeldPages | undefined;
  #hasEnded = false;

  constructor(pages: StorePages, content: StoreFileWorkerData["content"]) {
    this.#pages = pages;
    const file = nodeDisk.open(pages.path, "readOnly");
    this.#worker = startWorker({ file, path: pages.path, content });
    this.#worker.on("message", (answer: FromStoreFileWorker) => this.#onAnswer(answer));
    // Only a bug leads here, since the thread reports all other errors as answers.
    this.#worker.on("error", (error) => {
      throw error;
    });
    this.#worker.on("exit", () => this.#onExit(file));
  }

  /**
   * Asks the thread for its next answer. `spare` is memory for that answer; it is transferred and cannot be used
   * afterwards. Rejects when the store cannot be read, and when the thread was ended.
   */
  ask(spare?: ArrayBuffer): Promise<FromStoreFileWorker> {
    return new Promise((resolve, reject) => {
      if (this.#hasEnded) throw new Error(ended);
      this.#resolve = resolve;
      this.#reject = reject;
      const { meta, release } = this.#kept ?? this.#pages.hold();
      if (this.#kept === undefined) this.#release = release;
      this.#worker.postMessage(
        { meta, spare } satisfies ToStoreFileWorker,
        spare === undefined ? [] : [spare],
      );
    });
  }

  /** Makes all further requests use the store's current view. Throws when the thread was ended. */
  keepView(): void {
    if (this.#hasEnded) throw new Error(ended);
    this.#kept = this.#pages.hold();
  }

  end(): void {
    this.#hasEnded = true;
    void this.#worker.terminate();
  }

  #onAnswer(answer: FromStoreFileWorker): void {
    this.#letGo();
    if (answer.kind !== "failed") {
      this.#resolve(answer);
      return;
    }
    const error = new FatalError(answer.reason, answer.message, answer.details);
    this.#pages.fail(error);
    this.#reject(error);
  }

  #onExit(file: DiskFile): void {
    this.#letGo();
    this.#kept?.release();
    // If the store was replaced meanwhile, this close frees its blocks, which waits for the disk.
    close(file, () => {});
    this.#reject(new Error(ended));
  }

  #letGo(): void {
    this.#release();
    this.#release = () => {};
  }
}

function startWorker(workerData: StoreFileWorkerData): Worker {
  return new Worker(siblingModule(import.meta.url, "store-file-worker"), {
    name: "snapshot",
    resourceLimits: smallYoungGeneration,
    workerData,
  });
}
