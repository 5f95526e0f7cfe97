// Removes old versions. For each key, only the newest version at or below the compact revision stays. A tombstone stays
// only if it is exactly at that revision, so that a watch from there still sees the delete.
//
// The compact revision is stored immediately, and the records are removed in slices afterwards. After a restart, an
// unfinished removal starts over. Earlier compactions have left one version of each key, so only the records since then
// are visited. The cost thus depends on the number of changes, and not on the number of keys.

import { assert, must } from "../../lib/assert.ts";
import type { Backend } from "../../lib/backend.ts";
import { utf8 } from "../../lib/bytes.ts";
import { type HashKv, HashKvJob } from "./hash-kv.ts";
import type { KeyLocation } from "./index/index-key.ts";
import {
  findLocation,
  hasOlderVersions,
  headOf,
  type KeyIndex,
  olderVersionAt,
  versionsBelow,
} from "./index/key-index.ts";
import type { RecordId } from "./index/version.ts";
import type { Pins } from "./pins.ts";
import type { SliceLimits } from "./range/range.ts";
import { keyOfRecord } from "./records.ts";
import {
  assertRecordKey,
  isTombstoneKey,
  mainOf,
  type Revision,
  recordKey,
  revisionValue,
  subOf,
} from "./revision.ts";

const scheduledKey = utf8("scheduledCompactRev");
const finishedKey = utf8("finishedCompactRev");

/** The compact revision before the first compaction. */
const neverCompacted: Revision = -1;

/** The maximum number of compaction hashes that are retained, as in etcd. */
const hashesMax = 10;
/**
 * The batch size for removing the versions that are older than a key's kept version. There is usually at most one such
 * version; only an interrupted compaction leaves more.
 */
const oldVersionBatchSize = 16;

export type CompactionProgress =
  | "idle"
  /** This step computed part of the compaction's hash, and removed nothing. */
  | "hashing"
  /** The step read and removed records. */
  | "removing"
  | "waiting for readers";

interface CompactionRun {
  readonly target: Revision;
  readonly from: Revision;
  /** The job that computes the KV hash before any removal. Undefined when it has finished or no hash is needed. */
  hash: HashKvJob | undefined;
  /** The computed KV hash, which is published after all removals. No later compaction computes a hash before that. */
  finishedHash: HashKv | undefined;
  next: Uint8Array;
  /** True once `hold` has paused the removals. */
  wasHeld: boolean;
}

interface Waiter {
  readonly revision: Revision;
  readonly done: () => void;
}

export class Compaction {
  readonly #backend: Backend;
  readonly #index: KeyIndex;
  readonly #pins: Pins;
  readonly #computesHash: () => boolean;
  #isHashRequested = false;
  #scheduledRev: Revision;
  #finishedRev: Revision;
  #running: CompactionRun | undefined;
  /** The queued compaction. A newer compaction replaces it, because the newer one removes a superset of its records. */
  #pending: { readonly target: Revision; readonly hashFrom: Revision | undefined } | undefined;
  #hashes: HashKv[] = [];
  #waiters: Waiter[] = [];
  #removed = 0;
  #holdCount = 0;

  constructor(
    backend: Backend,
    { index, pins, computesHash }: { index: KeyIndex; pins: Pins; computesHash: () => boolean },
  ) {
    this.#backend = backend;
    this.#index = index;
    this.#pins = pins;
    this.#computesHash = computesHash;
    this.#finishedRev = readRevision(backend, finishedKey);
    this.#scheduledRev = Math.max(readRevision(backend, scheduledKey), this.#finishedRev);
    if (this.#scheduledRev > this.#finishedRev)
      this.#pending = { target: this.#scheduledRev, hashFrom: undefined };
  }

  /** Resets the state after the store was replaced, and abandons any compaction of the previous store. */
  restored(): void {
    this.#running?.hash?.close();
    this.#running = undefined;
    this.#hashes = [];
    this.#finishedRev = readRevision(this.#backend, finishedKey);
    this.#scheduledRev = Math.max(readRevision(this.#backend, scheduledKey), this.#finishedRev);
    const isUnfinished = this.#scheduledRev > this.#finishedRev;
    this.#pending = isUnfinished ? { target: this.#scheduledRev, hashFrom: undefined } : undefined;
    const due = this.#waiters.filter(({ revision }) => revision <= this.#finishedRev);
    this.#waiters = this.#waiters.filter(({ revision }) => revision > this.#finishedRev);
    for (const { done } of due) done();
  }

  /** The revision of the last scheduled compaction. Older revisions cannot be read. */
  get revision(): Revision {
    return this.#scheduledRev;
  }

  /** The revision up to which all removals are done. */
  get finishedRevision(): Revision {
    return this.#finishedRev;
  }

  /** The number of records removed since the store was opened. */
  get removed(): number {
    return this.#removed;
  }

  /** The hashes that finished compactions computed, oldest first. */
  get hashes(): readonly HashKv[] {
    return this.#hashes;
  }

  /** The number of `hold` calls that have not been released yet. */
  get holdCount(): number {
    return this.#holdCount;
  }

  /** The running compaction's revision, if `hold` ever paused it. Callers should let it finish before the next `hold`. */
  get heldRevision(): Revision | undefined {
    return this.#running?.wasHeld === true ? this.#running.target : undefined;
  }

  /** Pauses all removals until the returned function is called. That function is idempotent. */
  hold(): () => void {
    this.#holdCount++;
    let isHeld = true;
    return () => {
      if (isHeld) this.#holdCount--;
      isHeld = false;
    };
  }

  /** Returns the hash of this revision, if a compaction computed one. */
  hashAt(revision: Revision): HashKv | undefined {
    return this.#hashes.find(({ hashRevision }) => hashRevision === revision);
  }

  /** Makes the next compaction compute its hash, whatever that costs. */
  requestHash(): void {
    this.#isHashRequested = true;
  }

  /** Schedules a compaction. The revision must be above the last compact revision and at most the current revision. */
  schedule(revision: Revision): void {
    assert(revision > this.#scheduledRev, "a compaction was scheduled at or below the last one", {
      revision,
      scheduled: this.#scheduledRev,
    });
    // The compaction computes a hash only if the previous compaction has finished.
    const hasHash =
      this.#finishedRev === this.#scheduledRev && (this.#isHashRequested || this.#computesHash());
    const hashFrom = hasHash ? this.#scheduledRev : undefined;
    this.#isHashRequested = false;
    this.#scheduledRev = revision;
    this.#backend.put("meta", scheduledKey, revisionValue(revision));
    this.#pending = { target: revision, hashFrom };
  }

  /** Calls `done` when all removals up to the revision are written, or immediately if they already are. */
  whenFinished(revision: Revision, done: () => void): void {
    if (this.#finishedRev >= revision) done();
    else this.#waiters.push({ revision, done });
  }

  /** Runs one bounded batch of the compaction. */
  step(limits: SliceLimits): CompactionProgress {
    this.#running ??= this.#begin();
    const run = this.#running;
    if (run === undefined) return "idle";
    if (run.hash !== undefined) {
      if (run.hash.step(limits)) {
        run.finishedHash = run.hash.result();
        run.hash = undefined;
      }
      return "hashing";
    }
    if (this.#holdCount > 0) run.wasHeld = true;
    if (this.#holdCount > 0 || this.#pins.lowest() < run.target) return "waiting for readers";
    if (this.#sweep(run, limits)) this.#finish(run);
    return "removing";
  }

  #begin(): CompactionRun | undefined {
    const pending = this.#pending;
    if (pending === undefined) return undefined;
    this.#pending = undefined;
    const { target, hashFrom } = pending;
    const hash =
      hashFrom === undefined
        ? undefined
        : new HashKvJob(this.#backend, {
            compactRevision: hashFrom,
            revision: target,
            isForCompaction: true,
          });
    // The previous compaction kept the tombstones at exactly its revision, so this compaction starts at that revision.
    const from = Math.max(this.#finishedRev, 0);
    return { target, from, hash, finishedHash: undefined, next: recordKey(from, 0, false), wasHeld: false };
  }

  /** Visits the next records. Returns true when all records up to the target were visited. */
  #sweep(run: CompactionRun, { recordsMax, bytesMax }: SliceLimits): boolean {
    const cursor = this.#backend.cursor("key", {
      start: run.next,
      end: recordKey(run.target + 1, 0, false),
    });
    // The records are collected first, because nothing may be written while a cursor is open.
    const visited: { readonly recordKey: Uint8Array; readonly key: Uint8Array }[] = [];
    let bytesLeft = bytesMax;
    let isLast = false;
    while (bytesLeft > 0 && visited.length < recordsMax) {
      isLast = !cursor.next();
      if (isLast) break;
      const { key, value } = cursor;
      assertRecordKey(key);
      bytesLeft -= value.length;
      visited.push({ recordKey: key, key: keyOfRecord(value) });
    }
    cursor.close();
    for (const record of visited) this.#visit(record.recordKey, record.key, run.target);
    const last = visited.at(-1)?.recordKey;
    if (last !== undefined) run.next = recordKey(mainOf(last), subOf(last) + 1, false);
    return isLast;
  }

  #visit(recordKey: Uint8Array, key: Uint8Array, target: Revision): void {
    const main = mainOf(recordKey);
    const sub = subOf(recordKey);
    const location = must(findLocation(this.#backend, key), "a stored record is missing from the key index", {
      main,
      sub,
    });
    if (!isTombstoneKey(recordKey) && !hasOlderVersions(this.#backend, location)) return;
    const head = must(headOf(this.#backend, location), "a stored record is missing from the key index", {
      main,
      sub,
    });
    const kept = head.main <= target ? head : olderVersionAt(this.#backend, location, target);
    if (kept === undefined || kept.main !== main || kept.sub !== sub) {
      this.#removeOlder(location, { main, sub, isTombstone: isTombstoneKey(recordKey) });
      return;
    }
    for (;;) {
      const older = versionsBelow(this.#backend, location, kept, oldVersionBatchSize);
      for (const version of older) this.#removeOlder(location, version);
      if (older.length < oldVersionBatchSize) break;
    }
    if (!kept.isTombstone || main === target) return;
    if (kept !== head) {
      this.#removeOlder(location, kept);
      return;
    }
    this.#index.removeLast(key, location, head);
    this.#removeRecord(head);
  }

  #removeOlder(location: KeyLocation, version: RecordId): void {
    this.#index.removeOlder(location, version);
    this.#removeRecord(version);
  }

  #removeRecord({ main, sub, isTombstone }: RecordId): void {
    this.#backend.delete("key", recordKey(main, sub, isTombstone));
    this.#removed++;
  }

  #keepHash(hash: HashKv): void {
    // In a HashKV request, revision 0 means the current revision, so no hash may be stored for revision 0.
    if (hash.hashRevision === 0) return;
    this.#hashes.push(hash);
    if (this.#hashes.length > hashesMax) this.#hashes.shift();
  }

  #finish(run: CompactionRun): void {
    this.#backend.put("meta", finishedKey, revisionValue(run.target));
    this.#finishedRev = run.target;
    this.#running = undefined;
    if (run.finishedHash !== undefined) this.#keepHash(run.finishedHash);
    const due = this.#waiters.filter(({ revision }) => revision <= run.target);
    this.#waiters = this.#waiters.filter(({ revision }) => revision > run.target);
    for (const { done } of due) done();
  }
}

function readRevision(backend: Backend, key: Uint8Array): Revision {
  const value = backend.get("meta", key);
  if (value === undefined) return neverCompacted;
  assertRecordKey(value);
  return mainOf(value);
}
