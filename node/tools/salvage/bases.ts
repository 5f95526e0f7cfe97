// Lists the states of the stores in a data directory from which a salvage can start. A directory can have etcdlike's
// store, etcd's store, and snapshots that etcd has received. Each file has the states that its meta pages name, and those
// whose list of buckets is still in a free page.

import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { nodeDisk } from "../../storage/disk.ts";
import { dataFileName } from "../../storage/lmdb/environment.ts";
import { findLiveStore } from "../../storage/lmdb/store-dir.ts";
import { readFormat } from "../../storage/lmdb/store-format.ts";
import { BoltFile, type BoltState } from "./bolt-scan.ts";
import type { RecordTable } from "./record-table.ts";
import { StoreFile, unlessDamaged } from "./store-file.ts";
import { StoreScan } from "./store-scan.ts";
import type { WalScan } from "./wal-scan.ts";

export interface State {
  readonly name: string;
  readonly hasChecksums: boolean;
  /** True if a meta page names the state. Otherwise, some of its pages may never have been written. */
  readonly isCommitted: boolean;
  /** True if the state is that of the last commit, and nothing shows a later one. */
  readonly isLatest: boolean;
  /** The applied index, if it is known without a scan. */
  readonly index?: number | undefined;
  /** Collects the records in a new temporary database. */
  scan(databasePath: string): RecordTable;
}

export interface Store {
  /** The newest first. */
  readonly states: readonly State[];
  close(): void;
}

/** Limits the states without a meta page, because each costs a pass over the file. */
const foundStatesMax = 4;

/** Yields each store as it is opened, etcdlike's first. Throws an Error if several stores could be etcdlike's live one. */
export function* storesIn(member: string, wal: WalScan): Generator<Store> {
  const own = ownStorePath(member, wal);
  if (own !== undefined) yield ownStore(own);
  for (const name of namesInSnap(member, /^(db|[0-9a-f]{16}\.snap\.db)$/))
    yield etcdStore(join(member, "snap", name), wal);
}

/** Returns the index in the name of the newest `.snap` file, or 0. */
export function snapFileIndex(member: string): number {
  const [name] = namesInSnap(member, /^[0-9a-f]{16}-[0-9a-f]{16}\.snap$/);
  return Number.parseInt(name?.slice(17) ?? "0", 16);
}

function namesInSnap(member: string, pattern: RegExp): string[] {
  const snap = join(member, "snap");
  return (existsSync(snap) ? readdirSync(snap) : [])
    .filter((name) => pattern.test(name))
    .sort()
    .reverse();
}

function ownStore(path: string): Store {
  const file = new StoreFile(path);
  const states = file.states().map(
    (state, i): State => ({
      name: i === 0 ? path : `transaction ${state.transactionId} of ${path}`,
      hasChecksums: true,
      isCommitted: state.meta !== undefined,
      isLatest: state.meta !== undefined && state.transactionId >= file.lastTransactionId,
      scan: (databasePath) => new StoreScan(file, state, databasePath).table,
    }),
  );
  return { states: limited(states), close: () => file.close() };
}

function etcdStore(path: string, wal: WalScan): Store {
  const file = new BoltFile(path);
  const all = file.states();
  const latest = file.metas.length === 2 ? all.find(({ meta }) => meta === file.metas[0]) : undefined;
  // A restore keeps the free pages of its snapshot, whose states have the indexes of another cluster.
  const fits = ({ index = 0, term, meta }: BoltState) =>
    meta !== undefined ||
    (index <= (latest?.index ?? wal.lastIndex) &&
      (term === undefined || (wal.termAt(index) ?? term) === term));
  const fitting = all.some(fits) && (latest !== undefined || wal.lastIndex > 0) ? all.filter(fits) : all;
  const sorted = fitting.toSorted(
    (a, b) => Number(b === latest) - Number(a === latest) || (b.index ?? 0) - (a.index ?? 0),
  );
  const states = (sorted.length > 0 ? sorted : [{}]).map(
    (state, i): State => ({
      name: i === 0 ? path : `the state with root page ${state.root} of ${path}`,
      hasChecksums: false,
      isCommitted: state.meta !== undefined,
      isLatest: state === latest,
      index: state.index,
      scan: (databasePath) => file.scan(state, databasePath),
    }),
  );
  return { states: limited(states), close: () => file.close() };
}

function limited(states: readonly State[]): State[] {
  let count = 0;
  return states.filter(({ isCommitted }) => isCommitted || count++ < foundStatesMax);
}

/** Returns the data file of the live store. If CURRENT or FORMAT is damaged, there must be only one store. */
function ownStorePath(member: string, wal: WalScan): string | undefined {
  const live = unlessDamaged(() => findLiveStore(member, wal.snapshot?.index ?? 0));
  const all = readdirSync(member).filter((name) => /^store-\d+$/.test(name));
  const dirs = (live === undefined ? all.map((name) => join(member, name)) : [live]).filter((dir) =>
    existsSync(join(dir, dataFileName)),
  );
  if (dirs.length > 1)
    throw new Error(
      `${member}/CURRENT names none of ${all.join(", ")}: in a copy of it, keep only one of them`,
    );
  const [dir] = dirs;
  if (dir !== undefined) unlessDamaged(() => readFormat(nodeDisk, dir));
  return dir && join(dir, dataFileName);
}
