// Formats rows as aligned columns.

import { plainLine } from "../lib/text/plain-text.ts";

/** `-` stands for an undefined cell. */
export function tableText(cells: readonly (readonly (string | number | undefined)[])[]): string {
  const rows = cells.map((row) => row.map((cell) => plainLine(String(cell ?? "-"))));
  const widths = (rows[0] ?? []).map((_, i) =>
    rows.reduce((most, row) => Math.max(most, row[i]?.length ?? 0), 0),
  );
  const lineOf = (row: readonly string[]) => row.map((cell, i) => cell.padEnd(widths[i] ?? 0)).join("  ");
  return rows.map((row) => `${lineOf(row).trimEnd()}\n`).join("");
}
