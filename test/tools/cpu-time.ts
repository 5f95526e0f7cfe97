// CPU time, user and system together.
import { existsSync, readFileSync } from "node:fs";

const statFile = "/proc/self/stat";

/**
 * The CPU time of all descendants that have exited and were waited for: `cutime` and `cstime` of proc(5). It is 0 on a
 * system without /proc.
 */
export function childrenCpuMs(): number {
  if (!existsSync(statFile)) return 0;
  const fields = readFileSync(statFile, "utf8").split(") ").at(-1)?.split(" ") ?? [];
  return (Number(fields[13]) + Number(fields[14])) * 10;
}

/** The CPU time of this process, with its threads and those descendants. */
export function treeCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000 + childrenCpuMs();
}
