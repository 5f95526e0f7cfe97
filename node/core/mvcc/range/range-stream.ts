// Reads a range for RangeStream, in chunks. Only one chunk is in memory at a time.

import { assert } from "../../../lib/assert.ts";
import type { UpcomingRecords } from "../../../lib/backend.ts";
import { withoutValue } from "../../../wire/hot-kv.ts";
import { VersionWalk } from "../index/version-walk.ts";
import { recordAt, upcomingOf } from "../records.ts";
import type { Revision } from "../revision.ts";
import { endOf, passesFilters, type RangeRequest, type RangeView, type SliceLimits } from "./range.ts";
import type { RangeCount } from "./range-count.ts";

const firstChunkKeys = 10;

/** One part of the response. All chunks together hold the whole response. */
export interface RangeChunk {
  readonly kvs: readonly Uint8Array[];
  /** The response's revision, count and `more` flag. Only the last chunk has them. */
  readonly end: { readonly revision: Revision; readonly count: number; readonly more: boolean } | undefined;
}

export type StreamProgress =
  /** "working" means that no chunk is complete yet, and the caller must call `step` again. */
  { readonly kind: "working" } | { readonly kind: "chunk"; readonly chunk: RangeChunk };

/** Streams a range in key order. The API has already rejected requests with sort orders or filters. */
export class RangeStreamJob {
  readonly #view: RangeView;
  readonly #request: RangeRequest;
  readonly #chunkBytes: number;
  readonly #walk: VersionWalk;
  readonly #limit: number;
  #chunkKeys = firstChunkKeys;
  #kvs: Uint8Array[] = [];
  #kvsBytes = 0;
  #count = 0;
  /** Counts the keys beyond the limit, so that the walk need not visit them. */
  #tailCount: RangeCount | undefined;
  #isDone = false;

  /** Chunks grow up to `chunkBytes`, but a single record may be larger. */
  constructor(view: RangeView, request: RangeRequest, chunkBytes: number) {
    this.#view = view;
    this.#request = request;
    this.#chunkBytes = chunkBytes;
    this.#limit = request.countOnly ? 0 : request.limit > 0 ? request.limit : Number.POSITIVE_INFINITY;
    this.#walk = new VersionWalk(view.reader, {
      start: request.key,
      end: endOf(request.key, request.rangeEnd),
      revision: view.revision,
    });
  }

  /** True when the last chunk was returned. */
  get isDone(): boolean {
    return this.#isDone;
  }

  upcoming(countMax: number): UpcomingRecords | undefined {
    return this.#count < this.#limit ? upcomingOf(this.#walk, countMax) : undefined;
  }

  /** Reads until a chunk is full or the limits are reached. Writes may happen between calls. */
  step({ recordsMax, bytesMax }: SliceLimits): StreamProgress {
    assert(!this.#isDone, "a slice ran after the stream was finished");
    const walk = this.#walk;
    if (this.#count >= this.#limit) this.#tailCount ??= this.#startTailCount();
    if (this.#tailCount !== undefined) return this.#countRest(this.#tailCount, recordsMax);
    walk.allow(recordsMax);
    let bytesLeft = bytesMax;
    let full: RangeChunk | undefined;
    while (bytesLeft > 0 && full === undefined && walk.next()) {
      if (++this.#count > this.#limit) continue;
      // A full chunk is only sent once another key follows. As in etcd, the last chunk must not be empty.
      if (this.#isChunkFull()) full = this.#nextChunk();
      bytesLeft -= this.#collect(walk);
      // Stop at the limit, because the next step may be able to count the remaining keys without visiting them.
      if (this.#count === this.#limit) break;
    }
    if (walk.isDone) return { kind: "chunk", chunk: this.#lastChunk() };
    walk.pause();
    return full === undefined ? { kind: "working" } : { kind: "chunk", chunk: full };
  }

  /** Unpins the revision. The caller must call this if it abandons the stream. */
  close(): void {
    this.#walk.finish();
    this.#view.release?.();
  }

  #startTailCount(): RangeCount | undefined {
    const start = this.#walk.pause();
    if (start === undefined) return undefined;
    const { key, rangeEnd } = this.#request;
    return this.#view.startCount({ start, end: endOf(key, rangeEnd), revision: this.#view.revision });
  }

  #countRest(rest: RangeCount, recordsMax: number): StreamProgress {
    const count = rest.step(recordsMax);
    if (count === undefined) return { kind: "working" };
    this.#count += count;
    return { kind: "chunk", chunk: this.#lastChunk() };
  }

  #collect(walk: VersionWalk): number {
    const version = walk.version;
    assert(
      passesFilters(this.#request, version),
      "a streamed range has revision filters, which are not supported",
    );
    const record = recordAt(this.#view.reader, version);
    const kv = this.#request.keysOnly ? withoutValue(record) : record;
    this.#kvs.push(kv);
    this.#kvsBytes += kv.length;
    return record.length;
  }

  #isChunkFull(): boolean {
    if (this.#kvs.length === 0) return false;
    return this.#kvs.length >= this.#chunkKeys || this.#kvsBytes >= this.#chunkBytes;
  }

  #nextChunk(): RangeChunk {
    if (this.#kvsBytes * 2 <= this.#chunkBytes) this.#chunkKeys *= 2;
    else if (this.#kvsBytes > this.#chunkBytes) this.#chunkKeys = Math.max(1, this.#chunkKeys >>> 1);
    return { kvs: this.#takeKvs(), end: undefined };
  }

  #lastChunk(): RangeChunk {
    this.#isDone = true;
    this.close();
    const kvs = this.#takeKvs();
    const more = !this.#request.countOnly && this.#count > this.#limit;
    return { kvs, end: { revision: this.#view.currentRevision, count: this.#count, more } };
  }

  #takeKvs(): readonly Uint8Array[] {
    const kvs = this.#kvs;
    this.#kvs = [];
    this.#kvsBytes = 0;
    return kvs;
  }
}
