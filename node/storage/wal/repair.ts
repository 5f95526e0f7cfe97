// Prepares a WAL for writing after it was read. It removes temporary files, zeroes a torn tail, and makes everything
// that was read durable. The latter is needed because the data may have come from the page cache, after a process that
// exited before its sync or whose sync failed. After a failed sync the kernel treats the pages as clean, and no later
// sync writes them (fsyncgate). So everything after the last sync mark is written again. This runs only after the WAL
// was accepted, so a rejected WAL stays unchanged.

import { must } from "../../lib/assert.ts";
import { type Disk, fatalOfDisk } from "../disk.ts";
import type { ParsedWal } from "./read.ts";
import { segmentName } from "./segments.ts";
import type { WalPosition } from "./wal.ts";

const zeros = new Uint8Array(1 << 20);

/** Repairs the WAL and returns where writing continues. Throws FatalError. */
export function repairWal(disk: Disk, directory: string, reading: ParsedWal): WalPosition {
  const last = must(reading.segments.at(-1), "the log has no segments");
  const path = `${directory}/${segmentName(last)}`;
  try {
    for (const name of disk.readdir(directory)) {
      if (name.endsWith(".tmp")) disk.unlink(`${directory}/${name}`);
    }
    const file = disk.open(path, "readWrite");
    try {
      const { offset, syncedOffset, contentEnd } = reading.end;
      const unsynced = new Uint8Array(offset - syncedOffset);
      disk.pread(file, unsynced, syncedOffset);
      disk.pwrite(file, unsynced, syncedOffset);
      for (let at = offset; at < contentEnd; at += zeros.length) {
        disk.pwrite(file, zeros.subarray(0, Math.min(zeros.length, contentEnd - at)), at);
      }
      disk.fdatasync(file);
    } finally {
      disk.close(file);
    }
    disk.fsyncDir(directory);
  } catch (error) {
    throw fatalOfDisk(error, path);
  }
  return {
    metadata: reading.metadata,
    segments: reading.segments,
    offset: reading.end.offset,
    crc: reading.end.crc,
    lastIndex: reading.lastIndex,
    hardState: reading.hardState,
    extents: reading.extents,
  };
}
