// File descriptors of this process, as the system counts them.

import { existsSync, readdirSync, readFileSync } from "node:fs";

const limitsFile = "/proc/self/limits";

/** Zero where the system does not tell it. */
export function openDescriptors(): number {
  try {
    return readdirSync(process.platform === "linux" ? "/proc/self/fd" : "/dev/fd").length;
  } catch {
    return 0;
  }
}

/**
 * The soft limit, which Node raises to the hard one when it starts, as Go does. Zero where the system does not tell it.
 */
export function descriptorLimit(): number {
  if (!existsSync(limitsFile)) return 0;
  const line = readFileSync(limitsFile, "utf8").match(/^Max open files\s+(\d+)/m);
  return line === null ? 0 : Number(line[1]);
}
