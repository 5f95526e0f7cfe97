// Opens a member's stored Raft log, which consists of the WAL in `wal/` and the `.snap` files in `snap/`. It finds the
// newest snapshot that is valid in both, and the entries after it.

import type { LogContents, LogSnapshot } from "../../core/replica/log-store.ts";
import { assert, must } from "../../lib/assert.ts";
import { emptyBytes } from "../../lib/bytes.ts";
import { FatalError } from "../../lib/fatal.ts";
import { fitToMemory, mebibyte } from "../../lib/memory-limit.ts";
import type { HardState } from "../../wire/raft.ts";
import type { WalMetadata } from "../../wire/raft-codec.ts";
import { type Disk, ensureDir, fatalOfDisk } from "../disk.ts";
import type { DiskSteps } from "../disk-steps.ts";
import { type ParsedWal, readWal, walExists } from "./read.ts";
import { repairWal } from "./repair.ts";
import {
  purgeSnapFiles,
  readSnapFile,
  removeTemporarySnapFiles,
  type SnapTimes,
  snapName,
  writeSnapFile,
} from "./snap-file.ts";
import { createWal, type Wal, type WalOptions, type WalPosition } from "./wal.ts";

export interface LogOptions {
  readonly disk: Disk;
  /** The `member` directory, which contains `wal` and `snap`. */
  readonly memberDir: string;
  /** The WAL directory, if it is not `member/wal`; set by etcd's flag `--wal-dir`. */
  readonly walDir?: string | undefined;
  readonly segmentBytes?: number;
}

export interface OpenedLog {
  readonly contents: LogContents;
  readonly position: WalPosition;
  /** Describes the torn tail that was removed after the last durable record, for logging; undefined if there was none. */
  readonly repaired: { readonly file: string; readonly offset: number; readonly what: string } | undefined;
}

const noSnapshot: LogSnapshot = {
  index: 0,
  term: 0,
  confState: { voters: [], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false },
  data: emptyBytes,
};

export function logExists(options: LogOptions): boolean {
  return walExists(options.disk, walDirectory(options));
}

/** Creates the WAL of a new member. Throws FatalError. */
export function createLog(options: LogOptions, metadata: WalMetadata): OpenedLog {
  ensureSnapDirectory(options);
  const position = createWal(walOptions(options), metadata);
  const { clusterId, nodeId } = metadata;
  const contents = { clusterId, nodeId, hardState: position.hardState, snapshot: noSnapshot, entries: [] };
  return { contents, position, repaired: undefined };
}

/**
 * Reads and checks the WAL, and prepares it for writing. Throws FatalError, in which case nothing has changed.
 * `appliedIndex` is an entry that the store is known to hold: entry data up to it may be omitted, see
 * `LogContents.omittedIndex`. A caller that has already read the WAL passes its `reading`.
 */
export function openLog(
  options: LogOptions,
  appliedIndex = 0,
  reading = readWal(options.disk, walDirectory(options)),
): OpenedLog {
  const { disk, memberDir } = options;
  const directory = walDirectory(options);
  const contents = contentsOf(disk, memberDir, reading, appliedIndex);
  ensureSnapDirectory(options);
  removeTemporarySnapFiles(disk, snapDirectory(memberDir));
  const position = repairWal(disk, directory, reading);
  const { torn, offset, file } = reading.end;
  return {
    contents,
    position,
    repaired: torn === undefined ? undefined : { file, offset, what: torn },
  };
}

function ensureSnapDirectory({ disk, memberDir }: LogOptions): void {
  const directory = snapDirectory(memberDir);
  try {
    ensureDir(disk, directory);
  } catch (error) {
    throw fatalOfDisk(error, directory);
  }
}

/** Returns the content of a WAL without changing anything. Throws FatalError. */
export function contentsOf(disk: Disk, memberDir: string, reading: ParsedWal, appliedIndex = 0): LogContents {
  const { hardState, metadata, lastIndex } = reading;
  const snapshot = baseSnapshot(disk, memberDir, reading);
  return {
    clusterId: metadata.clusterId,
    nodeId: metadata.nodeId,
    hardState,
    snapshot,
    ...entriesOf(reading, snapshot.index + 1, Math.min(appliedIndex, lastIndex)),
  };
}

/** Returns the snapshot that the WAL starts from, and checks that no committed entry is missing. Throws FatalError. */
export function baseSnapshot(disk: Disk, memberDir: string, reading: ParsedWal): LogSnapshot {
  const { hardState, lastIndex } = reading;
  const snapshot = newestSnapshot(disk, memberDir, reading);
  if (hardState.commit > Math.max(lastIndex, snapshot.index)) {
    throw new FatalError(
      "WAL_DAMAGED",
      `${reading.end.file}: the log ends at index ${lastIndex}, below the committed index ${hardState.commit}`,
      { file: reading.end.file, offset: reading.end.offset, index: lastIndex },
    );
  }
  return snapshot;
}

/** The most applied entry data to load at startup. etcd snapshots by entry count, so its WAL may hold gigabytes of it. */
const appliedBytesMax = fitToMemory(64 * mebibyte);

function entriesOf(
  reading: ParsedWal,
  firstIndex: number,
  appliedIndex: number,
): Pick<LogContents, "entries" | "omittedIndex"> {
  const appliedBytes = reading.bytesFrom(firstIndex) - reading.bytesFrom(appliedIndex + 1);
  if (appliedBytes <= appliedBytesMax) return { entries: reading.entriesFrom(firstIndex) };
  const omitted: LogContents["entries"] = [];
  for (let index = firstIndex; index <= appliedIndex; index++) {
    const term = must(reading.termOf(index), "an entry of the log has no term");
    omitted.push({ type: "EntryNormal", term, index, data: emptyBytes });
  }
  return { entries: omitted.concat(reading.entriesFrom(appliedIndex + 1)), omittedIndex: appliedIndex };
}

/**
 * Returns the newest snapshot that has a record at or below the commit index and a valid file. An older one is used
 * when the WAL still has every entry after it.
 */
function newestSnapshot(disk: Disk, memberDir: string, reading: ParsedWal): LogSnapshot {
  const { firstIndex, lastIndex, hardState } = reading;
  const directory = snapDirectory(memberDir);
  let problem: FatalError | undefined;
  for (const record of reading.snapshots.toReversed()) {
    if (record.index > hardState.commit || record.index + 1 < firstIndex) continue;
    if (record.index === 0) return noSnapshot;
    if (record.index > lastIndex) continue;
    const snap = readSnapFile(disk, directory, record);
    if (snap.ok) return snap.snapshot;
    const file = `${directory}/${snapName(record)}`;
    problem ??= new FatalError("WAL_DAMAGED", `${file}: ${snap.what}`, { file, index: record.index });
  }
  // A WAL that begins at index 1 needs no snapshot, even if the segment with its first snapshot record was purged.
  if (firstIndex === 1) return noSnapshot;
  const file = reading.end.file;
  const message = `${file}: the log starts at index ${firstIndex}, and there is no snapshot of the entries before it`;
  throw problem ?? new FatalError("WAL_DAMAGED", message, { file, index: firstIndex });
}

/**
 * Makes a snapshot durable, in the only order that is safe at every crash: first the file, then the record with the
 * newest HardState, then the removal of older segments. Everything that was appended before is durable afterwards, too.
 */
export function* saveSnapshot(
  wal: Wal,
  { memberDir }: LogOptions,
  snapshot: LogSnapshot,
  releaseIndex: number,
): DiskSteps<SnapTimes> {
  const { index, term, confState } = snapshot;
  assert(wal.hardState.commit >= index, "a snapshot contains entries that are not committed", {
    index,
    commit: wal.hardState.commit,
  });
  const times = yield* writeSnapFile(snapDirectory(memberDir), snapshot);
  yield "raftBeforeWALSaveSnaphot";
  wal.appendSnapshot({ index, term, confState });
  wal.appendHardState(wal.hardState);
  yield* wal.write();
  yield* wal.release(Math.min(releaseIndex, index));
  yield* purgeSnapFiles(snapDirectory(memberDir));
  return times;
}

/**
 * Durably saves a snapshot that was received from a leader and replaces the whole log. The HardState that commits it
 * must follow its record, because the record is valid only from then on.
 */
export function* installSnapshot(
  wal: Wal,
  { memberDir }: LogOptions,
  snapshot: LogSnapshot,
  hardState: HardState,
): DiskSteps<SnapTimes> {
  const { index, term, confState } = snapshot;
  assert(hardState.commit >= index, "a snapshot was installed that is not committed", { index });
  yield "raftBeforeSaveSnap";
  const times = yield* writeSnapFile(snapDirectory(memberDir), snapshot);
  yield "raftBeforeWALSaveSnaphot";
  wal.appendSnapshot({ index, term, confState });
  wal.appendHardState(hardState);
  yield* wal.write();
  yield "raftAfterSaveSnap";
  yield* wal.release(index);
  yield "raftAfterWALRelease";
  yield* purgeSnapFiles(snapDirectory(memberDir));
  return times;
}

export function walOptions(options: LogOptions): WalOptions {
  const { disk, segmentBytes } = options;
  const directory = walDirectory(options);
  return segmentBytes === undefined ? { disk, directory } : { disk, directory, segmentBytes };
}

export function walDirectory({ memberDir, walDir }: Pick<LogOptions, "memberDir" | "walDir">): string {
  return walDir ?? `${memberDir}/wal`;
}

export function snapDirectory(memberDir: string): string {
  return `${memberDir}/snap`;
}
