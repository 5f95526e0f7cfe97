// After a takeover, etcd's `member/snap/db` stays in the data directory but is no longer updated. Runbooks copy exactly
// that file as a backup. So the member logs a warning and writes a note beside the file, and commands that read bbolt
// files check for staleness first. The file itself is never changed, so a copy without the note cannot be recognised.

import { realpathSync } from "node:fs";
import { basename, dirname } from "node:path";
import { textOf, utf8 } from "../lib/bytes.ts";
import type { Logger } from "../lib/log.ts";
import { nodeDisk, readWhole, writeAtomically } from "../storage/disk.ts";
import { findLiveStore } from "../storage/lmdb/store-dir.ts";
import { etcdStorePath } from "./etcd-store.ts";
import { summaryOfStore } from "./read-store.ts";

export const staleNoteName = "db.STALE.txt";
export const staleStoreMessage =
  "member/snap/db is stale: etcdlike has taken over the data directory and does not update that file; do not use it as a backup";

export interface StaleStore {
  readonly memberDir: string;
  /** The last index that etcd's store has applied; undefined when there is no such store. */
  readonly index: number | undefined;
  /** The index of the snapshot that the WAL starts from. */
  readonly snapshotIndex: number;
}

/** Logs that etcd's store is stale, and updates the note beside it. Failing to write the note does not fail startup. */
export function noteStaleStore({ memberDir, index, snapshotIndex }: StaleStore, log: Logger): void {
  const path = etcdStorePath(memberDir);
  const note = `${dirname(path)}/${staleNoteName}`;
  try {
    if (index === undefined) {
      if (nodeDisk.stat(note) !== undefined) nodeDisk.unlink(note);
      return;
    }
    const isNew = staleNoteIndex(dirname(path)) !== index;
    const fields = { path, "consistent-index": index, "etcd-can-start-on-it": index >= snapshotIndex, note };
    if (!isNew) {
      log.info(staleStoreMessage, fields);
      return;
    }
    log.warn(staleStoreMessage, fields);
    writeAtomically(nodeDisk, dirname(path), staleNoteName, utf8(staleNoteText(index)));
  } catch (error) {
    if (!(error instanceof Error && "code" in error)) throw error;
    log.warn("failed to update the note about the stale member/snap/db", { note, error });
  }
}

function staleNoteText(index: number): string {
  return `The file "db" in this directory is STALE. Do not back it up or restore it.

It is the store of etcd as it was at consistent index ${index}, when etcdlike took over
this data directory. etcdlike keeps its data in ../store-N and does not update "db",
so every later write is missing from it.

Back up a running member:  etcdctl snapshot save FILE
Get a current "db":        etcdlike export-datadir --data-dir DIR --out NEW-DIR

etcd can start on this data directory again only until etcdlike writes its first
.snap file (see --snapshot-count). After that, go back with export-datadir.
You can delete "db" when you no longer need it. This note is obsolete if etcd has
run on the directory again.
`;
}

function staleNoteIndex(directory: string): number | undefined {
  const note = readWhole(nodeDisk, `${directory}/${staleNoteName}`);
  const digits = note === undefined ? undefined : /consistent index (\d+)/.exec(textOf(note))?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/**
 * Classifies a bbolt file that has no checksum and whose applied index is `index`. It is "current" when it is in a data
 * directory that etcd used last, and "unknown" when it was copied out of a data directory without the note.
 */
export function stalenessOf(path: string, index: number): "stale" | "current" | "unknown" {
  const directory = dirname(realpathSync(path));
  const memberDir = dirname(directory);
  const hasStaleNote = staleNoteIndex(directory) === index;
  if (basename(directory) !== "snap") return hasStaleNote ? "stale" : "unknown";
  const names = nodeDisk.readdir(memberDir);
  if (names.some((name) => /^(CURRENT|store-\d+)$/.test(name))) {
    // Earlier etcdlike releases wrote no db.STALE.txt, so the applied indexes of the two stores are also compared.
    return hasStaleNote || lmdbAppliedIndex(memberDir) > index ? "stale" : "current";
  }
  return hasStaleNote ? "stale" : basename(memberDir) === "member" ? "current" : "unknown";
}

/** Returns the LMDB store's applied index. An unreadable store counts as newer, so etcd's file is reported as stale. */
function lmdbAppliedIndex(memberDir: string): number {
  try {
    const dir = findLiveStore(memberDir, 0);
    return dir === undefined ? Number.POSITIVE_INFINITY : summaryOfStore(dir).index;
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    return Number.POSITIVE_INFINITY;
  }
}
