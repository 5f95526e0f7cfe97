// Computes the checksum for HashKV over the records up to a revision. It is equal on all members with the same history
// and the same last compaction, real etcd members included.
//
// The checksum is CRC-32C over the bucket's name, followed by the key and value of every record up to the revision. A
// record at or below the compact revision is included only if it is the newest version of a live key at the hashed
// revision. If no key is live at that revision, the records that the compaction keeps are included instead. A tombstone
// at exactly the compact revision is never included. So the result does not depend on how many records the compaction
// has removed so far.

import { assert } from "../../lib/assert.ts";
import type { BackendReader } from "../../lib/backend.ts";
import { emptyBytes, successor, utf8 } from "../../lib/bytes.ts";
import { updateCrc32c, updateCrc32cWith } from "../../lib/crc32c.ts";
import { mustBeStored } from "../../lib/fatal.ts";
import type { Job, SliceLimits } from "../../lib/job.ts";
import { findLocation, isSuperseded, versionAt } from "./index/key-index.ts";
import { VersionWalk } from "./index/version-walk.ts";
import { keyOfRecord } from "./records.ts";
import { assertRecordKey, isTombstoneKey, mainOf, type Revision, recordKey, subOf } from "./revision.ts";

export interface HashKv {
  readonly hash: number;
  /** The compact revision, or -1 before the first compaction. */
  readonly compactRevision: Revision;
  readonly hashRevision: Revision;
}

export interface HashKvSpan {
  readonly compactRevision: Revision;
  /** Invariant: compactRevision <= revision. */
  readonly revision: Revision;
  /**
   * True for the hash that a compaction to `revision` computes. A tombstone at exactly that revision then counts as a
   * kept record.
   */
  readonly isForCompaction: boolean;
  /** Limits the hash to the records of these revisions. Requires `revision` to be the compact revision. */
  readonly part?: HashPart;
}

/** A range of revisions. Both ends are included. */
export interface HashPart {
  readonly first: Revision;
  readonly last: Revision;
}

/** The hash of a bucket without records. */
export const emptyBucketCrc = updateCrc32c(0, utf8("key"));

export class HashKvJob implements Job {
  readonly #reader: BackendReader;
  readonly #span: HashKvSpan;
  /** Searches for any key that exists at the hashed revision. Undefined when the search is finished or not needed. */
  #keySearch: VersionWalk | undefined;
  #hasLiveKey = false;
  #crc = emptyBucketCrc;
  #next: Uint8Array;
  #lastRevision: Revision;
  #isDone = false;

  constructor(reader: BackendReader, span: HashKvSpan) {
    this.#reader = reader;
    this.#span = span;
    this.#next = recordKey(span.part?.first ?? 0, 0, false);
    this.#lastRevision = span.part?.last ?? span.revision;
    // If the store was never compacted, all records are hashed.
    const needsSearch = span.compactRevision >= 0 && span.part === undefined;
    if (needsSearch && span.isForCompaction && this.#hasRecordAt(span.revision)) this.#hasLiveKey = true;
    else if (needsSearch) {
      this.#keySearch = new VersionWalk(reader, {
        start: emptyBytes,
        end: undefined,
        revision: span.revision,
      });
    }
  }

  get isDone(): boolean {
    return this.#isDone;
  }

  result(): HashKv {
    assert(this.#isDone, "the hash was requested before its last slice");
    return { hash: this.#crc, compactRevision: this.#span.compactRevision, hashRevision: this.#lastRevision };
  }

  /** Ends the hashed part with the revision that the job has reached. The result names that revision. */
  shortenPart(): void {
    this.#lastRevision = Math.min(this.#lastRevision, mainOf(this.#next));
  }

  step(limits: SliceLimits): boolean {
    assert(!this.#isDone, "a slice ran after the hash was finished");
    if (this.#keySearch !== undefined) this.#stepSearch(this.#keySearch, limits);
    else this.#crc = updateCrc32cWith(this.#crc, (add) => this.#stepHash(limits, add));
    if (this.#isDone) this.close();
    return this.#isDone;
  }

  close(): void {
    this.#keySearch?.finish();
  }

  #stepSearch(search: VersionWalk, { recordsMax }: SliceLimits): void {
    search.allow(recordsMax);
    this.#hasLiveKey = search.next();
    const isKnown = this.#hasLiveKey || search.isDone;
    if (!isKnown) return;
    search.finish();
    this.#keySearch = undefined;
  }

  #stepHash({ recordsMax, bytesMax }: SliceLimits, add: (bytes: Uint8Array) => void): void {
    const end = recordKey(this.#lastRevision + 1, 0, false);
    const cursor = this.#reader.cursor("key", { start: this.#next, end, isTransient: true });
    let bytesLeft = bytesMax;
    let recordsLeft = recordsMax;
    while (bytesLeft > 0 && recordsLeft > 0) {
      if (!cursor.next()) {
        this.#isDone = true;
        break;
      }
      const { key, value } = cursor;
      assertRecordKey(key);
      recordsLeft--;
      bytesLeft -= key.length + value.length;
      if (!this.#isHashed(key, value)) continue;
      add(key);
      add(value);
    }
    if (!this.#isDone) this.#next = successor(cursor.key);
    cursor.close();
  }

  #isHashed(key: Uint8Array, value: Uint8Array): boolean {
    const { compactRevision, revision } = this.#span;
    const main = mainOf(key);
    if (main > compactRevision) return true;
    if (isTombstoneKey(key)) return false;
    // A superseded record is hashed only if it is the key's newest version at the hashed revision. If no key is live at
    // that revision, the compact revision is used instead.
    const location = mustBeStored(
      findLocation(this.#reader, keyOfRecord(value)),
      "a stored record is missing from the key index",
      { main },
    );
    if (!isSuperseded(this.#reader, location, main, subOf(key))) return true;
    const newest = versionAt(this.#reader, location, this.#hasLiveKey ? revision : compactRevision);
    return newest !== undefined && newest.main === main && newest.sub === subOf(key);
  }

  #hasRecordAt(revision: Revision): boolean {
    const cursor = this.#reader.cursor("key", {
      start: recordKey(revision, 0, false),
      end: recordKey(revision + 1, 0, false),
    });
    const hasRecord = cursor.next();
    cursor.close();
    return hasRecord;
  }
}
