// Reads many keys with a series of range requests, each of a few megabytes.

import { prefixEnd, successor } from "../../lib/bytes.ts";
import { codecs } from "../../wire/codecs.ts";
import type { KeyValue, RangeRequest } from "../../wire/rpc.ts";

const pageBytes = 4 << 20;
/** The maximum keys per page. It is high because etcd counts all remaining keys for every page, which is slow. */
const pageKeysMax = 10_000;

/** The keys in [start, end). Without `end`, the span goes up to the last key. */
export interface Span {
  readonly start: Uint8Array;
  readonly end: Uint8Array | undefined;
}

export interface KeyPage {
  readonly kvs: readonly KeyValue[];
  readonly more: boolean;
  /** The number of keys from the start of this page to the end of the span. */
  readonly count: number;
}

export function spanOfPrefix(prefix: Uint8Array): Span {
  return { start: prefix, end: prefixEnd(prefix) };
}

/** Converts a span to etcd's key and range_end. A single zero byte means the first key, or an open end. */
export function rangeOf({ start, end }: Span): Pick<RangeRequest, "key" | "rangeEnd"> {
  return { key: start.length === 0 ? Uint8Array.of(0) : start, rangeEnd: end ?? Uint8Array.of(0) };
}

/** Yields the pages of a key range in key order. Errors from `read` are passed on. */
export async function* pagesOf(
  read: (request: RangeRequest) => Promise<KeyPage>,
  span: Span,
  options: Partial<Pick<RangeRequest, "revision" | "keysOnly">>,
): AsyncGenerator<KeyPage> {
  let start = span.start;
  for (let limit = 16; ;) {
    const page = await read(
      codecs.RangeRequest.create({ ...rangeOf({ start, end: span.end }), limit, ...options }),
    );
    yield page;
    const last = page.kvs.at(-1);
    if (!page.more || last === undefined) return;
    start = successor(last.key);
    const bytes = page.kvs.reduce((sum, kv) => sum + kv.key.length + kv.value.length, 0);
    limit = Math.max(1, Math.min(pageKeysMax, 4 * limit, Math.floor((limit * pageBytes) / bytes)));
  }
}
