// Turns the intact records of a damaged store into the input of a new store, and says what is missing from it.
//
// If records of the bucket `key` are missing, the key index says which ones were current. Only each key's newest version
// is then kept, so that no older value and no deleted key can return. A lost value gets a placeholder with the right
// revisions, so that the transactions in the WAL compare as they did in the cluster. etcd stores no key index, so there
// every key that a missing record could have changed is reported.

import { randomBytes } from "node:crypto";
import { AuthRecords } from "../../core/auth/auth-records.ts";
import { root } from "../../core/auth/requester.ts";
import { encodeLease, leaseKey } from "../../core/lease/record.ts";
import { textOf as chunkOf, endings, rootTable, userKeyEnd } from "../../core/mvcc/index/index-key.ts";
import { batchesStart } from "../../core/mvcc/index/postponed-index.ts";
import { decodeVersion } from "../../core/mvcc/index/version.ts";
import { recordAt } from "../../core/mvcc/records.ts";
import { isTombstoneKey, mainOf, readUint64, recordKey } from "../../core/mvcc/revision.ts";
import { readUnfinishedTxn } from "../../core/mvcc/unfinished.ts";
import type { StoreSource } from "../../datadir/load/load-store.ts";
import type { Backend, Bucket } from "../../lib/backend.ts";
import { concatBytes, emptyBytes, equalBytes, utf8 } from "../../lib/bytes.ts";
import { ArenaReader } from "../../lib/collections/arena.ts";
import { noLease } from "../../lib/ids.ts";
import { etcdRecordsOf } from "../../lib/named-records.ts";
import type { BoltRecord } from "../../storage/bbolt/reader.ts";
import { checkRecord, seedOf, trailerBytes } from "../../storage/lmdb/envelope.ts";
import { encodeKeyValue, KeyValueScan } from "../../wire/hot-kv.ts";
import { Reader } from "../../wire/reader.ts";
import type { Replay } from "../archive/replay.ts";
import { blockBytes, isZero } from "./bolt-records.ts";
import { type Gap, type RecordTable, type Row, ranks } from "./record-table.ts";
import { unlessDamaged } from "./store-file.ts";

export interface Loss {
  /** "key": the key is absent. "outdated": the key is present, but may have had a later change. */
  readonly kind: "key" | "outdated" | "revisions" | "lease" | "auth" | "alarm";
  readonly text: string;
  readonly key?: Uint8Array;
  readonly revision?: number;
}

/** A current value of which a part is in blocks that have nothing to check. */
export interface Unverified {
  readonly key: Uint8Array;
  /** True if one such block holds only zeros. */
  readonly hasZeros: boolean;
}

/** Ends a base before the last of its records. */
export interface Cut {
  /** The last revision that is kept, and the entry up to which the base is then applied. */
  readonly revision: number;
  readonly index: number;
  /** Set if the base has applied later entries. Yields the leases that these have revoked. */
  readonly leases?: () => Iterable<BoltRecord>;
  /** True if the WAL proves that authentication was disabled. */
  readonly isAuthOff?: boolean;
}

type NewestRow = { key: Uint8Array; id: Uint8Array; head: Uint8Array | null; value: Uint8Array | null };

/** The TTL of a lost lease that has keys. Its holder has this long to renew it. */
const lostLeaseTtlSeconds = 300;
/** The protobuf tags of a KeyValue's key and value. */
const [keyTag, valueTag] = [0x0a, 0x2a];
const smallBucketLosses = {
  lease: { kind: "lease", text: "leases without keys may be lost" },
  authUsers: { kind: "auth", text: "users are lost" },
  authRoles: { kind: "auth", text: "roles are lost" },
  alarm: { kind: "alarm", text: "active alarms may be lost" },
} as const;
const neededBuckets = ["meta", "auth", ...Object.keys(smallBucketLosses)] as Bucket[];

/** Enables authentication if `mayBeEnabled`. If it is enabled, creates a lost root user, whose password nothing matches. */
export function keepAuth(backend: Backend, mayBeEnabled: boolean): void {
  const auth = new AuthRecords(backend);
  if (mayBeEnabled) auth.isEnabled = true;
  if (!auth.isEnabled || auth.user(root)?.roles.includes(root)) return;
  auth.putUser({ name: utf8(root), password: emptyBytes, roles: [root], options: { noPassword: false } });
}

export class Rebuild implements StoreSource {
  readonly table: RecordTable;
  /** The index of the last applied entry; undefined if it is lost, or if the store was still being built. */
  readonly index: number | undefined;
  /** True if nothing is missing that a new store needs. */
  readonly isIntact: boolean;
  /** False if the new store must be compacted at its revision, because it lacks older versions. */
  readonly hasHistory: boolean;
  /** True if records are missing, and the key index cannot say which. */
  readonly lacksUnknownKeys: boolean;
  /** The first revision that the replay creates again; undefined unless the base is rewound. */
  readonly firstRedone: number | undefined;
  readonly #cut: Cut | undefined;
  /** The gaps that the replay does not fill. */
  readonly #gaps: readonly Gap[] | undefined;
  /** The first revision that is cut off or only partly written. The WAL has the entry that creates it. */
  readonly #endRevision: number;
  readonly #compactRevision: number;
  readonly #placeholder = randomBytes(16);

  constructor(table: RecordTable, cut?: Cut) {
    this.table = table;
    this.#cut = cut;
    this.index = cut?.index ?? table.index;
    this.#compactRevision = table.compactRevision;
    this.#endRevision = cut ? cut.revision + 1 : (readUnfinishedTxn(table)?.revision ?? Infinity);
    this.firstRedone = cut?.leases && this.#endRevision;
    this.#gaps = table.gaps?.filter(({ first }) => first < this.#endRevision);
    const hasKeys = table.isComplete("key") || this.#gaps?.length === 0;
    const usesIndex = table.hasKeyIndex && cut === undefined;
    const hasIndex =
      usesIndex &&
      table.isComplete("index") &&
      table.isComplete("index_chunks") &&
      this.#endRevision === Infinity;
    this.lacksUnknownKeys = !hasKeys && !hasIndex;
    // `index_chunks` says whether the last revision is unfinished.
    const hasEnd = cut !== undefined || table.isComplete("index_chunks");
    this.isIntact = hasKeys && hasEnd && neededBuckets.every((bucket) => table.isComplete(bucket));
    this.hasHistory = hasKeys && table.isComplete("lease") && this.#compactRevision < Infinity;
    table.database.exec(`DROP TABLE IF EXISTS newest; DROP TABLE IF EXISTS prefixes; DROP TABLE IF EXISTS leases;
      CREATE TABLE newest (key PRIMARY KEY, id, head, value); CREATE INDEX ids ON newest (id);
      CREATE TABLE prefixes (id PRIMARY KEY, prefix); CREATE TABLE leases (key PRIMARY KEY, value)`);
    if (this.hasHistory) return;
    if (!hasKeys && usesIndex) this.#addHeads();
    this.#addRecords();
    if (!hasKeys && usesIndex) for (const bytes of table.largeValues()) this.#addLargeValue(bytes);
    if (!table.isComplete("lease")) this.#addLostLeases();
  }

  *records(bucket: Bucket) {
    if (bucket === "key" && !this.hasHistory) return yield* this.#newestRecords();
    for (const { key, value } of this.table.records(bucket)) {
      if (bucket === "key" && mainOf(key) >= this.#endRevision) return;
      for (const record of etcdRecordsOf(bucket, key, value)) yield { key: record[0], value: record[1] };
    }
    if (bucket !== "lease") return;
    yield* this.#cut?.leases?.() ?? [];
    yield* this.#rows<BoltRecord>("* FROM leases");
  }

  get mayRejectPuts(): boolean {
    const { table } = this;
    const [alarm] = table.rows("alarm");
    const isKnown = table.isComplete("auth") && table.isComplete("alarm");
    return !isKnown || alarm !== undefined || table.get("auth", utf8("authEnabled"))?.[0] === 1;
  }

  /** True if authentication may have been enabled, and its record is lost. It cannot be enabled without a root user. */
  get isAuthUnknown(): boolean {
    const { table } = this;
    if (
      this.#cut?.isAuthOff ||
      table.isComplete("auth") ||
      table.get("auth", utf8("authEnabled")) !== undefined
    )
      return false;
    return !table.isComplete("authUsers") || table.get("authUsers", utf8(root)) !== undefined;
  }

  /** Reports whether the key's newest version is a put whose value is lost. */
  isLost(key: Uint8Array): boolean {
    return this.#lostRowOf(key) !== undefined;
  }

  /** Call this after the replay, which may have replaced lost versions. It deletes the keys that have a placeholder. */
  *losses({ store, backend }: Replay): Generator<Loss> {
    const { table } = this;
    const isUnsure = this.lacksUnknownKeys;
    if (isUnsure) yield { kind: "revisions", text: `unknown keys may be lost${this.#gapsText()}` };
    for (const { key, id, head } of this.#rows<NewestRow>("* FROM newest ORDER BY key")) {
      const revision = mainOf(id);
      const version = store.versionOf(key);
      if (version === undefined || key.length === 0) continue;
      if (equalBytes(new KeyValueScan(recordAt(backend, version)).value, this.#placeholder)) {
        const txn = store.beginWrite();
        txn.deleteRange({ key, rangeEnd: emptyBytes });
        txn.end();
        yield { kind: "key", key, revision, text: "its value is lost" };
      } else if (isUnsure && version.main === revision && this.#mayBeOutdated(id, head))
        yield { kind: "outdated", key, revision, text: "a later change or deletion may be lost" };
    }
    for (const { key } of this.#rows<{ key: Uint8Array }>("key FROM leases")) {
      const id = Buffer.from(key).toString("hex");
      yield { kind: "lease", text: `lease ${id} is lost, and granted again for ${lostLeaseTtlSeconds} s` };
    }
    if (this.isAuthUnknown)
      yield { kind: "auth", text: "it is unknown whether authentication was enabled, so it is enabled" };
    for (const [bucket, loss] of Object.entries(smallBucketLosses))
      if (!table.isComplete(bucket as Bucket)) yield loss;
  }

  /** Call this after the replay. Yields the keys whose current value is from the file, and cannot be checked. */
  *unverified({ store }: Replay): Generator<Unverified> {
    for (const row of this.#rows<Row>("* FROM records WHERE bucket = 'key' AND checkedBytes < bytes")) {
      const value = this.table.valueOf("key", row);
      const { key } = new KeyValueScan(value);
      if (mainOf(row.key) >= this.#endRevision || store.versionOf(key)?.main !== mainOf(row.key)) continue;
      let hasZeros = false;
      for (let at = row.checkedBytes; at < value.length; at += blockBytes)
        hasZeros ||= isZero(value.subarray(at, at + blockBytes));
      yield { key, hasZeros };
    }
  }

  /** Says whether a missing record can have replaced or deleted this version, which is the newest that is known. */
  #mayBeOutdated(id: Uint8Array, head: Uint8Array | null): boolean {
    const { table } = this;
    if (this.#gaps === undefined) return head === null || !table.isComplete("index_chunks");
    // The compaction may have removed the tombstone that followed an old copy.
    if (table.find("key", id)?.rank !== ranks.current && mainOf(id) <= this.#compactRevision) return true;
    // A finished compaction has removed every version that had a later one up to its revision.
    const finished = table.get("meta", utf8("finishedCompactRev"));
    return (this.#gaps.at(-1)?.last ?? 0) >= Math.max(mainOf(id), finished ? mainOf(finished) + 1 : 0);
  }

  /** Names the first revisions above the compact revision that have no record at all. */
  #gapsText(): string {
    const textOf = ({ first, last }: Gap) => `${first} to ${last === Infinity ? "the last" : last}`;
    if (this.#gaps !== undefined) return `, from revisions ${this.#gaps.slice(0, 20).map(textOf).join(", ")}`;
    const gaps: string[] = [];
    let last = Math.max(1, this.#compactRevision);
    for (const { key } of this.table.rows("key", ranks.freed)) {
      if (mainOf(key) > last + 1 && gaps.length < 20) gaps.push(`${last + 1} to ${mainOf(key) - 1}`);
      last = Math.max(last, mainOf(key));
    }
    return `, from any revision${gaps.length === 0 ? "" : `; nothing is left of revisions ${gaps.join(", ")}`}`;
  }

  /** Adds the newest version of each key according to the key index, including its postponed changes and long keys. */
  #addHeads(): void {
    const { database } = this.table;
    const put = database.prepare("REPLACE INTO newest VALUES (?, ?, ?, NULL)");
    const remove = database.prepare("DELETE FROM newest WHERE key = ?");
    const link = database.prepare("REPLACE INTO prefixes VALUES (?, ?)");
    const add = (table: number, indexKey: Uint8Array, value: Uint8Array | undefined) => {
      const [parent] =
        table === rootTable
          ? [{ prefix: emptyBytes }]
          : this.#rows<{ prefix: Uint8Array }>("prefix FROM prefixes WHERE id = ?", table);
      if (parent === undefined) return;
      const key = concatBytes([parent.prefix, chunkOf(table, indexKey, userKeyEnd(table, indexKey))]);
      if (indexKey.at(-1) === endings.link) return value && link.run(readUint64(value, 0), key);
      const head = value && decodeVersion(value);
      if (head === undefined || head.main >= this.#endRevision) return remove.run(key);
      return put.run(key, recordKey(head.main, head.sub, head.isTombstone), value as Uint8Array);
    };
    for (const { key, value } of this.table.records("index")) add(rootTable, key, value);
    for (const { key, value } of this.table.records("index_chunks")) {
      if (readUint64(key, 0) !== rootTable) add(readUint64(key, 0), key, value);
      else if (equalBytes(key.subarray(0, batchesStart.length), batchesStart)) {
        for (const batch = new ArenaReader(value); batch.next(); ) {
          const changed = batch.isDelete ? undefined : value.subarray(batch.keyEnd, batch.valueEnd);
          add(rootTable, value.subarray(batch.keyStart, batch.keyEnd), changed);
        }
      }
    }
  }

  /** Adds the records that are newer than the index knows. An old copy counts only if no compaction can have removed it. */
  #addRecords(): void {
    const put = this.table.database.prepare(`INSERT INTO newest VALUES (?, ?, NULL, NULL)
      ON CONFLICT DO UPDATE SET id = excluded.id, head = NULL WHERE excluded.id > id`);
    const rankMax = this.lacksUnknownKeys ? ranks.later : ranks.current;
    // A replay creates the later revisions.
    const end = Math.min(
      this.#endRevision,
      this.table.lastRevision(this.index === undefined ? ranks.later : ranks.freed) + 1,
    );
    for (const { key, value, rank } of this.table.records("key", rankMax)) {
      const isKept = rank !== ranks.freed || mainOf(key) > this.#compactRevision || isTombstoneKey(key);
      if (isKept && mainOf(key) < end) put.run(new KeyValueScan(value).key, key);
    }
  }

  /** Takes a lost value from overflow pages whose leaf is damaged. The checksum proves that it is the right version. */
  #addLargeValue(bytes: Uint8Array): void {
    const fields = unlessDamaged(() => {
      const reader = new Reader(bytes);
      const key = reader.tag() === keyTag ? reader.view() : emptyBytes;
      for (let tag = reader.tag(); tag !== valueTag; tag = reader.tag()) reader.skip(tag);
      return { key, value: reader.view() };
    });
    const row = fields && this.#lostRowOf(fields.key);
    if (fields === undefined || row === undefined) return;
    const length = this.#substituteOf({ ...row, ...fields }).length + trailerBytes;
    if (length <= bytes.length && checkRecord(row.id, bytes, length, seedOf("key")) === undefined)
      this.table.database.prepare("UPDATE newest SET value = ? WHERE key = ?").run(fields.value, row.key);
  }

  #addLostLeases(): void {
    const grant = this.table.database.prepare("REPLACE INTO leases VALUES (?, ?)");
    for (const { value } of this.#newestRecords()) {
      const { lease: id } = new KeyValueScan(value);
      if (id === noLease || this.table.get("lease", leaseKey(id)) !== undefined) continue;
      grant.run(leaseKey(id), encodeLease({ id, ttlSeconds: lostLeaseTtlSeconds, remainingTtlSeconds: 0 }));
    }
  }

  *#newestRecords() {
    for (const row of this.#rows<NewestRow>("* FROM newest ORDER BY id"))
      yield { key: row.id, value: this.#recordOf(row) ?? this.#substituteOf(row) };
  }

  #lostRowOf(key: Uint8Array): NewestRow | undefined {
    const [row] = this.#rows<NewestRow>("* FROM newest WHERE key = ? AND value IS NULL", key);
    return row && !isTombstoneKey(row.id) && this.#recordOf(row) === undefined ? row : undefined;
  }

  /** A revision's record never changes, so any intact copy of it is right. */
  #recordOf({ id }: NewestRow): Uint8Array | undefined {
    return this.table.get("key", id, ranks.later);
  }

  #substituteOf({ key, head, value }: NewestRow): Uint8Array {
    const version = decodeVersion(head as Uint8Array);
    if (version.isTombstone) return encodeKeyValue({ ...version, key, modRevision: 0, value: emptyBytes });
    return encodeKeyValue({ ...version, key, modRevision: version.main, value: value ?? this.#placeholder });
  }

  #rows<T>(query: string, ...values: (Uint8Array | number)[]): Iterable<T> {
    return this.table.database.prepare(`SELECT ${query}`).iterate(...values) as Iterable<T>;
  }
}
