// Validates a data directory using all of its files: the WAL, the `.snap` files, `snap/db`, CURRENT and our
// stores. It either selects the store that the member starts from, or fails with an error that names the conflicting
// files (member/next-step.ts adds the last resort). It runs before anything is repaired or removed. test/e2e/datadir has
// the table of combinations.
//
// etcd's store and ours derive from the same Raft log, so the store with the higher applied index is used, whichever
// program ran last. No acknowledged write is lost: entries that the store lacks are in the WAL.

import { FatalError } from "../lib/fatal.ts";
import { hexId } from "../lib/ids.ts";
import { nodeDisk } from "../storage/disk.ts";
import { rejectIfDiverged } from "../storage/diverged-mark.ts";
import { dbPath, formatOfDb } from "../storage/lmdb/db-link.ts";
import { dataFileName } from "../storage/lmdb/environment.ts";
import { readStoreFile } from "../storage/lmdb/pages/file-reader.ts";
import { findLiveStore } from "../storage/lmdb/store-dir.ts";
import { baseSnapshot, type LogOptions, snapDirectory, walDirectory } from "../storage/wal/open-log.ts";
import { readWal, walExists } from "../storage/wal/read.ts";
import { hex16 } from "../storage/wal/segments.ts";
import { readSnapFile, snapName } from "../storage/wal/snap-file.ts";
import { checkTakeover, type EtcdStore, etcdStoreError, findEtcdStore, readEtcdStore } from "./etcd-store.ts";
import { summaryOfStore } from "./read-store.ts";
import { findMismatch, hasWholeHistory, idsOf, type LoadedWal } from "./store-match.ts";
import { contentsOfBackend, isEmptyStore, type StoreSummary, summaryOf } from "./store-summary.ts";

export type DataPaths = Pick<LogOptions, "memberDir" | "walDir">;

export interface CheckedDataDir extends LoadedWal {
  /** The live generation (`store-N` directory) of etcdlike's LMDB store, if there is one. */
  readonly own: StoreAtPath | undefined;
  /** etcd's store. A FatalError if the file is unreadable but not needed; undefined if it does not exist. */
  readonly etcdStore: EtcdStore | FatalError | undefined;
  /** A real etcd's store, if its applied index is higher than our store's. */
  readonly takeover: EtcdStore | undefined;
}

export type StoreAtPath = StoreSummary & { readonly path: string };

const mismatchAdvice = "Put back the files that belong together, if you have them";

/**
 * Returns undefined for the directory of a member that has never started. Throws a FatalError: DATA_LOST for data
 * without a WAL, UNKNOWN_ENTRY for data of a newer version, and WAL_DAMAGED or STORE_DAMAGED for the other conflicts.
 */
export function checkDataDir(paths: DataPaths): CheckedDataDir | undefined {
  const { memberDir } = paths;
  rejectIfDiverged(memberDir);
  const etcdPath = findEtcdStore(memberDir);
  const etcdStore = etcdPath === undefined ? undefined : etcdStoreAt(etcdPath);
  if (!walExists(nodeDisk, walDirectory(paths))) {
    checkNoData(paths, etcdStore);
    return undefined;
  }
  if (isReadable(etcdStore)) checkTakeover(etcdStore);
  const log = withAdvice(() => readLog(paths));
  const own = withAdvice(() => liveStoreIn(memberDir, log.snapshot.index, etcdStore));
  const ownIndex = own?.index ?? 0;
  const etcd = withAdvice(() => receivedStore(memberDir, log, [own, etcdStore])) ?? etcdStore;
  if (etcd instanceof FatalError && ownIndex === 0) throwWithAdvice(etcd);
  const usesEtcd = isReadable(etcd) && (etcd.index > ownIndex || (ownIndex === 0 && !isEmptyStore(etcd)));
  const orphan = own === undefined ? orphanedStoreIn(memberDir) : undefined;
  if (orphan !== undefined) checkMatch(paths, log, orphan, isReadable(etcd) ? etcd : undefined);
  const takeover = usesEtcd ? etcd : undefined;
  const selected = takeover ?? own;
  if (selected === undefined || isEmptyStore(selected)) checkReplayable(paths, log, orphan);
  else checkMatch(paths, log, selected, usesEtcd ? own : isReadable(etcd) ? etcd : undefined);
  return { ...log, own, etcdStore, takeover };
}

/** A copy of etcd's store onto snap/db writes through the link. The directory then has only etcd's store. */
function liveStoreIn(
  memberDir: string,
  snapshotIndex: number,
  etcdStore?: EtcdStore | FatalError,
): StoreAtPath | undefined {
  const path = findLiveStore(memberDir, snapshotIndex);
  if (path === undefined) return undefined;
  const hasEtcdData = isReadable(etcdStore) && !isEmptyStore(etcdStore);
  if (hasEtcdData && formatOfDb(nodeDisk, `${path}/${dataFileName}`) === "bbolt") return undefined;
  return { ...summaryOfStore(path), path };
}

/**
 * Returns the LMDB store in snap/db, for a directory that has no other. A backup of only `snap` and `wal` is like this.
 * The member does not start on that file, but replaces it, so the file must have nothing that the WAL lacks.
 */
function orphanedStoreIn(memberDir: string): StoreAtPath | undefined {
  const path = dbPath(memberDir);
  try {
    if (formatOfDb(nodeDisk, path) !== "lmdb") return undefined;
    const summary = readStoreFile(nodeDisk, path, (reader) => summaryOf(contentsOfBackend(reader)));
    return isEmptyStore(summary) ? undefined : { ...summary, path };
  } catch {
    // This is the link to a damaged store, which was removed so that the member replays its WAL.
    return undefined;
  }
}

function isReadable<T>(store: T | FatalError | undefined): store is T {
  return store !== undefined && !(store instanceof FatalError);
}

/** Reads etcd's bbolt store. etcd creates the file before it writes to it, so an empty file is treated as missing. */
function etcdStoreAt(path: string): EtcdStore | FatalError | undefined {
  if ((nodeDisk.stat(path)?.bytes ?? 0) === 0) return undefined;
  try {
    return readEtcdStore(path);
  } catch (error) {
    return etcdStoreError(path, error);
  }
}

/** Without a WAL the member would start as a new, empty member. That is safe only if the other files hold no data. */
function checkNoData(paths: DataPaths, etcdStore: EtcdStore | FatalError | undefined): void {
  const { memberDir } = paths;
  const snapDir = snapDirectory(memberDir);
  const ownFiles = pathsIn(memberDir, /^(CURRENT|store-\d+)$/);
  let own: StoreAtPath | undefined;
  try {
    own = liveStoreIn(memberDir, 0);
  } catch (error) {
    if (!(error instanceof FatalError)) throw error;
  }
  const hasOwn = ownFiles.length > 0 && (own === undefined || !isEmptyStore(own));
  const hasEtcd = etcdStore !== undefined && !(isReadable(etcdStore) && isEmptyStore(etcdStore));
  const files = [
    ...(hasOwn ? ownFiles : []),
    ...(hasEtcd ? [findEtcdStore(memberDir)] : []),
    ...(ownFiles.length === 0 && formatOfDb(nodeDisk, dbPath(memberDir)) === "lmdb"
      ? [dbPath(memberDir)]
      : []),
    ...pathsIn(snapDir, /\.snap(\.db)?$/).slice(-1),
  ];
  if (files.length === 0) return;
  const directory = walDirectory(paths);
  const inside = walDirectory({ memberDir });
  const search = walExists(nodeDisk, inside)
    ? `There is one in ${inside}: start without --wal-dir, or move it`
    : "If the WAL is on another disk, mount it and check --wal-dir";
  throw new FatalError(
    "DATA_LOST",
    `there is no write-ahead log in ${directory}, but the data directory has ${files.join(", ")}. ${search}`,
    { file: directory },
  );
}

function pathsIn(directory: string, pattern: RegExp): readonly string[] {
  if (nodeDisk.stat(directory) === undefined) return [];
  const names = nodeDisk.readdir(directory).filter((name) => pattern.test(name));
  return names.map((name) => `${directory}/${name}`);
}

/** Reads the WAL, and throws if a `.snap` file contradicts it. */
function readLog(paths: DataPaths): LoadedWal {
  const directory = walDirectory(paths);
  const snapDir = snapDirectory(paths.memberDir);
  const reading = readWal(nodeDisk, directory);
  const snapshot = baseSnapshot(nodeDisk, paths.memberDir, reading);
  const conflict = (file: string, what: string): FatalError =>
    new FatalError("WAL_DAMAGED", `${file} does not fit the WAL in ${directory}: ${what}`, { file });

  const recorded = reading.snapshots.findLast(({ index }) => index === snapshot.index)?.confState;
  const [inFile, inWal] = [snapshot.confState, recorded ?? snapshot.confState].map((state) =>
    idsOf(state).map(hexId).sort().join(", "),
  );
  if (inFile !== inWal) {
    throw conflict(
      `${snapDir}/${snapName(snapshot)}`,
      `its members are ${inFile}, those in the WAL ${inWal}`,
    );
  }
  // A crash can leave a received snapshot's file without its WAL record. But a single-member cluster never receives
  // snapshots, so there such a file means that the end of the WAL is lost, and no other member would notice.
  for (const file of pathsIn(snapDir, /^[0-9a-f]{16}-[0-9a-f]{16}\.snap$/)) {
    const [term = 0, index = 0] = file.slice(-38, -5).split("-").map(parseHex);
    if (index <= reading.lastIndex) continue;
    const snap = readSnapFile(nodeDisk, snapDir, { term, index });
    if (!snap.ok || idsOf(snap.snapshot.confState).join() !== String(reading.metadata.nodeId)) continue;
    throw conflict(
      file,
      `it is a snapshot at index ${index}, but the WAL ends at index ${reading.lastIndex}, so the WAL is older or from another history`,
    );
  }
  return { reading, snapshot };
}

function parseHex(text: string): number {
  return Number.parseInt(text, 16);
}

/**
 * Returns a store that etcd received in a snapshot but had not renamed to `snap/db` when it was stopped. In this case
 * the WAL begins after the snapshot, and the received store is still named `INDEX.snap.db`.
 */
function receivedStore(
  memberDir: string,
  { snapshot }: LoadedWal,
  others: readonly (StoreSummary | FatalError | undefined)[],
): EtcdStore | undefined {
  if (others.some((store) => isReadable(store) && store.index >= snapshot.index)) return undefined;
  const received = etcdStoreAt(`${snapDirectory(memberDir)}/${hex16(snapshot.index)}.snap.db`);
  if (received instanceof FatalError) throw received;
  if (received !== undefined) checkTakeover(received);
  return received;
}

/** Throws unless the state can be rebuilt without a store, by applying the WAL from its first entry. */
function checkReplayable(paths: DataPaths, log: LoadedWal, orphan: StoreAtPath | undefined): void {
  const { memberDir } = paths;
  const { index } = log.snapshot;
  if (index === 0 && hasWholeHistory(log)) return;
  const why =
    index > 0
      ? `starts from the snapshot ${snapDirectory(memberDir)}/${snapName(log.snapshot)}`
      : "was created by a restore and does not hold the restored keys";
  const what =
    orphan === undefined
      ? `neither ${memberDir}/CURRENT nor ${dbPath(memberDir)} leads to any data`
      : `there is only the copy ${orphan.path}, which "etcdlike snapshot restore --skip-hash-check" reads`;
  throw new FatalError(
    "STORE_DAMAGED",
    `the store is missing or empty (${what}), but the WAL in ${walDirectory(paths)} ${why}. ${mismatchAdvice}`,
    { file: `${memberDir}/CURRENT`, index },
  );
}

/** Throws unless `store` matches the WAL. The error suggests `other`, the older store, if that store matches. */
function checkMatch(
  paths: DataPaths,
  log: LoadedWal,
  store: StoreAtPath,
  other: StoreAtPath | undefined,
): void {
  const mismatch = findMismatch(store, log);
  if (mismatch === undefined) return;
  const isOtherUsable = other !== undefined && !isEmptyStore(other) && findMismatch(other, log) === undefined;
  const current = /store-\d+$/.test(store.path) ? ` and ${paths.memberDir}/CURRENT` : "";
  const advice = isOtherUsable
    ? `${other.path} does fit: to continue from it, move ${store.path}${current} out of the data directory`
    : mismatchAdvice;
  throw new FatalError(
    "STORE_DAMAGED",
    `${store.path} does not fit the WAL in ${walDirectory(paths)}: the store ${mismatch}. ${advice}`,
    { file: store.path, index: store.index },
  );
}

function withAdvice<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    return throwWithAdvice(error);
  }
}

/** Appends the remedy to a file reader's error, which only says what is wrong with the file. */
function throwWithAdvice(error: unknown): never {
  if (!(error instanceof FatalError) || !error.reason.endsWith("_DAMAGED")) throw error;
  const advice = "Put back the original file if it was moved or replaced";
  throw new FatalError(error.reason, `${error.message}. ${advice}`, error.details, error.cause);
}
