// Encodes response header blocks. The two fields that every gRPC response carries are added to the peer's dynamic table
// once, and take one byte each after that. All other fields are written as literals.

import { concatBytes } from "../../../lib/bytes.ts";
import { StaticIndex } from "./static-table.ts";

/** The size of the peer's dynamic table until its settings change it. */
const defaultTableBytes = 4096;

const latin1 = (text: string): Uint8Array => Buffer.from(text, "latin1");

const grpcContentType = latin1("application/grpc");
const okStatusName = latin1("grpc-status");
const okStatusValue = latin1("0");

const status200 = Uint8Array.of(0x80 | StaticIndex.status200);
/** These literals have incremental indexing, so the peer adds them to its table. */
const addContentType = concatBytes([Uint8Array.of(0x40 | StaticIndex.contentType), text(grpcContentType)]);
const addOkStatus = concatBytes([Uint8Array.of(0x40), text(okStatusName), text(okStatusValue)]);
const plainContentType = plainField("content-type", "application/grpc");
const plainOkStatus = plainField("grpc-status", "0");
const dropTable = Uint8Array.of(0x20);

/** The index of the newest entry in the dynamic table. */
const newestIndex = 62;

export class HpackEncoder {
  /** For each of the two fields, the number of newer table entries; undefined while the field is not in the table. */
  #contentTypeAge: number | undefined;
  #okStatusAge: number | undefined;
  #hasTable = true;
  #isDropDue = false;
  #grpcHead: Uint8Array | undefined;
  #okTrailers: Uint8Array | undefined;

  /** Handles the peer's SETTINGS_HEADER_TABLE_SIZE. When it is below the default, we stop using the table. */
  onTableSize(bytes: number): void {
    if (bytes >= defaultTableBytes || !this.#hasTable) return;
    this.#hasTable = false;
    this.#isDropDue = true;
    this.#grpcHead = undefined;
    this.#okTrailers = undefined;
  }

  /** Returns the default header block of a gRPC response. */
  grpcHead(): Uint8Array {
    const known = this.#grpcHead;
    if (known !== undefined) return known;
    const block = concatBytes([...this.#preamble(), status200, this.#contentType()]);
    this.#settle();
    return block;
  }

  /** Returns the trailers of a successful response. */
  okTrailers(): Uint8Array {
    const known = this.#okTrailers;
    if (known !== undefined) return known;
    const block = concatBytes([...this.#preamble(), this.#okStatus()]);
    this.#settle();
    return block;
  }

  /** Encodes any fields, given as alternating names and values, without the dynamic table. */
  plain(fields: readonly string[]): Uint8Array {
    const parts = this.#preamble();
    for (let i = 0; i < fields.length; i += 2)
      parts.push(plainField(fields[i] as string, fields[i + 1] as string));
    return concatBytes(parts);
  }

  /** Caches the default response headers and the OK trailers once their encoding no longer changes. */
  #settle(): void {
    if (!this.#hasTable) {
      this.#grpcHead = concatBytes([status200, plainContentType]);
      this.#okTrailers = plainOkStatus;
    } else if (this.#contentTypeAge !== undefined && this.#okStatusAge !== undefined) {
      this.#grpcHead = concatBytes([status200, indexed(this.#contentTypeAge)]);
      this.#okTrailers = indexed(this.#okStatusAge);
    }
  }

  #preamble(): Uint8Array[] {
    if (!this.#isDropDue) return [];
    this.#isDropDue = false;
    return [dropTable];
  }

  #contentType(): Uint8Array {
    if (!this.#hasTable) return plainContentType;
    if (this.#contentTypeAge !== undefined) return indexed(this.#contentTypeAge);
    this.#contentTypeAge = 0;
    if (this.#okStatusAge !== undefined) this.#okStatusAge += 1;
    return addContentType;
  }

  #okStatus(): Uint8Array {
    if (!this.#hasTable) return plainOkStatus;
    if (this.#okStatusAge !== undefined) return indexed(this.#okStatusAge);
    this.#okStatusAge = 0;
    if (this.#contentTypeAge !== undefined) this.#contentTypeAge += 1;
    return addOkStatus;
  }
}

function indexed(age: number): Uint8Array {
  return Uint8Array.of(0x80 | (newestIndex + age));
}

/**
 * Encodes a field as a literal without indexing. It is not Huffman-coded, because these fields are short and time
 * matters more than bytes.
 */
function plainField(name: string, value: string): Uint8Array {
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
