// `etcdlike inspect` shows what a data directory of ours or of etcd holds, and what in it is damaged. It takes no lock,
// changes nothing, and reads each part separately, so that damage in one does not hide the others.

import { checkDataDir, type Place } from "../../datadir/check-data-dir.ts";
import { etcdStorePath, withBolt } from "../../datadir/etcd-store.ts";
import { staleStoreMessage } from "../../datadir/stale-store.ts";
import {
  type ConfStateFacts,
  confStateFacts,
  factsOf,
  readStoreAside,
  type StoreFacts,
} from "../../datadir/store-facts.ts";
import { contentsOfBolt } from "../../datadir/store-summary.ts";
import { FatalError } from "../../lib/fatal.ts";
import { hexId } from "../../lib/ids.ts";
import { dataDirPaths } from "../../storage/data-dir.ts";
import { nodeDisk, readWhole } from "../../storage/disk.ts";
import { dataFileName } from "../../storage/lmdb/environment.ts";
import { readDataFile } from "../../storage/lmdb/pages/data-file.ts";
import { faultOfFreeList } from "../../storage/lmdb/pages/free-list.ts";
import { surveyWal, walExists } from "../../storage/wal/read.ts";
import { readSnapFile, snapName } from "../../storage/wal/snap-file.ts";

export interface Inspection {
  readonly dataDir: string;
  /** The program whose store counts here, which is the one that has applied more. */
  readonly kind: "etcdlike" | "etcd" | "none";
  readonly log: LogFacts | null;
  readonly snapshot: SnapshotFacts | null;
  readonly store: StoreFacts | null;
  /** The store of a real etcd that was kept when its directory was taken over. Null when it is the one that counts. */
  readonly etcdStore: StoreFacts | null;
  /** The damaged parts; the list is empty when everything is whole. */
  readonly problems: readonly Problem[];
  readonly warnings: readonly string[];
}

export interface LogFacts {
  /** Ids are hexadecimal text. */
  readonly memberId: string | null;
  readonly clusterId: string | null;
  readonly term: number;
  readonly vote: string;
  readonly commit: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** The term of the entry at `lastIndex`. It may be lower than `term`, which is that of the last vote or leader. */
  readonly lastTerm: number | null;
}

export interface SnapshotFacts {
  readonly index: number;
  readonly term: number;
  readonly confState: ConfStateFacts;
}

export interface Problem {
  /** "directory" means that the parts are whole but do not belong together. */
  readonly part: "log" | "snapshot" | "store" | "etcd store" | "directory";
  readonly message: string;
  readonly file: string;
  readonly offset?: number;
  readonly index?: number;
}

/**
 * Reads all parts of a data directory. `walDir` is the folder of the log, when it is not inside. Throws an Error when
 * there is no data directory.
 */
export async function inspectDataDir(dataDir: string, walDir?: string): Promise<Inspection> {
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
  const survey = walExists(nodeDisk, walDirectory) ? surveyWal(nodeDisk, walDirectory) : undefined;
  if (survey?.damage !== undefined) problems.push(problemOf("log", walDirectory, survey.damage));
  const snapshot = attempt("snapshot", snap, () => newestSnapshot(snap, survey));
  const own = attempt("store", `${member}/CURRENT`, () => ownStore(member));
  const etcdPath = etcdStorePath(member);
  const theirs =
    nodeDisk.stat(etcdPath) === undefined ? null : attempt("etcd store", etcdPath, () => etcdFacts(etcdPath));
  if (problems.length === 0)
    problems.push(...(await conflictsIn({ memberDir: member, walDir }, [own, theirs])));
  const isTheirs = theirs !== null && (theirs.appliedIndex ?? 0) > (own?.appliedIndex ?? 0);
  const hasOwn = nodeDisk.stat(`${member}/CURRENT`) !== undefined;
  return {
    dataDir,
    kind: isTheirs ? "etcd" : hasOwn ? "etcdlike" : nodeDisk.stat(etcdPath) === undefined ? "none" : "etcd",
    log: survey === undefined ? null : logFacts(survey),
    snapshot,
    store: isTheirs ? theirs : (own ?? theirs),
    etcdStore: isTheirs || own === null ? null : theirs,
    problems,
    warnings: isTheirs || own === null || theirs === null ? [] : [staleStoreMessage],
  };
}

function etcdFacts(path: string): StoreFacts {
  return withBolt(nodeDisk, path, (reader) => factsOf(contentsOfBolt(reader)));
}

/** Judges the parts together, as a start does. `before` has our store and etcd's, as they were read a moment ago. */
async function conflictsIn(place: Place, before: readonly (StoreFacts | null)[]): Promise<Problem[]> {
  try {
    await checkDataDir(place, async (_memberDir, folder) => readStoreAside(folder).summary);
    return [];
  } catch (error) {
    // The data of a newer version are not damaged.
    if (error instanceof FatalError && error.reason === "UNKNOWN_ENTRY") return [];
    // A running member changes the files between two reads, so that they seem to conflict.
    const [own, theirs] = before;
    const hasMoved =
      own?.appliedIndex !== ownStore(place.memberDir)?.appliedIndex ||
      (theirs != null && theirs.appliedIndex !== etcdFacts(etcdStorePath(place.memberDir)).appliedIndex);
    return hasMoved ? [] : [problemOf("directory", place.memberDir, error)];
  }
}

function logFacts(survey: ReturnType<typeof surveyWal>): LogFacts {
  const { metadata, hardState, firstIndex, lastIndex, lastTerm } = survey;
  const { term, vote, commit } = hardState;
  return {
    memberId: metadata === undefined ? null : hexId(metadata.nodeId),
    clusterId: metadata === undefined ? null : hexId(metadata.clusterId),
    term,
    vote: hexId(vote),
    commit,
    firstIndex,
    lastIndex,
    lastTerm: lastTerm ?? null,
  };
}

/** Returns the newest snapshot that the log counts as valid, which is one up to the commit index. */
function newestSnapshot(
  folder: string,
  survey: ReturnType<typeof surveyWal> | undefined,
): SnapshotFacts | null {
  const record = survey?.snapshots.findLast(({ index }) => index <= survey.hardState.commit);
  if (record === undefined || record.index === 0) return null;
  const reading = readSnapFile(nodeDisk, folder, record);
  const file = `${folder}/${snapName(record)}`;
  if (!reading.ok) throw new FatalError("WAL_DAMAGED", reading.what, { file, index: record.index });
  const { index, term, confState } = reading.snapshot;
  return { index, term, confState: confStateFacts(confState) };
}

/** Returns null when there is no store of ours. */
function ownStore(member: string): StoreFacts | null {
  const current = readWhole(nodeDisk, `${member}/CURRENT`);
  if (current === undefined) return null;
  const name = /^(store-[1-9][0-9]{0,14})\n$/.exec(Buffer.from(current).toString("latin1"))?.[1];
  if (name === undefined)
    throw new Error(`it does not name a store: ${JSON.stringify(Buffer.from(current).toString())}`);
  const folder = `${member}/${name}`;
  const file = `${folder}/${dataFileName}`;
  if (nodeDisk.stat(file) === undefined)
    throw new FatalError("STORE_DAMAGED", "the file is missing", { file });
  const dataFile = readDataFile(nodeDisk, file);
  const fault = dataFile.isShort ? faultOfFreeList(nodeDisk, file, dataFile) : undefined;
  if (fault !== undefined) {
    throw new FatalError("STORE_DAMAGED", `the file ends before its last page: ${fault}`, {
      file,
      offset: dataFile.fileBytes,
    });
  }
  try {
    return readStoreAside(folder).facts;
  } catch (error) {
    throw new FatalError("STORE_DAMAGED", (error as Error).message, { file }, error);
  }
}

function problemOf(part: Problem["part"], file: string, error: unknown): Problem {
  const message = error instanceof Error ? error.message : String(error);
  const details = error instanceof FatalError ? error.details : {};
  return { part, message, file, ...details };
}
