// Encodes response header blocks with HPACK. `content-type: application/grpc` and `grpc-status: 0` are added to the
// client's dynamic table once, and take one byte each after that. All other fields are written as literals.

import { concatBytes } from "../../../lib/bytes.ts";
import { StaticIndex } from "./static-table.ts";

/** The size of the peer's dynamic table until its settings change it. */
const defaultTableBytes = 4096;

const latin1 = (text: string): Uint8Array => Buffer.from(text, "latin1");

const grpcContentType = latin1("application/grpc");
const okStatusName = latin1("grpc-status");
const okStatusValue = latin1("0");

const status200 = Uint8Array.of(0x80 | StaticIndex.status200);
/** HPACK literals with incremental indexing, which make the client add these fields to its dynamic table. */
const addContentType = concatBytes([Uint8Array.of(0x40 | StaticIndex.contentType), text(grpcContentType)]);
const addOkStatus = concatBytes([Uint8Array.of(0x40), text(okStatusName), text(okStatusValue)]);
const literalContentType = literalField("content-type", "application/grpc");
const literalOkStatus = literalField("grpc-status", "0");
const zeroTableSizeUpdate = Uint8Array.of(0x20);

/** The index of the newest entry in the dynamic table. */
const newestIndex = 62;

export class HpackEncoder {
  /** The positions of `content-type` and `grpc-status` in the dynamic table (0 is newest); undefined until added. */
  #contentTypeIndex: number | undefined;
  #okStatusIndex: number | undefined;
  #hasTable = true;
  #needsSizeUpdate = false;
  #grpcHead: Uint8Array | undefined;
  #okTrailers: Uint8Array | undefined;

  /** Handles the peer's SETTINGS_HEADER_TABLE_SIZE. When it is below the default, we stop using the table. */
  onTableSize(bytes: number): void {
    if (bytes >= defaultTableBytes || !this.#hasTable) return;
    this.#hasTable = false;
    this.#needsSizeUpdate = true;
    this.#grpcHead = undefined;
    this.#okTrailers = undefined;
  }

  /** Returns the default header block of a gRPC response. */
  grpcHead(): Uint8Array {
    const known = this.#grpcHead;
    if (known !== undefined) return known;
    const block = concatBytes([...this.#takeSizeUpdate(), status200, this.#contentType()]);
    this.#cacheStableBlocks();
    return block;
  }

  /** Returns the trailers of a successful response. */
  okTrailers(): Uint8Array {
    const known = this.#okTrailers;
    if (known !== undefined) return known;
    const block = concatBytes([...this.#takeSizeUpdate(), this.#okStatus()]);
    this.#cacheStableBlocks();
    return block;
  }

  /** Encodes any fields, given as alternating names and values, without the dynamic table. */
  plain(fields: readonly string[]): Uint8Array {
    const parts = this.#takeSizeUpdate();
    for (let i = 0; i < fields.length; i += 2)
      parts.push(literalField(fields[i] as string, fields[i + 1] as string));
    return concatBytes(parts);
  }

  /** Caches the default response headers and the OK trailers once their encoding no longer changes. */
  #cacheStableBlocks(): void {
    if (!this.#hasTable) {
      this.#grpcHead = concatBytes([status200, literalContentType]);
      this.#okTrailers = literalOkStatus;
    } else if (this.#contentTypeIndex !== undefined && this.#okStatusIndex !== undefined) {
      this.#grpcHead = concatBytes([status200, indexed(this.#contentTypeIndex)]);
      this.#okTrailers = indexed(this.#okStatusIndex);
    }
  }

  #takeSizeUpdate(): Uint8Array[] {
    if (!this.#needsSizeUpdate) return [];
    this.#needsSizeUpdate = false;
    return [zeroTableSizeUpdate];
  }

  #contentType(): Uint8Array {
    if (!this.#hasTable) return literalContentType;
    if (this.#contentTypeIndex !== undefined) return indexed(this.#contentTypeIndex);
    this.#contentTypeIndex = 0;
    if (this.#okStatusIndex !== undefined) this.#okStatusIndex += 1;
    return addContentType;
  }

  #okStatus(): Uint8Array {
    if (!this.#hasTable) return literalOkStatus;
    if (this.#okStatusIndex !== undefined) return indexed(this.#okStatusIndex);
    this.#okStatusIndex = 0;
    if (this.#contentTypeIndex !== undefined) this.#contentTypeIndex += 1;
    return addOkStatus;
  }
}

function indexed(position: number): Uint8Array {
  return Uint8Array.of(0x80 | (newestIndex + position));
}

/**
 * Encodes a field as a literal without indexing. It is not Huffman-coded, because response headers are short and CPU
 * time matters more than size.
 */
function literalField(name: string, value: string): Uint8Array {
  return concatBytes([Uint8Array.of(0), text(latin1(name)), text(latin1(value))]);
}

function text(bytes: Uint8Array): Uint8Array {
  return concatBytes([integer(bytes.length, 7), bytes]);
}

/** Encodes an integer with a prefix of `prefixBits` bits. The other bits of the first byte are zero. */
function integer(value: number, prefixBits: number): Uint8Array {
  const limit = (1 << prefixBits) - 1;
  if (value < limit) return Uint8Array.of(value);
  const bytes = [limit];
  let rest = value - limit;
  for (; rest >= 0x80; rest >>>= 7) bytes.push((rest & 0x7f) | 0x80);
  bytes.push(rest);
  return Uint8Array.from(bytes);
}
