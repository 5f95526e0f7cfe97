// The MVCC store: all keys, with all their versions since the last compaction, in a backend of byte records.
//
// The store is synchronous and deterministic. To open it, it reads two records, and it keeps nothing in memory for each
// key. It returns long work as jobs. Whoever runs one across compactions pins its `oldestRevision`, as the replica's
// scheduler does. The store does not know Raft, transports, clocks or how responses are encoded. It is tested
// against an array of versions with random requests, compactions and restarts.

import { assert, must } from "../../lib/assert.ts";
import type { Backend } from "../../lib/backend.ts";
import { emptyBytes } from "../../lib/bytes.ts";
import { unlimited } from "../../lib/job.ts";
import { KeyValueScan } from "../../wire/hot-kv.ts";
import type { WatchHistory } from "../watch/watch-event.ts";
import { Compaction } from "./compaction.ts";
import { HashAllJob } from "./hash-all.ts";
import { emptyBucketCrc, type HashKv, HashKvJob, type HashPart } from "./hash-kv.ts";
import { StoreHistory } from "./history.ts";
import { KeyCounts } from "./index/key-counts.ts";
import { KeyIndex, liveVersionAt } from "./index/key-index.ts";
import { KeyTotal } from "./index/key-total.ts";
import type { Version } from "./index/version.ts";
import type { WalkRange } from "./index/version-walk.ts";
import { Pins } from "./pins.ts";
import {
  endOf,
  RangeJob,
  type RangeOutcome,
  type RangeRequest,
  type RangeView,
  type RevisionFailure,
} from "./range/range.ts";
import { RangeCheck } from "./range/range-check.ts";
import { RangeCount } from "./range/range-count.ts";
import { readSingleKey } from "./range/range-one.ts";
import { RangeStreamJob } from "./range/range-stream.ts";
import { RevisionView } from "./range/revision-view.ts";
import { recordAt } from "./records.ts";
import { assertRecordKey, mainOf, type Revision, recordKey, subOf } from "./revision.ts";
import { readUnfinishedTxn } from "./unfinished.ts";
import { versionOverheadBytes } from "./usage/history-profile.ts";
import { PrefixCounter } from "./usage/prefix-counter.ts";
import {
  type LeaseAttachments,
  type TxnCounts,
  type TxnHost,
  type TxnResumePoint,
  type WriteListener,
  WriteTxn,
} from "./write-txn.ts";

export interface StoreOptions {
  readonly leases?: LeaseAttachments;
  readonly writes?: WriteListener;
  /** Says whether a new compaction computes a KV hash, as in etcd. That reads every record up to its revision. */
  readonly hashesCompaction?: () => boolean;
  /** Bounds the memory of a compaction; see SweepOptions. Unlimited by default. */
  readonly passRecordsMax?: number | undefined;
}

/** Counters since the store was opened. */
export interface StoreCounters {
  ranges: number;
  puts: number;
  /** The number of deleted keys. */
  deletes: number;
  /** The number of transactions that created a revision. */
  txns: number;
}

/** The revision of a store that was never written to. */
const firstRevision: Revision = 1;
/** The key count above which a store caches counts (KeyCounts). Fewer keys are counted one by one within 1 ms. */
const uncachedKeysMax = 2_000;

export class Store {
  readonly #backend: Backend;
  readonly #host: TxnHost;
  readonly #counts: KeyCounts;
  #putBytes = 0;
  readonly #total: KeyTotal;
  // Invariant: compaction.revision <= currentRevision.
  #currentRevision: Revision;
  #isWriting = false;
  #isInterrupted = false;
  #replacements = 0;

  readonly pins = new Pins();
  readonly compaction: Compaction;
  readonly prefixes: PrefixCounter;
  /** The past changes that the watch hub reads. */
  readonly history: WatchHistory;
  readonly counters: StoreCounters = { ranges: 0, puts: 0, deletes: 0, txns: 0 };

  constructor(backend: Backend, options: StoreOptions = {}) {
    const {
      leases,
      writes,
      hashesCompaction: computesHash = () => true,
      passRecordsMax = Infinity,
    } = options;
    this.#backend = backend;
    const index = new KeyIndex(backend);
    this.#counts = new KeyCounts(backend);
    this.#total = new KeyTotal(backend);
    this.prefixes = new PrefixCounter(this, backend);
    this.#host = {
      backend,
      prefixes: this.prefixes,
      onKeyChange: (key, difference) => {
        this.#counts.change(key, difference);
        this.#total.change(key, difference);
      },
      index,
      leases,
      writes,
      rangeAt: (request, revision) => this.#rangeAt(request, revision),
      startRangeAt: (request, revision) => new RangeJob(this.#viewOf(request, revision), request),
      end: (revision, counts) => this.#endWrite(revision, counts),
    };
    this.compaction = new Compaction(backend, { index, pins: this.pins, computesHash, passRecordsMax });
    this.#currentRevision = this.#storedRevision();
    this.#total.open(this.#currentRevision, this.#isInterrupted);
    this.history = new StoreHistory(backend, this, this.pins);
  }

  /**
   * Resets the state after a snapshot of the same cluster replaced the backend's content. Jobs that were started before
   * would read records of the wrong history, so the scheduler ends them when `replacements` changes. A paused
   * transaction is dropped.
   */
  restored(): void {
    this.#isWriting = false;
    this.compaction.restored();
    this.#counts.reset();
    this.#currentRevision = this.#storedRevision();
    this.#total.open(this.#currentRevision, this.#isInterrupted);
    this.#replacements++;
  }

  /** The number of times that a snapshot has replaced the store's content since it was opened. */
  get replacements(): number {
    return this.#replacements;
  }

  get currentRevision(): Revision {
    return this.#currentRevision;
  }

  /** The compact revision, below which reads fail. It is -1 before the first compaction. */
  get compactRevision(): Revision {
    return this.compaction.revision;
  }

  /** The number of keys. Undefined while `stepCounts` is still counting them in the background. */
  get keyCount(): number | undefined {
    if (this.#total.count === undefined) this.stepCounts();
    return this.#total.count;
  }

  /** Saves the key count, so that the next flush stores it together with the changes. */
  beforeFlush(): void {
    if (!this.isInTransaction) this.#total.save(this.#currentRevision);
  }

  /** True while a transaction has begun and not ended, also across a crash. */
  get isInTransaction(): boolean {
    return this.#isWriting || this.#isInterrupted;
  }

  /** The approximate space that all puts have taken since the member started. */
  get putBytes(): number {
    return this.#putBytes;
  }

  /** True when a crash interrupted a transaction, which the first `beginWrite` continues. */
  get isInterrupted(): boolean {
    return this.#isInterrupted;
  }

  /**
   * Starts a transaction. There is only one at a time, and the caller ends or pauses it before it returns to the event
   * loop. After a crash in the middle of a transaction, the first call resumes that transaction. The caller then runs
   * the same requests again, skipping the completed steps.
   */
  beginWrite(): WriteTxn {
    assert(!this.#isWriting, "a write transaction began before the last one ended");
    this.#isWriting = true;
    return new WriteTxn(this.#host, this.#currentRevision, this.#resumePoint());
  }

  /** Reads a whole range synchronously. This is for single keys, small ranges, and reads while an entry is applied. */
  range(request: RangeRequest): RangeOutcome {
    return this.#rangeAt(request, this.#currentRevision);
  }

  /** Returns a key's current version from the key index, or undefined if the key does not exist. */
  versionOf(key: Uint8Array): Version | undefined {
    return liveVersionAt(this.#backend, key, this.#currentRevision);
  }

  /** Returns the length of a key's current value, or undefined if the key does not exist. */
  valueBytesOf(key: Uint8Array): number | undefined {
    const version = this.versionOf(key);
    return version && new KeyValueScan(recordAt(this.#backend, version)).value.length;
  }

  /** Starts to read a range in slices. */
  startRange(request: RangeRequest): { readonly ok: true; readonly job: RangeJob } | RevisionFailure {
    return (
      this.#startRead(request) ?? { ok: true, job: this.#host.startRangeAt(request, this.#currentRevision) }
    );
  }

  /** Starts another read at the revision of a job that is still pinned, even if that revision was compacted since. */
  restartRange(request: RangeRequest, { oldestRevision: revision }: RangeJob): RangeJob {
    return this.#host.startRangeAt({ ...request, revision }, revision);
  }

  /** Starts to read a range in chunks that grow up to `chunkBytes`. The API has already rejected sorting and filters. */
  startRangeStream(
    request: RangeRequest,
    chunkBytes: number,
  ): { readonly ok: true; readonly job: RangeStreamJob } | RevisionFailure {
    const view = this.#viewOf(request, this.#currentRevision);
    return this.#startRead(request) ?? { ok: true, job: new RangeStreamJob(view, request, chunkBytes) };
  }

  /**
   * Counts one batch of keys, for ranges with a limit and for the key count metric. Like `Job.step`, it returns true when
   * there is nothing more to do now.
   */
  stepCounts(): boolean {
    if (this.isInTransaction) return true;
    const job = [this.#total, this.#counts].find(({ hasWork }) => hasWork);
    job?.countMore(this.#currentRevision);
    if ((this.#total.count ?? 0) > uncachedKeysMax) this.#counts.enable();
    return !this.#counts.hasWork && !this.#total.hasWork;
  }

  /**
   * Starts a job that checks whether every key of a range satisfies `passes` at the current revision. The caller must
   * not write until the job is done.
   */
  startCheck(
    { key, rangeEnd }: Pick<RangeRequest, "key" | "rangeEnd">,
    passes: (record: Uint8Array) => boolean,
  ): RangeCheck {
    const range = { start: key, end: endOf(key, rangeEnd), revision: this.#currentRevision };
    return new RangeCheck(this.#backend, range, passes);
  }

  /** Returns a view of the store as it is now. */
  openView(): RevisionView {
    return new RevisionView({
      reader: this.#backend,
      currentRevision: this.#currentRevision,
      compactRevision: this.compactRevision,
      startCount: this.#startCount,
    });
  }

  /** Schedules a compaction. `compaction.runBatch` then removes the records. */
  compact(revision: Revision): { readonly ok: true } | RevisionFailure {
    if (revision <= this.compactRevision) return this.#compacted();
    if (revision > this.#currentRevision) return this.#future();
    this.compaction.schedule(revision);
    return { ok: true };
  }

  /**
   * Starts a checksum of the history up to a revision, where 0 means the current revision. Returns the result
   * immediately if a compaction has computed it.
   */
  startHashKv(
    revision: Revision,
  ):
    | { readonly ok: true; readonly known: HashKv }
    | { readonly ok: true; readonly job: HashKvJob }
    | RevisionFailure {
    const known = this.compaction.hashAt(revision);
    if (known !== undefined) return { ok: true, known };
    const compactRevision = this.compactRevision;
    // As in etcd, a negative revision is before all records, so the result is the hash of an empty bucket.
    if (revision < 0)
      return { ok: true, known: { hash: emptyBucketCrc, compactRevision, hashRevision: revision } };
    if (revision > 0 && revision < compactRevision) return this.#compacted();
    if (revision > this.#currentRevision) return this.#future();
    const span = {
      compactRevision,
      revision: revision === 0 ? this.#currentRevision : revision,
      isForCompaction: false,
    };
    return { ok: true, job: new HashKvJob(this.#backend, span) };
  }

  /** Starts the hash of the records that the last compaction keeps in a part. Fails unless the part precedes its revision. */
  startHashPart(part: HashPart): { readonly ok: true; readonly job: HashKvJob } | RevisionFailure {
    const { compactRevision } = this;
    if (part.last >= compactRevision) return this.#future();
    const span = { compactRevision, revision: compactRevision, isForCompaction: false, part };
    return { ok: true, job: new HashKvJob(this.#backend, span) };
  }

  /** Starts a checksum of everything in etcd's buckets as it is now. */
  startHashAll(): HashAllJob {
    return new HashAllJob(this.#backend, this.#currentRevision);
  }

  #endWrite(revision: Revision, { puts, putBytes, deletes }: TxnCounts): void {
    this.#putBytes += putBytes + puts * versionOverheadBytes;
    this.#isWriting = false;
    this.#counts.publish();
    if (revision === this.#currentRevision) return;
    assert(revision === this.#currentRevision + 1, "a transaction skipped or repeated a revision", {
      revision,
    });
    this.#currentRevision = revision;
    this.counters.txns++;
    this.counters.puts += puts;
    this.counters.deletes += deletes;
  }

  #resumePoint(): TxnResumePoint | undefined {
    if (!this.#isInterrupted) return undefined;
    this.#isInterrupted = false;
    const { revision, steps } = must(
      readUnfinishedTxn(this.#backend),
      "the store has no note of its interrupted transaction",
    );
    const start = recordKey(revision, 0, false);
    const cursor = this.#backend.cursor("key", { start, reverse: true });
    const changes = cursor.next() ? subOf(cursor.key) + 1 : 0;
    cursor.close();
    return { changes, steps };
  }

  /**
   * Returns the current revision from disk. A compaction may have removed the newest records, but then the compact
   * revision is at least as high as their revision.
   */
  #storedRevision(): Revision {
    const unfinished = readUnfinishedTxn(this.#backend);
    this.#isInterrupted = unfinished !== undefined;
    const last = unfinished === undefined ? lastRecordRevision(this.#backend) : unfinished.revision - 1;
    return Math.max(firstRevision, last, this.compaction.revision);
  }

  #rangeAt(request: RangeRequest, newest: Revision): RangeOutcome {
    const failure = this.#startRead(request, newest);
    if (failure !== undefined) return failure;
    const view = this.#viewOf(request, newest);
    if (request.rangeEnd.length === 0) return readSingleKey(view, request);
    const job = new RangeJob(view, request);
    while (!job.step(unlimited));
    return job.result();
  }

  readonly #startCount = (range: WalkRange): RangeCount | undefined => {
    if (range.revision > this.#currentRevision) return undefined;
    const span = this.#counts.spanWithin({ ...range, revision: this.#currentRevision });
    return span === undefined ? undefined : new RangeCount(this.#backend, range, span);
  };

  #viewOf(request: RangeRequest, newest: Revision): RangeView {
    const revision = request.revision > 0 ? request.revision : newest;
    return { reader: this.#backend, revision, currentRevision: newest, startCount: this.#startCount };
  }

  /** Counts a read, or returns why its revision cannot be read. */
  #startRead(request: RangeRequest, newest = this.#currentRevision): RevisionFailure | undefined {
    if (request.revision > newest) return { ok: false, reason: "future", currentRevision: newest };
    const revision = request.revision > 0 ? request.revision : newest;
    if (revision < this.compactRevision) return this.#compacted();
    this.counters.ranges++;
    return undefined;
  }

  #compacted(): RevisionFailure {
    return { ok: false, reason: "compacted", compactRevision: this.compactRevision };
  }

  #future(): RevisionFailure {
    return { ok: false, reason: "future", currentRevision: this.#currentRevision };
  }
}

function lastRecordRevision(backend: Backend): Revision {
  const cursor = backend.cursor("key", { start: emptyBytes, reverse: true });
  let revision = 0;
  if (cursor.next()) {
    assertRecordKey(cursor.key);
    revision = mainOf(cursor.key);
  }
  cursor.close();
  return revision;
}
