// Finds the memory limit of this process in cgroup v1 and v2. Node reports only the limit of the process's own cgroup,
// and not those of its ancestors.

import { join } from "node:path";
import { controllerDirs, type Read } from "../cgroup-dirs.ts";
import { readKernelFile } from "./kernel-file.ts";

export interface CgroupLimit {
  readonly bytes: number;
  /** The file that holds the limit. */
  readonly source: string;
}

/** The files of a cgroup that hold a limit, with patterns that capture it. The first two are those of v1. */
const limits: Readonly<Record<string, RegExp>> = {
  "memory.limit_in_bytes": /^(\d+)/,
  // This includes the limits of ancestors that a container cannot see.
  "memory.stat": /^hierarchical_memory_limit (\d+)/m,
  "memory.max": /^(\d+)/,
  // Above memory.high the kernel throttles a process until it hardly runs.
  "memory.high": /^(\d+)/,
};

/** Returns the lowest memory limit of the process's cgroup and its ancestors. With none set, v1 reports a huge value. */
export function cgroupMemoryLimit(read: Read = readKernelFile): CgroupLimit | undefined {
  let lowest: CgroupLimit | undefined;
  const dirs = controllerDirs("memory", read);
  for (const [name, pattern] of Object.entries(limits)) {
    for (const source of dirs.map((dir) => join(dir, name))) {
      const bytes = Number(pattern.exec(read(source))?.[1] ?? Number.POSITIVE_INFINITY);
      if (bytes < (lowest?.bytes ?? Number.POSITIVE_INFINITY)) lowest = { bytes, source };
    }
  }
  return lowest;
}
