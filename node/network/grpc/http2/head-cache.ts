// Caches decoded header blocks, because clients send the same block repeatedly. While the HPACK dynamic table is
// unchanged, equal bytes mean equal fields, so a block that did not change the table is decoded once. Every request
// checks this cache first.
//
// A call with a deadline sends the remaining time, so its block differs every time. Such blocks are decoded and then
// compared with earlier headers, which saves validating and parsing all other fields again.

import type { HpackDecoder } from "./hpack-decoder.ts";
import { type RequestHead, requestHead, variantOf } from "./request-head.ts";

/** A few entries suffice, because the calls of a connection differ little: a few methods, with and without a token. */
const entriesMax = 8;
/** Longer header blocks are not cached. */
const blockBytesMax = 512;

interface Entry {
  readonly block: Uint8Array;
  readonly generation: number;
  readonly head: RequestHead;
}

const varyingName = "grpc-timeout";

/** Parsed headers that include the varying field, and the decoded list that they were parsed from. */
interface Pattern {
  readonly fields: readonly string[];
  /** The position of the varying value in the list. */
  readonly valueAt: number;
  readonly head: RequestHead;
}

export class HeadCache {
  readonly #decoder: HpackDecoder;
  readonly #entries: Entry[] = [];
  readonly #patterns: Pattern[] = [];
  #next = 0;
  #last: Entry | undefined;

  constructor(decoder: HpackDecoder) {
    this.#decoder = decoder;
  }

  /**
   * Returns the request headers in bytes [start, end). Throws ConnectionError, or StreamError when the request is
   * malformed.
   */
  head(bytes: Uint8Array, start: number, end: number): RequestHead {
    const last = this.#last;
    if (last !== undefined && this.#isSame(last, bytes, start, end)) return last.head;
    for (const entry of this.#entries) {
      if (!this.#isSame(entry, bytes, start, end)) continue;
      this.#last = entry;
      return entry.head;
    }
    const { generation } = this.#decoder;
    const { fields, isTooLarge } = this.#decoder.decode(bytes, start, end);
    if (isTooLarge || end - start > blockBytesMax) return requestHead(fields, isTooLarge);
    const head = this.#headOf(fields);
    if (this.#decoder.generation === generation) {
      this.#keep({ block: bytes.slice(start, end), generation, head });
    }
    return head;
  }

  #headOf(fields: readonly string[]): RequestHead {
    for (const pattern of this.#patterns) {
      if (fits(pattern, fields)) return variantOf(pattern.head, fields, pattern.valueAt);
    }
    const head = requestHead(fields, false);
    const nameAt = fields.findIndex((text, i) => i % 2 === 0 && text === varyingName);
    if (nameAt >= 0 && this.#patterns.unshift({ fields, valueAt: nameAt + 1, head }) > entriesMax)
      this.#patterns.pop();
    return head;
  }

  #keep(entry: Entry): void {
    this.#entries[this.#next] = entry;
    this.#next = (this.#next + 1) % entriesMax;
    this.#last = entry;
  }

  #isSame({ block, generation }: Entry, bytes: Uint8Array, start: number, end: number): boolean {
    const { length } = block;
    if (length !== end - start || generation !== this.#decoder.generation) return false;
    for (let i = 0; i < length; i++) if (block[i] !== bytes[start + i]) return false;
    return true;
  }
}

function fits({ fields: known, valueAt }: Pattern, fields: readonly string[]): boolean {
  if (fields.length !== known.length) return false;
  for (let i = 0; i < known.length; i++) if (fields[i] !== known[i] && i !== valueAt) return false;
  return true;
}
