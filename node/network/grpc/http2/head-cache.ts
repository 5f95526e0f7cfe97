// Caches decoded header blocks, because clients send the same block repeatedly. While the HPACK dynamic table is
// unchanged, equal bytes mean equal fields, so a block that did not change the table is decoded once. Every request
// checks this cache first.
//
// The block of a call with a deadline differs every time, because `grpc-timeout` holds the remaining time. Such blocks
// are decoded and then matched against earlier headers, which saves validating and parsing all other fields again.

import type { HpackDecoder } from "./hpack-decoder.ts";
import { type RequestHead, requestHead, variantOf } from "./request-head.ts";

/** The cache size. It can be small, because a connection typically calls a few methods, with or without a token. */
const entriesMax = 8;
/** The size of the largest header block that is cached. */
const blockBytesMax = 512;

interface Entry {
  readonly block: Uint8Array;
  readonly generation: number;
  readonly head: RequestHead;
}

const timeoutHeader = "grpc-timeout";

/** An earlier request's headers, raw and parsed. The parse is reused for requests that differ only in `grpc-timeout`. */
interface HeaderTemplate {
  readonly fields: readonly string[];
  /** The index of the `grpc-timeout` value in `fields`. */
  readonly valueAt: number;
  readonly head: RequestHead;
}

export class HeadCache {
  readonly #decoder: HpackDecoder;
  readonly #entries: Entry[] = [];
  readonly #templates: HeaderTemplate[] = [];
  #nextSlot = 0;
  #lastHit: Entry | undefined;

  constructor(decoder: HpackDecoder) {
    this.#decoder = decoder;
  }

  /**
   * Returns the request headers in bytes [start, end). Throws ConnectionError, or StreamError when the request is
   * malformed.
   */
  head(bytes: Uint8Array, start: number, end: number): RequestHead {
    const last = this.#lastHit;
    if (last !== undefined && this.#matchesBlock(last, bytes, start, end)) return last.head;
    for (const entry of this.#entries) {
      if (!this.#matchesBlock(entry, bytes, start, end)) continue;
      this.#lastHit = entry;
      return entry.head;
    }
    const { generation } = this.#decoder;
    const { fields, isTooLarge } = this.#decoder.decode(bytes, start, end);
    if (isTooLarge || end - start > blockBytesMax) return requestHead(fields, isTooLarge);
    const head = this.#headOf(fields);
    if (this.#decoder.generation === generation) {
      this.#insert({ block: bytes.slice(start, end), generation, head });
    }
    return head;
  }

  #headOf(fields: readonly string[]): RequestHead {
    for (const template of this.#templates) {
      if (matches(template, fields)) return variantOf(template.head, fields, template.valueAt);
    }
    const head = requestHead(fields, false);
    const nameAt = fields.findIndex((text, i) => i % 2 === 0 && text === timeoutHeader);
    if (nameAt >= 0 && this.#templates.unshift({ fields, valueAt: nameAt + 1, head }) > entriesMax)
      this.#templates.pop();
    return head;
  }

  #insert(entry: Entry): void {
    this.#entries[this.#nextSlot] = entry;
    this.#nextSlot = (this.#nextSlot + 1) % entriesMax;
    this.#lastHit = entry;
  }

  #matchesBlock({ block, generation }: Entry, bytes: Uint8Array, start: number, end: number): boolean {
    const { length } = block;
    if (length !== end - start || generation !== this.#decoder.generation) return false;
    for (let i = 0; i < length; i++) if (block[i] !== bytes[start + i]) return false;
    return true;
  }
}

function matches({ fields: known, valueAt }: HeaderTemplate, fields: readonly string[]): boolean {
  if (fields.length !== known.length) return false;
  for (let i = 0; i < known.length; i++) if (fields[i] !== known[i] && i !== valueAt) return false;
  return true;
}
