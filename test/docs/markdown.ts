// Writes GitHub-flavoured Markdown.

/** An underscore between two letters or digits never starts emphasis, so it stays searchable as it is. */
const markup = /[\\`*<>[\]~$&]|(?<![\p{L}\p{N}])_|_(?![\p{L}\p{N}])/gu;

/** Escapes plain text and puts it on one line. Spans in backticks stay code. */
export function prose(text: string): string {
  const parts = text
    .trim()
    .replace(/\s+/g, " ")
    .split(/(`[^`]+`)/);
  return parts.map((part, i) => (i % 2 === 1 ? part : part.replace(markup, "\\$&"))).join("");
}

/** Returns a code span, or nothing for an empty text. */
export function code(text: string): string {
  if (text === "") return "";
  const longestRun = Math.max(0, ...(text.match(/`+/g) ?? []).map((run) => run.length));
  const fence = "`".repeat(longestRun + 1);
  return longestRun === 0 ? `${fence}${text}${fence}` : `${fence} ${text} ${fence}`;
}

export function codeBlock(text: string): string {
  return `\`\`\`text\n${text.trimEnd()}\n\`\`\``;
}

/** The cells are Markdown. A pipe ends a cell even inside a code span, so it is escaped here. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
  return [line(head), `|${"---|".repeat(head.length)}`, ...rows.map(line)].join("\n");
}
