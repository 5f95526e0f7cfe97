// The line that records in the audit log itself that other lines were dropped. It is rare, so it is plain JSON.

import { textOf, utf8 } from "../../lib/bytes.ts";

export interface Gap {
  readonly droppedLines: number;
  /** The part of `droppedLines` that the limit on rejections has left out. Those requests have changed nothing. */
  readonly rateLimitedLines: number;
}

export const noGap: Gap = { droppedLines: 0, rateLimitedLines: 0 };

const gapLineStart = /^\{"ts":"[^"]*","audit":"gap",/;

export function gapLineOf(gap: Gap, member: string, wallMs: number): Uint8Array {
  return utf8(`${JSON.stringify({ ts: new Date(wallMs).toISOString(), audit: "gap", member, ...gap })}\n`);
}

/** The inverse of `gapLineOf`. Returns undefined for any other line, and for the rest of a partly written one. */
export function gapOfLine(line: Uint8Array): Gap | undefined {
  const text = textOf(line);
  return gapLineStart.test(text) ? JSON.parse(text) : undefined;
}

export function sumOfGaps(a: Gap, b: Gap): Gap {
  return {
    droppedLines: a.droppedLines + b.droppedLines,
    rateLimitedLines: a.rateLimitedLines + b.rateLimitedLines,
  };
}
