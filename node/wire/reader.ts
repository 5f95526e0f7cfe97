// Reads protobuf wire data with etcd's strictness: a field of the wrong wire type, a length past the end, a
// varint of more than ten bytes and an illegal tag are errors; unknown fields are skipped. It must accept all that
// etcd does, because etcd copies the unknown fields of a client's message into the Raft log.

import { stringOfBytes } from "../lib/text/go-string.ts";
import { WireError } from "./error.ts";
import { bigInt64, bigUint64, saturatedInt64, saturatedUint64 } from "./int64.ts";

export const wireVarint = 0;
const wireFixed64 = 1;
export const wireBytes = 2;
const wireGroup = 3;
const wireGroupEnd = 4;
const wireFixed32 = 5;

/** The highest field number that protobuf allows. No message uses it, so larger field numbers are clamped to it. */
const fieldNumberMax = 2 ** 29 - 1;

export class Reader {
  readonly bytes: Uint8Array;
  position: number;
  /** The end offset (exclusive) of the message or sub-message that is being read. */
  end: number;
  /** The low and high 32 bits of the last varint. `tag` and `int64` do not update them for a 1-byte varint. */
  low = 0;
  high = 0;

  constructor(bytes: Uint8Array, start = 0, end: number = bytes.length) {
    this.bytes = bytes;
    this.position = start;
    this.end = end;
  }

  /** Reads a field's tag: the field number times eight, plus the wire type. */
  tag(): number {
    const start = this.position;
    const first = this.bytes[start] as number;
    if (first < 0x80 && start < this.end) {
      this.position = start + 1;
      if (first >= 8) return first;
    } else {
      this.#varint();
      // etcd takes the 32 bits above the wire type as the field number, and ignores higher ones.
      const number = (this.low >>> 3) | (this.high << 29);
      if (number > 0) return Math.min(number, fieldNumberMax) * 8 + (this.low & 7);
    }
    throw new WireError(start, "a field tag");
  }

  /** Reads an int64, saturating at +-MAX_SAFE_INTEGER. */
  int64(): number {
    const first = this.bytes[this.position] as number;
    if (first < 0x80 && this.position < this.end) {
      this.position++;
      return first;
    }
    this.#varint();
    return saturatedInt64(this.low, this.high);
  }

  /** Reads a uint64, saturating at MAX_SAFE_INTEGER. */
  uint64(): number {
    this.#varint();
    return saturatedUint64(this.low, this.high);
  }

  /** Reads a term or an index. Throws a WireError with `name` when it is not a safe integer, instead of saturating. */
  counter(name: string): number {
    const start = this.position;
    this.#varint();
    const value = saturatedUint64(this.low, this.high);
    if (value === Number.MAX_SAFE_INTEGER) throw new WireError(start, `${name} below 2^53 - 1`);
    return value;
  }

  /** Reads a 64-bit varint into `low` and `high`, without creating a bigint. */
  readHalves(): void {
    this.#varint();
  }

  int64Id(): bigint {
    this.#varint();
    return bigInt64(this.low, this.high);
  }

  uint64Id(): bigint {
    this.#varint();
    return bigUint64(this.low, this.high);
  }

  /** Reads an int32 or an enum; the upper bits are dropped, as in Go. */
  int32(): number {
    this.#varint();
    return this.low | 0;
  }

  uint32(): number {
    this.#varint();
    return this.low;
  }

  bool(): boolean {
    this.#varint();
    return this.low !== 0 || this.high !== 0;
  }

  /** Reads a bytes field and returns it as a view of the input. */
  view(): Uint8Array {
    const length = this.length();
    const start = this.position;
    this.position = start + length;
    return this.bytes.subarray(start, start + length);
  }

  /** Reads a string. As in etcd, it need not be UTF-8. */
  text(): string {
    const view = this.view();
    return view.length === 0 ? "" : stringOfBytes(view);
  }

  /** Reads a length prefix. Throws when it goes beyond the end of the message. */
  length(): number {
    const start = this.position;
    this.#varint();
    if (this.high !== 0 || this.low > this.end - this.position) {
      throw new WireError(start, "a length within the message");
    }
    return this.low;
  }

  /** Skips the value of an unknown field. */
  skip(tag: number): void {
    const start = this.position;
    switch (tag & 7) {
      case wireVarint:
        this.#varint();
        return;
      case wireFixed64:
        this.#advance(8);
        return;
      case wireBytes: {
        const length = this.length();
        this.position += length;
        return;
      }
      case wireFixed32:
        this.#advance(4);
        return;
      case wireGroup:
        this.#skipGroup();
        return;
      default:
        throw new WireError(start, "a field of a known wire type");
    }
  }

  /** Skips a protobuf group, nested to any depth. Only its wire types are checked, not its field numbers. */
  #skipGroup(): void {
    for (let depth = 1; depth > 0;) {
      this.#varint();
      const wireType = this.low & 7;
      if (wireType === wireGroup) depth++;
      else if (wireType === wireGroupEnd) depth--;
      else this.skip(wireType);
    }
  }

  #advance(length: number): void {
    if (length > this.end - this.position) throw new WireError(this.position, `${length} more bytes`);
    this.position += length;
  }

  #varint(): void {
    const bytes = this.bytes;
    const start = this.position;
    let at = start;
    let low = 0;
    let high = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      if (at >= this.end) throw new WireError(start, "a complete varint");
      const byte = bytes[at++] as number;
      const bits = byte & 0x7f;
      if (shift < 28) low |= bits << shift;
      else if (shift === 28) {
        low |= bits << 28;
        high = bits >>> 4;
      } else high |= bits << (shift - 32);
      if (byte < 0x80) {
        this.low = low >>> 0;
        this.high = high >>> 0;
        this.position = at;
        return;
      }
    }
    throw new WireError(start, "a varint of at most 10 bytes");
  }
}

/** Reads a length-delimited sub-message by calling `read` with `reader.end` limited to that sub-message. */
export function readNested<T>(reader: Reader, read: (reader: Reader) => T): T {
  const length = reader.length();
  const outerEnd = reader.end;
  reader.end = reader.position + length;
  const value = read(reader);
  reader.end = outerEnd;
  return value;
}

/** Skips an unknown field. A field number up to `knownMax` is a known field with a wrong wire type, and throws. */
export function skipUnknown(reader: Reader, tag: number, knownMax: number): void {
  if (tag >>> 3 <= knownMax) throw new WireError(reader.position, `the wire type of field ${tag >>> 3}`);
  reader.skip(tag);
}

/** Reads an enum whose wire numbers are the positions in `names`. */
export function readEnum<T extends string>(reader: Reader, names: readonly T[], what: string): T {
  const start = reader.position;
  const number = reader.int32();
  const name = names[number];
  if (name === undefined) throw new WireError(start, `a known ${what} instead of ${number}`);
  return name;
}
