// Follows the end of a member's WAL, to compare it with what the member reports. It also remembers checkpoints, so that a
// stream of entries need not read a segment from its start.

import type { WalMetadata } from "../../../wire/raft-codec.ts";
import { WrongWalError } from "./errors.ts";
import { type Checkpoint, checkpointAt, type EntryId, RewrittenError, WalCursor } from "./wal-cursor.ts";
import type { WalFiles } from "./wal-files.ts";
import { LostRecordsError } from "./wal-records.ts";

const checkpointSpacingBytes = 1 << 20;
/** etcd keeps five segments of 64 MB by default. */
const checkpointCountMax = 512;

/** "restarted": the cursor was replaced, so nothing that was concluded from the WAL before still holds. */
export type TailProgress = "read" | "atEnd" | "restarted";

export class WalTail {
  readonly #files: WalFiles;
  readonly #checkpoints: Checkpoint[] = [];
  #identity: string | undefined;
  #cursor: WalCursor | undefined;
  #metadata: WalMetadata | undefined;
  #restartCount = 0;

  constructor(files: WalFiles) {
    this.#files = files;
  }

  get metadata(): WalMetadata | undefined {
    return this.#metadata;
  }

  /** How often `read` has returned "restarted". */
  get restartCount(): number {
    return this.#restartCount;
  }

  get lastIndex(): number {
    return this.#cursor?.lastIndex ?? 0;
  }

  get committedIndex(): number {
    return this.#cursor?.committedIndex ?? 0;
  }

  get lastRequestIndex(): number | undefined {
    return this.#cursor?.lastRequestIndex;
  }

  /** Reads a slice of the WAL. Throws WrongWalError, UnknownEntryError or the disk's error. */
  read(): TailProgress {
    this.#checkIdentity();
    // The last request can be in the segment before the newest.
    this.#cursor ??= this.#open({ segmentsBack: 2 });
    const cursor = this.#cursor;
    if (cursor === undefined) return "atEnd";
    try {
      if (!cursor.read()) return "atEnd";
    } catch (error) {
      if (error instanceof RewrittenError) this.#cursor = undefined;
      else if (error instanceof LostRecordsError) this.#cursor = this.#open({ segmentsBack: 1 });
      else throw error;
      this.#checkpoints.length = 0;
      this.#restartCount++;
      return "restarted";
    }
    this.#metadata = cursor.metadata ?? this.#metadata;
    this.#addCheckpoint(cursor.checkpoint);
    return "read";
  }

  /** See `WalCursor.noteApplied`. */
  noteApplied(applied: EntryId): void {
    this.#cursor?.noteApplied(applied);
  }

  /** Returns a cursor for the entries from `startIndex` on. Throws LostRecordsError if their segment has been purged. */
  cursorAt(startIndex: number): WalCursor {
    const places = this.#files
      .list()
      .flatMap((segment) => [
        checkpointAt(segment),
        ...this.#checkpoints.filter((one) => one.segment.sequence === segment.sequence),
      ]);
    const place = places.findLast(({ firstIndex }) => firstIndex <= startIndex);
    if (place === undefined)
      throw new LostRecordsError(`the WAL segment with entry ${startIndex} has been purged`);
    return new WalCursor(this.#files, place, startIndex);
  }

  #open({ segmentsBack }: { readonly segmentsBack: number }): WalCursor | undefined {
    const [segment] = this.#files.list().slice(-segmentsBack);
    return segment && new WalCursor(this.#files, checkpointAt(segment));
  }

  #checkIdentity(): void {
    const identity = this.#files.identity();
    if (this.#metadata !== undefined && identity !== this.#identity)
      throw new WrongWalError(`${this.#files.path} has been ${identity ? "replaced" : "moved or deleted"}`);
    this.#identity = identity;
  }

  #addCheckpoint(checkpoint: Checkpoint | undefined): void {
    if (checkpoint === undefined) return;
    const last = this.#checkpoints.at(-1);
    const lastOffset = last?.segment.sequence === checkpoint.segment.sequence ? last.offset : 0;
    if (checkpoint.offset - lastOffset < checkpointSpacingBytes) return;
    if (this.#checkpoints.push(checkpoint) > checkpointCountMax) this.#checkpoints.shift();
  }
}
