// A limit of memory for processes, as a container has it. It takes root and the memory controller of cgroup v1. The group
// stands below that of this process, whose limits go on to hold.
import { mkdtempSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export class MemoryGroup {
  /** The command behind it runs in the group. */
  readonly prefix: readonly string[];
  readonly folder: string;

  constructor(limitBytes: number) {
    const own = /^\d+:memory:(.*)$/m.exec(readFileSync("/proc/self/cgroup", "utf8"))?.[1];
    if (own === undefined)
      throw new Error("a limit of memory needs cgroup v1, which /proc/self/cgroup does not list");
    this.folder = mkdtempSync(join("/sys/fs/cgroup/memory", own, "etcdlike-"));
    writeFileSync(join(this.folder, "memory.limit_in_bytes"), String(limitBytes));
    this.prefix = ["sh", "-c", 'echo $$ >"$0" && exec "$@"', join(this.folder, "cgroup.procs")];
  }

  /** The processes of the group must have ended. */
  remove(): void {
    rmdirSync(this.folder);
  }
}
