// Reads committed entries from the WAL of a running member, one extent of its index at a time. So it reads each entry
// once, and little else. Its disk calls are steps (disk-steps.ts), which a member runs off its main thread.

import type { WalSpan } from "../../core/replica/log-store.ts";
import { WireError } from "../../wire/error.ts";
import type { Entry } from "../../wire/raft.ts";
import type { DiskFile } from "../disk.ts";
import { call, type DiskSteps } from "../disk-steps.ts";
import { checkedCrc, Frame, readFrame, recordTypes } from "./frame.ts";
import { entryOfRecord } from "./records.ts";
import { type Segment, segmentName } from "./segments.ts";
import type { Extent, WalIndex } from "./wal-index.ts";

/** Only one of its methods may run at a time. */
export class CommittedReader {
  readonly #directory: string;
  readonly #index: WalIndex;
  /** The unread extents of the span that is being read. */
  #extents: Extent[] = [];
  /** Their segments stay open, so that they can be read even if the member deletes them. */
  readonly #files = new Map<Segment, DiskFile>();

  constructor(directory: string, index: WalIndex) {
    this.#directory = directory;
    this.#index = index;
  }

  /**
   * Returns the first entries of `span`, or the reason why they cannot be read. Each further span must start after the
   * entries that were returned.
   */
  *read(span: WalSpan): DiskSteps<readonly Entry[] | string> {
    try {
      if (this.#extents.length === 0) yield* this.#open(span);
      const extent = this.#extents.shift();
      const file = extent && this.#files.get(extent.segment);
      if (extent === undefined || file === undefined)
        return `its WAL does not reach back to entry ${span.start}`;
      const bytes = new Uint8Array(extent.end - extent.start);
      yield* call("pread", file, bytes, extent.start);
      if (this.#extents.length === 0) yield* this.close();
      const entries = entriesOf(bytes, extent).slice(span.start - extent.firstIndex);
      const nextIndex = span.start + entries.length;
      return nextIndex > extent.lastIndex ? entries : `its WAL has lost entry ${nextIndex}`;
    } catch (error) {
      if (!(error instanceof WireError) && (error as NodeJS.ErrnoException).code === undefined) throw error;
      return `its WAL cannot be read: ${(error as Error).message}`;
    }
  }

  *close(): DiskSteps {
    this.#extents = [];
    for (const [segment, file] of this.#files) {
      this.#files.delete(segment);
      yield* call("close", file);
    }
  }

  *#open(span: WalSpan): DiskSteps {
    this.#extents = this.#index.extentsOf(span);
    for (const { segment } of this.#extents) {
      if (this.#files.has(segment)) continue;
      this.#files.set(segment, yield* call("open", `${this.#directory}/${segmentName(segment)}`, "readOnly"));
    }
  }
}

/** Returns the entries of an extent up to its first damaged record. The bytes after its last entry may be unwritten. */
function entriesOf(bytes: Uint8Array, extent: Extent): readonly Entry[] {
  const entries: Entry[] = [];
  const frame = new Frame();
  let crc: number | undefined = extent.crc;
  for (let at = 0, index = extent.firstIndex; index <= extent.lastIndex; at = frame.end) {
    if (readFrame(bytes, at, frame) !== "frame") break;
    crc = checkedCrc(crc, bytes, frame);
    if (crc === undefined) break;
    if (frame.type !== recordTypes.entry) continue;
    const entry = entryOfRecord(bytes.subarray(frame.dataStart, frame.dataEnd));
    if (entry.index !== index++ || entry.term !== extent.term) break;
    entries.push(entry);
  }
  return entries;
}
