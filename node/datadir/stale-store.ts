// Releases up to 0.6.0 left etcd's store in member/snap/db after a takeover, without updating it, and wrote a note beside
// it. A member now sets that file aside when it starts. Until then, and in the backups of that time, it must not be
// taken for current data. Neither must the link to a store that 0.6.0 has replaced without a commit, which it can
// do after a kill (storage/lmdb/link-mark.ts).

import { realpathSync } from "node:fs";
import { basename, dirname } from "node:path";
import { textOf } from "../lib/bytes.ts";
import { nodeDisk, readWhole } from "../storage/disk.ts";
import { dataFileName } from "../storage/lmdb/environment.ts";
import { findLiveStore, nodeStoreDisk } from "../storage/lmdb/store-dir.ts";
import { summaryOfStore } from "./read-store.ts";

export const staleNoteName = "db.STALE.txt";

/** Says whether etcdlike has a newer store than the file at `path`, whose applied index is `index`. */
export function isStaleStore(path: string, index: number): boolean {
  const file = realpathSync(path);
  const directory = dirname(file);
  if (staleNoteIndex(directory) === index) return true;
  return (
    basename(directory) === "snap" && basename(file) === "db" && isOvertaken(dirname(directory), file, index)
  );
}

function staleNoteIndex(directory: string): number | undefined {
  const note = readWhole(nodeDisk, `${directory}/${staleNoteName}`);
  const digits = note === undefined ? undefined : /consistent index (\d+)/.exec(textOf(note))?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/** Says whether the directory has a newer LMDB store. An unreadable store counts as newer. */
function isOvertaken(memberDir: string, file: string, index: number): boolean {
  if (!nodeDisk.readdir(memberDir).some((name) => /^(CURRENT|store-\d+)$/.test(name))) return false;
  try {
    const dir = findLiveStore(memberDir, 0);
    if (dir === undefined) return true;
    return !nodeStoreDisk.isSameFile(file, `${dir}/${dataFileName}`) && summaryOfStore(dir).index > index;
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    return true;
  }
}
