// `etcdlike inspect` reports the contents of an etcdlike or etcd data directory, and any damage. It takes no lock,
// changes nothing, and reads each part separately, so that damage in one part does not hide the others.

import { checkDataDir, type DataPaths } from "../../datadir/check-data-dir.ts";
import { findEtcdStore, withBolt } from "../../datadir/etcd-store.ts";
import { checkStore, readStore } from "../../datadir/read-store.ts";
import { confStateFacts, factsOf, type StoreFacts } from "../../datadir/store-facts.ts";
import { contentsOfBackend, contentsOfBolt } from "../../datadir/store-summary.ts";
import { FatalError } from "../../lib/fatal.ts";
import { hexId } from "../../lib/ids.ts";
import { dataDirPaths } from "../../storage/data-dir.ts";
import { nodeDisk, readWhole } from "../../storage/disk.ts";
import { dataFileName } from "../../storage/lmdb/environment.ts";
import { readFormat } from "../../storage/lmdb/store-format.ts";
import { inspectWal, walExists } from "../../storage/wal/read.ts";
import { readSnapFile, snapName } from "../../storage/wal/snap-file.ts";

export interface Inspection {
  readonly dataDir: string;
  /** The program whose store is authoritative, which is the store with the higher applied index. */
  readonly kind: "etcdlike" | "etcd" | "none";
  readonly log: ReturnType<typeof logFacts> | null;
  readonly snapshot: ReturnType<typeof newestSnapshot>;
  readonly store: StoreFacts | null;
  /** etcd's old store, if it was kept after etcdlike took over the directory and is not the authoritative store. */
  readonly etcdStore: StoreFacts | null;
  /** The damaged parts; empty if everything is intact. */
  readonly problems: readonly Problem[];
  readonly warnings: readonly string[];
}

export interface Problem {
  /** "directory" means that each part is intact, but the parts are inconsistent with each other. */
  readonly part: "log" | "snapshot" | "store" | "etcd store" | "directory";
  readonly message: string;
  readonly file: string;
  readonly offset?: number;
  readonly index?: number;
}

/**
 * Reads all parts of a data directory. `walDir` is the WAL directory, if it is not inside the data directory. Throws an
 * Error if `dataDir` is not a data directory.
 */
export function inspectDataDir(dataDir: string, walDir?: string): Inspection {
  const { member, wal, snap } = dataDirPaths(dataDir);
  if (nodeDisk.stat(member)?.isDirectory !== true)
    throw new Error(`${dataDir} is not a data directory: it has no folder ${member}`);
  const problems: Problem[] = [];
  const attempt = <T>(part: Problem["part"], file: string, read: () => T | null): T | null => {
    try {
      return read();
    } catch (error) {
      problems.push(problemOf(part, file, error));
      return null;
    }
  };
  const walDirectory = walDir ?? wal;
  const survey = walExists(nodeDisk, walDirectory) ? inspectWal(nodeDisk, walDirectory) : undefined;
  if (survey?.damage !== undefined) problems.push(problemOf("log", walDirectory, survey.damage));
  const snapshot = attempt("snapshot", snap, () => newestSnapshot(snap, survey));
  const own = attempt("store", `${member}/CURRENT`, () => etcdlikeFacts(member));
  const warnings = (own && attempt("store", member, () => checkCurrentStore(member))) ?? [];
  const etcdPath = findEtcdStore(member);
  const etcd = etcdPath === undefined ? null : attempt("etcd store", etcdPath, () => etcdFacts(etcdPath));
  if (problems.length === 0) problems.push(...conflictsIn({ memberDir: member, walDir }, [own, etcd]));
  const usesEtcd = etcd !== null && (etcd.appliedIndex ?? 0) > (own?.appliedIndex ?? 0);
  const hasOwn = nodeDisk.stat(`${member}/CURRENT`) !== undefined;
  return {
    dataDir,
    kind: usesEtcd ? "etcd" : hasOwn ? "etcdlike" : etcdPath === undefined ? "none" : "etcd",
    log: survey === undefined ? null : logFacts(survey),
    snapshot,
    store: usesEtcd ? etcd : (own ?? etcd),
    etcdStore: usesEtcd || own === null ? null : etcd,
    problems,
    warnings,
  };
}

function etcdFacts(path: string): StoreFacts {
  return withBolt(path, (reader) => factsOf(contentsOfBolt(reader)));
}

/** Runs the consistency checks of a member's startup. `before` holds the etcdlike and etcd stores as just read. */
function conflictsIn(paths: DataPaths, before: readonly (StoreFacts | null)[]): Problem[] {
  try {
    checkDataDir(paths);
    return [];
  } catch (error) {
    // Data written by a newer release is not damaged.
    if (error instanceof FatalError && error.reason === "UNKNOWN_ENTRY") return [];
    // A running member changes the files between two reads, which can look like a conflict.
    const [own, etcd] = before;
    const etcdPath = findEtcdStore(paths.memberDir);
    const hasChanged =
      own?.appliedIndex !== etcdlikeFacts(paths.memberDir)?.appliedIndex ||
      (etcdPath !== undefined && etcd?.appliedIndex !== etcdFacts(etcdPath).appliedIndex);
    return hasChanged ? [] : [problemOf("directory", paths.memberDir, error)];
  }
}

function logFacts(survey: ReturnType<typeof inspectWal>) {
  const { metadata, hardState, firstIndex, lastIndex, lastTerm } = survey;
  const { term, vote, commit } = hardState;
  return {
    /** The member ID, in hexadecimal like the other IDs. */
    memberId: metadata === undefined ? null : hexId(metadata.nodeId),
    clusterId: metadata === undefined ? null : hexId(metadata.clusterId),
    term,
    vote: hexId(vote),
    commit,
    firstIndex,
    lastIndex,
    /** The term of the entry at `lastIndex`. It may be lower than `term`, which is the hard state's current term. */
    lastTerm: lastTerm ?? null,
  } as const;
}

/** Returns the newest valid snapshot in the WAL, which is the newest at or below the commit index. */
function newestSnapshot(dir: string, survey: ReturnType<typeof inspectWal> | undefined) {
  const record = survey?.snapshots.findLast(({ index }) => index <= survey.hardState.commit);
  if (record === undefined || record.index === 0) return null;
  const reading = readSnapFile(nodeDisk, dir, record);
  const file = `${dir}/${snapName(record)}`;
  if (!reading.ok) throw new FatalError("WAL_DAMAGED", reading.what, { file, index: record.index });
  const { index, term, confState } = reading.snapshot;
  return { index, term, confState: confStateFacts(confState) } as const;
}

/** Returns null if there is no etcdlike store. */
function etcdlikeFacts(member: string): StoreFacts | null {
  const dir = currentStore(member);
  return dir === null ? null : readStore(dir, (reader) => factsOf(contentsOfBackend(reader)));
}

/** Returns the checker's warnings, and throws for damage. */
function checkCurrentStore(member: string): readonly string[] | null {
  const dir = currentStore(member);
  if (dir === null) return null;
  try {
    readFormat(nodeDisk, dir);
  } catch (error) {
    if (error instanceof FatalError && error.reason === "UNKNOWN_ENTRY") return [error.message];
    throw error;
  }
  return checkStore(dir);
}

function currentStore(member: string): string | null {
  const current = readWhole(nodeDisk, `${member}/CURRENT`);
  if (current === undefined) return null;
  const name = /^(store-[1-9][0-9]{0,14})\n$/.exec(Buffer.from(current).toString("latin1"))?.[1];
  if (name === undefined)
    throw new Error(`it does not name a store: ${JSON.stringify(Buffer.from(current).toString())}`);
  const dir = `${member}/${name}`;
  const file = `${dir}/${dataFileName}`;
  if (nodeDisk.stat(file) === undefined)
    throw new FatalError("STORE_DAMAGED", "the file is missing", { file });
  return dir;
}

function problemOf(part: Problem["part"], file: string, error: unknown): Problem {
  const message = error instanceof Error ? error.message : String(error);
  const details = error instanceof FatalError ? error.details : {};
  return { part, message, file, ...details };
}
