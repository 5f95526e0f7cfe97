// Sums the sizes of the versions below each child of a prefix. It collects versions from the index until a batch is full,
// measures the batch, and adds it to the sums. So its memory depends on neither the number of keys nor that of children.

import { unlimited } from "../../../lib/job.ts";
import type { RecordId } from "../index/version.ts";
import { keyOfRecord, recordAt } from "../records.ts";
import { type Child, childOf, KeyPage, type Parent, type Scan, type ScanOptions } from "./scan.ts";
import { StoredVersions, type VersionVisitor } from "./stored-versions.ts";
import { marks, sortStepsPerEntry, VersionBatch } from "./version-batch.ts";

export interface Sizes {
  /** The number of keys that exist. */
  keyCount: number;
  /** The total size of the records of the keys' current versions. */
  liveBytes: number;
  /** The total size of the records of older versions and tombstones. */
  historyBytes: number;
}

export type Footprint = Child & Readonly<Sizes>;

export interface SizeScanOptions extends ScanOptions {
  /** The maximum number of versions that are measured in one batch. */
  readonly batchVersionsMax: number;
}

/**
 * Returns the first result page of children in key order, and reads no keys beyond it. The page ends early, after the
 * current child, once it covers `pageVersionsMax` versions.
 */
export function* scanByKey(
  parent: Parent,
  options: SizeScanOptions & { readonly pageVersionsMax?: number },
): Scan<{ readonly children: readonly Footprint[]; readonly nextKey: Uint8Array | undefined }> {
  const page = new KeyPage<Child>(options);
  const sums: Sizes[] = [];
  yield* sum(parent, options, {
    onChildStart(key, versionCount) {
      if (versionCount >= (options.pageVersionsMax ?? Number.POSITIVE_INFINITY)) page.close();
      return page.add(childOf(parent, key));
    },
    child: (sizes) => sums.push({ ...sizes }),
    key() {},
  });
  return {
    children: page.items.map((child, i) => ({ ...child, ...(sums[i] as Sizes) })),
    nextKey: page.nextKey,
  };
}

export interface LargestChildren {
  readonly children: readonly Footprint[];
  readonly total: Readonly<Sizes>;
  readonly largestKeys: readonly Footprint[];
}

/** Returns the largest children, and the `keysMax` largest keys at any depth. Equal sizes are in key order. */
export function* scanBySize(
  parent: Parent,
  options: SizeScanOptions & { readonly keysMax: number },
): Scan<LargestChildren> {
  const children = new TopSizes(options.limit);
  const keys = new TopSizes(options.keysMax);
  const total = noSizes();
  yield* sum(parent, options, {
    onChildStart: () => true,
    child(sizes, sample) {
      addTo(total, sizes);
      children.offer(sizes, sample);
    },
    key: (sizes, sample) => keys.offer(sizes, sample),
  });
  return {
    children: yield* children.withNames(options, (key) => childOf(parent, key)),
    total,
    largestKeys: yield* keys.withNames(options, (key) => ({ key: new Uint8Array(key), isPrefix: false })),
  };
}

/** Receives the size totals in key order. `sample` is one version of the key or child. `sizes` is reused afterwards. */
interface SumReceiver {
  /** Called with the first key of each child, and the number of versions before it. Returning false ends the scan there. */
  onChildStart(key: Uint8Array, versionCount: number): boolean;
  child(sizes: Readonly<Sizes>, sample: RecordId): void;
  key(sizes: Readonly<Sizes>, sample: RecordId): void;
}

function* sum(parent: Parent, options: SizeScanOptions, receiver: SumReceiver): Scan<void> {
  const { view, spans, sliceEntries, batchVersionsMax } = options;
  const batch = new VersionBatch();
  const collector = new VersionCollector(parent, batch, receiver);
  const sums = new SizeAccumulator(receiver);
  const sliceSteps = sliceEntries * sortStepsPerEntry;
  function* sumBatch(): Scan<void> {
    yield* batch.measure(view.reader, sliceEntries);
    for (let at = 0; at < batch.count; at += sliceSteps, yield) {
      sums.add(batch, at, Math.min(batch.count, at + sliceSteps));
    }
    batch.clear();
  }
  for (const span of spans) {
    const versions = new StoredVersions(view, span, collector);
    for (let isDone = false; !isDone; yield) {
      isDone = versions.step({ ...unlimited, recordsMax: sliceEntries });
      // One `step` adds at most `sliceEntries + 2` versions to the batch.
      if (batch.count + sliceEntries + 2 > batchVersionsMax) yield* sumBatch();
    }
    if (collector.isEnded) break;
  }
  yield* sumBatch();
  sums.endKey();
  sums.endChild();
}

/** Adds versions to a batch, and flags the first version of each key and of each child of the prefix. */
class VersionCollector implements VersionVisitor {
  isEnded = false;
  readonly #parent: Parent;
  readonly #batch: VersionBatch;
  readonly #receiver: SumReceiver;
  /** The first key of the current child. `#childPrefixLength` is the child's length if the child is a prefix, or else 0. */
  #childFirstKey: Uint8Array = new Uint8Array(0);
  #childPrefixLength = 0;
  #mark = 0;
  #versionCount = 0;

  constructor(parent: Parent, batch: VersionBatch, receiver: SumReceiver) {
    this.#parent = parent;
    this.#batch = batch;
    this.#receiver = receiver;
  }

  key(key: Uint8Array): boolean {
    this.#mark = marks.newKey;
    if (this.#isInChild(key)) return true;
    this.#mark |= marks.newChild;
    this.#childFirstKey = key;
    this.#childPrefixLength = key.indexOf(this.#parent.separator, this.#parent.prefix.length) + 1;
    this.isEnded = !this.#receiver.onChildStart(key, this.#versionCount);
    return !this.isEnded;
  }

  version(version: RecordId, isLive: boolean): void {
    this.#batch.add(version, isLive ? this.#mark | marks.live : this.#mark);
    this.#mark = 0;
    this.#versionCount++;
  }

  #isInChild(key: Uint8Array): boolean {
    const [first, start] = [this.#childFirstKey, this.#parent.prefix.length];
    if (this.#childPrefixLength === 0 || key.length < this.#childPrefixLength) return false;
    for (let i = this.#childPrefixLength - 1; i >= start; i--) if (key[i] !== first[i]) return false;
    return true;
  }
}

/** Sums version sizes by key and by child of the prefix. The versions of either can span several batches. */
class SizeAccumulator {
  readonly #receiver: SumReceiver;
  readonly #key = noSizes();
  readonly #child = noSizes();
  /** Any version of the current key; undefined before the first key. */
  #sample: RecordId | undefined;

  constructor(receiver: SumReceiver) {
    this.#receiver = receiver;
  }

  add(batch: VersionBatch, start: number, end: number): void {
    for (let i = start; i < end; i++) {
      const mark = batch.marks[i] as number;
      if ((mark & marks.newKey) !== 0) {
        this.endKey();
        if ((mark & marks.newChild) !== 0) this.endChild();
        this.#sample = batch.recordId(i);
      }
      if ((mark & marks.live) === 0) this.#key.historyBytes += batch.sizes[i] as number;
      else {
        this.#key.keyCount = 1;
        this.#key.liveBytes = batch.sizes[i] as number;
      }
    }
  }

  endKey(): void {
    if (this.#sample === undefined) return;
    this.#receiver.key(this.#key, this.#sample);
    addTo(this.#child, this.#key);
    clear(this.#key);
  }

  endChild(): void {
    if (this.#sample === undefined) return;
    this.#receiver.child(this.#child, this.#sample);
    clear(this.#child);
  }
}

/** Keeps the `limit` largest size totals. Each holds a record ID instead of its key, which may be 1 MB long. */
class TopSizes {
  readonly #limit: number;
  readonly #candidates: { readonly sizes: Sizes; readonly sample: RecordId }[] = [];
  /** The size that a total must exceed to be kept. */
  #bytesMin = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  offer(sizes: Readonly<Sizes>, sample: RecordId): void {
    if (bytesOf(sizes) <= this.#bytesMin) return;
    this.#candidates.push({ sizes: { ...sizes }, sample });
    if (this.#candidates.length >= 2 * this.#limit) this.#trim();
  }

  /** Returns the kept totals, largest first. `nameOf` derives each total's name from one of its keys. */
  *withNames(options: ScanOptions, nameOf: (key: Uint8Array) => Child): Scan<readonly Footprint[]> {
    this.#trim();
    const page = new KeyPage<Footprint>({ ...options, limit: this.#limit });
    for (const { sizes, sample } of this.#candidates) {
      if (!page.add({ ...nameOf(keyOfRecord(recordAt(options.view.reader, sample))), ...sizes })) break;
      yield;
    }
    return page.items;
  }

  #trim(): void {
    this.#candidates.sort((a, b) => bytesOf(b.sizes) - bytesOf(a.sizes));
    const last = this.#candidates[this.#limit - 1];
    if (last === undefined) return;
    this.#candidates.length = this.#limit;
    this.#bytesMin = bytesOf(last.sizes);
  }
}

function noSizes(): Sizes {
  return { keyCount: 0, liveBytes: 0, historyBytes: 0 };
}

function bytesOf({ liveBytes, historyBytes }: Readonly<Sizes>): number {
  return liveBytes + historyBytes;
}

function addTo(total: Sizes, part: Readonly<Sizes>): void {
  total.keyCount += part.keyCount;
  total.liveBytes += part.liveBytes;
  total.historyBytes += part.historyBytes;
}

function clear(sizes: Sizes): void {
  sizes.keyCount = 0;
  sizes.liveBytes = 0;
  sizes.historyBytes = 0;
}
