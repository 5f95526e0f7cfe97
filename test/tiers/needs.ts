// Checks before a long run that this machine has the suites' prerequisites.
import { spawnSync } from "node:child_process";
import type { Need, Suite } from "./table.ts";

const isRoot = (): boolean => process.getuid?.() === 0;
const hasProgram = (name: string): boolean => spawnSync("sh", ["-c", `command -v ${name}`]).status === 0;

const isMet: Readonly<Record<Need, () => boolean>> = {
  Go: () => hasProgram("go"),
  Rust: () => hasProgram("cargo"),
  micromamba: () => hasProgram("micromamba"),
  root: isRoot,
  // As root, the suite installs Debian's package.
  Chromium: () => isRoot() || hasProgram("chromium"),
};

/** Returns one line for each missing prerequisite, with the suites that need it. */
export function unmetNeedsOf(suites: readonly Suite[]): string[] {
  return [...new Set(suites.flatMap(({ needs = [] }) => needs))]
    .filter((need) => !isMet[need]())
    .map((need) => {
      const names = suites.filter(({ needs }) => needs?.includes(need)).map(({ name }) => name);
      return `${need} is missing, and is needed by ${names.join(", ")}`;
    });
}
