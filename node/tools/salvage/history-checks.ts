// Checks that a base, the WAL and the newest store are of one history.

import { mainOf } from "../../core/mvcc/revision.ts";
import { emptyConfState } from "../../core/raft/conf-state.ts";
import { checkTakeover } from "../../datadir/etcd-store.ts";
import { findMismatch } from "../../datadir/store-match.ts";
import { StoreMetadata } from "../../datadir/store-metadata.ts";
import { contentsOfBackend, summaryOf } from "../../datadir/store-summary.ts";
import { emptyBytes, equalBytes } from "../../lib/bytes.ts";
import { nodeDisk } from "../../storage/disk.ts";
import { readWal } from "../../storage/wal/read.ts";
import { KeyValueScan } from "../../wire/hot-kv.ts";
import type { Replay } from "../archive/restore/replay.ts";
import type { Base } from "./base.ts";
import { unlessDamaged } from "./damage.ts";
import type { Loss } from "./losses.ts";
import { type RecordTable, type Row, ranks } from "./record-table.ts";
import type { Scanned, State } from "./state.ts";
import type { WalScan } from "./wal/scan.ts";

/** Thrown if a base and the WAL, or a replay and a store, are of different histories. */
export class HistoryError extends Error {
  constructor({ name }: State, mismatch: string, { directory }: WalScan) {
    super(
      `${name} does not fit the WAL in ${directory}: the store ${mismatch}. To keep the store's history, set --wal-dir to ` +
        "an empty directory. To keep the WAL's, use a copy of the data directory without the store",
    );
  }
}

/** Throws FatalError if the store is of a newer etcd than this version knows. */
export function checkVersion({ state, table }: Scanned): void {
  const { storageVersion, clusterVersion } = StoreMetadata.of(table);
  checkTakeover({ path: state.name, storageVersion, clusterVersion });
}

/** Checks that the loaded base is the result of the WAL up to its index, by the rules of a member's start. */
export function checkPosition(
  { state, table, isIntact }: Base,
  { backend, index }: Replay,
  wal: WalScan,
): void {
  const { directory } = wal;
  const reading =
    index === 0 || directory === undefined ? undefined : unlessDamaged(() => readWal(nodeDisk, directory));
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

/** Checks that the replay of a rewound base has reproduced one of the newest records that it has redone. */
export function checkRedoneRecords({ state, table, endRevision }: Base, replay: Replay, wal: WalScan): void {
  const rankMax = table.lastRevision(ranks.current) > endRevision ? ranks.current : ranks.unknown;
  // The anchor was found by its content, so it confirms nothing.
  const rows = newestRows(table, replay, rankMax).filter(({ key }) => mainOf(key) > endRevision);
  const [newest] = rows;
  if (
    newest === undefined ||
    rows.slice(0, attemptsFor(state)).some((row) => isReproduced(table, row, replay))
  )
    return;
  throw new HistoryError(state, `has another revision ${mainOf(newest.key)}`, wal);
}

/** Checks that the newest records of another state, as far as the replay has come, are also the replay's. */
export function checkNewestRecords({ state, table }: Scanned, replay: Replay, wal: WalScan): void {
  const rankMax = table.lastRevision(ranks.current) > 0 ? ranks.current : ranks.unknown;
  const rows = newestRows(table, replay, rankMax, replay.store.currentRevision).slice(0, attemptsFor(state));
  const [newest] = rows;
  if (newest === undefined || rows.length < attemptsFor(state)) return;
  if (rows.some((row) => isReproduced(table, row, replay))) return;
  throw new HistoryError(state, `has another revision ${mainOf(newest.key)}`, wal);
}

/** Yields the current keys of the replay that a record from `firstRevision` on contradicts. */
export function* lossesByRecords(
  table: RecordTable,
  replay: Replay,
  { firstRevision, rankMax }: { readonly firstRevision: number; readonly rankMax: number },
): Generator<Loss> {
  const { store } = replay;
  for (const row of table.rows("key", rankMax, "DESC")) {
    const revision = mainOf(row.key);
    if (revision < firstRevision) return;
    if (revision > store.currentRevision || isReproduced(table, row, replay)) continue;
    const { key } = new KeyValueScan(table.valueOf("key", row));
    // A compaction in the replay removes earlier versions, and all of a deleted key.
    const wasCompacted =
      revision <= store.compactRevision && (store.versionOf(key)?.main ?? Infinity) > revision;
    if (!wasCompacted)
      yield { kind: "outdated", key, text: `the store has another version of it at revision ${revision}` };
  }
}

/** Without checksums, one record that differs may just be damaged. */
function attemptsFor({ hasChecksums }: State): number {
  return hasChecksums ? 1 : 2;
}

/** Returns the two newest rows up to `revisionMax`, unless the replay has compacted them. */
function newestRows(
  table: RecordTable,
  { store, backend }: Replay,
  rankMax: number,
  revisionMax = Infinity,
): Row[] {
  const rows: Row[] = [];
  for (const row of table.rows("key", rankMax, "DESC")) {
    if (mainOf(row.key) > revisionMax) continue;
    const wasCompacted =
      mainOf(row.key) <= store.compactRevision && backend.get("key", row.key) === undefined;
    if (wasCompacted || rows.push(row) === 2) break;
  }
  return rows;
}

function isReproduced(table: RecordTable, row: Row, { backend }: Replay): boolean {
  const replayed = backend.get("key", row.key);
  const end = row.checkedBytes < row.bytes ? row.checkedBytes : undefined;
  return (
    replayed !== undefined &&
    equalBytes(replayed.subarray(0, end), table.valueOf("key", row).subarray(0, end))
  );
}
