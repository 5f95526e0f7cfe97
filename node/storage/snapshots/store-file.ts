// Streams the live store in chunks ("pieces"), for clients and for members that are too far behind: as etcd's bbolt
// file, or as LMDB's pages. A worker thread builds the chunks while earlier ones are being sent. The main thread
// forwards them, and pins a read view for the worker while it builds one chunk.

import { close } from "node:fs";
import type { Worker } from "node:worker_threads";
import type { SnapshotFile, SnapshotFiles, SpoolableFile } from "../../api/snapshot-port.ts";
import { must } from "../../lib/assert.ts";
import { FatalError } from "../../lib/fatal.ts";
import { onStartFailure, startWorker } from "../../lib/sibling-module.ts";
import { inFileShare } from "../../lib/thread-pool.ts";
import { type DiskFile, nodeDisk } from "../disk.ts";
import type { StorePages } from "../lmdb/engine.ts";
import type { PinnedView } from "../lmdb/reader.ts";
import { SpooledFile } from "./spooled-file.ts";
import type { FromStoreFileWorker, StoreFileWorkerData, ToStoreFileWorker } from "./store-file-worker.ts";

type Source = Parameters<SnapshotFiles["open"]>[0];

export class StoreFiles implements SnapshotFiles {
  readonly #pages: () => StorePages;
  readonly #spoolDir: string;

  /** `pages` returns access to the pages of the currently live store. `spoolDir` takes temporary files. */
  constructor(pages: () => StorePages, spoolDir: string) {
    this.#spoolDir = spoolDir;
    this.#pages = pages;
  }

  async open(source: Source, isCancelled: () => boolean): Promise<SpoolableFile | undefined> {
    const { keyEnd, small } = source;
    const thread = new StoreFileThread(this.#pages(), { format: "bbolt", keyEnd, small });
    try {
      while (!isCancelled()) {
        const response = await thread.request();
        if (response.kind === "counted")
          return new SpooledFile(new StoreFile(thread, response.fileBytes, async () => {}), this.#spoolDir);
      }
    } catch (error) {
      thread.end();
      throw error;
    }
    thread.end();
    return undefined;
  }

  /**
   * Starts to copy the pages of the store (lmdb/pages/page-copy.ts). A read of the result rejects if another store
   * becomes live before `onCaughtUp` has resolved. The result has no digest.
   */
  openPages({ estimatedBytes, pieceBytes, onCaughtUp }: PagesOptions): SnapshotFile {
    const pages = this.#pages();
    const thread = new StoreFileThread(pages, { format: "pages", pieceBytes });
    let isViewPinned = false;
    const checkLive = (): void => {
      if (!isViewPinned && this.#pages().path !== pages.path)
        throw new Error("the store was defragmented or replaced while it was being sent");
    };
    return new StoreFile(thread, estimatedBytes, async ({ kind }) => {
      checkLive();
      if (kind !== "caughtUp") return;
      await onCaughtUp(() => {
        checkLive();
        thread.pinFinalView();
        isViewPinned = true;
      });
    });
  }
}

interface PagesOptions {
  readonly estimatedBytes: number;
  readonly pieceBytes: number;
  /** Called when little is left to copy. It must call `keep` once, which pins the current state as the copy's final one. */
  readonly onCaughtUp: (keep: () => void) => Promise<void>;
}

class StoreFile implements SnapshotFile {
  readonly bytes: number;
  readonly #thread: StoreFileThread;
  readonly #onResponse: (response: FromStoreFileWorker) => Promise<void>;
  /** The worker's next response, requested in advance. */
  #prefetched: Promise<FromStoreFileWorker>;
  #digest: Uint8Array | undefined;
  /** The chunk that `next` returned last. Its buffer may be reused. */
  #lastPiece: Uint8Array<ArrayBuffer> | undefined;

  /** The thread gets its next request when `onResponse` has resolved. */
  constructor(
    thread: StoreFileThread,
    bytes: number,
    onResponse: (response: FromStoreFileWorker) => Promise<void>,
  ) {
    this.#thread = thread;
    this.#onResponse = onResponse;
    this.bytes = bytes;
    this.#prefetched = thread.request();
    this.#prefetched.catch(() => {});
  }

  async next(reusesBuffer = false): Promise<Uint8Array | undefined> {
    for (;;) {
      const response = await this.#prefetched;
      if (response.kind === "ended") {
        this.#digest = response.digest;
        return undefined;
      }
      await this.#onResponse(response);
      const isPiece = response.kind === "piece";
      this.#prefetched = this.#thread.request(isPiece && reusesBuffer ? this.#lastPiece?.buffer : undefined);
      this.#prefetched.catch(() => {});
      if (!isPiece) continue;
      this.#lastPiece = response.bytes;
      return response.bytes;
    }
  }

  get digest(): Uint8Array {
    return must(this.#digest, "the digest was requested before the whole file was read");
  }

  close(): void {
    this.#thread.end();
  }
}

const endedMessage = "the snapshot was ended";

class StoreFileThread {
  readonly #pages: StorePages;
  readonly #worker: Worker;
  #reject: (error: Error) => void = () => {};
  #resolve: (response: FromStoreFileWorker) => void = () => {};
  #release: () => void = () => {};
  #finalView: PinnedView | undefined;
  #hasEnded = false;

  constructor(pages: StorePages, content: StoreFileWorkerData["content"]) {
    this.#pages = pages;
    const file = nodeDisk.open(pages.path, "readOnly");
    try {
      const data: StoreFileWorkerData = { file, path: pages.path, content };
      // A copy would double the memory of many leases.
      const batches = content.format === "bbolt" ? [...content.small.values()].flat() : [];
      this.#worker = startWorker(
        import.meta.url,
        "store-file",
        data,
        batches.map(({ buffer }) => buffer),
      );
    } catch (error) {
      nodeDisk.close(file);
      throw error;
    }
    this.#worker.on("message", (response: FromStoreFileWorker) => this.#onResponse(response));
    onStartFailure(this.#worker, "store-file", (error) => {
      this.#hasEnded = true;
      this.#reject(error);
    });
    this.#worker.on("exit", () => this.#onExit(file));
  }

  /**
   * Requests the thread's next response. `spare` is a buffer for that response; it is transferred and cannot be used
   * afterwards. Rejects when the store cannot be read, and after `end`.
   */
  request(spare?: ArrayBuffer): Promise<FromStoreFileWorker> {
    return new Promise((resolve, reject) => {
      if (this.#hasEnded) throw new Error(endedMessage);
      this.#resolve = resolve;
      this.#reject = reject;
      const { meta, release } = this.#finalView ?? this.#pages.pin();
      if (this.#finalView === undefined) this.#release = release;
      this.#worker.postMessage(
        { meta, spare } satisfies ToStoreFileWorker,
        spare === undefined ? [] : [spare],
      );
    });
  }

  /** Makes all further requests use the store's current view. Throws after `end`. */
  pinFinalView(): void {
    if (this.#hasEnded) throw new Error(endedMessage);
    this.#finalView = this.#pages.pin();
  }

  end(): void {
    this.#hasEnded = true;
    void this.#worker.terminate();
  }

  #onResponse(response: FromStoreFileWorker): void {
    this.#releaseView();
    if (response.kind !== "failed") {
      this.#resolve(response);
      return;
    }
    const error = new FatalError(response.reason, response.message, response.details);
    this.#pages.fail(error);
    this.#reject(error);
  }

  #onExit(file: DiskFile): void {
    this.#releaseView();
    this.#finalView?.release();
    // Close asynchronously: if the store was replaced meanwhile, this close frees its blocks, which is slow.
    void inFileShare(() => new Promise((done) => close(file, done)));
    this.#reject(new Error(endedMessage));
  }

  #releaseView(): void {
    this.#release();
    this.#release = () => {};
  }
}
