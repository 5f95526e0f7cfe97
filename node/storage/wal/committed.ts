// Reads committed entries from the WAL of a running member, one block at a time.
//
// A WAL can hold several entries with one index, because a new leader overwrites uncommitted ones. So there are two passes.
// The first finds the term of every index, up to an entry that is known to be committed. The second returns the entries with
// these terms: by Raft's log matching property, index and term identify an entry.

import type { WalEntries, WalSpan } from "../../core/replica/log-store.ts";
import { WireError } from "../../wire/error.ts";
import type { Entry } from "../../wire/raft.ts";
import { raftCodecs, type WalSnapshot } from "../../wire/raft-codec.ts";
import type { Disk, DiskFile } from "../disk.ts";
import { checkedCrc, Frame, frameBytes, readFrame, recordTypes } from "./frame.ts";
import { entryOfRecord } from "./records.ts";
import { countSegmentsBelow, listSegments, segmentName } from "./segments.ts";

const blockBytes = 256 * 1024;

interface OpenSegment {
  readonly file: DiskFile;
  readonly bytes: number;
}

/** Yields the committed entries of `span`. It keeps the segments open, so it still works if the member purges them. */
export function* readCommitted(disk: Disk, directory: string, span: WalSpan): WalEntries {
  const segments: OpenSegment[] = [];
  try {
    const all = listSegments(disk, directory);
    for (const segment of all.slice(countSegmentsBelow(all, span.start))) {
      const path = `${directory}/${segmentName(segment)}`;
      segments.push({ file: disk.open(path, "readOnly"), bytes: disk.stat(path)?.bytes ?? 0 });
    }
    const terms = new Terms();
    for (const records of blocksOf(disk, segments)) {
      if (records.some((record) => terms.add(record, span))) break;
      yield [];
    }
    if (terms.of(span.lastIndex) !== span.lastTerm || terms.of(span.start) === undefined) {
      return `its WAL does not reach back to entry ${span.start}`;
    }
    return yield* entriesOf(blocksOf(disk, segments), terms, span);
  } catch (error) {
    if (!(error instanceof WireError) && (error as NodeJS.ErrnoException).code === undefined) throw error;
    return `its WAL cannot be read: ${(error as Error).message}`;
  } finally {
    for (const { file } of segments) disk.close(file);
  }
}

function* entriesOf(blocks: Iterable<readonly WalItem[]>, terms: Terms, span: WalSpan): WalEntries {
  let next = span.start;
  for (const records of blocks) {
    const entries: Entry[] = [];
    for (const record of records) {
      const isNext = record.index === next && next <= span.lastIndex && record.term === terms.of(next);
      if (!isNext || !("data" in record)) continue;
      entries.push(record);
      next++;
    }
    yield entries;
    if (next > span.lastIndex) return undefined;
  }
  return `its WAL has lost entry ${next}`;
}

type WalItem = Entry | WalSnapshot;

/** Yields the records of each block. A segment ends at its first invalid record, which may still be being written. */
function* blocksOf(disk: Disk, segments: readonly OpenSegment[]): Generator<readonly WalItem[]> {
  const frame = new Frame();
  let crc: number | undefined;
  for (const { file, bytes } of segments) {
    for (let position = 0, wantedBytes = blockBytes; ;) {
      const buffer = new Uint8Array(wantedBytes);
      const block = buffer.subarray(0, disk.pread(file, buffer, position));
      const records: WalItem[] = [];
      let at = 0;
      for (; readFrame(block, at, frame) === "frame"; at = frame.end) {
        // The first record of the oldest segment seeds the checksum.
        const next: number | undefined = crc === undefined ? frame.crc : checkedCrc(crc, block, frame);
        if (next === undefined) break;
        crc = next;
        const record = itemOf(block, frame);
        if (record !== undefined) records.push(record);
      }
      yield records;
      position += at;
      if (at > 0) wantedBytes = blockBytes;
      else {
        const neededBytes = frameBytes(new DataView(buffer.buffer).getUint32(0, true));
        if (neededBytes <= wantedBytes || position + neededBytes > bytes) break;
        wantedBytes = neededBytes;
      }
    }
  }
}

/** Decodes an entry or a snapshot. Returns undefined for the other types of record. */
function itemOf(block: Uint8Array, frame: Frame): WalItem | undefined {
  const data = block.subarray(frame.dataStart, frame.dataEnd);
  if (frame.type === recordTypes.entry) return entryOfRecord(data);
  return frame.type === recordTypes.snapshot ? raftCodecs.WalSnapshot.decode(data) : undefined;
}

/** The terms of the consecutive entries that remain in the Raft log after the records read so far. */
class Terms {
  /** The first entry of each term, in ascending order. */
  #starts: { readonly index: number; readonly term: number }[] = [];
  #lastIndex = 0;

  of(index: number): number | undefined {
    return index > this.#lastIndex ? undefined : this.#starts.findLast((one) => one.index <= index)?.term;
  }

  /** Updates the terms with the next WAL record. Returns true if the record is the last entry of the span. */
  add(record: WalItem, { lastIndex, lastTerm }: WalSpan): boolean {
    const { index, term } = record;
    if (!("data" in record)) {
      // A snapshot that does not match the WAL came from the leader, and the entries before it may be uncommitted.
      if (index >= (this.#starts[0]?.index ?? 0) && this.of(index) !== term) this.#starts = [];
      return false;
    }
    if (index > this.#lastIndex + 1) this.#starts = [];
    while ((this.#starts.at(-1)?.index ?? 0) >= index && this.#starts.pop() !== undefined);
    if (this.#starts.at(-1)?.term !== term) this.#starts.push({ index, term });
    this.#lastIndex = index;
    return index === lastIndex && term === lastTerm;
  }
}
