// Imports records of the bucket `key` that another store wrote, in their order, and builds the index for them. The
// bytes of the records stay the same. The records come from a file of unknown origin, so a malformed one causes an
// Error and not a failed assertion.

import type { Backend } from "../../lib/backend.ts";
import { emptyBytes, utf8 } from "../../lib/bytes.ts";
import { type LeaseId, noLease } from "../../lib/ids.ts";
import { metaKeys } from "../../lib/store-keys.ts";
import { KeyValueScan } from "../../wire/hot-kv.ts";
import { headOf, KeyIndex } from "./index/key-index.ts";
import type { Version } from "./index/version.ts";
import {
  isTombstoneKey,
  mainOf,
  type Revision,
  recordKey,
  recordKeyBytes,
  revisionMax,
  revisionValue,
  subMax,
  subOf,
} from "./revision.ts";
import type { LeaseAttachments } from "./write-txn.ts";

export interface ImportedLeases extends LeaseAttachments {
  has(id: LeaseId): boolean;
}

const separatorAt = 8;
const separator = 0x5f;

export class RecordImport {
  readonly #backend: Backend;
  readonly #index: KeyIndex;
  readonly #leases: ImportedLeases;
  #revision: Revision;
  #keyCount: number;

  /** `revision` is that of the last record that the backend already has, and `keyCount` counts the keys in its index. */
  constructor(backend: Backend, leases: ImportedLeases, revision: Revision = 0, keyCount = 0) {
    this.#keyCount = keyCount;
    this.#revision = revision;
    this.#backend = backend;
    this.#index = new KeyIndex(backend);
    this.#leases = leases;
  }

  /** The main revision of the last record. */
  get revision(): Revision {
    return this.#revision;
  }

  get keyCount(): number {
    return this.#keyCount;
  }

  /**
   * Adds a record, and retains `recordKey` and `value`. Throws an Error for a malformed record key, and a WireError for
   * a value that is not a KeyValue.
   */
  add(recordKey: Uint8Array, value: Uint8Array): void {
    this.index(recordKey, value);
    this.#revision = mainOf(recordKey);
    this.#backend.put("key", recordKey, value);
  }

  /** Makes a record the newest version of its key in the index, without storing the record. Throws like `add`. */
  index(idKey: Uint8Array, value: Uint8Array): void {
    checkRecordKey(idKey);
    const kv = new KeyValueScan(value);
    const next = versionOfRecord(idKey, kv);
    const key = kv.key.slice();
    const location = this.#index.ensureLocation(key);
    const head = headOf(this.#backend, location);
    this.#index.push(location, head, next);
    this.#keyCount += Number(next.version > 0) - Number((head?.version ?? 0) > 0);
    if (head !== undefined && head.lease !== noLease) {
      this.#leases.detach(head.lease, key, recordKey(head.main, head.sub, false));
    }
    if (next.lease !== noLease && this.#leases.has(next.lease)) {
      this.#leases.attach(next.lease, key, recordKey(next.main, next.sub, false));
    }
  }

  /**
   * Raises the store's revision without changing any key, and marks all revisions up to it as compacted. Clients that
   * watched the old cluster thus notice that the history has changed. As in etcd, the record for the bump has an empty
   * value.
   */
  bump(amount: number): Revision {
    const revision = writeBump(this.#backend, this.#revision, amount, "member");
    this.index(recordKey(revision, 0, false), emptyBytes);
    this.#revision = revision;
    return revision;
  }
}

/**
 * Members that are restored one by one need the same record as etcdutl writes, which is a put of the empty key. A snapshot file
 * gets a deletion instead, because `etcdutl snapshot status` would count that put as a key.
 */
export type BumpTarget = "member" | "file";

/** Writes the records of a bump into etcd's buckets, without the key index. Returns the new revision. */
export function writeBump(backend: Backend, from: Revision, amount: number, target: BumpTarget): Revision {
  const revision = from + amount;
  if (revision >= revisionMax) throw new Error(`revision ${from} + ${amount} is above 2^53`);
  backend.put("key", recordKey(revision, 0, target === "file"), emptyBytes);
  backend.put("meta", utf8(metaKeys.scheduledCompaction), revisionValue(revision));
  return revision;
}

/** Returns the index entry for a record. `key` must have passed `checkRecordKey`. */
export function versionOfRecord(key: Uint8Array, kv: KeyValueScan): Version {
  const isTombstone = isTombstoneKey(key);
  return {
    main: mainOf(key),
    sub: subOf(key),
    isTombstone,
    createRevision: isTombstone ? 0 : kv.createRevision,
    version: isTombstone ? 0 : kv.version,
    lease: isTombstone ? noLease : kv.lease,
  };
}

/** Throws an Error unless the key of a record in the bucket `key` is a revision. */
export function checkRecordKey(key: Uint8Array): void {
  const isValid =
    (key.length === recordKeyBytes || isTombstoneKey(key)) &&
    key[separatorAt] === separator &&
    mainOf(key) < revisionMax &&
    subOf(key) <= subMax;
  if (!isValid)
    throw new Error(`a record of the bucket "key" has the key [${key.join(" ")}], which is not a revision`);
}
