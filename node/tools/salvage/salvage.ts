// Recovers the data of a stopped member, whose files may be damaged. It starts from a *base*, which is a store or
// nothing, and applies the entries that the WAL has after it. It prefers a base that gives the member's exact state, and
// otherwise reports every loss. The member's files are only read, and never through LMDB, which trusts them.
//
// Entries that the member did not know to be committed are applied too. A lost leader may have acknowledged them, and
// if it did not, their clients got no response, so either outcome is allowed.
//
// test/e2e/datadir/salvage-damage.test.ts damages each block of a real store, and compares the result with the original.

import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { mainOf } from "../../core/mvcc/revision.ts";
import { emptyConfState } from "../../core/raft/conf-state.ts";
import { readDurableState, writeDurableState } from "../../core/replica/durable-state.ts";
import { checkTakeover, readEtcdStore } from "../../datadir/etcd-store.ts";
import { loadStore, type StoreSource } from "../../datadir/load/load-store.ts";
import { findMismatch } from "../../datadir/store-match.ts";
import { contentsOfBackend, summaryOf } from "../../datadir/store-summary.ts";
import { must } from "../../lib/assert.ts";
import type { Backend } from "../../lib/backend.ts";
import { emptyBytes, equalBytes } from "../../lib/bytes.ts";
import { BoltReader } from "../../storage/bbolt/reader.ts";
import { StoredSnapshot } from "../../storage/bbolt/snapshot-file.ts";
import { dataDirPaths } from "../../storage/data-dir.ts";
import { nodeDisk } from "../../storage/disk.ts";
import { isLocked, rejectIfEtcdRuns } from "../../storage/etcd-lock.ts";
import { dataFileName } from "../../storage/lmdb/environment.ts";
import { findLiveStore } from "../../storage/lmdb/store-dir.ts";
import { readFormat } from "../../storage/lmdb/store-format.ts";
import { readWal } from "../../storage/wal/read.ts";
import { type Replay, withLoadedStore } from "../archive/replay.ts";
import { keepAuth, type Loss, Rebuild } from "./rebuild.ts";
import { StoreFile, unlessDamaged } from "./store-file.ts";
import { ranks, StoreScan } from "./store-scan.ts";
import { applyWal, recoverValues, walLosses } from "./wal-entries.ts";
import { WalScan } from "./wal-scan.ts";

export interface SalvageOptions {
  /** The member's data directory. */
  readonly from: string;
  /** Its WAL directory, if that is not inside. */
  readonly walDir?: string | undefined;
  /** An empty directory. The caller removes it. */
  readonly scratchDir: string;
  readonly onLoss: (loss: Loss) => void;
  /** Lets tests load the base into memory instead of LMDB. */
  readonly withStore?: (source: StoreSource, complete: (backend: Backend) => void) => typeof withLoadedStore;
}

type OpenFiles = { close(): void }[];

interface Base {
  readonly name: string;
  readonly index: number | undefined;
  readonly isIntact: boolean;
  readonly source: StoreSource;
  readonly rebuild?: Rebuild;
}

/** Calls `use` with the recovered store, after all losses are reported. Rejects with an Error if nothing can be chosen. */
export async function withSalvagedStore<T>(
  options: SalvageOptions,
  use: (replay: Replay, basis: string) => T | Promise<T>,
): Promise<T> {
  const { member, wal: inside } = dataDirPaths(options.from);
  const walDir = options.walDir ?? inside;
  if (!existsSync(member)) throw new Error(`${options.from} is not a data directory: it has no ${member}`);
  if (existsSync(`${member}/lock`) && isLocked(`${member}/lock`))
    throw new Error(`a member is running on ${options.from}: stop it first`);
  rejectIfEtcdRuns(nodeDisk, walDir);
  const files: OpenFiles = [];
  try {
    const wal = new WalScan(walDir);
    const { newest, candidates } = basesIn(member, { wal, files, scratchDir: options.scratchDir });
    if (newest === undefined)
      throw new Error(`${options.from} has no store, and no WAL from its first entry`);
    const job = { ...options, walDir, wal, newest, use };
    const endIndex = Math.max(wal.lastIndex, newest.index ?? 0);
    for (const base of candidates()) {
      if (!base.isIntact || base.index === undefined || wal.reachFrom(base.index) < endIndex) continue;
      const done = await replayOn(base, job);
      if (done !== undefined) return done.result;
    }
    if (newest.rebuild?.hasHistory === false) recoverValues(newest.rebuild, wal);
    return must(await replayOn(newest, job), "the newest base is always used").result;
  } finally {
    for (const file of files) file.close();
  }
}

interface Job<T> extends SalvageOptions {
  readonly walDir: string;
  readonly wal: WalScan;
  readonly newest: Base;
  readonly use: (replay: Replay, basis: string) => T | Promise<T>;
}

/** Resolves with undefined if the replay ends before the last change of the newest base. */
function replayOn<T>(base: Base, job: Job<T>) {
  const { scratchDir, walDir, wal, newest, onLoss, use } = job;
  const { rebuild, source } = base;
  const complete = (backend: Backend) => {
    if (readDurableState(backend) === undefined)
      writeDurableState(backend, { index: base.index ?? 0, term: 0, confState: emptyConfState });
    if (rebuild?.isIntact === false) keepAuth(backend, rebuild.isAuthUnknown);
  };
  const load = (generation: string) => loadStore(generation, source, { complete });
  const withStore = job.withStore?.(source, complete) ?? withLoadedStore;
  return withStore({ directory: scratchDir, load, minTtlSeconds: 0 }, async (replay) => {
    const { store, backend } = replay;
    checkHistory(base, replay, walDir);
    await applyWal(replay, wal, { rebuild, onLoss });
    const lastRevision = store.currentRevision;
    const [last] = (base !== newest && newest.rebuild?.scan.records("key", ranks.current, "DESC")) || [];
    if (last !== undefined && mainOf(last.key) > lastRevision) return undefined;
    if (last !== undefined && mainOf(last.key) >= store.compactRevision) {
      if (!equalBytes(backend.get("key", last.key) ?? emptyBytes, last.value))
        throw twoHistories(newest, `has another revision ${mainOf(last.key)}`, walDir);
    }
    for (const loss of rebuild?.losses(replay) ?? []) {
      onLoss(loss);
      await replay.flushIfLarge();
    }
    for (const loss of walLosses(replay, wal, { index: base.index, lastRevision })) onLoss(loss);
    if (rebuild?.hasHistory === false) store.compact(lastRevision);
    await replay.complete();
    return { result: await use(replay, base.name) };
  });
}

/** Returns the base with the newest data, and all bases in the order in which they are trusted. */
function basesIn(
  member: string,
  { wal, files, scratchDir }: { wal: WalScan; files: OpenFiles; scratchDir: string },
) {
  const path = ownStorePath(member, wal);
  const file = path === undefined ? undefined : new StoreFile(path);
  if (file !== undefined) files.push(file);
  const [first, ...older] = (file?.states() ?? []).map((state, i) => (): Base => {
    const scan = new StoreScan(file as StoreFile, state, join(scratchDir, `records-${i}`));
    files.push(scan.database);
    const rebuild = new Rebuild(scan);
    const name = i === 0 ? `${path}` : `the previous transaction of ${path}`;
    return { name, index: rebuild.index, isIntact: rebuild.isIntact, source: rebuild, rebuild };
  });
  const own = first?.();
  const etcd = etcdBases(`${member}/snap`, files, own === undefined);
  // The members show an archive which cluster the new one descends from.
  const source: StoreSource = { records: (name) => (name === "members" && own?.source.records(name)) || [] };
  const empty: Base[] = wal.isFromStart ? [{ name: "the WAL", index: 0, isIntact: true, source }] : [];
  const hasOwn =
    own !== undefined && (Boolean(own.index) || !own.source.records("key")[Symbol.iterator]().next().done);
  const newest = hasOwn
    ? (etcd.find(({ index = 0 }) => index > (own.index ?? Infinity)) ?? own)
    : (etcd[0] ?? empty[0] ?? own);
  function* candidates(): Generator<Base> {
    // The WAL's checksums form a chain, so they also detect stale blocks. etcd may have applied entries differently.
    if (etcd.length === 0) yield* empty;
    if (newest !== undefined) yield newest;
    for (const open of older) yield open();
    if (etcd.length > 0) yield* [...etcd, ...empty];
  }
  return { newest, candidates };
}

/** Returns the data file of the live store. If CURRENT or FORMAT is damaged, there must be only one store. */
function ownStorePath(member: string, wal: WalScan): string | undefined {
  const live = unlessDamaged(() => findLiveStore(member, wal.snapshotIndex));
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

/** Returns etcd's store and the snapshots that it has received, the newest first. */
function etcdBases(snapDir: string, files: OpenFiles, isNeeded: boolean): Base[] {
  const paths = (existsSync(snapDir) ? readdirSync(snapDir) : [])
    .filter((name) => /^(db|[0-9a-f]{16}\.snap\.db)$/.test(name))
    .map((name) => join(snapDir, name));
  const bases = paths.flatMap((path) => {
    const store = unlessDamaged(() => readEtcdStore(path));
    if (store === undefined) return [];
    if (isNeeded) checkTakeover(store);
    const file = new StoredSnapshot(path);
    files.push(file);
    return [{ name: path, index: store.index, isIntact: true, source: new BoltReader(file) }];
  });
  return bases.sort((a, b) => b.index - a.index);
}

/** Throws if the base and the WAL are of different histories, by the rules of a member's start. */
function checkHistory(base: Base, { backend, index }: Replay, walDir: string): void {
  const reading = index === 0 ? undefined : unlessDamaged(() => readWal(nodeDisk, walDir));
  if (reading === undefined || index < reading.firstIndex || index > reading.lastIndex) return;
  const confState = reading.snapshots.at(-1)?.confState ?? emptyConfState;
  const snapshot = { index: reading.firstIndex - 1, term: 0, confState, data: emptyBytes };
  const summary = summaryOf(contentsOfBackend(backend));
  const lastChange = base.isIntact ? summary.lastChange : "unknown";
  const mismatch = findMismatch(
    { ...summary, lastChange, term: summary.term || undefined },
    { reading, snapshot },
  );
  if (mismatch !== undefined) throw twoHistories(base, mismatch, walDir);
}

function twoHistories({ name }: Base, mismatch: string, walDir: string): Error {
  return new Error(
    `${name} does not fit the WAL in ${walDir}: the store ${mismatch}. To keep the store's history, set --wal-dir to an ` +
      "empty directory. To keep the WAL's, use a copy of the data directory without the store",
  );
}
