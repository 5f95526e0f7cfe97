// Finds the end of a JSON value in a longer text, which JSON.parse cannot do. It checks only enough of the grammar to give
// up early on plain text, and on a value that was cut and is followed by the next record.

export interface Extent {
  /** A "closed" value has ended, but may still be invalid. A "large" one goes on after `valueLengthMax`. */
  readonly kind: "closed" | "broken" | "large";
  /** The position at which the search has stopped. */
  readonly end: number;
}

/** The longest value that is parsed at once. An audit line has up to 32 KiB, which indentation and escapes multiply. */
export const valueLengthMax = 1024 * 1024;
const depthMax = 64;

/** A string also ends with the text, which may be only the next part of a stream. */
const token = /\s*(?:"[^"\\\n]*(?:\\.[^"\\\n]*)*(?:"|\\?$)|[-\d][\w.+-]*|[tfn][a-z]*|[{}[\],:]|$)/y;

/** `text` has a brace, a bracket or a quote at `start`. */
export function extentOf(text: string, start: number): Extent {
  let depth = 0;
  let mayBeginValue = true;
  let end = start;
  do {
    token.lastIndex = end;
    if (end === text.length || !token.test(text)) return { kind: "broken", end };
    if (token.lastIndex - start > valueLengthMax) return { kind: "large", end };
    const last = text[token.lastIndex - 1];
    const isOpening = last === "{" || last === "[";
    const isClosing = last === "}" || last === "]";
    const isSeparator = last === "," || last === ":";
    if (!isClosing && !isSeparator && !mayBeginValue) return { kind: "broken", end };
    if (isOpening && ++depth > depthMax) return { kind: "broken", end };
    if (isClosing) depth--;
    mayBeginValue = isOpening || isSeparator;
    end = token.lastIndex;
  } while (depth > 0);
  return { kind: "closed", end };
}
