// Simulates a crash between any two changes on a disk, for tests of operations that consist of several changes.

import { nodeStoreDisk, type StoreDisk } from "../store-dir.ts";

export class Crash extends Error {}

/** Returns a disk that makes `changesMax` changes and throws a Crash instead of any further one. */
export function crashingDisk(changesMax: number): StoreDisk {
  let changes = 0;
  const change = <A extends unknown[], R>(work: (...args: A) => R) => {
    return (...args: A): R => {
      if (changes++ >= changesMax) throw new Crash();
      return work(...args);
    };
  };
  return {
    ...nodeStoreDisk,
    create: change(nodeStoreDisk.create),
    pwrite: change(nodeStoreDisk.pwrite),
    fdatasync: change(nodeStoreDisk.fdatasync),
    truncate: change(nodeStoreDisk.truncate),
    rename: change(nodeStoreDisk.rename),
    link: change(nodeStoreDisk.link),
    unlink: change(nodeStoreDisk.unlink),
    mkdir: change(nodeStoreDisk.mkdir),
    fsyncDir: change(nodeStoreDisk.fsyncDir),
    rmdir: change(nodeStoreDisk.rmdir),
  };
}
