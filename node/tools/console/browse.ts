// Lists and searches keys. Falls back to Range requests for past revisions, and on servers without the Usage service.

import { pagesOf, rangeOf, type Span, spanOfPrefix } from "../../common/etcd-client/key-pages.ts";
import { KeyPattern } from "../../core/mvcc/usage/key-pattern.ts";
import { compareBytes, emptyBytes, successor } from "../../lib/bytes.ts";
import { keyText } from "../../lib/text/key-text.ts";
import { codecs } from "../../wire/codecs.ts";
import {
  type ChildrenRequest,
  ChildrenView,
  type KeyValue,
  type RangeRequest,
  type SearchRequest,
} from "../../wire/rpc.ts";
import type { Child, Page } from "./calls.ts";
import type { Task } from "./source.ts";

export type Parent = Pick<ChildrenRequest, "prefix" | "separator">;

const pageSize = 200;
/** The time limit for listing keys, after which a partial page is returned. */
const listTimeoutMs = 1_500;
const searchTimeoutMs = 10_000;

/** Yields the readable keys of a span, page by page at one revision. Calls `onProgress` with a message after each page. */
export async function* scan(
  span: Span,
  { source, stop }: Task,
  { keysOnly, onProgress }: { readonly keysOnly: boolean; readonly onProgress?: (text: string) => void },
): AsyncGenerator<readonly KeyValue[]> {
  let [revision, scanned] = [0, 0];
  const read = async (request: RangeRequest) => {
    const page = await source.range({ ...request, revision }, stop);
    revision ||= page.revision;
    return page;
  };
  for (const part of await source.readable(span)) {
    for await (const { kvs, count } of pagesOf(read, part, { keysOnly })) {
      const total = scanned + count;
      scanned += kvs.length;
      yield kvs;
      onProgress?.(`Scanned ${scanned.toLocaleString("en")} of ${total.toLocaleString("en")} keys`);
    }
  }
}

type Listing = Parent & { readonly start: Uint8Array; readonly revision: number };

export async function listChildren(listing: Listing, task: Task): Promise<Page<Child>> {
  const { prefix, separator, start, revision } = listing;
  const request = codecs.ChildrenRequest.create({
    prefix,
    separator,
    startKey: start,
    view: ChildrenView.NAMES,
    limit: pageSize,
  });
  const response = revision === 0 ? await task.source.children(request, task.stop) : undefined;
  if (response === undefined) return childrenByRanges(listing, task);
  const items = response.children.map(({ key, isPrefix }) => ({ key: keyText(key), isPrefix }));
  return { items, next: keyText(response.nextKey) };
}

async function childrenByRanges(listing: Listing, { source, stop }: Task): Promise<Page<Child>> {
  const { prefix, start, revision } = listing;
  const items: Child[] = [];
  const deadline = performance.now() + listTimeoutMs;
  // The first key that no listed child covers yet; undefined after the last key.
  let next: Uint8Array | undefined = start;
  for (const span of await source.readable(spanOfPrefix(prefix))) {
    while (next !== undefined && (span.end === undefined || compareBytes(next, span.end) < 0)) {
      const from = compareBytes(next, span.start) > 0 ? next : span.start;
      const range = {
        ...rangeOf({ start: from, end: span.end }),
        revision,
        keysOnly: true,
        limit: 5 * pageSize,
      };
      const { kvs, more } = await source.range(codecs.RangeRequest.create(range), stop);
      for (const { key } of kvs) {
        if (next === undefined || compareBytes(key, next) < 0) continue;
        const isFull =
          items.length === pageSize ||
          (items.length > 0 && key === kvs[0]?.key && performance.now() > deadline);
        if (isFull) return { items, next: keyText(key) };
        const { child, end } = childOf(key, listing);
        items.push(child);
        next = end;
      }
      if (!more) break;
    }
  }
  return { items, next: "" };
}

/** Returns the child that covers a key, and the first key after that child. */
function childOf(
  key: Uint8Array,
  { prefix, separator }: Parent,
): { readonly child: Child; readonly end: Uint8Array | undefined } {
  const at = Buffer.from(key).indexOf(separator, prefix.length);
  if (at < 0) return { child: { key: keyText(key), isPrefix: false }, end: successor(key) };
  const childPrefix = key.subarray(0, at + 1);
  return { child: { key: keyText(childPrefix), isPrefix: true }, end: spanOfPrefix(childPrefix).end };
}

/** A pattern with * or ? is a glob for the whole key, and any other is a substring. */
export async function search(
  { pattern, start }: { readonly pattern: Uint8Array; readonly start: Uint8Array },
  task: Task,
  onProgress: (text: string) => void,
): Promise<Page<string>> {
  const isGlob = /[*?]/.test(Buffer.from(pattern).toString("latin1"));
  const items: string[] = [];
  const deadline = performance.now() + searchTimeoutMs;
  const isEnough = () => items.length >= pageSize || performance.now() > deadline;
  let [startKey, examined] = [start, 0];
  for (;;) {
    const request = { prefix: emptyBytes, pattern, isGlob, startKey, limit: pageSize - items.length };
    const response = await task.source.search(request, task.stop);
    if (response === undefined) break;
    items.push(...response.keys.map(keyText));
    startKey = response.nextKey;
    if (startKey.length === 0 || isEnough()) return { items, next: keyText(startKey) };
    examined += response.examinedCount;
    onProgress(`Searched ${examined.toLocaleString("en")} keys`);
  }
  const matcher = patternOf({ pattern, isGlob });
  for await (const kvs of scan({ start: startKey, end: undefined }, task, { keysOnly: true, onProgress })) {
    for (const { key } of kvs) {
      if (isEnough()) return { items, next: keyText(key) };
      if (matcher.matches(key)) items.push(keyText(key));
    }
  }
  return { items, next: "" };
}

/** Compiles a search pattern. Throws an Error for a malformed glob. */
export function patternOf({ pattern, isGlob }: Pick<SearchRequest, "pattern" | "isGlob">): KeyPattern {
  const parsed = isGlob ? KeyPattern.glob(pattern) : KeyPattern.substring(pattern);
  if (parsed === undefined)
    throw new Error("The pattern ends with a backslash. Expected a character after it.");
  return parsed;
}
