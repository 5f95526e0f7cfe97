// The file member/commit names the last entry that the member knew as committed. The commit index reaches the WAL only with
// the next entry or backend commit, so after a kill `--force-new-cluster` would otherwise drop acknowledged writes.
//
// The file is never synced, and nothing else reads it. It may be missing, outdated or damaged, so it counts only where the
// WAL has an entry of the same index and term.

import { readFileSync } from "node:fs";
import type { Logger } from "../lib/log.ts";
import { type FileHandle, open } from "../lib/thread-pool.ts";
import type { Entry } from "../wire/raft.ts";

export type CommitHint = Pick<Entry, "index" | "term">;

/** Both numbers have a fixed width, so that each write replaces the whole content. */
const digits = 16;

/** Returns undefined if the file is missing, unreadable or invalid. */
export function readCommitHint(memberDir: string): CommitHint | undefined {
  let text: string;
  try {
    text = readFileSync(`${memberDir}/commit`, "latin1");
  } catch {
    return undefined;
  }
  const [, term, index] = /^term (\d{16}) index (\d{16})\n$/.exec(text) ?? [];
  return index === undefined ? undefined : { term: Number(term), index: Number(index) };
}

/** Makes one write at a time, and skips the hints that a newer one has replaced meanwhile. */
export class CommitHintWriter {
  readonly #path: string;
  readonly #log: Logger;
  #file: FileHandle | undefined;
  #waiting: CommitHint | undefined;
  #writing: Promise<void> | undefined;
  #hasWarned = false;

  constructor(memberDir: string, log: Logger) {
    this.#path = `${memberDir}/commit`;
    this.#log = log;
  }

  /** Never blocks or throws. The first failure is logged. */
  write(hint: CommitHint): void {
    this.#waiting = hint;
    this.#writing ??= this.#writeWaiting();
  }

  async close(): Promise<void> {
    await this.#writing;
    await this.#file?.close();
  }

  async #writeWaiting(): Promise<void> {
    for (let hint = this.#waiting; hint !== undefined; hint = this.#waiting) {
      this.#waiting = undefined;
      await this.#writeOne(hint).catch((error: Error) => this.#warn(error));
    }
    this.#writing = undefined;
  }

  async #writeOne({ term, index }: CommitHint): Promise<void> {
    const padded = (value: number): string => String(value).padStart(digits, "0");
    this.#file ??= await open(this.#path, "w", 0o600);
    await this.#file.writev([Buffer.from(`term ${padded(term)} index ${padded(index)}\n`, "latin1")], 0);
  }

  #warn({ message }: Error): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    this.#log.warn(
      "cannot write member/commit; after a crash, --force-new-cluster may drop the last writes",
      {
        error: message,
      },
    );
  }
}
