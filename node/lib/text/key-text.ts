// Converts a key, which may hold arbitrary bytes, to one line of printable text, and parses that text back.

import { bytesOfString, escapedByte, stringOfBytes } from "./go-string.ts";
import { plainLine } from "./plain-text.ts";

/** Returns a key for one line of output. Backslashes, control characters and invalid UTF-8 are escaped. */
export function keyText(key: Uint8Array): string {
  return withBytesEscaped(plainLine(stringOfBytes(key).replaceAll("\\", "\\\\")));
}

/** Ends a key that was cut. No whole key ends like this, because `keyText` doubles a backslash. */
const cutMark = "\\...";

/** Like `keyText`, but cuts a key that is longer than `bytesMax`, and marks the cut. */
export function cutKeyText(key: Uint8Array, bytesMax: number): string {
  return key.length <= bytesMax ? keyText(key) : `${keyText(key.subarray(0, bytesMax))}${cutMark}`;
}

/** The inverse of `cutKeyText`. */
export function keyOfCutText(text: string): { readonly key: Uint8Array; readonly isCut: boolean } {
  const isCut = text.replaceAll("\\\\", "").endsWith(cutMark);
  return { key: keyOfText(isCut ? text.slice(0, -cutMark.length) : text), isCut };
}

/** Writes each invalid byte in a result of `stringOfBytes` as \xNN. */
export function withBytesEscaped(text: string): string {
  return text.replace(
    new RegExp(escapedByte, "gu"),
    (unit) => `\\x${(unit.charCodeAt(0) & 0xff).toString(16)}`,
  );
}

/** The inverse of `keyText`. A backslash that starts no escape stands for itself. */
export function keyOfText(text: string): Uint8Array {
  const unescaped = text.replace(
    /\\(?:\\|x([0-9a-fA-F]{2})|u([0-9a-fA-F]{4}))/g,
    (_, byte?: string, unit?: string) => {
      if (unit !== undefined) return String.fromCharCode(Number.parseInt(unit, 16));
      if (byte === undefined) return "\\";
      const value = Number.parseInt(byte, 16);
      return value < 0x80 ? String.fromCharCode(value) : stringOfBytes(Uint8Array.of(value));
    },
  );
  return bytesOfString(unescaped);
}
