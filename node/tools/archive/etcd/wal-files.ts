// Reads the WAL files of a running member. It takes no lock and keeps no file open, so etcd can purge its segments and
// its volume can be unmounted.

import { createHash } from "node:crypto";
import { statSync } from "node:fs";
import { nodeDisk } from "../../../storage/disk.ts";
import { listSegments, type Segment, segmentName } from "../../../storage/wal/segments.ts";

/** The methods throw the disk's error, except for a missing file or directory. */
export interface WalFiles {
  /** The directory, for messages. */
  readonly path: string;
  /** Returns the directory's device and inode, or undefined if it does not exist. A new directory can reuse an inode. */
  identity(): string | undefined;
  /** Returns the segments, oldest first. */
  list(): readonly Segment[];
  /** Reads into `target`, and returns the number of bytes read. Returns undefined if the segment no longer exists. */
  read(segment: Segment, offset: number, target: Uint8Array): number | undefined;
}

export function walFilesIn(path: string): WalFiles {
  return {
    path,
    identity() {
      const stat = statSync(path, { throwIfNoEntry: false, bigint: true });
      return stat && `${stat.dev} ${stat.ino}`;
    },
    list: () => unlessMissing(() => listSegments(nodeDisk, path)) ?? [],
    read(segment, offset, target) {
      const file = unlessMissing(() => nodeDisk.open(`${path}/${segmentName(segment)}`, "readOnly"));
      if (file === undefined) return undefined;
      try {
        return nodeDisk.pread(file, target, offset);
      } finally {
        nodeDisk.close(file);
      }
    },
  };
}

/** Returns an ID that a new directory at the path does not get. The device number can change at a reboot, so it is left out. */
export function directoryIdOf(path: string): string {
  const { ino, birthtimeNs, ctimeNs } = statSync(path, { bigint: true });
  // Some file systems record no birth time.
  return createHash("sha256")
    .update(`${ino} ${birthtimeNs || ctimeNs}`)
    .digest("hex")
    .slice(0, 16);
}

function unlessMissing<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}
