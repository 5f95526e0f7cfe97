// Shared code of the scans that report storage usage: names and sizes below a prefix (names.ts, children.ts), and key
// search (search.ts).
//
// A scan is a generator that yields after each slice, with no cursor open. It reads one revision, and the caller keeps
// that revision from being compacted. Scans know neither users nor responses: they get the key ranges that they may read,
// and never visit others. They are tested against an array of versions, with writes and compactions between the slices.

import type { BackendReader } from "../../../lib/backend.ts";
import { ofClientKeys, VersionWalk } from "../index/version-walk.ts";
import type { Revision } from "../revision.ts";

/** The keys in [start, end). Without `end`, the span goes up to the last key. */
export interface KeySpan {
  readonly start: Uint8Array;
  readonly end: Uint8Array | undefined;
}

/** The store at one revision. */
export interface ScanView {
  readonly reader: BackendReader;
  readonly currentRevision: Revision;
  readonly compactRevision: Revision;
}

export interface ScanOptions {
  readonly view: ScanView;
  /** The keys to visit, in ascending order and without overlap. */
  readonly spans: readonly KeySpan[];
  /** The number of index entries that a scan visits before it yields. */
  readonly sliceEntries: number;
  /** The maximum number of items in the result. */
  readonly limit: number;
  /** The limit on the total key size in a result page. The item that reaches it is the page's last. */
  readonly keyBytesMax: number;
}

export type Scan<Result> = Generator<void, Result, void>;

/** The number of bytes whose copying or matching costs about as much as visiting one index entry. */
export const bytesPerEntry = 256;

/** Returns a walk over the keys of a span that exist at the view's revision. */
export function walkOf({ reader, currentRevision }: ScanView, span: KeySpan): VersionWalk {
  return new VersionWalk(reader, ofClientKeys({ ...span, revision: currentRevision }));
}

/** The children of a prefix are the keys directly below it, and the longer prefixes that end at the next separator. */
export interface Parent {
  readonly prefix: Uint8Array;
  readonly separator: number;
}

export interface Child {
  readonly key: Uint8Array;
  readonly isPrefix: boolean;
}

/** Returns the direct child of the prefix that contains `key`. The returned key is a copy. */
export function childOf({ prefix, separator }: Parent, key: Uint8Array): Child {
  const at = key.indexOf(separator, prefix.length);
  return { key: new Uint8Array(at < 0 ? key : key.subarray(0, at + 1)), isPrefix: at >= 0 };
}

/** A list in key order that is bounded by `limit` and `keyBytesMax`. */
export class KeyPage<Item extends { readonly key: Uint8Array }> {
  readonly items: Item[] = [];
  /** The key at which the next page starts; undefined if there is none. */
  nextKey: Uint8Array | undefined;
  readonly #limit: number;
  #bytesLeft: number;

  constructor({ limit, keyBytesMax }: Pick<ScanOptions, "limit" | "keyBytesMax">) {
    this.#limit = limit;
    this.#bytesLeft = keyBytesMax;
  }

  /** Marks the page as full. */
  close(): void {
    this.#bytesLeft = 0;
  }

  /** Adds an item. If the page is full, the item starts the next page instead, and the result is false. */
  add(item: Item): boolean {
    if (this.items.length >= this.#limit || this.#bytesLeft <= 0) {
      this.nextKey = item.key;
      return false;
    }
    this.items.push(item);
    this.#bytesLeft -= item.key.length;
    return true;
  }
}
