// Tracks which members and times a search has covered, and what is missing from its input. A deletion outside of that
// cannot be found, so the command always prints it.

import { never } from "../../lib/assert.ts";
import { noGap, sumOfGaps } from "../../observe/audit/gap-line.ts";
import type { GapLine, ParsedLine } from "./line-parser.ts";

interface Span {
  readonly first: string;
  readonly last: string;
}

export class Coverage {
  /** The times of each member's first and last line. */
  readonly #spans = new Map<string, Span>();
  /** The sum of each member's gap lines. Its time is that of the last one that may hide a deletion. */
  readonly #gaps = new Map<string, GapLine>();
  readonly #emptyInputs: string[] = [];
  /** The number of each input's first audit line that is not valid text. */
  readonly #invalidLines = new Map<string, number>();
  #inputHasAuditLines = false;
  #damagedCount = 0;
  #hasDroppedLinesWarning = false;

  get hasAuditLines(): boolean {
    return this.#spans.size > 0;
  }

  add(parsed: ParsedLine): void {
    switch (parsed.kind) {
      case "request":
        this.#extendSpan(parsed.line);
        break;
      case "gap":
        this.#extendSpan(parsed.line);
        this.#addGap(parsed.line);
        break;
      case "damaged":
        this.#damagedCount++;
        break;
      case "droppedLinesWarning":
        this.#hasDroppedLinesWarning = true;
        break;
      case "other":
        break;
      default:
        never(parsed);
    }
  }

  addInvalidText(input: string, lineNumber: number): void {
    this.#invalidLines.getOrInsert(input, lineNumber);
  }

  /** Call this after the last line of each input. */
  endInput(name: string): void {
    if (!this.#inputHasAuditLines) this.#emptyInputs.push(name);
    this.#inputHasAuditLines = false;
  }

  notes(): readonly string[] {
    const notes = [...this.#spans]
      .sort()
      .map(([member, { first, last }]) => `Searched ${member} from ${first} to ${last}.`);
    for (const name of this.#emptyInputs) notes.push(`Warning: ${name} has no audit log lines.`);
    for (const problem of this.encodingProblems())
      notes.push(`Warning: ${problem}, so a deletion may be missing.`);
    if (this.#damagedCount > 0)
      notes.push(`Warning: skipped incomplete audit log lines: ${this.#damagedCount}.`);
    for (const gap of this.#gaps.values()) notes.push(gapWarningOf(gap));
    if (this.#hasDroppedLinesWarning)
      notes.push("Warning: a member has dropped audit log lines, so a deletion may be missing.");
    return notes;
  }

  encodingProblems(): readonly string[] {
    return [...this.#invalidLines].map(
      ([input, number]) => `${input}: line ${number} is not valid UTF-8 or UTF-16 with a byte-order mark`,
    );
  }

  #extendSpan({ member, ts }: { readonly member: string; readonly ts: string }): void {
    const { first, last } = this.#spans.get(member) ?? { first: ts, last: ts };
    this.#spans.set(member, { first: ts < first ? ts : first, last: ts > last ? ts : last });
    this.#inputHasAuditLines = true;
  }

  #addGap(line: GapLine): void {
    const known = this.#gaps.get(line.member) ?? { ts: "", member: line.member, ...noGap };
    const ts = line.droppedLines > line.rateLimitedLines && line.ts > known.ts ? line.ts : known.ts;
    this.#gaps.set(line.member, { ts, member: line.member, ...sumOfGaps(known, line) });
  }
}

function gapWarningOf({ ts, member, droppedLines, rateLimitedLines }: GapLine): string {
  const lostCount = droppedLines - rateLimitedLines;
  return lostCount > 0
    ? `Warning: ${member} has dropped audit log lines, so a deletion may be missing: ${lostCount}, the last before ${ts}.`
    : `Warning: ${member} has dropped lines of rejected or failed requests, which deleted nothing: ${droppedLines}.`;
}
