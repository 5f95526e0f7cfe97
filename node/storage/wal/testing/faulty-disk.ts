// A disk for tests. Its syncs fail once the test has created a file named EIO or ENOSPC in the member's directory.

import { existsSync } from "node:fs";
import { type Disk, nodeDisk } from "../../disk.ts";

export function faultyDisk(memberDir: string): Disk {
  return {
    ...nodeDisk,
    fdatasync(file) {
      for (const code of ["EIO", "ENOSPC"]) {
        if (existsSync(`${memberDir}/${code}`)) throw Object.assign(new Error(code), { code });
      }
      nodeDisk.fdatasync(file);
    },
  };
}
