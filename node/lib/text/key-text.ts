// Converts a key, which may hold arbitrary bytes, to one line of printable text, and parses that text back.

import { bytesOfString, escapedByte, stringOfBytes } from "./go-string.ts";
import { plainLine } from "./plain-text.ts";

/** Returns a key for one line of output. Backslashes, control characters and invalid UTF-8 are escaped. */
export function keyText(key: Uint8Array): string {
  return withBytesEscaped(plainLine(stringOfBytes(key).replaceAll("\\", "\\\\")));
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
