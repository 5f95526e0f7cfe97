// Marks tables and inline code for site.css, which cannot see how long their texts are.
// Many tables of the manual have sentences beside long identifiers. If such a table scrolled, a reader could not see a
// sentence together with its subject, so its rows are stacked instead. Tables of short values keep their columns.

import type { Element } from "hast";
import { defineHastPlugin } from "satteri";

/** All lengths are in characters. A longer cell counts as a sentence. */
const valueLengthMax = 50;
/** The narrowest column in which sentences are still easy to read. */
const sentenceWidth = 30;
const columnGap = 3;
/** How much fits into a line on a phone, and between the two sidebars of a laptop. */
const phoneWidth = 40;
const laptopWidth = 85;
/** This much code fits into a line of a nested list on a phone. */
const wordLengthMax = 30;

/** Keeps a flag or a path on one line if it fits, where a browser would break it after any hyphen. */
export const unbrokenCode = defineHastPlugin({
  name: "unbroken-code",
  element: {
    filter: ["code"],
    visit(code, context) {
      const text = context.textContent(code);
      if (!/\s/.test(text) && text.length <= wordLengthMax) context.setProperty(code, "className", ["word"]);
    },
  },
});

export const tableLayout = defineHastPlugin({
  name: "table-layout",
  element: {
    filter: ["table"],
    visit(table, context) {
      const [head = [], ...rows] = elementsOf(table).flatMap(elementsOf).map(elementsOf);
      const columns = head.map((heading, index) => ({
        heading: context.textContent(heading),
        cells: rows.flatMap((row) => row[index] ?? []),
      }));
      for (const [index, { heading, cells }] of columns.entries()) {
        const hasSentences = cells.some((cell) => isSentence(context.textContent(cell)));
        // The first cell names its row, and a single further cell needs no label either.
        const needsLabel = index > 0 && columns.length > 2;
        for (const cell of cells) {
          if (needsLabel) context.setProperty(cell, "dataColumn", heading);
          if (hasSentences) context.setProperty(cell, "className", ["sentence"]);
        }
      }
      const layout = layoutOf(columns.map(({ cells }) => cells.map((cell) => context.textContent(cell))));
      if (layout !== undefined) context.setProperty(table, "className", [layout]);
    },
  },
});

const elementsOf = (parent: Readonly<Element>): Element[] =>
  parent.children.filter((child) => child.type === "element");

const isSentence = (text: string): boolean => text.length > valueLengthMax;

function layoutOf(
  columns: readonly (readonly string[])[],
): "stacked-always" | "stacked-if-narrow" | undefined {
  // A sentence in the first column only names a row of values, as in a benchmark's results.
  if (!columns.slice(1).flat().some(isSentence)) return undefined;
  const width = columns.reduce((sum, texts) => sum + narrowestWidthOf(texts) + columnGap, 0);
  if (width > laptopWidth) return "stacked-always";
  return width > phoneWidth ? "stacked-if-narrow" : undefined;
}

function narrowestWidthOf(texts: readonly string[]): number {
  const wordLengths = texts.flatMap((text) => text.split(/\s/)).map((word) => word.length);
  return Math.max(texts.some(isSentence) ? sentenceWidth : 0, ...wordLengths);
}
