// A base is the input of a new store: the records of one state, up to some revision. The WAL's later entries are applied
// to it. This file decides what a base contains, and whether it is whole. base-losses.ts reports what it lacks.

import { isTombstoneKey, mainOf } from "../../core/mvcc/revision.ts";
import { readUnfinishedTxn } from "../../core/mvcc/unfinished.ts";
import type { StoreSource } from "../../datadir/load/load-store.ts";
import type { Bucket } from "../../lib/backend.ts";
import { etcdRecordsOf } from "../../lib/named-records.ts";
import type { BoltRecord } from "../../storage/bbolt/reader.ts";
import { KeyValueScan } from "../../wire/hot-kv.ts";
import { isAuthRecordLost } from "./auth.ts";
import { BaseLeases } from "./base-leases.ts";
import { headsIn } from "./lmdb/key-index.ts";
import { Losses } from "./losses.ts";
import { NewestVersions } from "./newest-versions.ts";
import { type RecordTable, ranks } from "./record-table.ts";
import type { Source } from "./source.ts";
import type { Gap, Scan, State } from "./state.ts";
import { lostAuthChanges } from "./wal/auth-check.ts";
import { contradictions, recoverValues } from "./wal/cross-check.ts";

/** Ends a base before the last of its records. */
export interface Cut {
  /** The last revision that is kept, and the entry up to which the base is then applied. */
  readonly revision: number;
  readonly index: number;
  /** True if the state has applied later entries, which the replay redoes. */
  readonly isRewound: boolean;
  /** True if the WAL proves that authentication was disabled. */
  readonly isAuthOff: boolean;
}

export interface BaseOptions {
  readonly state: State;
  readonly scan: Scan;
  readonly cut: Cut | undefined;
  readonly source: Source;
  readonly scratchDir: string;
}

const neededBuckets: readonly Bucket[] = ["meta", "auth", "lease", "authUsers", "authRoles", "alarm"];

export class Base implements StoreSource {
  readonly state: State;
  readonly scan: Scan;
  readonly table: RecordTable;
  /** The index of the last applied entry; undefined if it is lost, or if the store was still being built. */
  readonly index: number | undefined;
  /** The first revision that is cut off or only partly written. The WAL has the entry that creates it. */
  readonly endRevision: number;
  readonly isRewound: boolean;
  /** True if authentication may have been enabled, and its record is lost. */
  readonly isAuthUnknown: boolean;
  /** The gaps in bbolt's tree that the replay does not fill. */
  readonly gaps: readonly Gap[];
  /** The last revision in a gap by which the keys before it count as outdated; 0 if there is none. */
  readonly lastMissingRevision: number;
  /** True if the state's tree has all records up to the base's end. */
  readonly hasAllRecords: boolean;
  readonly hasAllLeases: boolean;
  /** True if records are missing, and no key index says which. */
  readonly lacksUnknownKeys: boolean;
  /** False if the new store must be compacted at its revision, because it lacks older versions. */
  readonly hasHistory: boolean;
  /** True if nothing is missing that a new store needs. */
  readonly isIntact: boolean;
  /** It is empty if checksums prove that the state is whole. */
  readonly versions: NewestVersions;
  readonly leases: BaseLeases;
  /** The losses that a comparison with the WAL and with the file's other records shows. */
  readonly contradictions: Losses;

  constructor(options: BaseOptions) {
    const { state, scan, cut, source, scratchDir } = options;
    const { table } = scan;
    this.state = state;
    this.scan = scan;
    this.table = table;
    this.index = cut?.index ?? table.index;
    this.endRevision = cut ? cut.revision + 1 : (readUnfinishedTxn(table)?.revision ?? Infinity);
    this.isRewound = cut?.isRewound ?? false;
    this.isAuthUnknown = !cut?.isAuthOff && isAuthRecordLost(table);
    this.gaps = scan.bolt?.gaps.filter(({ first }) => first < this.endRevision) ?? [];
    // Without a WAL, any change after the tree's end may be lost. That is reported once, and not for each key.
    const reportedFrom = source.wal.lastIndex === 0 ? (scan.bolt?.treeEnd ?? Infinity) : Infinity;
    this.lastMissingRevision = this.gaps.findLast(({ first }) => first <= reportedFrom)?.last ?? 0;
    this.hasAllRecords = scan.bolt ? this.gaps.length === 0 : table.isComplete("key");
    this.versions = new NewestVersions(table, scratchDir);
    this.leases = new BaseLeases(table, scratchDir);
    this.contradictions = new Losses(scratchDir);

    const usesIndex = scan.lmdb?.hasKeyIndex === true && cut === undefined;
    const hasWholeIndex = table.isComplete("index") && table.isComplete("index_chunks");
    const knowsLostKeys = usesIndex && hasWholeIndex && this.endRevision === Infinity;
    const hasRecordsAndLeases =
      this.hasAllRecords && table.isComplete("lease") && table.compactRevision < Infinity;
    if (!hasRecordsAndLeases || !isProvenByChecksums(state, table)) {
      this.#findVersions({ usesIndex, knowsLostKeys, scratchDir });
      if (this.isRewound) this.#rewindLeases(source);
      this.#crossCheck(options);
    }

    const [lostLease] = this.leases.lost();
    const isContradicted = this.contradictions.count > 0;
    this.hasAllLeases = table.isComplete("lease") && lostLease === undefined;
    this.lacksUnknownKeys = this.hasAllRecords ? this.#hasStaleKey() : !knowsLostKeys;
    this.hasHistory = hasRecordsAndLeases && this.hasAllLeases && !this.lacksUnknownKeys;
    // `index_chunks` says whether the last revision is unfinished.
    const knowsItsEnd = cut !== undefined || table.isComplete("index_chunks");
    const hasBuckets = neededBuckets.every((bucket) => table.isComplete(bucket));
    this.isIntact = this.hasAllRecords && this.hasAllLeases && hasBuckets && knowsItsEnd && !isContradicted;
  }

  *records(bucket: Bucket): Generator<BoltRecord> {
    if (bucket === "lease") return yield* this.leases.records();
    if (bucket === "key" && !this.hasHistory) return yield* this.versions.records();
    for (const { key, value } of this.table.records(bucket)) {
      if (bucket === "key" && mainOf(key) >= this.endRevision) return;
      for (const record of etcdRecordsOf(bucket, key, value)) yield { key: record[0], value: record[1] };
    }
  }

  /** Says whether the key's newest version is a put whose value is lost. */
  lacksValueOf(key: Uint8Array): boolean {
    const version = this.versions.get(key);
    return version !== undefined && this.versions.lacksValue(version);
  }

  close(): void {
    this.versions.close();
    this.leases.close();
    this.contradictions.close();
  }

  #findVersions(options: {
    readonly usesIndex: boolean;
    readonly knowsLostKeys: boolean;
    readonly scratchDir: string;
  }): void {
    const { table, versions } = this;
    const needsIndex = options.usesIndex && !this.hasAllRecords;
    if (needsIndex)
      for (const head of headsIn(table, options.scratchDir)) versions.addHead(head, this.endRevision);
    // A replay creates the revisions that only later transactions have.
    const lastRevision = table.lastRevision(this.index === undefined ? ranks.later : ranks.freed);
    const end = Math.min(this.endRevision, lastRevision + 1);
    const needsCopies = !this.hasAllRecords && !options.knowsLostKeys;
    const { compactRevision } = table;
    for (const record of table.records("key", needsCopies ? ranks.later : ranks.current)) {
      const revision = mainOf(record.key);
      // A put in a free page may be that of a deleted key, whose tombstone a compaction has removed.
      const mayBeDeleted =
        record.rank === ranks.freed && revision <= compactRevision && !isTombstoneKey(record.key);
      if (revision < end && !mayBeDeleted) versions.addRecord(record);
    }
    if (needsIndex) for (const bytes of this.scan.lmdb?.largeValues() ?? []) versions.addLargeValue(bytes);
  }

  #rewindLeases({ writes }: Source): void {
    const { table, versions, leases, scan } = this;
    for (const version of versions.withLease())
      leases.noteUse(new KeyValueScan(versions.recordOf(version)).lease);
    for (const row of table.rows("key", ranks.later, "DESC")) {
      if (mainOf(row.key) < this.endRevision) break;
      leases.noteUse(new KeyValueScan(table.valueOf("key", row)).lease);
    }
    const knowsAllUses = scan.bolt?.gaps.length === 0;
    leases.rewind(writes, { accepted: writes.accepted(this.index, table), knowsAllUses });
  }

  #crossCheck({ source: { wal, writes }, cut }: BaseOptions): void {
    const { table, versions } = this;
    const check = { wal, writes, versions, accepted: writes.accepted(this.index, table) };
    if (!this.hasAllRecords) recoverValues(check);
    // Without a cut, the records in an open gap can be from after the base's index.
    const mayBeAhead = cut === undefined && this.gaps.at(-1)?.last === Infinity;
    if (!mayBeAhead)
      for (const loss of contradictions(check, !this.hasAllRecords)) this.contradictions.add(loss);
    for (const loss of this.scan.bolt?.strayLosses() ?? []) this.contradictions.add(loss);
    if (this.scan.bolt) for (const loss of lostAuthChanges(table, wal, writes)) this.contradictions.add(loss);
    for (const version of versions.withLease()) {
      const { key, lease } = new KeyValueScan(versions.recordOf(version));
      if (this.leases.ensure(lease) || !table.isComplete("lease")) continue;
      const text = "its lease does not exist, so it may have been deleted";
      this.contradictions.add({ kind: "outdated", key, revision: mainOf(version.id), text });
    }
  }

  /** True if a key is missing or outdated although the tree looks whole, so that other keys may be too. */
  #hasStaleKey(): boolean {
    for (const { kind } of this.contradictions) if (kind !== "value" && kind !== "auth") return true;
    return false;
  }
}

/** True if the state is the last commit of a store with checksums, which needs no second witness. */
export function isProvenByChecksums({ hasChecksums, isLatest }: State, table: RecordTable): boolean {
  return hasChecksums && isLatest && table.index !== undefined;
}
