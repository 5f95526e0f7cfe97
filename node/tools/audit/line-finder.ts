// Finds audit lines in any text by one rule: a line is a JSON object with the audit fields, wherever it stands. It may be
// among plain text, at any depth of other JSON, or quoted in a string. No export format is known here.
//
// The text is a stream, and may be one array of many gigabytes on a single line. So a value is parsed only if it is small.
// The search steps into a large or broken one, and goes on with the values inside it.

import { droppedLinesMessage } from "../../observe/audit/audit-output.ts";
import { type Finding, findingsOf, lineKinds, unreadable } from "./findings.ts";
import { extentOf, valueLengthMax } from "./json-extent.ts";

/** `lineNumber` is the line of the text in which the outermost parsed value begins. */
export type OnFinding = (finding: Finding, lineNumber: number) => void;

/** Each program that forwards a line may quote it once more. */
const quotingsMax = 6;

/** The quotes and separators between a name and its value, in JSON with any escapes, and in CSV, YAML or logfmt. */
const assignment = String.raw`(?:[\\"']|u0022){0,130} {0,4}[:=] {0,4}(?:[\\"']|u0022){0,130}`;
/** One field near the start of every line and one near its end, so that either half of a cut line is noticed. */
const trace = String.raw`audit${assignment}(?:${lineKinds.join("|")})\b|outcome${assignment}(?:ok|unknown)[\\"', ]{1,130}revision`;
/** UTF-16 has NULs if it is read as UTF-8. The other way round, each pair of bytes becomes one character. */
const garbledTrace = [
  `${[..."audit"].join("\\0")}\\0["\\\\]`,
  ...['"audit', 'audit"', "audit\\"].map((text) => Buffer.from(text).toString("utf16le")),
].join("|");
/** A line of a member's log in the console format. Its fields are skipped, as findings.ts explains. */
const consoleLine = String.raw`\t(?:debug|info|warn|error|fatal)\t\S+\t([^{\t\n]+)\t\{.*`;
/** Every compressed format has NULs too. */
const binary = String.raw`\0+`;
const landmark = new RegExp(
  String.raw`[{}[\]]|(?<!\\)"|(${trace})|(${garbledTrace})|${consoleLine}|${binary}`,
  "g",
);

/** Matches every text that is worth searching. Other programs' messages are thus never reported as unreadable. */
const hint = new RegExp(String.raw`${trace}|${droppedLinesMessage}|\{\\*"ts\\*":`);
/** Tells JSON from plain text that begins with a bracket or a brace, such as `[pod/m1]`. */
const jsonStart = /[[{][[{\s]{0,200}"/y;

export class LineFinder {
  readonly #onFinding: OnFinding;
  readonly #quotingCount: number;
  /** The part of the stream that has not been discarded. All positions refer to it. */
  #text = "";
  #at = 0;
  /** The number of large objects and arrays around `#at`. */
  #openCount = 0;
  /** The end of the last broken value. */
  #brokenEnd = 0;
  /** Invariant: the position `#countedEnd` is in the line `#lineNumber`. */
  #countedEnd = 0;
  #lineNumber = 1;

  constructor(onFinding: OnFinding, quotingCount = 0) {
    this.#onFinding = onFinding;
    this.#quotingCount = quotingCount;
  }

  write(piece: string): void {
    this.#text += piece;
    if (this.#text.length < 2 * valueLengthMax) return;
    // A value that begins before this position either ends in the text, or is large.
    this.#searchUpTo(this.#text.length - valueLengthMax - 1);
    // One character stays, because it tells whether a quote is escaped.
    this.#discard(this.#at - 1);
  }

  end(): void {
    this.#searchUpTo(this.#text.length);
    if (this.#openCount > 0) this.#report([unreadable], this.#text.length);
  }

  #searchUpTo(end: number): void {
    while (this.#at < end) {
      landmark.lastIndex = this.#at;
      const match = landmark.exec(this.#text);
      this.#at = match === null || match.index >= end ? end : this.#read(match);
    }
  }

  /** Returns the position at which the search goes on, as do the two methods below. */
  #read({ 0: text, 1: trace, 2: garbled, 3: message, index }: RegExpExecArray): number {
    if (text === "{" || text === "[") return this.#readContainer(index);
    if (text === '"') return this.#readString(index);
    if (trace !== undefined) this.#report([unreadable], index);
    else if (garbled !== undefined) this.#report([{ kind: "garbled" }], index);
    else if (text.startsWith("\0")) this.#report([{ kind: "binary" }], index);
    else if (message === undefined) this.#openCount = Math.max(0, this.#openCount - 1);
    else if (message === droppedLinesMessage) this.#report([{ kind: "droppedLinesWarning" }], index);
    return index + text.length;
  }

  #readContainer(start: number): number {
    const { kind, end } = extentOf(this.#text, start);
    if (kind === "closed" && this.#parse(start, end)) return end;
    jsonStart.lastIndex = start;
    if (kind === "large") this.#openCount++;
    else if (this.#openCount > 0 || jsonStart.test(this.#text)) {
      this.#report([unreadable], start);
      this.#brokenEnd = Math.max(this.#brokenEnd, end);
    }
    return start + 1;
  }

  #readString(start: number): number {
    const { kind, end } = extentOf(this.#text, start);
    // A broken object may be a member's own line, in whose fields a client could have imitated an audit line.
    const isSuspect = start < this.#brokenEnd && /: ?$/.test(this.#text.slice(start - 2, start));
    if (kind === "closed" && isSuspect) return end;
    const hasHint = hint.test(this.#text.slice(start, end));
    if (hasHint && this.#parse(start, end)) return end;
    // Only inside a large value is it known that this quote begins a string.
    if (this.#openCount === 0) return start + 1;
    if (kind === "closed" && !hasHint) return end;
    this.#report([unreadable], start);
    this.#openCount = 0;
    return start + 1;
  }

  /** Reports the findings in a value. Returns false if it is not valid JSON. */
  #parse(start: number, end: number): boolean {
    let value: unknown;
    try {
      value = JSON.parse(this.#text.slice(start, end));
    } catch {
      return false;
    }
    this.#report(
      findingsOf(value, (text) => this.#searchQuoted(text)),
      start,
    );
    return true;
  }

  #searchQuoted(text: string): readonly Finding[] {
    if (!hint.test(text)) return [];
    if (this.#quotingCount === quotingsMax) return [unreadable];
    const findings: Finding[] = [];
    const finder = new LineFinder((finding) => findings.push(finding), this.#quotingCount + 1);
    finder.write(text);
    finder.end();
    return findings;
  }

  #report(findings: readonly Finding[], position: number): void {
    if (findings.length > 0) this.#countLinesUpTo(position);
    for (const finding of findings) this.#onFinding(finding, this.#lineNumber);
  }

  #countLinesUpTo(position: number): void {
    const part = this.#text.slice(this.#countedEnd, position);
    for (let at = part.indexOf("\n"); at >= 0; at = part.indexOf("\n", at + 1)) this.#lineNumber++;
    this.#countedEnd = position;
  }

  #discard(length: number): void {
    this.#countLinesUpTo(length);
    this.#text = this.#text.slice(length);
    this.#at -= length;
    this.#brokenEnd -= length;
    this.#countedEnd = 0;
  }
}
