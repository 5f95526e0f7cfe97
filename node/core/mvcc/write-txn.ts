// Writes puts and deletes under one new revision. Other reads see them only when the transaction ends, because until
// then they read at the previous revision. So other work, including flushes, may run while the transaction is paused.
// Everything here is deterministic: the same requests on the same state write the same bytes on every member.

import { assert, must } from "../../lib/assert.ts";
import type { Backend } from "../../lib/backend.ts";
import { emptyBytes } from "../../lib/bytes.ts";
import { type LeaseId, noLease } from "../../lib/ids.ts";
import { unlimited } from "../../lib/job.ts";
import { decodeKeyValue, keyValueSize, writeKeyValue } from "../../wire/hot-kv.ts";
import type { KeyValue } from "../../wire/rpc.ts";
import type { WatchEvent } from "../watch/watch-event.ts";
import type { KeyLocation } from "./index/index-key.ts";
import { findLocation, headOf, type KeyIndex, liveVersionAt } from "./index/key-index.ts";
import type { Version } from "./index/version.ts";
import { endOf, type RangeJob, type RangeOutcome, type RangeRequest } from "./range/range.ts";
import { RangeDeletion } from "./range/range-deletion.ts";
import { deleteEventKv, keyOfRecord, recordAt } from "./records.ts";
import { type Revision, recordKey, revisionMax, scratchRecordKey } from "./revision.ts";
import { clearUnfinished, markUnfinished } from "./unfinished.ts";
import type { PrefixCounter } from "./usage/prefix-counter.ts";

/**
 * Is notified when a key's version is attached to or detached from a lease. `recordKey` is the version's key in the
 * bucket `key`. The receiver may keep the bytes but must not change them.
 */
export interface LeaseAttachments {
  /** A put created this version with the lease. */
  attach(lease: LeaseId, key: Uint8Array, recordKey: Uint8Array): void;
  /** This version is no longer the newest version of the key. */
  detach(lease: LeaseId, key: Uint8Array, recordKey: Uint8Array): void;
}

/** Is notified of every put and deleted key. `valueBytes` is 0 for a deletion. The listener must not retain `key`. */
export interface WriteListener {
  noteWrite(key: Uint8Array, valueBytes: number): void;
}

/** The subset of a decoded PutRequest that the store uses. The store retains none of its arrays. */
export interface PutRequest {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly lease: LeaseId;
  readonly prevKv?: boolean;
  readonly ignoreValue?: boolean;
  readonly ignoreLease?: boolean;
}

export type PutOutcome =
  /** `previous` is the key's record before the put, if the request has `prevKv` and the key existed. */
  | { readonly ok: true; readonly previous: Uint8Array | undefined }
  /** The request has ignoreValue or ignoreLease, but the key does not exist. Nothing was written. */
  | { readonly ok: false; readonly reason: "key-not-found" };

/**
 * The subset of a decoded DeleteRangeRequest that the store uses. `rangeEnd` has the same meaning as in RangeRequest.
 * The store retains none of the arrays.
 */
export interface DeleteRangeRequest {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
  readonly prevKv?: boolean;
}

export interface DeleteRangeOutcome {
  readonly deleted: number;
  /** The deleted records in key order, if the request has `prevKv`. */
  readonly previous: readonly Uint8Array[];
}

export interface TxnResult {
  /** The revision that the transaction created, or the current revision if it changed nothing. */
  readonly revision: Revision;
  /**
   * The events in the order of the changes. The list is empty if `takeEvents` was called or the transaction was resumed
   * after a crash. Watchers then read all of its events from history.
   */
  readonly events: readonly WatchEvent[];
}

/** The numbers of puts and deletes in a transaction. After a crash, only those since it resumed are counted. */
export interface TxnCounts {
  readonly puts: number;
  /** The size of the puts' records, and of their keys in the index. */
  readonly putBytes: number;
  readonly deletes: number;
}

/** The point at which an interrupted transaction resumes. */
export interface TxnResumePoint {
  readonly changes: number;
  readonly steps: number;
}

/** The parts of the store that a transaction uses. */
export interface TxnHost {
  readonly backend: Backend;
  readonly index: KeyIndex;
  readonly leases: LeaseAttachments | undefined;
  readonly writes: WriteListener | undefined;
  readonly prefixes: Pick<PrefixCounter, "noteChange">;
  /** Called for every key that is created or deleted. */
  readonly onKeyChange: (key: Uint8Array, difference: 1 | -1) => void;
  /** Reads a range at `revision`, which may be the one that is being written. */
  rangeAt(request: RangeRequest, revision: Revision): RangeOutcome;
  startRangeAt(request: RangeRequest, revision: Revision): RangeJob;
  end(revision: Revision, counts: TxnCounts): void;
}

const okWithoutPrevKv: { readonly ok: true; readonly previous: undefined } = {
  ok: true,
  previous: undefined,
};

export class WriteTxn {
  readonly #host: TxnHost;
  readonly #baseRevision: Revision;
  readonly #newRevision: Revision;
  /** The number of operations that were completed before a crash interrupted this transaction, or 0. */
  readonly completedSteps: number;
  #changes: number;
  #puts = 0;
  #putBytes = 0;
  #deletes = 0;
  #events: WatchEvent[] = [];
  /** True when some events are no longer in `#events`. */
  #isPartial: boolean;
  #hasResumeMarker: boolean;
  #isEnded = false;

  constructor(host: TxnHost, begin: Revision, start: TxnResumePoint | undefined) {
    assert(begin < revisionMax, "the revision reached the largest safe integer", { begin });
    this.#host = host;
    this.#baseRevision = begin;
    this.#newRevision = begin + 1;
    this.#changes = start?.changes ?? 0;
    this.completedSteps = start?.steps ?? 0;
    this.#isPartial = start !== undefined;
    this.#hasResumeMarker = start !== undefined;
  }

  /**
   * The revision at which reads within the transaction see the store. Until the transaction has changed something, this
   * is the revision before it.
   */
  get revision(): Revision {
    return this.#changes === 0 ? this.#baseRevision : this.#newRevision;
  }

  get changes(): number {
    return this.#changes;
  }

  /** True if `takeEvents` was called, or the transaction was resumed after a crash. */
  get isPartial(): boolean {
    return this.#isPartial;
  }

  /** Removes and returns the buffered watch events, so that a large transaction does not accumulate them in memory. */
  takeEvents(): readonly WatchEvent[] {
    const events = this.#events;
    this.#events = [];
    this.#isPartial = true;
    return events;
  }

  /**
   * Stores the transaction's progress. Afterwards other work may run and changes may be flushed. After a crash, the
   * same requests resume after the first `steps` steps.
   */
  pause(steps: number): void {
    assert(!this.#isEnded, "a transaction was paused after it had ended");
    if (this.#changes === 0) return;
    markUnfinished(this.#host.backend, { revision: this.#newRevision, steps });
    this.#hasResumeMarker = true;
  }

  /** Puts a key. This runs for every put; test/bench measures it. */
  put(request: PutRequest): PutOutcome {
    assert(!this.#isEnded, "a transaction wrote after it had ended");
    const { key } = request;
    if ((request.ignoreValue || request.ignoreLease) && !this.#exists(key)) {
      return { ok: false, reason: "key-not-found" };
    }
    const location = this.#host.index.ensureLocation(key);
    const head = headOf(this.#host.backend, location);
    const before = head === undefined || head.isTombstone ? undefined : head;
    const previous =
      before !== undefined && (request.prevKv || request.ignoreValue)
        ? recordAt(this.#host.backend, before)
        : undefined;
    const value =
      request.ignoreValue && previous !== undefined ? decodeKeyValue(previous).value : request.value;
    const kv = {
      key,
      createRevision: before?.createRevision ?? this.#newRevision,
      modRevision: this.#newRevision,
      version: (before?.version ?? 0) + 1,
      value,
      lease: request.ignoreLease && before !== undefined ? before.lease : request.lease,
    };
    this.#write(location, head, kv, previous);
    return request.prevKv && previous !== undefined ? { ok: true, previous } : okWithoutPrevKv;
  }

  deleteRange(request: DeleteRangeRequest): DeleteRangeOutcome {
    const previous: Uint8Array[] = [];
    if (request.rangeEnd.length === 0) {
      assert(!this.#isEnded, "a transaction wrote after it had ended");
      const location = findLocation(this.#host.backend, request.key);
      const head = location === undefined ? undefined : headOf(this.#host.backend, location);
      if (location === undefined || head === undefined || head.isTombstone) return { deleted: 0, previous };
      this.#delete(request, request.key, { location, head }, previous);
      return { deleted: 1, previous };
    }
    const deletion = this.startDeleteRange(request, previous);
    while (!deletion.step(unlimited));
    return { deleted: deletion.deleted, previous };
  }

  /**
   * Starts a deletion in slices. It deletes the keys for whose version `filter` returns true, by default all.
   * `previous` receives the deleted records, if they were asked for. The caller writes nothing else until the deletion
   * is done.
   */
  startDeleteRange(
    request: DeleteRangeRequest,
    previous: Uint8Array[],
    filter?: (version: Version) => boolean,
  ): RangeDeletion {
    assert(!this.#isEnded, "a transaction wrote after it had ended");
    const { backend } = this.#host;
    const { key: start, rangeEnd } = request;
    return new RangeDeletion({
      reader: backend,
      range: { start, end: endOf(start, rangeEnd), revision: this.#newRevision },
      filter,
      deleteKey: (key, head) => {
        const location = must(
          findLocation(backend, key),
          "a key that was just read is missing from the key index",
        );
        this.#delete(request, key, { location, head }, previous);
        return request.prevKv === true ? (previous.at(-1)?.length ?? 0) : 0;
      },
    });
  }

  /** Reads a range, including the changes that this transaction has made so far. */
  range(request: RangeRequest): RangeOutcome {
    return this.#host.rangeAt(request, this.revision);
  }

  /**
   * Starts a range read in batches. The request's revision must be neither compacted nor in the future. The caller must
   * not write until the read is done.
   */
  startRange(request: RangeRequest): RangeJob {
    return this.#host.startRangeAt(request, this.revision);
  }

  /** Publishes the changes as one revision. A transaction without changes creates no revision. */
  end(): TxnResult {
    assert(!this.#isEnded, "a transaction was ended twice");
    this.#isEnded = true;
    if (this.#hasResumeMarker) clearUnfinished(this.#host.backend);
    const events = this.#isPartial ? [] : this.#events;
    this.#host.end(this.revision, { puts: this.#puts, putBytes: this.#putBytes, deletes: this.#deletes });
    return { revision: this.revision, events };
  }

  #exists(key: Uint8Array): boolean {
    return liveVersionAt(this.#host.backend, key, this.#newRevision) !== undefined;
  }

  /** Deletes a key that exists. `head` is its newest version. */
  #delete(
    request: DeleteRangeRequest,
    key: Uint8Array,
    { location, head }: { readonly location: KeyLocation; readonly head: Version },
    previous: Uint8Array[],
  ): void {
    const record = request.prevKv ? recordAt(this.#host.backend, head) : undefined;
    if (record !== undefined) previous.push(record);
    this.#write(location, head, tombstoneOf(key), record);
  }

  /**
   * Writes the record and its index entry, updates the attachment to a lease, and adds the event. `head` is the version
   * that is replaced, and `replaced` its record if the request has read it.
   */
  #write(
    location: KeyLocation,
    head: Version | undefined,
    kv: KeyValue,
    replaced: Uint8Array | undefined,
  ): void {
    const main = this.#newRevision;
    const sub = this.#changes++;
    const isTombstone = kv.version === 0;
    const revision = scratchRecordKey(main, sub, isTombstone);
    const record = this.#host.backend.reserve("key", revision, keyValueSize(kv));
    writeKeyValue(record, 0, kv);
    const { createRevision, version, lease } = kv;
    const written = { main, sub, isTombstone, createRevision, version, lease };
    this.#host.index.push(location, head, written);
    const key = keyOfRecord(record);
    const { leases } = this.#host;
    if (leases !== undefined) {
      if (head !== undefined && head.lease !== noLease) {
        leases.detach(head.lease, key, recordKey(head.main, head.sub, false));
      }
      if (kv.lease !== noLease) leases.attach(kv.lease, key, recordKey(main, sub, false));
    }
    this.#host.writes?.noteWrite(key, kv.value.length);
    const wasLive = head !== undefined && !head.isTombstone;
    this.#host.prefixes.noteChange(key, written, record.length, wasLive ? head : undefined);
    if (isTombstone) this.#deletes++;
    else {
      this.#puts++;
      this.#putBytes += record.length + key.length;
    }
    if (wasLive === isTombstone) this.#host.onKeyChange(key, isTombstone ? -1 : 1);
    const previous = wasLive && head.main < main ? (replaced ?? head) : undefined;
    this.#events.push(
      isTombstone
        ? { type: "delete", key, modRevision: main, kv: deleteEventKv(key, main), previous }
        : { type: "put", key, modRevision: main, kv: record, previous },
    );
  }
}

/** Returns the content of a tombstone's record. */
function tombstoneOf(key: Uint8Array): KeyValue {
  return { key, createRevision: 0, modRevision: 0, version: 0, value: emptyBytes, lease: noLease };
}
