// The body of a RangeResponse, which is everything except its header. It is encoded once, and the responses to
// identical range requests share the bytes.

import type { Pieces } from "./codec.ts";
import {
  newMessage,
  numberFieldSizeUnlessZero,
  sizedFieldSize,
  writeBytesField,
  writeNumberFieldUnlessZero,
} from "./fields.ts";

const pieceBytes = 128 * 1024;

/**
 * The encoded KeyValues of a RangeResponse, packed into large chunks. A million separate small arrays would take
 * several times the memory, and keep whole pages of the store alive.
 */
export class PackedKvs {
  readonly pieces: Uint8Array[] = [];
  count = 0;
  bytes = 0;

  static of(kvs: readonly Uint8Array[]): PackedKvs {
    const packed = new PackedKvs();
    packed.add(kvs);
    return packed;
  }

  /** Counts the encoded KeyValues without keeping them. */
  measure(kvs: readonly Uint8Array[]): void {
    for (const { length } of kvs) this.bytes += sizedFieldSize(length);
    this.count += kvs.length;
  }

  /** Copies the encoded KeyValues. */
  add(kvs: readonly Uint8Array[]): void {
    for (let start = 0; start < kvs.length;) {
      let end = start;
      let bytes = 0;
      while (end < kvs.length && bytes < pieceBytes)
        bytes += sizedFieldSize((kvs[end++] as Uint8Array).length);
      // The memory is not zeroed, because every byte of it is written.
      const piece = new Uint8Array(Buffer.allocUnsafeSlow(bytes).buffer);
      let at = 0;
      for (let i = start; i < end; i++) at = writeBytesField(piece, at, 2, kvs[i] as Uint8Array);
      this.pieces.push(piece);
      this.bytes += bytes;
      start = end;
    }
    this.count += kvs.length;
  }
}

export type RangeBody = Pick<SharedRange, "count" | "kvCount" | "size" | "pieces">;

/** Fields 2 to 4 of a RangeResponse: `kvs`, `more` and `count`. */
export class SharedRange {
  readonly more: boolean;
  readonly count: number;
  /** The number of KeyValues returned. `count` is the number of all keys in the range. */
  readonly kvCount: number;
  /** The encoded length of the fields in bytes. */
  readonly size: number;
  readonly #pieces: readonly Uint8Array[];

  constructor(kvs: PackedKvs, more: boolean, count: number) {
    this.more = more;
    this.count = count;
    this.kvCount = kvs.count;
    const tail = newMessage(numberFieldSizeUnlessZero(more ? 1 : 0) + numberFieldSizeUnlessZero(count));
    writeNumberFieldUnlessZero(tail, writeNumberFieldUnlessZero(tail, 0, 3, more ? 1 : 0), 4, count);
    this.size = kvs.bytes + tail.length;
    this.#pieces = [...kvs.pieces, tail];
  }

  /** Returns the encoded fields as chunks. The chunks are shared, so callers must not modify them. */
  pieces(): Pieces {
    const pieces = this.#pieces.values();
    return { size: this.size, next: () => pieces.next().value };
  }
}
