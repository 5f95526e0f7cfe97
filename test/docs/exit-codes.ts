// Reads the manual's table of the commands' exit codes, from which the tests of those codes take what they expect.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";

export const situations = ["failure", "partial result", "interruption", "full disk"] as const;
export type Situation = (typeof situations)[number];

export interface ExitCodeRow {
  readonly command: string;
  /** The code that each cell begins with. A situation that cannot arise has none. */
  readonly codes: ReadonlyMap<Situation, number>;
}

/** Returns one row for each command, also where the table has several commands in one line. */
export function exitCodeRows(): readonly ExitCodeRow[] {
  const page = readFileSync(join(import.meta.dirname, "../../docs/reference/exit-codes.md"), "utf8");
  const [, rest = ""] = page.split(`| command | ${situations.join(" | ")} |\n`);
  const [table = ""] = rest.split("\n\n");
  return table
    .split("\n")
    .slice(1)
    .flatMap((line) => {
      const [names = "", ...cells] = line.slice(2, -2).split(" | ");
      const codes = new Map<Situation, number>();
      for (const [i, situation] of situations.entries()) {
        assert.match(cells[i] ?? "", /^(-$|\d)/, line);
        if (cells[i] !== "-") codes.set(situation, Number.parseInt(cells[i] ?? "", 10));
      }
      return names.split(", ").map((name) => ({ command: name.replaceAll("`", ""), codes }));
    });
}
