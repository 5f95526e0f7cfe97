// Reads a range with all options of RangeRequest, in bounded slices.
//
// Some of etcd's rules are not obvious. The count is that of all keys in the range, whatever the limit and the filters
// say. When a request names a sort target but no order, the limit is applied before the sort. `more` is true only if
// the limit left keys out.

import { assert } from "../../../lib/assert.ts";
import type { BackendReader, UpcomingRecords } from "../../../lib/backend.ts";
import { compareBytes, successor } from "../../../lib/bytes.ts";
import { GoSort } from "../../../lib/collections/go-sort.ts";
import type { Job, SliceLimits } from "../../../lib/job.ts";
import { decodeKeyValue, withoutValue } from "../../../wire/hot-kv.ts";
import type { Version } from "../index/version.ts";
import { VersionWalk, type WalkRange } from "../index/version-walk.ts";
import { recordAt, upcomingOf } from "../records.ts";
import type { Revision } from "../revision.ts";
import type { RangeCount } from "./range-count.ts";

/** The wire values of the enums in etcdserverpb.RangeRequest. */
export const sortOrders = { none: 0, ascend: 1, descend: 2 } as const;
export const sortTargets = { key: 0, version: 1, create: 2, mod: 3, value: 4 } as const;

/** The subset of a decoded RangeRequest that the store uses. The API has already rejected unknown sort options. */
export interface RangeRequest {
  readonly key: Uint8Array;
  /** The exclusive end. Empty means `key` alone, and a single zero byte means all keys from `key` on. */
  readonly rangeEnd: Uint8Array;
  /** The maximum number of keys to return. Zero or less means no limit. */
  readonly limit: number;
  /** The revision to read at. Zero or less means the current revision. */
  readonly revision: Revision;
  readonly sortOrder: number;
  readonly sortTarget: number;
  readonly keysOnly: boolean;
  readonly countOnly: boolean;
  /** The revision filters. In each of these 4 fields, zero means no bound. */
  readonly minModRevision: Revision;
  readonly maxModRevision: Revision;
  readonly minCreateRevision: Revision;
  readonly maxCreateRevision: Revision;
}

export interface RangeResult {
  readonly ok: true;
  /** The store's current revision, even when an older one was read. */
  readonly revision: Revision;
  /** The records as encoded mvccpb.KeyValue. */
  readonly kvs: readonly Uint8Array[];
  readonly count: number;
  readonly more: boolean;
}

export type RevisionFailure =
  | { readonly ok: false; readonly reason: "compacted"; readonly compactRevision: Revision }
  | { readonly ok: false; readonly reason: "future"; readonly currentRevision: Revision };

export type RangeOutcome = RangeResult | RevisionFailure;

/** The store state that one range request reads. It stays the same until the request is finished. */
export interface RangeView {
  readonly reader: BackendReader;
  /** The revision to read at, which the caller has validated. */
  readonly revision: Revision;
  /** The current revision for the response. */
  readonly currentRevision: Revision;
  /** Returns a job that counts a range from cached key counts, or undefined if the keys must be visited one by one. */
  readonly startCount: (range: WalkRange) => RangeCount | undefined;
}

/** The memory overhead of a record in a response: its Uint8Array view and its array slots. */
export const recordOverheadBytes = 128;
/** The memory of one sort candidate, excluding its value. */
const candidateBytes = 192;

/** The cost of reading one record, in comparisons of two numbers or of two values. */
const comparisonsPerRecord = { numbers: 50, values: 10 } as const;

interface SortCandidate {
  readonly version: Version;
  /** The value, only when sorting by value. It is a copy, because a view would keep a page of the store in memory. */
  readonly value: Uint8Array | undefined;
}

/** Converts a request's `rangeEnd` to an exclusive end key, or to undefined for no upper bound. */
export function endOf(key: Uint8Array, rangeEnd: Uint8Array): Uint8Array | undefined {
  if (rangeEnd.length === 0) return successor(key);
  return rangeEnd.length === 1 && rangeEnd[0] === 0 ? undefined : rangeEnd;
}

export class RangeJob implements Job {
  readonly #view: RangeView;
  readonly #request: RangeRequest;
  readonly #walk: VersionWalk;
  readonly #limit: number;
  readonly #isFiltered: boolean;
  /** True when the response has the keys in descending order, which needs no comparisons. */
  readonly #isReversed: boolean;
  /** The keys to sort, collected in key order. Undefined when the response is in key order. */
  readonly #candidates: SortCandidate[] | undefined;
  /** The incremental sort, which starts once all candidates are collected. */
  #sort: GoSort<SortCandidate> | undefined;
  /** True when the response has enough keys, so the walk only counts the others. */
  #isFull: boolean;
  #count = 0;
  /** The number of keys that passed the filters. */
  #matches = 0;
  /** The response records that `takeKvs` has not returned yet. `#takenCount` counts those that it has returned. */
  #kvs: Uint8Array[] = [];
  #takenCount = 0;
  #kvsBytes = 0;
  #sortedBytes = 0;
  #bytesLeft = 0;
  /** Counts the keys beyond the limit, so that the walk need not visit them. */
  #tailCount: RangeCount | undefined;
  #isSorted = false;
  #isDone = false;

  constructor(view: RangeView, request: RangeRequest) {
    this.#view = view;
    this.#request = request;
    this.#limit = request.limit > 0 ? request.limit : Number.POSITIVE_INFINITY;
    this.#isFiltered =
      request.minModRevision !== 0 ||
      request.maxModRevision !== 0 ||
      request.minCreateRevision !== 0 ||
      request.maxCreateRevision !== 0;
    this.#isReversed = request.sortTarget === sortTargets.key && request.sortOrder === sortOrders.descend;
    this.#isFull = request.countOnly;
    this.#candidates = request.countOnly || !needsSort(request) ? undefined : [];
    const { key, rangeEnd } = request;
    const range = { start: key, end: endOf(key, rangeEnd), revision: view.revision };
    this.#walk = new VersionWalk(view.reader, range);
    if (request.countOnly) this.#tailCount = view.startCount(range);
  }

  get isDone(): boolean {
    return this.#isDone;
  }

  /** The revision that the range is read at. */
  get oldestRevision(): Revision {
    return this.#view.revision;
  }

  /** The approximate memory of the response records, excluding those that `takeKvs` has returned. */
  get heldBytes(): number {
    return this.#kvsBytes;
  }

  /** The approximate heap memory of the keys collected for sorting. */
  get sortedBytes(): number {
    return this.#sortedBytes;
  }

  /**
   * Removes and returns the response records found since the last call, so that the caller can consume a large range
   * slice by slice.
   */
  takeKvs(): readonly Uint8Array[] {
    const kvs = this.#kvs;
    this.#kvs = [];
    this.#takenCount += kvs.length;
    this.#kvsBytes = 0;
    return kvs;
  }

  /** Returns the result of a finished job. It omits the records that `takeKvs` has returned. */
  result(): RangeResult {
    assert(this.#isDone, "the result was requested before the last slice");
    return {
      ok: true,
      revision: this.#view.currentRevision,
      kvs: this.#kvs,
      count: this.#count,
      more: !this.#request.countOnly && this.#matches > this.#limit,
    };
  }

  /** A sorted or filtered range does not read the records in the order of its walk. */
  upcoming(countMax: number): UpcomingRecords | undefined {
    if (this.#isFull || this.#isFiltered || this.#candidates !== undefined) return undefined;
    return upcomingOf(this.#walk, countMax);
  }

  step(limits: SliceLimits): boolean {
    const { recordsMax, bytesMax } = limits;
    assert(!this.#isDone, "a slice ran after the range was finished");
    this.#bytesLeft = bytesMax;
    if (this.#tailCount !== undefined) this.#countRest(this.#tailCount, limits);
    else if (this.#isSorted) this.#fetchSorted(recordsMax);
    else if (this.#sort !== undefined)
      this.#isSorted = this.#sort.step(recordsMax * this.#comparisonsPerRecord);
    else this.#walkSlice(recordsMax);
    if (this.#isDone) this.close();
    return this.#isDone;
  }

  close(): void {
    this.#walk.finish();
  }

  get #comparisonsPerRecord(): number {
    return comparisonsPerRecord[this.#request.sortTarget === sortTargets.value ? "values" : "numbers"];
  }

  #walkSlice(recordsMax: number): void {
    const walk = this.#walk;
    walk.allow(recordsMax);
    while (this.#bytesLeft > 0 && walk.next()) {
      this.#count++;
      if (this.#isFull) {
        // With filters, `more` depends on whether one more key matches.
        if (this.#isFiltered && !this.#request.countOnly && this.#matches <= this.#limit) this.#match(walk);
        else this.#matches++;
      } else this.#collect(walk);
      if (this.#matches === this.#limit && this.#startCountingRest()) break;
    }
    if (!walk.isDone) {
      walk.pause();
      return;
    }
    if (this.#tailCount !== undefined) {
      this.#countRest(this.#tailCount, { recordsMax: walk.entriesLeft, bytesMax: this.#bytesLeft });
      return;
    }
    if (this.#candidates === undefined) this.#isDone = true;
    else if (this.#isReversed) {
      this.#trimToLimit(this.#candidates);
      this.#candidates.reverse();
      this.#isSorted = true;
    } else this.#sort = new GoSort(this.#candidates, orderOf(this.#request));
  }

  #countRest(rest: RangeCount, limits: SliceLimits): void {
    if (!rest.step(limits)) return;
    this.#count += rest.count;
    this.#matches += rest.count;
    this.#isDone = true;
  }

  #match(walk: VersionWalk): boolean {
    const isMatch = passesFilters(this.#request, walk.version);
    if (isMatch) this.#matches++;
    return isMatch;
  }

  #collect(walk: VersionWalk): void {
    const version = walk.version;
    if (this.#isFiltered && !passesFilters(this.#request, version)) return;
    this.#matches++;
    if (this.#candidates === undefined) {
      this.#addRecord(this.#read(version));
      this.#isFull = this.#matches >= this.#limit;
      return;
    }
    const needsValue = this.#request.sortTarget === sortTargets.value;
    const value = needsValue ? decodeKeyValue(this.#read(version)).value.slice() : undefined;
    this.#sortedBytes += candidateBytes + (value === undefined ? 0 : value.length + recordOverheadBytes);
    this.#candidates.push({ version, value });
    if (this.#isReversed && this.#candidates.length >= 2 * this.#limit) this.#trimToLimit(this.#candidates);
    // Without a sort order, the limit is applied before the sort. One more key is kept, so that `more` is true.
    if (this.#request.sortOrder === sortOrders.none && !this.#isFiltered)
      this.#isFull = this.#matches > this.#limit;
  }

  /** Keeps only the last `limit` candidates, which are the keys that a descending response contains. */
  #trimToLimit(candidates: SortCandidate[]): void {
    const dropped = Math.max(0, candidates.length - this.#limit);
    candidates.splice(0, dropped);
    this.#sortedBytes -= dropped * candidateBytes;
  }

  #fetchSorted(recordsMax: number): void {
    const candidates = this.#candidates;
    assert(candidates !== undefined, "a range without sorting has no candidates to fetch");
    for (let i = 0; i < recordsMax && this.#bytesLeft > 0; i++) {
      const found = this.#takenCount + this.#kvs.length;
      const candidate = found < this.#limit ? candidates[found] : undefined;
      if (candidate === undefined) {
        // Free the candidates, because the job may be retained for a while with its response.
        candidates.length = 0;
        this.#sortedBytes = 0;
        this.#isDone = true;
        return;
      }
      this.#addRecord(this.#read(candidate.version));
    }
  }

  #read(version: Version): Uint8Array {
    const record = recordAt(this.#view.reader, version);
    this.#bytesLeft -= record.length;
    return record;
  }

  #addRecord(record: Uint8Array): void {
    const kv = this.#request.keysOnly ? withoutValue(record) : record;
    this.#kvs.push(kv);
    this.#kvsBytes += kv.length + recordOverheadBytes;
  }

  /** Called when the limit is reached. Returns true if the remaining keys can be counted without visiting each one. */
  #startCountingRest(): boolean {
    if (this.#isFiltered || this.#candidates !== undefined || this.#request.countOnly) return false;
    const { key, rangeEnd } = this.#request;
    const { revision, startCount } = this.#view;
    this.#tailCount = startCount({ start: successor(this.#walk.key()), end: endOf(key, rangeEnd), revision });
    if (this.#tailCount !== undefined) this.#walk.finish();
    return this.#tailCount !== undefined;
  }
}

/** Says whether the request needs sorting, because it does not ask for ascending key order. */
export function needsSort(request: RangeRequest): boolean {
  return request.sortTarget !== sortTargets.key || request.sortOrder === sortOrders.descend;
}

export function passesFilters(request: RangeRequest, version: Version): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  return (
    (maxModRevision === 0 || version.main <= maxModRevision) &&
    (minModRevision === 0 || version.main >= minModRevision) &&
    (maxCreateRevision === 0 || version.createRevision <= maxCreateRevision) &&
    (minCreateRevision === 0 || version.createRevision >= minCreateRevision)
  );
}

/**
 * Returns the comparison for the sort. Keys that compare as equal stay as etcd's sort algorithm leaves them, because
 * clients see this order.
 */
function orderOf(request: RangeRequest): (a: SortCandidate, b: SortCandidate) => number {
  const sign = request.sortOrder === sortOrders.descend ? -1 : 1;
  switch (request.sortTarget) {
    case sortTargets.version:
      return (a, b) => sign * (a.version.version - b.version.version);
    case sortTargets.create:
      return (a, b) => sign * (a.version.createRevision - b.version.createRevision);
    case sortTargets.mod:
      return (a, b) => sign * (a.version.main - b.version.main);
    case sortTargets.value:
      return (a, b) => {
        assert(
          a.value !== undefined && b.value !== undefined,
          "a sort by value began before the values were read",
        );
        return sign * compareBytes(a.value, b.value);
      };
    default:
      // Our API rejects an unknown target, but etcd 3.5 proposes it within a transaction.
      return () => 0;
  }
}
