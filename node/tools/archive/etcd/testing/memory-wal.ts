// A WAL in memory that is written as etcd's storage/wal writes it. It shares no framing code with the reader.

import { emptyBytes } from "../../../../lib/bytes.ts";
import { updateCrc32c } from "../../../../lib/crc32c.ts";
import type { Segment } from "../../../../storage/wal/segments.ts";
import type { Entry, HardState } from "../../../../wire/raft.ts";
import { raftCodecs, type WalMetadata } from "../../../../wire/raft-codec.ts";
import type { WalFiles } from "../wal-files.ts";

export type WalContent =
  | { readonly kind: "entry"; readonly entry: Entry }
  | { readonly kind: "state"; readonly state: HardState }
  | { readonly kind: "snapshot"; readonly index: number; readonly term: number }
  | { readonly kind: "other"; readonly type: number; readonly data: Uint8Array };

interface File {
  readonly segment: Segment;
  bytes: Uint8Array;
}

interface Buffered {
  readonly content: WalContent;
  readonly frame: Uint8Array;
  /** The running checksum after the record. */
  readonly crc: number;
}

const types = { metadata: 1, entry: 2, state: 3, crc: 4, snapshot: 5 };

export class MemoryWal implements WalFiles {
  readonly path = "member/wal";
  /** Every record that has reached a file completely, including those of purged segments. */
  readonly written: WalContent[] = [];
  readonly #metadata: Uint8Array;
  readonly #segmentBytes: number;
  readonly #files: File[] = [];
  #buffer: Buffered[] = [];
  /** The end of the last complete record in the newest file, and the checksum there. */
  #end = { offset: 0, crc: 0 };
  /** How much of the first buffered record is in the file. */
  #partBytes = 0;

  constructor(metadata: WalMetadata, segmentBytes: number) {
    this.#metadata = raftCodecs.WalMetadata.encode(metadata);
    this.#segmentBytes = segmentBytes;
    this.#startSegment({ sequence: 0, firstIndex: 0 });
    this.add({ kind: "snapshot", index: 0, term: 0 });
    this.flush();
  }

  get isFull(): boolean {
    return this.#end.offset >= this.#segmentBytes;
  }

  get bufferedBytes(): number {
    return this.#buffer.reduce((sum, { frame }) => sum + frame.length, -this.#partBytes);
  }

  identity(): string {
    return "memory";
  }

  list(): readonly Segment[] {
    return this.#files.map(({ segment }) => segment);
  }

  read({ sequence, firstIndex }: Segment, offset: number, target: Uint8Array): number | undefined {
    const file = this.#files.find(({ segment }) => segment.sequence === sequence);
    if (file?.segment.firstIndex !== firstIndex) return undefined;
    const bytes = file.bytes.subarray(offset, offset + target.length);
    target.set(bytes);
    return bytes.length;
  }

  /** Buffers a record. Readers see it after `flush`. */
  add(content: WalContent): void {
    const { type, data } = encode(content);
    const crc = updateCrc32c(this.#buffer.at(-1)?.crc ?? this.#end.crc, data);
    this.#buffer.push({ content, crc, frame: frameOf(type, crc, data) });
  }

  /** Writes the buffered records, or only their first `bytesMax` bytes. */
  flush(bytesMax = Number.POSITIVE_INFINITY): void {
    let leftBytes = bytesMax + this.#partBytes;
    for (let next = this.#buffer[0]; next !== undefined; next = this.#buffer[0]) {
      const { content, frame, crc } = next;
      this.#partBytes = Math.min(leftBytes, frame.length);
      // The file is preallocated with zeros, so a record that lacks only zeros is complete.
      if (frame.subarray(this.#partBytes).every((byte) => byte === 0)) this.#partBytes = frame.length;
      this.#write(frame.subarray(0, this.#partBytes));
      if (this.#partBytes < frame.length) return;
      leftBytes = Math.max(0, leftBytes - frame.length);
      this.#partBytes = 0;
      this.#end = { offset: this.#end.offset + frame.length, crc };
      this.written.push(content);
      this.#buffer.shift();
    }
  }

  /** Truncates the newest segment, and starts one that is named after the last entry that was written. */
  cut(state: HardState): void {
    this.flush();
    const file = this.#newest;
    file.bytes = file.bytes.subarray(0, this.#end.offset);
    const lastIndex = this.written.reduce((index, one) => {
      if (one.kind === "snapshot") return Math.max(index, one.index);
      return one.kind === "entry" ? one.entry.index : index;
    }, 0);
    this.#startSegment({ sequence: file.segment.sequence + 1, firstIndex: lastIndex + 1 });
    this.add({ kind: "state", state });
    this.flush();
  }

  /** Deletes the oldest segment. */
  purge(): void {
    this.#files.shift();
  }

  /** Forgets the buffer and clears a torn record, as a start after a crash does. Returns whether a record was torn. */
  repair(): boolean {
    const wasTorn = this.#partBytes > 0;
    this.#newest.bytes.fill(0, this.#end.offset);
    [this.#buffer, this.#partBytes] = [[], 0];
    return wasTorn;
  }

  get #newest(): File {
    return this.#files.at(-1) as File;
  }

  #startSegment(segment: Segment): void {
    this.#files.push({ segment, bytes: new Uint8Array(this.#segmentBytes) });
    this.#end = { offset: 0, crc: this.#end.crc };
    this.add({ kind: "other", type: types.crc, data: emptyBytes });
    this.add({ kind: "other", type: types.metadata, data: this.#metadata });
  }

  #write(bytes: Uint8Array): void {
    const file = this.#newest;
    const { offset } = this.#end;
    if (offset + bytes.length > file.bytes.length) {
      const longer = new Uint8Array(offset + bytes.length);
      longer.set(file.bytes);
      file.bytes = longer;
    }
    file.bytes.set(bytes, offset);
  }
}

function encode(content: WalContent): { readonly type: number; readonly data: Uint8Array } {
  if (content.kind === "entry") return { type: types.entry, data: raftCodecs.Entry.encode(content.entry) };
  if (content.kind === "state")
    return { type: types.state, data: raftCodecs.HardState.encode(content.state) };
  if (content.kind === "other") return content;
  const { index, term } = content;
  return { type: types.snapshot, data: raftCodecs.WalSnapshot.encode({ index, term, confState: undefined }) };
}

/** Returns a length field, a walpb.Record, and padding to a multiple of eight bytes. */
function frameOf(type: number, crc: number, data: Uint8Array): Uint8Array {
  const head = [0x08, type, 0x10, ...varint(crc), ...(data.length > 0 ? [0x1a, ...varint(data.length)] : [])];
  const length = head.length + data.length;
  const padding = (8 - (length % 8)) % 8;
  const frame = new Uint8Array(8 + length + padding);
  new DataView(frame.buffer).setUint32(0, length, true);
  if (padding > 0) frame[7] = 0x80 | padding;
  frame.set(head, 8);
  frame.set(data, 8 + head.length);
  return frame;
}

function varint(value: number): number[] {
  return value < 0x80 ? [value] : [(value % 0x80) + 0x80, ...varint(Math.floor(value / 0x80))];
}
