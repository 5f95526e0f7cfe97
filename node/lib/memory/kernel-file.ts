import { readFileSync } from "node:fs";

/** Returns the text of a file below /proc or /sys. It is empty where the system lacks the file or hides it. */
export function readKernelFile(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
