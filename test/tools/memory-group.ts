// A cgroup that limits the memory of processes, as in a container. It needs root and the cgroup v1 memory controller.
// It is a child of this process's cgroup, whose limits still apply.
import { mkdtempSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export class MemoryGroup {
  /** A wrapper that runs the command appended to it in the cgroup. */
  readonly prefix: readonly string[];
  readonly directory: string;

  constructor(limitBytes: number) {
    const own = /^\d+:memory:(.*)$/m.exec(readFileSync("/proc/self/cgroup", "utf8"))?.[1];
    if (own === undefined)
      throw new Error("a memory limit needs cgroup v1, which /proc/self/cgroup does not list");
    this.directory = mkdtempSync(join("/sys/fs/cgroup/memory", own, "etcdlike-"));
    writeFileSync(join(this.directory, "memory.limit_in_bytes"), String(limitBytes));
    this.prefix = ["sh", "-c", 'echo $$ >"$0" && exec "$@"', join(this.directory, "cgroup.procs")];
  }

  /** Removes the cgroup. Its processes must have exited. */
  remove(): void {
    rmdirSync(this.directory);
  }
}
