// Removes old versions. For each key, only the newest version at or below the compact revision stays. A tombstone stays
// only if it is exactly at that revision, so that a watch from there still sees the delete.
//
// The compact revision is stored immediately, and the records are removed in slices afterwards (sweep.ts). After a
// restart, an unfinished removal starts over.

import { assert } from "../../lib/assert.ts";
import type { Backend, BackendReader, UpcomingRecords } from "../../lib/backend.ts";
import { utf8 } from "../../lib/bytes.ts";
import type { SliceLimits } from "../../lib/job.ts";
import { metaKeys } from "../../lib/store-keys.ts";
import { type HashKv, HashKvJob } from "./hash-kv.ts";
import type { KeyIndex } from "./index/key-index.ts";
import type { Pins } from "./pins.ts";
import { assertRecordKey, mainOf, type Revision, revisionValue } from "./revision.ts";
import { type RemovalLimit, Sweep } from "./sweep.ts";

const scheduledKey = utf8(metaKeys.scheduledCompaction);
const finishedKey = utf8(metaKeys.finishedCompaction);

/** The compact revision before the first compaction. */
const neverCompacted: Revision = -1;

/** The maximum number of compaction hashes that are retained, as in etcd. */
const hashesMax = 10;

export type CompactionProgress =
  | "idle"
  /** The step computed part of the compaction's hash, or searched the index for old versions. */
  | "reading"
  /** The step walked the compacted records, or removed some. */
  | "removing"
  | "waiting for readers";

export interface CompactionOptions {
  readonly index: KeyIndex;
  readonly pins: Pins;
  readonly computesHash: () => boolean;
  /** See SweepOptions. */
  readonly passRecordsMax: number;
}

interface CompactionRun {
  readonly target: Revision;
  /** The job that computes the KV hash before any removal. Undefined when it has finished or no hash is needed. */
  hash: HashKvJob | undefined;
  /** The computed KV hash, which is published after all removals. No later compaction computes a hash before that. */
  finishedHash: HashKv | undefined;
  readonly sweep: Sweep;
  /** True once a pin at negative infinity has paused the removals. */
  wasHeld: boolean;
}

export class Compaction {
  readonly #backend: Backend;
  readonly #options: CompactionOptions;
  #isHashRequested = false;
  #scheduledRev: Revision;
  #finishedRev: Revision;
  #running: CompactionRun | undefined;
  /** The queued compaction. A newer compaction replaces it, because the newer one removes a superset of its records. */
  #pending: { readonly target: Revision; readonly hashFrom: Revision | undefined } | undefined;
  #hashes: HashKv[] = [];
  #removed = 0;

  constructor(backend: Backend, options: CompactionOptions) {
    this.#backend = backend;
    this.#options = options;
    this.#finishedRev = readRevision(backend, finishedKey);
    this.#scheduledRev = storedCompactRevision(backend);
    if (this.#scheduledRev > this.#finishedRev)
      this.#pending = { target: this.#scheduledRev, hashFrom: undefined };
  }

  /** Resets the state after the store was replaced, and abandons any compaction of the previous store. */
  restored(): void {
    this.#running?.hash?.close();
    this.#running = undefined;
    this.#hashes = [];
    this.#finishedRev = readRevision(this.#backend, finishedKey);
    this.#scheduledRev = storedCompactRevision(this.#backend);
    const isUnfinished = this.#scheduledRev > this.#finishedRev;
    this.#pending = isUnfinished ? { target: this.#scheduledRev, hashFrom: undefined } : undefined;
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

  /** The running compaction's revision, if a reader of raw records ever paused it. The next such reader waits for it. */
  get heldRevision(): Revision | undefined {
    return this.#running?.wasHeld === true ? this.#running.target : undefined;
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
      this.#finishedRev === this.#scheduledRev && (this.#isHashRequested || this.#options.computesHash());
    const hashFrom = hasHash ? this.#scheduledRev : undefined;
    this.#isHashRequested = false;
    this.#scheduledRev = revision;
    this.#backend.put("meta", scheduledKey, revisionValue(revision));
    this.#pending = { target: revision, hashFrom };
  }

  /** Runs one bounded batch of the compaction. */
  runBatch(limits: SliceLimits, removals?: RemovalLimit): CompactionProgress {
    this.#running ??= this.#begin();
    const run = this.#running;
    if (run === undefined) return "idle";
    if (run.hash !== undefined) {
      if (run.hash.step(limits)) {
        run.finishedHash = run.hash.result();
        run.hash = undefined;
      }
      return "reading";
    }
    if (this.#options.pins.lowest() === -Infinity) run.wasHeld = true;
    if (this.#hasReaders(run)) return "waiting for readers";
    if (run.sweep.runBatch(limits.recordsMax, removals)) this.#finish(run);
    return run.sweep.isBatch ? "removing" : "reading";
  }

  /** See `Sweep.isRemovingRecords`. */
  get isRemovingRecords(): boolean {
    return this.#running?.sweep.isRemovingRecords === true;
  }

  upcoming(countMax: number): UpcomingRecords | undefined {
    const run = this.#running;
    return run === undefined || this.#hasReaders(run) ? undefined : run.sweep.upcoming(countMax);
  }

  #hasReaders({ target }: CompactionRun): boolean {
    return this.#options.pins.lowest() < target;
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
    const from = Math.max(this.#finishedRev, 0);
    const onRemoved = () => void this.#removed++;
    const sweep = new Sweep({ ...this.#options, backend: this.#backend, from, target, onRemoved });
    return { target, hash, finishedHash: undefined, sweep, wasHeld: false };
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
  }
}

/** Returns the revision of the last scheduled compaction. */
export function storedCompactRevision(reader: BackendReader): Revision {
  return Math.max(readRevision(reader, scheduledKey), readRevision(reader, finishedKey));
}

function readRevision(backend: BackendReader, key: Uint8Array): Revision {
  const value = backend.get("meta", key);
  if (value === undefined) return neverCompacted;
  assertRecordKey(value);
  return mainOf(value);
}
