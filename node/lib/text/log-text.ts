// Bounds the names and keys that clients choose, before they go into a log line. The logger escapes control characters.

import { stringOfBytes } from "./go-string.ts";
import { withBytesEscaped } from "./key-text.ts";

/** Longer than real names and most keys, and short enough that a line passes through log collectors unsplit. */
const charactersMaxDefault = 256;
const namesMax = 32;

/** Truncates a text, and writes its invalid UTF-8 as \xNN. */
export function logText(text: string, charactersMax = charactersMaxDefault): string {
  if (text.length <= charactersMax) return withBytesEscaped(text);
  const splitsCharacter = (text.codePointAt(charactersMax - 1) ?? 0) > 0xffff;
  return `${withBytesEscaped(text.slice(0, charactersMax - Number(splitsCharacter)))}... (truncated)`;
}

export function logKey(key: Uint8Array): string {
  // A character has at most four bytes, so a key that is cut here is also truncated as text.
  return logText(stringOfBytes(key.subarray(0, 4 * (charactersMaxDefault + 1))));
}

export function logNames(names: readonly string[]): readonly string[] {
  const texts = names.slice(0, namesMax).map((name) => logText(name));
  return names.length > namesMax ? [...texts, `... (${names.length - namesMax} more)`] : texts;
}
