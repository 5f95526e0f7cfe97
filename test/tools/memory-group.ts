// A cgroup that limits the memory of processes, as in a container. It needs root.
import { existsSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { cgroupPrefix, createCgroup, isCgroupV2 } from "./cgroup.ts";

export class MemoryGroup {
  readonly directory = createCgroup("memory");
  /** A wrapper that runs the command appended to it in the cgroup. */
  readonly prefix = cgroupPrefix(this.directory);
  readonly limitFile = join(this.directory, isCgroupV2 ? "memory.max" : "memory.limit_in_bytes");

  constructor(limitBytes: number) {
    writeFileSync(this.limitFile, String(limitBytes));
    // On a machine with swap, a process that exceeds the limit would be swapped out instead of OOM-killed.
    const swapLimitFile = join(this.directory, "memory.swap.max");
    if (existsSync(swapLimitFile)) writeFileSync(swapLimitFile, "0");
  }

  /** Removes the cgroup. Its processes must have exited. */
  remove(): void {
    rmdirSync(this.directory);
  }
}
