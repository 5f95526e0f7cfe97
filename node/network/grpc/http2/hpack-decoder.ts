// Decodes compressed header blocks (RFC 7541). It holds the dynamic table of one connection.

import { decodeHuffman } from "./huffman.ts";
import { ConnectionError, ErrorCode } from "./protocol.ts";
import { staticTable } from "./static-table.ts";

/** The overhead that HPACK adds to the name and value lengths of a table entry (RFC 7541, section 4.1). */
const entryOverheadBytes = 32;
const staticEntryCount = staticTable.length - 1;

interface Entry {
  readonly name: string;
  readonly value: string;
}

export interface HeaderList {
  /** Alternating names and values; each character is one byte. Fields beyond the size limit are omitted. */
  readonly fields: readonly string[];
  readonly isTooLarge: boolean;
}

export class HpackDecoder {
  readonly #listBytesMax: number;
  readonly #advertisedTableBytes: number;
  /** The dynamic table, oldest entry first. Entries before `#oldestIndex` were evicted. */
  #entries: Entry[] = [];
  #oldestIndex = 0;
  #tableBytes = 0;
  #tableBytesMax: number;
  /** Incremented on every change of the table. While it stays the same, equal bytes decode to equal fields. */
  generation = 0;
  #offset = 0;

  /** `tableBytes` is our SETTINGS_HEADER_TABLE_SIZE. Headers beyond `listBytesMax` are decoded but not returned. */
  constructor({ tableBytes, listBytesMax }: { readonly tableBytes: number; readonly listBytesMax: number }) {
    this.#advertisedTableBytes = tableBytes;
    this.#tableBytesMax = tableBytes;
    this.#listBytesMax = listBytesMax;
  }

  /** Decodes the header block in bytes [start, end). Throws ConnectionError. */
  decode(block: Uint8Array, start: number, end: number): HeaderList {
    const fields: string[] = [];
    let listBytes = 0;
    this.#offset = start;
    while (this.#offset < end) {
      const byte = block[this.#offset] as number;
      if ((byte & 0xe0) === 0x20) {
        if (listBytes > 0) throw hpackError("the table size changes behind a field");
        this.#resize(this.#readInteger(block, end, 5));
        continue;
      }
      const entry = this.#readField(block, end, byte);
      listBytes += entry.name.length + entry.value.length + entryOverheadBytes;
      if (listBytes <= this.#listBytesMax) fields.push(entry.name, entry.value);
    }
    return { fields, isTooLarge: listBytes > this.#listBytesMax };
  }

  #readField(block: Uint8Array, end: number, byte: number): Entry {
    if (byte >= 0x80) return this.#entry(this.#readInteger(block, end, 7));
    const isIndexed = byte >= 0x40;
    const index = this.#readInteger(block, end, isIndexed ? 6 : 4);
    const name = index === 0 ? this.#readString(block, end) : this.#entry(index).name;
    const entry = { name, value: this.#readString(block, end) };
    if (isIndexed) this.#add(entry);
    return entry;
  }

  #entry(index: number): Entry {
    if (index === 0) throw hpackError("index 0");
    const fixed = index <= staticEntryCount ? staticEntries[index] : undefined;
    const entry = fixed ?? this.#dynamicEntry(index - staticEntryCount);
    if (entry === undefined) throw hpackError(`index ${index} is beyond the tables`);
    return entry;
  }

  /** Returns an entry of the dynamic table. Position 1 is the newest. */
  #dynamicEntry(position: number): Entry | undefined {
    const at = this.#entries.length - position;
    return at < this.#oldestIndex ? undefined : this.#entries[at];
  }

  #add(entry: Entry): void {
    this.generation += 1;
    const bytes = entry.name.length + entry.value.length + entryOverheadBytes;
    this.#evictDownTo(this.#tableBytesMax - bytes);
    if (bytes > this.#tableBytesMax) return;
    this.#entries.push(entry);
    this.#tableBytes += bytes;
  }

  #resize(bytesMax: number): void {
    if (bytesMax > this.#advertisedTableBytes) {
      throw hpackError(`a table of ${bytesMax} bytes, where ${this.#advertisedTableBytes} are allowed`);
    }
    this.generation += 1;
    this.#tableBytesMax = bytesMax;
    this.#evictDownTo(bytesMax);
  }

  #evictDownTo(bytesMax: number): void {
    while (this.#tableBytes > bytesMax && this.#oldestIndex < this.#entries.length) {
      const { name, value } = this.#entries[this.#oldestIndex] as Entry;
      this.#tableBytes -= name.length + value.length + entryOverheadBytes;
      this.#oldestIndex += 1;
    }
    if (this.#oldestIndex < 64 || this.#oldestIndex * 2 < this.#entries.length) return;
    this.#entries = this.#entries.slice(this.#oldestIndex);
    this.#oldestIndex = 0;
  }

  /** Reads an integer with a prefix of `prefixBits` bits (RFC 7541, section 5.1). */
  #readInteger(block: Uint8Array, end: number, prefixBits: number): number {
    const limit = (1 << prefixBits) - 1;
    let value = (block[this.#offset++] as number) & limit;
    if (value < limit) return value;
    for (let shift = 0; shift <= 21; shift += 7) {
      if (this.#offset >= end) throw hpackError("it ends in an integer");
      const byte = block[this.#offset++] as number;
      value += (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    throw hpackError("an integer beyond 2^28");
  }

  #readString(block: Uint8Array, end: number): string {
    if (this.#offset >= end) throw hpackError("it ends in a field");
    const isHuffman = (block[this.#offset] as number) >= 0x80;
    const length = this.#readInteger(block, end, 7);
    const start = this.#offset;
    if (length > end - start) throw hpackError("a text is longer than the block");
    this.#offset = start + length;
    if (isHuffman) return decodeHuffman(block, start, start + length);
    return Buffer.from(block.buffer, block.byteOffset + start, length).toString("latin1");
  }
}

const staticEntries: readonly Entry[] = staticTable.map(([name, value]) => ({ name, value }));

function hpackError(what: string): ConnectionError {
  return new ConnectionError(ErrorCode.compressionError, `a header block that cannot be decoded: ${what}`);
}
