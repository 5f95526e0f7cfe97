// Loads one base into a temporary store, applies the WAL, and checks the result against the records of the files.

import { isTombstoneKey, mainOf } from "../../core/mvcc/revision.ts";
import { emptyConfState } from "../../core/raft/conf-state.ts";
import { readDurableState, writeDurableState } from "../../core/replica/durable-state.ts";
import { checkTakeover } from "../../datadir/etcd-store.ts";
import { loadStore, type StoreSource } from "../../datadir/load/load-store.ts";
import { findMismatch } from "../../datadir/store-match.ts";
import { contentsOfBackend, summaryOf } from "../../datadir/store-summary.ts";
import type { Backend, Bucket } from "../../lib/backend.ts";
import { emptyBytes, equalBytes, textOf, utf8 } from "../../lib/bytes.ts";
import { nodeDisk } from "../../storage/disk.ts";
import { readWal } from "../../storage/wal/read.ts";
import { KeyValueScan } from "../../wire/hot-kv.ts";
import { type Replay, withLoadedStore } from "../archive/replay.ts";
import type { State } from "./bases.ts";
import { keepAuth, type Loss, type Rebuild } from "./rebuild.ts";
import { type RecordTable, ranks } from "./record-table.ts";
import { unlessDamaged } from "./store-file.ts";
import { applyWal, recoverValues, walLosses } from "./wal-entries.ts";
import type { WalScan } from "./wal-scan.ts";

export interface Scanned {
  readonly state: State;
  readonly table: RecordTable;
}

/** The start of a replay. Without a state, it is the empty store before the WAL's first entry. */
export interface Base {
  readonly name: string;
  readonly state?: State;
  readonly rebuild?: Rebuild;
}

export interface Job {
  readonly wal: WalScan;
  /** The state with the newest data, with which every result must agree. */
  readonly newest: Scanned | undefined;
  /** The index of the newest Raft snapshot's file, which shows entries that a cut WAL no longer has. */
  readonly snapIndex: number;
  /** An empty directory for the temporary store. */
  readonly directory: string;
  /** Gets the losses that the replay of a damaged base causes. */
  readonly onLoss: (loss: Loss) => void;
  /** Lets tests load the base into memory instead of LMDB. */
  readonly withStore?:
    | ((source: StoreSource, complete: (backend: Backend) => void) => typeof withLoadedStore)
    | undefined;
}

export interface Replayed {
  readonly replay: Replay;
  /** The revision after the last entry. The deletion of lost keys adds further revisions. */
  readonly revision: number;
  /** True if the result lacks changes that the newest state has. */
  readonly isBehind: boolean;
  /** Reports the remaining losses, and brings the store to the state that a snapshot would have. */
  complete(onLoss: (loss: Loss) => void): Promise<void>;
}

/** Thrown if a base and the WAL, or a replay and a store, are of different histories. */
export class HistoryError extends Error {
  constructor({ name }: State, mismatch: string, { directory }: WalScan) {
    super(
      `${name} does not fit the WAL in ${directory}: the store ${mismatch}. To keep the store's history, set --wal-dir to ` +
        "an empty directory. To keep the WAL's, use a copy of the data directory without the store",
    );
  }
}

/** Calls `use` after the replay. Rejects with a HistoryError, or with the error that a malformed base causes. */
export function attempt<T>(
  { state, rebuild }: Base,
  job: Job,
  use: (replayed: Replayed) => Promise<T>,
): Promise<T> {
  const { wal, newest, snapIndex, directory } = job;
  const own = state && rebuild && { state, table: rebuild.table };
  const index = rebuild === undefined ? 0 : rebuild.index;
  // The members show an archive which cluster the new one descends from.
  const source: StoreSource = rebuild ?? {
    records: (name) => (name === "members" && newest?.table.records(name)) || [],
  };
  if (own !== undefined) checkVersion(own);
  if (rebuild?.hasHistory === false) recoverValues(rebuild, wal);
  const prepare = (backend: Backend) => {
    const stored = readDurableState(backend);
    if (stored === undefined || stored.index !== index)
      writeDurableState(backend, {
        index: index ?? 0,
        term: 0,
        confState: stored?.confState ?? emptyConfState,
      });
    if (rebuild?.isIntact === false) keepAuth(backend, rebuild.isAuthUnknown);
  };
  const load = (generation: string) => loadStore(generation, source, { complete: prepare });
  const withStore = job.withStore?.(source, prepare) ?? withLoadedStore;
  return withStore({ directory, load, minTtlSeconds: 0 }, async (replay) => {
    const firstRedone = rebuild?.firstRedone;
    if (own !== undefined && firstRedone === undefined)
      checkPosition(own, rebuild?.isIntact === true, replay, wal);
    await applyWal(replay, wal, { rebuild, onLoss: job.onLoss });
    const revision = replay.store.currentRevision;
    if (own !== undefined && firstRedone !== undefined) checkRecords(own, replay, wal, firstRedone);
    if (newest !== undefined && newest.state !== state) checkRecords(newest, replay, wal);
    // The free pages of a restored etcd can have later revisions of the cluster that it was restored from.
    const rankMax =
      state?.isLatest && !state.hasChecksums && firstRedone !== undefined ? ranks.current : ranks.later;
    const isBehind =
      (index !== undefined && replay.index < (newest?.table.index ?? 0)) ||
      revision < (newest?.table.lastRevision(rankMax) ?? 0);
    const complete = async (onLoss: (loss: Loss) => void) => {
      for (const loss of rebuild?.losses(replay) ?? []) {
        onLoss(loss);
        await replay.flushIfLarge();
      }
      for (const loss of walLosses(replay, wal, { index, lastRevision: revision, isBehind, snapIndex }))
        onLoss(loss);
      if (newest !== undefined && isBehind) {
        reportLater(newest.table, revision, onLoss);
        keepAuth(replay.backend, newest.table.get("auth", utf8("authEnabled"))?.[0] === 1);
      }
      if (rebuild?.hasHistory === false) replay.store.compact(revision);
      await replay.complete();
    };
    return use({ replay, revision, isBehind, complete });
  });
}

function checkVersion({ state, table }: Scanned): void {
  const textAt = (bucket: Bucket, key: string) => textOf(table.get(bucket, utf8(key)) ?? emptyBytes);
  checkTakeover({
    path: state.name,
    storageVersion: textAt("meta", "storageVersion"),
    clusterVersion: textAt("cluster", "clusterVersion"),
  });
}

/** Checks that the base is the result of the WAL up to its index, by the rules of a member's start. */
function checkPosition(
  { state, table }: Scanned,
  isIntact: boolean,
  { backend, index }: Replay,
  wal: WalScan,
): void {
  const reading = index === 0 ? undefined : unlessDamaged(() => readWal(nodeDisk, wal.directory));
  if (reading === undefined || index < reading.firstIndex || index > reading.lastIndex) return;
  const confState = reading.snapshots.at(-1)?.confState ?? emptyConfState;
  const snapshot = { index: reading.firstIndex - 1, term: 0, confState, data: emptyBytes };
  const summary = summaryOf(contentsOfBackend(backend));
  const [last] = table.rows("key", ranks.current, "DESC");
  const isChecked = isIntact && last?.checkedBytes === last?.bytes;
  const mismatch = findMismatch(
    { ...summary, lastChange: isChecked ? summary.lastChange : "unknown", term: summary.term || undefined },
    { reading, snapshot },
  );
  if (mismatch !== undefined) throw new HistoryError(state, mismatch, wal);
}

/**
 * Compares the newest records of a store with the replay. Without checksums, one that differs may just be damaged. A
 * replay that has redone the store's revisions from `firstRedone` on must reproduce one of them.
 */
function checkRecords(
  { state, table }: Scanned,
  { store, backend }: Replay,
  wal: WalScan,
  firstRedone?: number,
): void {
  const wanted = state.hasChecksums ? 1 : 2;
  const rankMax = table.lastRevision(ranks.current) > (firstRedone ?? 0) ? ranks.current : ranks.unknown;
  const different: number[] = [];
  for (const row of table.rows("key", rankMax, "DESC")) {
    const revision = mainOf(row.key);
    if (revision > store.currentRevision && firstRedone === undefined) continue;
    const replayed = backend.get("key", row.key);
    if (revision <= (firstRedone ?? 0) || (replayed === undefined && revision <= store.compactRevision))
      break;
    const end = row.checkedBytes < row.bytes ? row.checkedBytes : undefined;
    if (replayed && equalBytes(replayed.subarray(0, end), table.valueOf("key", row).subarray(0, end))) return;
    if (different.push(revision) === wanted) break;
  }
  if (different.length === wanted || firstRedone !== undefined)
    throw new HistoryError(state, `has another revision ${different[0] ?? firstRedone}`, wal);
}

function reportLater(table: RecordTable, lastRevision: number, onLoss: (loss: Loss) => void): void {
  for (const row of table.rows("key", ranks.later, "DESC")) {
    const revision = mainOf(row.key);
    if (revision <= lastRevision) return;
    const text = `its ${isTombstoneKey(row.key) ? "deletion" : "change"} at revision ${revision} is lost`;
    onLoss({ kind: "outdated", key: new KeyValueScan(table.valueOf("key", row)).key, text });
  }
}
