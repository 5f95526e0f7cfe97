// An index of the writes in a WAL. The WAL has requests and not their outcomes, so the index also notes under which
// condition each write succeeds. It is a second witness of what a store must hold.

import { crc32 } from "node:zlib";
import { authChanges } from "../../../core/apply/access.ts";
import type { Operations } from "../../../core/apply/applier.ts";
import { ttlMaxSeconds } from "../../../core/lease/lessor.ts";
import { leaseKey } from "../../../core/lease/record.ts";
import { must } from "../../../lib/assert.ts";
import { leaseId } from "../../../lib/ids.ts";
import { AlarmAction } from "../../../wire/rpc.ts";
import type { RecordTable } from "../record-table.ts";
import { ScratchTables } from "../scratch-tables.ts";
import { deletionsOf, guardOf, isUnconditional, knownOperationsOf, putsOf } from "./requests.ts";
import type { WalScan } from "./scan.ts";

/** A put or deletion of one key. SQLite has no booleans, so the flags are 0 or 1. */
export interface Write {
  readonly key: Uint8Array;
  readonly entry: number;
  /** The checksum and the length of a put's value; null for a deletion. */
  readonly hash: number | null;
  readonly bytes: number | null;
  readonly isUnconditional: number;
  /** See `guardOf`. */
  readonly guard: number | null;
  /** 1 if its request has no other write. */
  readonly isAlone: number;
}

/** The grant or revocation of a lease. `id` is its key in the bucket `lease`. */
export interface LeaseChange {
  readonly id: Uint8Array;
  readonly entry: number;
  /** Null for a revocation. */
  readonly ttlSeconds: number | null;
}

/** The entries from `first` to `last`, both inclusive. */
export interface EntryRange {
  readonly first: number;
  readonly last: number;
}

const schema = `
  CREATE TABLE writes (key, entry, hash, bytes, isUnconditional, guard, isAlone);
  CREATE INDEX writesByEntry ON writes (key, entry);
  CREATE INDEX writesByHash ON writes (key, hash);
  CREATE INDEX writesByGuard ON writes (key, guard);
  CREATE TABLE rangeDeletions (start, end, entry, isUnconditional);
  CREATE INDEX rangesByStart ON rangeDeletions (start);
  CREATE TABLE leases (id, entry, ttlSeconds);
  CREATE INDEX leasesById ON leases (id, entry);
  CREATE INDEX revocations ON leases (entry) WHERE ttlSeconds IS NULL;
  CREATE TABLE compactions (revision);
  CREATE TABLE barriers (entry INTEGER PRIMARY KEY, reason);
  CREATE INDEX barriersByReason ON barriers (reason, entry)`;

/** The number of deleted ranges that are searched for one key, those that begin closest to it. Any other one may include it. */
const rangesMax = 200;

export function hashOf(value: Uint8Array): number {
  return crc32(value);
}

export class WalWrites {
  readonly #wal: WalScan;
  readonly #scratchDir: string;
  #built: ScratchTables | undefined;

  constructor(wal: WalScan, scratchDir: string) {
    this.#wal = wal;
    this.#scratchDir = scratchDir;
  }

  /**
   * Returns the entries up to `index` that follow the last barrier, which is a missing or unknown entry, or a change of
   * users or alarms. They all ran with the users and alarms that a store at `index` has.
   */
  sinceBarrier(index: number): EntryRange {
    const sql = "SELECT entry FROM barriers WHERE entry <= ? ORDER BY entry DESC LIMIT 1";
    const barrier = this.#tables.get<{ entry: number }>(sql, index)?.entry;
    return { first: (barrier ?? 0) + 1, last: index };
  }

  /** Returns the entries up to `index` that follow the last missing one. */
  sinceGap(index: number): EntryRange {
    if (this.#wal.termAt(index) === undefined) return { first: index + 1, last: index };
    const sql = "SELECT max(entry) AS entry FROM barriers WHERE reason = 'gap' AND entry <= ?";
    return { first: (this.#tables.get<{ entry: number | null }>(sql, index)?.entry ?? 0) + 1, last: index };
  }

  /** Returns the entries up to `index` that neither authentication nor an alarm can have rejected. */
  accepted(index: number | undefined, table: RecordTable): EntryRange {
    if (index === undefined || table.mayRejectWrites) return { first: Infinity, last: index ?? 0 };
    return this.sinceBarrier(index);
  }

  /** Returns at most two of the puts of a value with this hash, or of the deletions if it is null. */
  find(key: Uint8Array, hash: number | null): Write[] {
    return this.#tables.all("SELECT * FROM writes WHERE key = ? AND hash IS ? LIMIT 2", key, hash);
  }

  /** Says whether these entries have a put of a value with this hash, or a deletion if it is null. */
  has(key: Uint8Array, hash: number | null, { first, last }: EntryRange): boolean {
    const sql = "SELECT 1 FROM writes WHERE key = ? AND hash IS ? AND +entry BETWEEN ? AND ?";
    return this.#tables.get(sql, key, hash, first, last) !== undefined;
  }

  hasRevocation({ first, last }: EntryRange): boolean {
    const sql = "SELECT 1 FROM leases WHERE ttlSeconds IS NULL AND entry BETWEEN ? AND ?";
    return this.#tables.get(sql, first, last) !== undefined;
  }

  /** Returns the entries from the first change of users or alarms to `index`, if none between them is missing. */
  authChangesUpTo(index: number): EntryRange | undefined {
    const sql = "SELECT entry FROM barriers WHERE reason = 'change' AND entry BETWEEN ? AND ? ORDER BY entry";
    const first = this.#tables.get<{ entry: number }>(sql, this.sinceGap(index).first, index)?.entry;
    return first === undefined ? undefined : { first, last: index };
  }

  /** Returns a write that was guarded by this mod revision of the key. */
  guardedBy(key: Uint8Array, revision: number, { first, last }: EntryRange): Write | undefined {
    const sql = "SELECT * FROM writes WHERE key = ? AND guard = ? AND +entry BETWEEN ? AND ?";
    return this.#tables.get(sql, key, revision, first, last);
  }

  lastWrite(key: Uint8Array, { first, last }: EntryRange): Write | undefined {
    const sql = `SELECT * FROM writes WHERE key = ? AND entry BETWEEN ? AND ?
      ORDER BY entry DESC, rowid DESC LIMIT 1`;
    return this.#tables.get(sql, key, first, last);
  }

  /** Returns the last entry up to `index` that puts or deletes a single key; undefined if the WAL lacks entries after it. */
  lastWritingEntry(index: number): number | undefined {
    const sql = "SELECT entry FROM writes WHERE entry <= ? ORDER BY rowid DESC LIMIT 1";
    const entry = this.#tables.get<Write>(sql, index)?.entry;
    return entry !== undefined && entry >= this.sinceGap(index).first ? entry : undefined;
  }

  /** Yields the last write of each key. */
  *lastWrites(range: EntryRange): Generator<Write> {
    const sql = "SELECT DISTINCT key FROM writes WHERE entry BETWEEN ? AND ?";
    for (const { key } of this.#tables.rows<Write>(sql, range.first, range.last))
      yield must(this.lastWrite(key, range), "a key that was written has no write");
  }

  /** Says whether a deletion of a range with this key succeeded, or at least was requested. */
  rangeDeletion(key: Uint8Array, { first, last }: EntryRange): "certain" | "possible" | undefined {
    const sql = `SELECT count(*) AS count, max(iif((end > ? OR end = x'00') AND entry BETWEEN ? AND ?, isUnconditional, NULL)) AS isCertain
      FROM (SELECT * FROM rangeDeletions WHERE start <= ? ORDER BY start DESC LIMIT ${rangesMax})`;
    const found = this.#tables.get<{ count: number; isCertain: number | null }>(sql, key, first, last, key);
    if (found?.isCertain === 1) return "certain";
    return found?.isCertain === 0 || found?.count === rangesMax ? "possible" : undefined;
  }

  /** Says whether these entries prove that a key is deleted at their end, given that it had a version at `revision`. */
  provesDeletion(key: Uint8Array, revision: number, range: EntryRange): boolean {
    const write = this.lastWrite(key, range);
    // A higher guard shows that the client had seen a later version.
    if (write?.hash === null && (write.isUnconditional === 1 || (write.guard ?? 0) >= revision)) return true;
    const first = write === undefined ? range.first : write.entry + 1;
    return this.rangeDeletion(key, { first, last: range.last }) === "certain";
  }

  /** Yields the ID of each lease that any entry grants or revokes. */
  *leaseIds(): Generator<Uint8Array> {
    for (const { id } of this.#tables.rows<LeaseChange>("SELECT DISTINCT id FROM leases")) yield id;
  }

  /** Returns the changes of one lease in their order. */
  leaseChanges(id: Uint8Array): LeaseChange[] {
    return this.#tables.all("SELECT * FROM leases WHERE id = ? ORDER BY entry", id);
  }

  /** Returns the highest revision up to `revisionMax` at which a compaction was requested, or 0. */
  lastCompaction(revisionMax: number): number {
    const sql = "SELECT max(revision) AS revision FROM compactions WHERE revision <= ?";
    return this.#tables.get<{ revision: number | null }>(sql, revisionMax)?.revision ?? 0;
  }

  close(): void {
    this.#built?.close();
  }

  /** The index is built on first use, because an undamaged store of etcdlike needs none. */
  get #tables(): ScratchTables {
    if (this.#built !== undefined) return this.#built;
    const tables = new ScratchTables(this.#scratchDir, schema);
    this.#built = tables;
    let expected = 1;
    for (const entry of this.#wal.entriesAfter(0)) {
      const request = knownOperationsOf(entry);
      // These are the first and the last of the missing entries.
      if (entry.index !== expected)
        for (const index of [expected, entry.index - 1]) addBarrier(tables, index, "gap");
      if (request === undefined || changesAccess(request)) addBarrier(tables, entry.index, "change");
      else addRequest(tables, entry.index, request);
      expected = entry.index + 1;
    }
    addBarrier(tables, expected, "gap");
    return tables;
  }
}

function changesAccess(request: Operations): boolean {
  const changesAlarm = request.alarm !== undefined && request.alarm.action !== AlarmAction.GET;
  return changesAlarm || authChanges.some((name) => request[name] !== undefined);
}

function addBarrier(tables: ScratchTables, entry: number, reason: "gap" | "change"): void {
  tables.run("REPLACE INTO barriers VALUES (?, ?)", entry, reason);
}

function addRequest(tables: ScratchTables, entry: number, request: Operations): void {
  const { compaction, leaseGrant, leaseRevoke } = request;
  if (compaction !== undefined) tables.run("INSERT INTO compactions VALUES (?)", compaction.revision);
  const lease = leaseGrant ?? leaseRevoke;
  if (lease !== undefined && (leaseGrant?.TTL ?? 0) <= ttlMaxSeconds)
    tables.run(
      "INSERT INTO leases VALUES (?, ?, ?)",
      leaseKey(leaseId(lease.ID)),
      entry,
      leaseGrant?.TTL ?? null,
    );

  const puts = putsOf(request);
  const deletions = deletionsOf(request);
  const unconditional = Number(isUnconditional(request));
  const conditions = [unconditional, guardOf(request) ?? null, Number(puts.length + deletions.length === 1)];
  const addWrite = "INSERT INTO writes VALUES (?, ?, ?, ?, ?, ?, ?)";
  // A transaction cannot put and delete the same key, so the order within it does not matter.
  for (const { key, rangeEnd } of deletions) {
    if (rangeEnd.length === 0) tables.run(addWrite, key, entry, null, null, ...conditions);
    else tables.run("INSERT INTO rangeDeletions VALUES (?, ?, ?, ?)", key, rangeEnd, entry, unconditional);
  }
  for (const { key, value } of puts)
    tables.run(addWrite, key, entry, hashOf(value), value.length, ...conditions);
}
