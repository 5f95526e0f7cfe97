// Reports the open file descriptors of this process, and their limit.

import { existsSync, readdirSync, readFileSync } from "node:fs";

const limitsFile = "/proc/self/limits";

/** Zero if the OS does not report the number. */
export function openDescriptors(): number {
  try {
    return readdirSync(process.platform === "linux" ? "/proc/self/fd" : "/dev/fd").length;
  } catch {
    return 0;
  }
}

/** The soft limit, which Node raises to the hard limit at startup, as Go does. Zero if the OS does not report it. */
export function descriptorLimit(): number {
  if (!existsSync(limitsFile)) return 0;
  const line = readFileSync(limitsFile, "utf8").match(/^Max open files\s+(\d+)/m);
  return line === null ? 0 : Number(line[1]);
}
