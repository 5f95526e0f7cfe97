// Writes the pages that another etcdlike member sends (lmdb/pages/page-copy.ts) into the file of a new generation. The
// stream contains only whole pages, split into pieces at any offset. Each page begins with its number, but of a large
// value's overflow pages only the first does, and it holds their count. A page that is sent again is overwritten.

import { mebibyte } from "../../lib/memory-limit.ts";
import { type FileHandle, open } from "../../lib/thread-pool.ts";
import { nodeDisk } from "../disk.ts";
import { checkFreeSpace } from "../free-space.ts";
import { dataFileName } from "../lmdb/environment.ts";
import { readDataFile } from "../lmdb/pages/data-file.ts";
import { pageBuffer, pageExtent } from "../lmdb/pages/page.ts";
import { pageBytes } from "../lmdb/pages/page-size.ts";

/** The number of pages between syncs, so that a WAL fsync on the same disk never waits behind much unsynced data. */
const pagesPerSync = mebibyte / pageBytes;
/** The page count limit of a received store, which corresponds to 8 TiB. */
const pagesMax = 2 ** 30;
const what = "a snapshot from another member";

export class ReceivedPages {
  readonly path: string;
  readonly #dir: string;
  readonly #handle: FileHandle;
  /** The bytes received so far of an incomplete page. */
  #partialPage = pageBuffer(1);
  #partialBytes = 0;
  /** While a multi-page value arrives: the page number of its next page, and how many of its pages are still to come. */
  #nextPage = 0;
  #pagesLeft = 0;
  #unsyncedPages = 0;
  /** The write and the sync that run while more data arrives. Each resolves with its error, if any. */
  #writing: Promise<unknown> | undefined;
  #syncing: Promise<unknown> | undefined;

  private constructor(dir: string, handle: FileHandle) {
    this.path = `${dir}/${dataFileName}`;
    this.#dir = dir;
    this.#handle = handle;
  }

  /** Creates the file in the empty directory of a generation. Rejects when the announced bytes would not fit on the disk. */
  static async create(dir: string, announcedBytes: number): Promise<ReceivedPages> {
    await checkFreeSpace(dir, { what, wantedBytes: announcedBytes });
    return new ReceivedPages(dir, await open(`${dir}/${dataFileName}`, "wx", 0o600));
  }

  /**
   * Queues the chunks for writing, and resolves when the previous call's chunks are written. Rejects on an invalid page
   * number, on a system error, and when free disk space drops below the reserve for the WAL.
   */
  async write(piece: readonly Uint8Array[]): Promise<void> {
    const pages = this.#pagesOf(piece);
    await throwIfFailed(this.#writing);
    this.#writing = captureError(this.#writePages(pages));
  }

  /** Syncs and closes the file. Rejects like `write`, and when the pages are not a whole store. */
  async finish(): Promise<void> {
    try {
      await throwIfFailed(this.#writing);
      await throwIfFailed(this.#syncing);
      if (this.#partialBytes > 0 || this.#pagesLeft > 0) throw new Error("the store ends within a record");
      const { lastPage } = readDataFile(nodeDisk, this.path).newest;
      if (lastPage >= pagesMax)
        throw new Error(`the store has ${lastPage} pages, expected below ${pagesMax}`);
      // The last pages may be free ones, which were not sent.
      await this.#handle.truncate((lastPage + 1) * pageBytes);
      await this.#handle.sync();
    } finally {
      await this.close();
    }
  }

  /** Closes the file, complete or not. */
  async close(): Promise<void> {
    await this.#writing;
    await this.#syncing;
    await this.#handle.close();
  }

  #pagesOf(piece: readonly Uint8Array[]): Map<number, Uint8Array> {
    const pages = new Map<number, Uint8Array>();
    for (const page of this.#wholePages(piece)) {
      if (this.#pagesLeft === 0) {
        const { number, count } = pageExtent(page);
        if (count === 0 || number + count > pagesMax)
          throw new Error(
            `the store has ${count} pages from page ${number} on, expected some below page ${pagesMax}`,
          );
        this.#nextPage = number;
        this.#pagesLeft = count;
      }
      pages.set(this.#nextPage++, page);
      this.#pagesLeft--;
    }
    return pages;
  }

  /** Splits the received chunks into whole pages. Only pages that span several chunks are copied. */
  *#wholePages(chunks: readonly Uint8Array[]): Generator<Uint8Array> {
    for (const chunk of chunks) {
      for (let at = 0; at < chunk.length;) {
        const part = chunk.subarray(at, at + pageBytes - this.#partialBytes);
        at += part.length;
        if (part.length === pageBytes) {
          yield part;
          continue;
        }
        this.#partialPage.set(part, this.#partialBytes);
        this.#partialBytes += part.length;
        if (this.#partialBytes < pageBytes) continue;
        yield this.#partialPage;
        this.#partialPage = pageBuffer(1);
        this.#partialBytes = 0;
      }
    }
  }

  async #writePages(pages: ReadonlyMap<number, Uint8Array>): Promise<void> {
    const sorted = [...pages].sort(([one], [other]) => one - other);
    while (sorted.length > 0) {
      const some = sorted.splice(0, pagesPerSync - this.#unsyncedPages);
      await this.#writeSorted(some);
      this.#unsyncedPages = (this.#unsyncedPages + some.length) % pagesPerSync;
      if (this.#unsyncedPages > 0) continue;
      await throwIfFailed(this.#syncing);
      this.#syncing = captureError(this.#handle.datasync());
      await checkFreeSpace(this.#dir, { what, wantedBytes: 0 });
    }
  }

  /** Writes adjacent pages together. */
  async #writeSorted(pages: readonly (readonly [number, Uint8Array])[]): Promise<void> {
    const runs: { readonly first: number; readonly pages: Uint8Array[] }[] = [];
    for (const [number, page] of pages) {
      const last = runs.at(-1);
      if (last !== undefined && last.first + last.pages.length === number) last.pages.push(page);
      else runs.push({ first: number, pages: [page] });
    }
    const failures = await Promise.all(runs.map((run) => captureError(this.#writeRun(run.first, run.pages))));
    await throwIfFailed(failures.find((failure) => failure !== undefined));
  }

  async #writeRun(first: number, pages: Uint8Array[]): Promise<void> {
    const { bytesWritten } = await this.#handle.writev(pages, first * pageBytes);
    if (bytesWritten !== pages.length * pageBytes)
      throw new Error(
        `only ${bytesWritten} of ${pages.length * pageBytes} bytes were written to ${this.path}`,
      );
  }
}

function captureError(work: Promise<void>): Promise<unknown> {
  return work.catch((error: unknown) => error);
}

/** Waits for the result of `captureError`, and rejects with its error. */
async function throwIfFailed(outcome: unknown): Promise<void> {
  const error = await outcome;
  if (error !== undefined) throw error;
}
