// Keeps the content of a running member's store after each of its recent commits. It polls the meta pages, so it can miss
// a commit that another one follows at once, as in a compaction.
import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { join } from "node:path";
import type { Backend } from "./backends.ts";
import { readSparse } from "./files.ts";
import type { Progress } from "./layout.ts";

export interface Commit {
  readonly transaction: number;
  readonly bytes: Buffer;
  /** Undefined for the empty file with which a defragmentation begins. */
  readonly progress: Progress | undefined;
}

/** A power cut loses pages of at most this many commits. */
export const staleCommitsMax = 8;
const pollIntervalMs = 2;
const metaPagesBytes = 16 * 1024;

export class CommitRecorder {
  readonly #backend: Backend;
  readonly #dataDir: string;
  readonly #timer: NodeJS.Timeout;
  #commits: readonly Commit[] = [];
  #inode: number | undefined;
  #seenCount = 0;

  constructor(backend: Backend, dataDir: string) {
    this.#backend = backend;
    this.#dataDir = dataDir;
    this.poll();
    this.#timer = setInterval(() => this.poll(), pollIntervalMs);
  }

  /** The recent commits, oldest first. */
  get commits(): readonly Commit[] {
    return this.#commits;
  }

  get seenCount(): number {
    return this.#seenCount;
  }

  get finishedCompaction(): number {
    return this.#commits.at(-1)?.progress?.finishedCompaction ?? 0;
  }

  poll(): void {
    try {
      this.#record(join(this.#dataDir, this.#backend.storePathIn(this.#dataDir)));
    } catch (error) {
      // A defragmentation has just removed the file. The next poll finds the new one.
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #record(path: string): void {
    const { inode, transaction } = this.#versionOf(path);
    if (inode === this.#inode && transaction === this.#commits.at(-1)?.transaction) return;
    const { bytes } = readSparse(path);
    const after = this.#versionOf(path);
    // If a commit finished during the read, the copy may be torn.
    if (after.inode !== inode || after.transaction !== transaction) return;
    const empty = { transaction: transaction - 1, bytes: Buffer.alloc(0), progress: undefined };
    const earlier = inode === this.#inode ? this.#commits.slice(-staleCommitsMax) : [empty];
    this.#commits = [...earlier, { transaction, bytes, progress: this.#backend.layoutOf(bytes).progress }];
    this.#inode = inode;
    this.#seenCount++;
  }

  #versionOf(path: string): { readonly inode: number; readonly transaction: number } {
    const descriptor = openSync(path, "r");
    try {
      const metaPages = Buffer.alloc(metaPagesBytes);
      readSync(descriptor, metaPages);
      return { inode: fstatSync(descriptor).ino, transaction: this.#backend.transactionOf(metaPages) };
    } finally {
      closeSync(descriptor);
    }
  }
}
