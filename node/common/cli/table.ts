// Formats rows as aligned columns.

import { plainLine } from "../../lib/text/plain-text.ts";

type Cells = readonly (readonly (string | number | undefined)[])[];

/** Returns one aligned line per row. An undefined cell is printed as `-`. */
export function tableLines(cells: Cells): readonly string[] {
  const rows = cells.map((row) => row.map((cell) => plainLine(String(cell ?? "-"))));
  const widths = (rows[0] ?? []).map((_, i) =>
    rows.reduce((max, row) => Math.max(max, row[i]?.length ?? 0), 0),
  );
  const lineOf = (row: readonly string[]) => row.map((cell, i) => cell.padEnd(widths[i] ?? 0)).join("  ");
  return rows.map((row) => lineOf(row).trimEnd());
}

export function tableText(cells: Cells): string {
  return tableLines(cells).reduce((text, line) => `${text}${line}\n`, "");
}
