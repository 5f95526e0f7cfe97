// Finds the files of a salvage's source. A data directory can have etcdlike's store, etcd's store, snapshots that etcd
// has received, and a WAL. A single file is a copy of either store, or a snapshot.

import { existsSync, readdirSync, statSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { findEtcdStore } from "../../datadir/etcd-store.ts";
import { dataDirPaths } from "../../storage/data-dir.ts";
import { nodeDisk } from "../../storage/disk.ts";
import { isLocked, rejectIfEtcdRuns } from "../../storage/etcd-lock.ts";
import { dbPath, formatOfDb } from "../../storage/lmdb/db-link.ts";
import { dataFileName } from "../../storage/lmdb/environment.ts";
import { findLiveStore } from "../../storage/lmdb/store-dir.ts";
import { readFormat } from "../../storage/lmdb/store-format.ts";
import type { SnapId } from "../../storage/wal/snap-file.ts";
import { openBoltStore, rejectOtherFormat } from "./bolt/store.ts";
import { unlessDamaged } from "./damage.ts";
import { openLmdbStore } from "./lmdb/store.ts";
import type { Store } from "./state.ts";
import { WalScan } from "./wal/scan.ts";
import { WalWrites } from "./wal/writes.ts";

export interface SourceOptions {
  /** A data directory, or a single file. */
  readonly from: string;
  /** The WAL directory, if it is not inside. */
  readonly walDir?: string | undefined;
  /** An empty directory. The caller removes it. */
  readonly scratchDir: string;
}

/** Returns the data directory if the path names member/snap/db inside one that has a WAL, and otherwise the path. */
export function sourcePathOf(path: string): string {
  const dataDir = dirname(dirname(dirname(resolve(path))));
  const { member, wal } = dataDirPaths(dataDir);
  return resolve(path) === dbPath(member) && existsSync(wal) ? dataDir : path;
}

export class Source {
  readonly wal: WalScan;
  readonly writes: WalWrites;
  /** etcdlike's comes first. */
  readonly stores: Store[] = [];
  /** Undefined for a single file. */
  readonly snapDir: string | undefined;

  /** Throws an Error if the source is in use or is no store, or if several stores could be etcdlike's live one. */
  constructor({ from, walDir, scratchDir }: SourceOptions) {
    const isFile = statSync(from, { throwIfNoEntry: false })?.isFile() === true;
    const { member, wal } = dataDirPaths(from);
    if (!isFile) checkDataDir(from, member);
    else if (!isLmdb(from)) rejectOtherFormat(from);
    const walPath = walDir ?? (isFile ? undefined : wal);
    if (walPath !== undefined) rejectIfEtcdRuns(nodeDisk, walPath);
    this.wal = new WalScan(walPath);
    this.writes = new WalWrites(this.wal, scratchDir);
    this.snapDir = isFile ? undefined : join(member, "snap");
    const context = { wal: this.wal, writes: this.writes, scratchDir };
    try {
      const { lmdb, bolts } = isFile ? storesOfFile(from) : this.#storesIn(member);
      if (lmdb !== undefined) this.stores.push(openLmdbStore(lmdb, scratchDir));
      for (const path of bolts) this.stores.push(openBoltStore(path, context));
    } catch (error) {
      this.close();
      throw error;
    }
  }

  /** The terms and indexes in the names of the `.snap` files, the newest first. */
  get snapFiles(): SnapId[] {
    return this.#pathsInSnapDir(/^[0-9a-f]{16}-[0-9a-f]{16}\.snap$/).map((path) => {
      const [term = 0, index = 0] = basename(path)
        .split("-")
        .map((hex) => Number.parseInt(hex, 16));
      return { term, index };
    });
  }

  close(): void {
    for (const store of this.stores) store.close();
    this.writes.close();
  }

  #storesIn(member: string): StorePaths {
    const db = dbPath(member);
    const lmdb = lmdbStorePath(member, this.wal) ?? (isLmdb(db) ? db : undefined);
    // Where etcdlike has no store, even an empty file is what is left of etcd's.
    const etcd = findEtcdStore(member) ?? (lmdb === undefined && existsSync(db) ? db : undefined);
    const received = this.#pathsInSnapDir(/^[0-9a-f]{16}\.snap\.db$/);
    return { lmdb, bolts: etcd === undefined ? received : [etcd, ...received] };
  }

  /** Returns the paths in descending order. */
  #pathsInSnapDir(pattern: RegExp): string[] {
    const { snapDir } = this;
    if (snapDir === undefined || !existsSync(snapDir)) return [];
    const names = readdirSync(snapDir).filter((name) => pattern.test(name));
    return names
      .sort()
      .reverse()
      .map((name) => join(snapDir, name));
  }
}

interface StorePaths {
  readonly lmdb: string | undefined;
  readonly bolts: readonly string[];
}

function storesOfFile(path: string): StorePaths {
  return isLmdb(path) ? { lmdb: path, bolts: [] } : { lmdb: undefined, bolts: [path] };
}

function isLmdb(path: string): boolean {
  return formatOfDb(nodeDisk, path) === "lmdb";
}

function checkDataDir(from: string, member: string): void {
  if (!existsSync(member)) {
    const expected = "expected the directory that contains member, or a db or snapshot file";
    throw new Error(`${from} is not a data directory: it has no ${member}; ${expected}`);
  }
  if (existsSync(`${member}/lock`) && isLocked(`${member}/lock`))
    throw new Error(`a member is running on ${from}: stop it first`);
}

/** Returns the data file of the live store. If CURRENT or FORMAT is damaged, there must be only one store. */
function lmdbStorePath(member: string, wal: WalScan): string | undefined {
  const live = unlessDamaged(() => findLiveStore(member, wal.snapshot?.index ?? 0));
  const names = readdirSync(member).filter((name) => /^store-\d+$/.test(name));
  const possible = live === undefined ? names.map((name) => join(member, name)) : [live];
  const [dir, second] = possible.filter((one) => existsSync(join(one, dataFileName)));
  if (second !== undefined)
    throw new Error(
      `${member}/CURRENT names none of ${names.join(", ")}: in a copy of it, keep only one of them`,
    );
  if (dir === undefined) return undefined;
  // This throws if the format is too new.
  unlessDamaged(() => readFormat(nodeDisk, dir));
  return join(dir, dataFileName);
}
