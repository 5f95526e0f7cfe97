// Reports the open file descriptors of this process, and their limit.

import { existsSync, readdirSync, readFileSync } from "node:fs";

const limitsFile = "/proc/self/limits";

/** Returns the number of open file descriptors, or 0 if the OS does not report it. */
export function openDescriptors(): number {
  try {
    return readdirSync(process.platform === "linux" ? "/proc/self/fd" : "/dev/fd").length;
  } catch {
    return 0;
  }
}

/** Returns the soft limit on open files, or 0 if unknown. Like Go, Node raises it to the hard limit at startup. */
export function descriptorLimit(): number {
  if (!existsSync(limitsFile)) return 0;
  const line = readFileSync(limitsFile, "utf8").match(/^Max open files\s+(\d+)/m);
  return line === null ? 0 : Number(line[1]);
}
