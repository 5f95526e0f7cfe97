// Reads a range for RangeStream, in chunks. Only one chunk is in memory at a time.

import { assert } from "../../../lib/assert.ts";
import type { UpcomingRecords } from "../../../lib/backend.ts";
import type { Job, SliceLimits } from "../../../lib/job.ts";
import { withoutValue } from "../../../wire/hot-kv.ts";
import { VersionWalk } from "../index/version-walk.ts";
import { recordAt, upcomingOf } from "../records.ts";
import type { Revision } from "../revision.ts";
import { endOf, passesFilters, type RangeRequest, type RangeView } from "./range.ts";
import type { RangeCount } from "./range-count.ts";

const firstChunkKeys = 10;

/** One part of the response. All chunks together hold the whole response. */
export interface RangeChunk {
  readonly kvs: readonly Uint8Array[];
  /** The response's revision, count and `more` flag. Only the last chunk has them. */
  readonly end: { readonly revision: Revision; readonly count: number; readonly more: boolean } | undefined;
}

/** Streams a range in key order. The API has already rejected requests with sort orders or filters. */
export class RangeStreamJob implements Job {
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
  #chunk: RangeChunk | undefined;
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

  get oldestRevision(): Revision {
    return this.#view.revision;
  }

  /** Removes and returns the chunk that the last slice has completed, if any. Call it after every slice. */
  takeChunk(): RangeChunk | undefined {
    const chunk = this.#chunk;
    this.#chunk = undefined;
    return chunk;
  }

  upcoming(countMax: number): UpcomingRecords | undefined {
    return this.#count < this.#limit ? upcomingOf(this.#walk, countMax) : undefined;
  }

  /** Reads until a chunk is full or the limits are reached. */
  step(limits: SliceLimits): boolean {
    assert(
      !this.#isDone && this.#chunk === undefined,
      "a slice ran after the last chunk, or before one was taken",
    );
    const walk = this.#walk;
    if (this.#count >= this.#limit) this.#tailCount ??= this.#startTailCount();
    if (this.#tailCount !== undefined) return this.#tailCount.step(limits) && this.#finish();
    walk.allow(limits.recordsMax);
    let bytesLeft = limits.bytesMax;
    while (bytesLeft > 0 && this.#chunk === undefined && walk.next()) {
      if (++this.#count > this.#limit) continue;
      // A full chunk is only sent once another key follows. As in etcd, the last chunk must not be empty.
      if (this.#isChunkFull()) this.#chunk = this.#nextChunk();
      bytesLeft -= this.#collect(walk);
      // Stop at the limit, because the next step may be able to count the remaining keys without visiting them.
      if (this.#count === this.#limit) break;
    }
    if (walk.isDone) return this.#finish();
    walk.pause();
    return false;
  }

  close(): void {
    this.#walk.finish();
  }

  #startTailCount(): RangeCount | undefined {
    const start = this.#walk.pause();
    if (start === undefined) return undefined;
    const { key, rangeEnd } = this.#request;
    return this.#view.startCount({ start, end: endOf(key, rangeEnd), revision: this.#view.revision });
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

  #finish(): true {
    this.#isDone = true;
    this.close();
    const count = this.#count + (this.#tailCount?.count ?? 0);
    const more = !this.#request.countOnly && count > this.#limit;
    this.#chunk = { kvs: this.#takeKvs(), end: { revision: this.#view.currentRevision, count, more } };
    return true;
  }

  #takeKvs(): readonly Uint8Array[] {
    const kvs = this.#kvs;
    this.#kvs = [];
    this.#kvsBytes = 0;
    return kvs;
  }
}
