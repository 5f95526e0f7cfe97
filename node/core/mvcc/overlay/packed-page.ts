// One page of a packed map: a slotted page. The record offsets are at the start of the page, in key order, and the
// records fill it from the end.
//
//   per record: key length, 2 bytes | value length, 2 bytes | key | value
//
// A record's bytes are never overwritten, so views of them stay valid. A replaced record keeps its space until the map
// copies the page.

export const pageBytes = 8192;
const slotBytes = 2;
const headerBytes = 4;
/** The value length that encodes null. */
const nullLength = 0xffff;

/** Returns the space that a record takes in a page. */
export function recordBytesOf(key: Uint8Array, value: Uint8Array | null): number {
  return slotBytes + headerBytes + key.length + (value === null ? 0 : value.length);
}

export class PackedPage {
  readonly #buffer = new ArrayBuffer(pageBytes);
  readonly #bytes = new Uint8Array(this.#buffer);
  readonly #slots = new Uint16Array(this.#buffer);
  #recordsStart = pageBytes;
  count = 0;
  /** The space used by records that were neither replaced nor removed. */
  liveBytes = 0;

  get freeBytes(): number {
    return this.#recordsStart - this.count * slotBytes;
  }

  /** Returns the index of the key's record. When there is none, returns `~i`, where `i` is the insertion point. */
  search(key: Uint8Array): number {
    const bytes = this.#bytes;
    let low = 0;
    let high = this.count;
    // Keys between the bounds share the prefix that both bounds have in common with `key`, so it is not compared again.
    let lowCommon = 0;
    let highCommon = 0;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const offset = this.#slots[middle] as number;
      const length = this.#lengthAt(offset);
      const start = offset + headerBytes;
      const shorter = Math.min(length, key.length);
      let common = Math.min(lowCommon, highCommon);
      while (common < shorter && bytes[start + common] === key[common]) common++;
      const order =
        common < shorter ? (bytes[start + common] as number) - (key[common] as number) : length - key.length;
      if (order === 0) return middle;
      if (order < 0) {
        low = middle + 1;
        lowCommon = common;
      } else {
        high = middle;
        highCommon = common;
      }
    }
    return ~low;
  }

  keyAt(i: number): Uint8Array {
    const offset = this.#slots[i] as number;
    return new Uint8Array(this.#buffer, offset + headerBytes, this.#lengthAt(offset));
  }

  valueAt(i: number): Uint8Array | null {
    const offset = this.#slots[i] as number;
    const length = this.#lengthAt(offset + 2);
    if (length === nullLength) return null;
    return new Uint8Array(this.#buffer, offset + headerBytes + this.#lengthAt(offset), length);
  }

  /** Adds or replaces a record, which must fit into the free space. Returns true when the key is new. */
  set(key: Uint8Array, value: Uint8Array | null): boolean {
    const found = this.search(key);
    const i = found < 0 ? ~found : found;
    if (found >= 0) this.liveBytes -= slotBytes + this.#recordBytesAt(i);
    else if (i < this.count++) this.#slots.copyWithin(i + 1, i, this.count - 1);
    const bytes = this.#bytes;
    const offset = this.#reserve(i, recordBytesOf(key, value) - slotBytes);
    const valueLength = value === null ? nullLength : value.length;
    bytes[offset] = key.length;
    bytes[offset + 1] = key.length >>> 8;
    bytes[offset + 2] = valueLength;
    bytes[offset + 3] = valueLength >>> 8;
    let at = offset + headerBytes;
    for (let j = 0; j < key.length; j++) bytes[at++] = key[j] as number;
    if (value !== null) for (let j = 0; j < value.length; j++) bytes[at++] = value[j] as number;
    return found < 0;
  }

  /** Removes the records of [from, to). */
  remove(from: number, to: number): void {
    for (let i = from; i < to; i++) this.liveBytes -= slotBytes + this.#recordBytesAt(i);
    this.#slots.copyWithin(from, to, this.count);
    this.count -= to - from;
  }

  /** Appends the records [from, to) of another page, whose keys must be above all keys of this page. */
  append(other: PackedPage, from: number, to: number): this {
    const [bytes, otherBytes] = [this.#bytes, other.#bytes];
    for (let i = from; i < to; i++) {
      const length = other.#recordBytesAt(i);
      const source = other.#slots[i] as number;
      const target = this.#reserve(this.count++, length);
      for (let j = 0; j < length; j++) bytes[target + j] = otherBytes[source + j] as number;
    }
    return this;
  }

  /** Allocates `length` bytes for record `i` and returns their offset. */
  #reserve(i: number, length: number): number {
    this.#recordsStart -= length;
    this.#slots[i] = this.#recordsStart;
    this.liveBytes += slotBytes + length;
    return this.#recordsStart;
  }

  #recordBytesAt(i: number): number {
    const offset = this.#slots[i] as number;
    const valueLength = this.#lengthAt(offset + 2);
    return headerBytes + this.#lengthAt(offset) + (valueLength === nullLength ? 0 : valueLength);
  }

  #lengthAt(offset: number): number {
    return (this.#bytes[offset] as number) | ((this.#bytes[offset + 1] as number) << 8);
  }
}
