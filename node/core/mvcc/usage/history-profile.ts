// Measures how much space a compaction would free, for each revision at which it could end. It reads only the older
// versions, so its cost does not depend on the number of keys.

import { emptyBytes, successor } from "../../../lib/bytes.ts";
import { mustBeStored } from "../../../lib/fatal.ts";
import type { Job, SliceLimits } from "../../../lib/job.ts";
import { isHistoryOf, type KeyLocation, locationOf } from "../index/index-key.ts";
import { headOf } from "../index/key-index.ts";
import { decodeVersion, type RecordId } from "../index/version.ts";
import { recordSize } from "../records.ts";
import { isTombstoneKey, recordKey } from "../revision.ts";
import type { ScanView } from "./scan.ts";

const stepsMax = 1024;
/** The approximate space that a version takes besides its record and the key of its index entry. */
export const versionOverheadBytes = 95;

export interface CompactionGoal {
  readonly wantedBytes: number;
  /** The history that must remain, except for the part of it that is in the last step taken. */
  readonly keptBytes: number;
  readonly revisionMax: number;
}

export interface CompactionPlan {
  readonly revision: number;
  readonly freedBytes: number;
}

export class HistoryProfile implements Job {
  readonly #view: ScanView;
  readonly #stepRevisions: number;
  /** The bytes that each step of `#stepRevisions` revisions frees, oldest first. */
  readonly #freedBytes = new Float64Array(stepsMax);
  /** Where the scans go on: that of the last compaction's own revision until it is done, and that of the older versions. */
  #keptStart: Uint8Array | undefined;
  #start: Uint8Array = emptyBytes;
  #location: KeyLocation | undefined;
  /** The revision of the version that was read last. A key's versions come newest first. */
  #newer = 0;

  /** The view's last compaction must be finished, and no other may be scheduled while the profile is stepped. */
  constructor(view: ScanView) {
    this.#view = view;
    if (view.currentRevision > view.compactRevision && view.compactRevision > 0)
      this.#keptStart = recordKey(view.compactRevision, 0, false);
    this.#stepRevisions = Math.ceil((view.currentRevision - view.compactRevision) / stepsMax);
  }

  step({ recordsMax: entriesMax }: SliceLimits): boolean {
    if (this.#keptStart !== undefined) {
      this.#keptStart = this.#addKeptTombstones(this.#keptStart, entriesMax);
      return false;
    }
    const { reader } = this.#view;
    const cursor = reader.cursor("index_history", { start: this.#start });
    let leftCount = entriesMax;
    while (leftCount > 0 && cursor.next()) {
      if (this.#location === undefined || !isHistoryOf(this.#location, cursor.key)) {
        this.#location = locationOf(cursor.key);
        this.#newer = Infinity;
        this.#add(
          mustBeStored(headOf(reader, this.#location), "a key has older versions, but no newest one"),
          this.#location,
        );
      }
      this.#add(decodeVersion(cursor.value), this.#location);
      if (--leftCount === 0) this.#start = successor(cursor.key);
    }
    cursor.close();
    return leftCount > 0;
  }

  /** The last compaction has kept the tombstones of its own revision, which no older version leads to. */
  #addKeptTombstones(start: Uint8Array, entriesMax: number): Uint8Array | undefined {
    const { reader, compactRevision } = this.#view;
    const cursor = reader.cursor("key", {
      start,
      end: recordKey(compactRevision + 1, 0, false),
      isLazy: true,
    });
    let leftCount = entriesMax;
    for (; leftCount > 0 && cursor.next(); leftCount--) {
      // The record and the index each hold the key.
      if (isTombstoneKey(cursor.key)) this.#count(compactRevision + 1, 2 * cursor.value.length);
    }
    const next = leftCount === 0 ? successor(cursor.key) : undefined;
    cursor.close();
    return next;
  }

  #add(version: RecordId, { headKey }: KeyLocation): void {
    const { reader, compactRevision, currentRevision } = this.#view;
    // A compaction removes a put once it is replaced, and a tombstone one revision after its own.
    const removedAt = version.isTombstone ? version.main + 1 : this.#newer;
    this.#newer = version.main;
    const isCounted = version.isTombstone && version.main === compactRevision;
    if (!isCounted && removedAt > compactRevision && removedAt <= currentRevision)
      this.#count(removedAt, recordSize(reader, version) + headKey.length);
  }

  #count(revision: number, bytes: number): void {
    const step = Math.floor((revision - this.#view.compactRevision - 1) / this.#stepRevisions);
    this.#freedBytes[step] = (this.#freedBytes[step] as number) + bytes + versionOverheadBytes;
  }

  /** Returns the lowest revision whose compaction meets the goal, or comes closest, and the bytes that it frees. */
  plan({ wantedBytes, keptBytes, revisionMax }: CompactionGoal): CompactionPlan {
    const { compactRevision, currentRevision } = this.#view;
    const goalBytes = Math.min(wantedBytes, this.#freedBytes.reduce((a, b) => a + b) - keptBytes);
    const plan = { revision: compactRevision, freedBytes: 0 };
    for (const [step, bytes] of this.#freedBytes.entries()) {
      const revision = Math.min(compactRevision + (step + 1) * this.#stepRevisions, currentRevision);
      if (plan.freedBytes >= goalBytes || revision > revisionMax) break;
      if (bytes > 0) plan.revision = revision;
      plan.freedBytes += bytes;
    }
    return plan;
  }
}
