// The newest known version of each key in a base. If records are missing, only these versions are loaded, so that no older
// value and no deleted key can return. A version whose value is lost gets a placeholder with the right revisions, so that
// the transactions in the WAL compare as they did in the cluster.

import { randomBytes } from "node:crypto";
import { decodeVersion } from "../../core/mvcc/index/version.ts";
import { isTombstoneKey, mainOf, recordKey } from "../../core/mvcc/revision.ts";
import { must } from "../../lib/assert.ts";
import { emptyBytes, equalBytes } from "../../lib/bytes.ts";
import { noLease } from "../../lib/ids.ts";
import type { BoltRecord } from "../../storage/bbolt/reader.ts";
import { checkRecord, seedOf, trailerBytes } from "../../storage/lmdb/envelope.ts";
import { encodeKeyValue, KeyValueScan } from "../../wire/hot-kv.ts";
import { type Head, largeValueIn } from "./lmdb/key-index.ts";
import { type RecordTable, ranks } from "./record-table.ts";
import { ScratchTables } from "./scratch-tables.ts";

export interface NewestVersion {
  readonly key: Uint8Array;
  /** The key of its record, which is its revision. */
  readonly id: Uint8Array;
  /** Its entry in the key index, if that is how it is known. */
  readonly head: Uint8Array | null;
  /** Its value, if its record is lost and the value was found elsewhere. */
  readonly value: Uint8Array | null;
}

export class NewestVersions {
  readonly #table: RecordTable;
  readonly #tables: ScratchTables;
  readonly #placeholder = randomBytes(16);

  constructor(table: RecordTable, scratchDir: string) {
    this.#table = table;
    this.#tables = new ScratchTables(
      scratchDir,
      "CREATE TABLE newest (key PRIMARY KEY, id, head, value, hasLease)",
    );
  }

  /** Takes the version that the key index names, unless it is at or after `endRevision`. */
  addHead({ key, version }: Head, endRevision: number): void {
    const head = version && decodeVersion(version);
    if (version === undefined || head === undefined || head.main >= endRevision) {
      this.#tables.run("DELETE FROM newest WHERE key = ?", key);
      return;
    }
    const id = recordKey(head.main, head.sub, head.isTombstone);
    this.#tables.run(
      "REPLACE INTO newest VALUES (?, ?, ?, NULL, ?)",
      key,
      id,
      version,
      Number(head.lease !== noLease),
    );
  }

  /** Takes a record, unless its key has a newer version. */
  addRecord({ key: id, value }: BoltRecord): void {
    const sql = `INSERT INTO newest VALUES (?, ?, NULL, NULL, ?)
      ON CONFLICT DO UPDATE SET id = excluded.id, head = NULL, hasLease = excluded.hasLease WHERE excluded.id > id`;
    const { key, lease } = new KeyValueScan(value);
    this.#tables.run(sql, key, id, Number(lease !== noLease));
  }

  /** Takes a lost value from overflow pages whose leaf is damaged. The checksum proves that it is the right version. */
  addLargeValue(bytes: Uint8Array): void {
    const found = largeValueIn(bytes);
    const version = found && this.get(found.key);
    if (found === undefined || version === undefined || !this.lacksValue(version)) return;
    const length = this.recordOf({ ...version, value: found.value }).length + trailerBytes;
    if (length <= bytes.length && checkRecord(version.id, bytes, length, seedOf("key")) === undefined)
      this.setValue(found.key, found.value);
  }

  setValue(key: Uint8Array, value: Uint8Array): void {
    this.#tables.run("UPDATE newest SET value = ? WHERE key = ?", value, key);
  }

  get(key: Uint8Array): NewestVersion | undefined {
    return this.#tables.get("SELECT * FROM newest WHERE key = ?", key);
  }

  /** Yields the versions that are no tombstones, in the order of their keys. */
  *puts(): Generator<NewestVersion> {
    for (const version of this.#tables.rows<NewestVersion>("SELECT * FROM newest ORDER BY key"))
      if (version.key.length > 0 && !isTombstoneKey(version.id)) yield version;
  }

  withLease(): Iterable<NewestVersion> {
    return this.#tables.rows("SELECT * FROM newest WHERE hasLease ORDER BY key");
  }

  /** Yields the records for the bucket `key`. */
  *records(): Generator<BoltRecord> {
    for (const version of this.#tables.rows<NewestVersion>("SELECT * FROM newest ORDER BY id"))
      yield { key: version.id, value: this.recordOf(version) };
  }

  /** Says whether the version is a put whose value is lost. */
  lacksValue({ id, value }: NewestVersion): boolean {
    return value === null && !isTombstoneKey(id) && this.#table.find("key", id) === undefined;
  }

  isPlaceholder(value: Uint8Array): boolean {
    return equalBytes(value, this.#placeholder);
  }

  /** Returns the version's KeyValue. A revision's record never changes, so any intact copy of it is right. */
  recordOf({ key, id, head, value }: NewestVersion): Uint8Array {
    const stored = this.#table.get("key", id, ranks.later);
    if (stored !== undefined) return stored;
    const version = decodeVersion(
      must(head ?? undefined, "a version has neither a record nor an index entry"),
    );
    if (version.isTombstone) return encodeKeyValue({ ...version, key, modRevision: 0, value: emptyBytes });
    return encodeKeyValue({ ...version, key, modRevision: mainOf(id), value: value ?? this.#placeholder });
  }

  close(): void {
    this.#tables.close();
  }
}
