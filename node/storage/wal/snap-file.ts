// Reads and writes `.snap` files. Their names are `member/snap/%016x-%016x.snap`, with term and index. A file holds a
// CRC-32C and a raftpb.Snapshot, whose data is the v2 membership document, so the files stay small. It is written
// before the snapshot record in the WAL, and is valid only together with that record.

import type { LogSnapshot } from "../../core/replica/log-store.ts";
import { updateCrc32c } from "../../lib/crc32c.ts";
import { WireError } from "../../wire/error.ts";
import { raftCodecs } from "../../wire/raft-codec.ts";
import { type Disk, fatalOfDisk, readWhole } from "../disk.ts";
import { call, type DiskSteps } from "../disk-steps.ts";
import { hex16 } from "./segments.ts";

/** The number of `.snap` files to keep, the same as in etcd. */
const keptSnapFiles = 5;

const pattern = /^[0-9a-f]{16}-[0-9a-f]{16}\.snap$/;

export interface SnapId {
  readonly term: number;
  readonly index: number;
}

export function snapName({ term, index }: SnapId): string {
  return `${hex16(term)}-${hex16(index)}.snap`;
}

export type SnapReadResult =
  { readonly ok: true; readonly snapshot: LogSnapshot } | { readonly ok: false; readonly what: string };

/** How long it took to write a `.snap` file, for the metrics. */
export interface SnapTimes {
  readonly marshallingSeconds: number;
  /** The time for writing and syncing. */
  readonly syncSeconds: number;
  readonly totalSeconds: number;
}

/** Writes the file durably, so that after a crash it is either complete or missing. Throws FatalError. */
export function* writeSnapFile(directory: string, snapshot: LogSnapshot): DiskSteps<SnapTimes> {
  const { index, term, confState } = snapshot;
  const startMs = performance.now();
  const data = raftCodecs.Snapshot.encode({ data: snapshot.data, metadata: { index, term, confState } });
  const bytes = raftCodecs.SnapFile.encode({ crc: updateCrc32c(0, data), data });
  const path = `${directory}/${snapName(snapshot)}`;
  const encodedMs = performance.now();
  try {
    const file = yield* call("create", `${path}.tmp`, "synchronous");
    yield* call("pwrite", file, bytes, 0);
    yield* call("close", file);
    yield* call("rename", `${path}.tmp`, path);
    yield* call("fsyncDir", directory);
  } catch (error) {
    throw fatalOfDisk(error, path);
  }
  const endMs = performance.now();
  return {
    marshallingSeconds: (encodedMs - startMs) / 1000,
    syncSeconds: (endMs - encodedMs) / 1000,
    totalSeconds: (endMs - startMs) / 1000,
  };
}

/** Reads the file of a snapshot. Returns `ok: false` for invalid content; throws FatalError when the disk fails. */
export function readSnapFile(disk: Disk, directory: string, id: SnapId): SnapReadResult {
  const path = `${directory}/${snapName(id)}`;
  const bytes = guard(path, () => readWhole(disk, path));
  if (bytes === undefined) return { ok: false, what: "the file is missing" };
  try {
    const file = raftCodecs.SnapFile.decode(bytes);
    if (file.data.length === 0) return { ok: false, what: "the file is empty" };
    if (updateCrc32c(0, file.data) !== file.crc) return { ok: false, what: "its checksum is wrong" };
    const { data, metadata } = raftCodecs.Snapshot.decode(file.data);
    if (metadata.index !== id.index || metadata.term !== id.term) {
      return {
        ok: false,
        what: `the file is of index ${metadata.index} and term ${metadata.term}, not of those in its name`,
      };
    }
    return { ok: true, snapshot: { ...id, confState: metadata.confState, data: data.slice() } };
  } catch (error) {
    if (error instanceof WireError) return { ok: false, what: error.message };
    throw error;
  }
}

/** Deletes all files except the newest ones. Throws FatalError. */
export function* purgeSnapFiles(directory: string): DiskSteps {
  try {
    const names = (yield* call("readdir", directory)).filter((name) => pattern.test(name));
    for (const name of names.slice(0, -keptSnapFiles)) yield* call("unlink", `${directory}/${name}`);
  } catch (error) {
    throw fatalOfDisk(error, directory);
  }
}

/** Removes files that an interrupted write has left. Throws FatalError. */
export function removeTemporarySnapFiles(disk: Disk, directory: string): void {
  guard(directory, () => {
    for (const name of disk.readdir(directory)) {
      if (name.endsWith(".snap.tmp")) disk.unlink(`${directory}/${name}`);
    }
  });
}

function guard<T>(path: string, run: () => T): T {
  try {
    return run();
  } catch (error) {
    throw fatalOfDisk(error, path);
  }
}
