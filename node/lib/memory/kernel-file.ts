import { readFileSync } from "node:fs";

/** Returns the contents of a file under /proc or /sys, or an empty string if it is missing or unreadable. */
export function readKernelFile(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
