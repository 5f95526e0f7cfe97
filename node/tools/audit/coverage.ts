// Tracks which members and times a search has covered, and what is missing from its input. A change outside of that cannot
// be found, so the command always prints it.

import { never } from "../../lib/assert.ts";
import { keyOfText } from "../../lib/text/key-text.ts";
import { noGap, sumOfGaps } from "../../observe/audit/gap-line.ts";
import { contains, type KeyRange, rangeOf } from "./changes.ts";
import type { Finding } from "./findings.ts";
import type { AuditLine, GapLine } from "./lines.ts";

interface Span {
  readonly first: string;
  readonly last: string;
}

/** The lines of an input that have one kind of problem. */
interface BadLines {
  readonly first: number;
  readonly last: number;
  readonly count: number;
}

export class Coverage {
  readonly #range: KeyRange;
  /** The times of each member's first and last line. */
  readonly #spans = new Map<string, Span>();
  /** Each member's gap lines, by their content, because an export may repeat them. */
  readonly #gaps = new Map<string, Map<string, GapLine>>();
  /** The last line of each member that was logged with prefixes that do not cover the range. */
  readonly #limitedLines = new Map<string, AuditLine>();
  readonly #inputProblems: string[] = [];
  readonly #emptyInputs: string[] = [];
  #hasDroppedLinesWarning = false;
  /** These four describe the input that is being read. */
  #inputHasAuditLines = false;
  #unreadable: BadLines | undefined;
  #garbled: BadLines | undefined;
  #binary: BadLines | undefined;
  #firstUnreadPart: string | undefined;

  constructor(range: KeyRange) {
    this.#range = range;
  }

  get hasAuditLines(): boolean {
    return this.#spans.size > 0;
  }

  /** Describes the first part of any input that could not be read. */
  get firstUnreadPart(): string | undefined {
    return this.#firstUnreadPart;
  }

  /** True if nothing suggests that a change is missing. */
  get isComplete(): boolean {
    return this.#problems().length === 0;
  }

  add(finding: Finding, lineNumber: number): void {
    switch (finding.kind) {
      case "request":
        this.#extendSpan(finding.line);
        if (!covers(finding.line, this.#range)) this.#limitedLines.set(finding.line.member, finding.line);
        break;
      case "gap":
        this.#extendSpan(finding.line);
        this.#addGap(finding.line);
        break;
      case "unreadable":
        this.#unreadable = withLine(this.#unreadable, lineNumber);
        break;
      case "garbled":
        this.#garbled = withLine(this.#garbled, lineNumber);
        break;
      case "binary":
        this.#binary = withLine(this.#binary, lineNumber);
        break;
      case "droppedLinesWarning":
        this.#hasDroppedLinesWarning = true;
        break;
      default:
        never(finding);
    }
  }

  /** Call this after the last finding of each input. An idle member's file is empty, so that hides no change. */
  endInput(name: string, { isEmpty }: { readonly isEmpty: boolean }): void {
    const unread: string[] = [];
    if (this.#garbled !== undefined)
      unread.push(`${name}: line ${this.#garbled.first} is not valid UTF-8 or UTF-16 with a byte-order mark`);
    else if (this.#binary !== undefined)
      unread.push(
        `${name}: line ${this.#binary.first} has data that is not text, and may be compressed or lost`,
      );
    if (this.#unreadable !== undefined) unread.push(`${name}: ${unreadableText(this.#unreadable)}`);
    this.#firstUnreadPart ??= unread[0];
    this.#inputProblems.push(...unread);
    if (isEmpty) this.#emptyInputs.push(name);
    else if (!this.#inputHasAuditLines && unread.length === 0)
      this.#inputProblems.push(`${name} has no audit log lines`);
    this.#inputHasAuditLines = false;
    this.#unreadable = undefined;
    this.#garbled = undefined;
    this.#binary = undefined;
  }

  notes(): readonly string[] {
    const searched = [...this.#spans]
      .sort()
      .map(([member, { first, last }]) => `Searched ${member} from ${first} to ${last}.`);
    const harmless = this.#gapSums().filter((gap) => lostCountOf(gap) === 0);
    const warnings = [
      ...this.#emptyInputs.map((name) => `${name} is empty`),
      ...this.#problems().map((problem) => `${problem}, so a change may be missing`),
      ...harmless.map(
        ({ member, droppedLines }) =>
          `${member} has dropped lines of rejected or failed requests, which changed nothing: ${droppedLines}`,
      ),
    ];
    return [...searched, ...warnings.map((warning) => `Warning: ${warning}.`)];
  }

  /** The reasons why a change may be missing. */
  #problems(): readonly string[] {
    const losses = this.#gapSums().filter((gap) => lostCountOf(gap) > 0);
    return [
      ...this.#inputProblems,
      ...this.#limitedLines.values().map(prefixesText),
      ...losses.map(
        (gap) => `${gap.member} has dropped audit log lines (${lostCountOf(gap)}, the last before ${gap.ts})`,
      ),
      ...(this.#hasDroppedLinesWarning ? ["a member has dropped audit log lines"] : []),
    ];
  }

  #extendSpan({ member, ts }: { readonly member: string; readonly ts: string }): void {
    const { first, last } = this.#spans.get(member) ?? { first: ts, last: ts };
    this.#spans.set(member, { first: ts < first ? ts : first, last: ts > last ? ts : last });
    this.#inputHasAuditLines = true;
  }

  #addGap({ ts, member, droppedLines, rateLimitedLines }: GapLine): void {
    const gap = { ts, member, droppedLines, rateLimitedLines };
    this.#gaps.getOrInsertComputed(member, () => new Map()).set(JSON.stringify(gap), gap);
  }

  /** Returns the sum of each member's gap lines. Its time is that of the last one that may hide a change. */
  #gapSums(): readonly GapLine[] {
    return [...this.#gaps].map(([member, gaps]) => {
      const times = [...gaps.values()].filter((gap) => lostCountOf(gap) > 0).map(({ ts }) => ts);
      return { ts: times.sort().at(-1) ?? "", member, ...gaps.values().reduce(sumOfGaps, noGap) };
    });
  }
}

/** Whether the member that wrote the line was logging all writes in the range. */
function covers({ prefixes }: AuditLine, range: KeyRange): boolean {
  return prefixes?.some((prefix) => contains(rangeOf(keyOfText(prefix), true), range)) ?? true;
}

function withLine(known: BadLines | undefined, lineNumber: number): BadLines {
  if (known === undefined) return { first: lineNumber, last: lineNumber, count: 1 };
  return known.last === lineNumber ? known : { ...known, last: lineNumber, count: known.count + 1 };
}

function unreadableText({ first, count }: BadLines): string {
  const where = count === 1 ? `at or after line ${first}` : `in ${count} places, from line ${first} on`;
  return `skipped text that is incomplete or not an audit line in JSON ${where}`;
}

function prefixesText({ member, prefixes = [], omittedPrefixes = 0 }: AuditLine): string {
  const names = omittedPrefixes === 0 ? prefixes : [...prefixes, `${omittedPrefixes} not listed`];
  return `${member} has logged only the writes within --audit-log-prefixes (${names.join(", ")})`;
}

function lostCountOf({ droppedLines, rateLimitedLines }: GapLine): number {
  return droppedLines - rateLimitedLines;
}
