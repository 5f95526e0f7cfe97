// A cgroup that limits how often processes read from a disk. It needs root.
import { rmdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createCgroup, isCgroupV2 } from "./cgroup.ts";

export class DiskGroup {
  readonly directory = createCgroup("io");

  /** Limits the reads from the disk that holds `path`. A rate of 0 means no limit. */
  limitReads(path: string, readsPerSecond: number): void {
    const { dev } = statSync(path);
    const device = `${(dev >> 8) & 0xfff}:${(dev & 0xff) | ((dev >> 12) & 0xfff00)}`;
    const [file, limit] = isCgroupV2
      ? ["io.max", `riops=${readsPerSecond === 0 ? "max" : readsPerSecond}`]
      : ["blkio.throttle.read_iops_device", String(readsPerSecond)];
    writeFileSync(join(this.directory, file), `${device} ${limit}`);
  }

  add(pid: number): void {
    writeFileSync(join(this.directory, "cgroup.procs"), String(pid));
  }

  /** Removes the cgroup. Its processes must have exited. */
  remove(): void {
    rmdirSync(this.directory);
  }
}
