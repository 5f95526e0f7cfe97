// Applies YAML's rules for characters and line breaks to a text file.

import { decodeText, EncodingError, lineAt } from "../../lib/text/text-file.ts";

export class YamlError extends Error {
  override readonly name = "YamlError";
}

/** Matches the characters that YAML does not allow. */
const forbidden = /[^\t\n\x20-\x7e\x85\xa0-\ud7ff\ue000-\ufffd\u{10000}-\u{10ffff}]/u;

/** Returns the text with LF for every line break of YAML 1.1. Throws YamlError. */
export function yamlTextOf(bytes: Uint8Array): string {
  try {
    const text = decodeText(bytes);
    const match = forbidden.exec(text);
    if (match === null) return text.replace(/[\x85\u2028\u2029]/g, "\n");
    const code = (match[0].codePointAt(0) as number).toString(16).toUpperCase().padStart(4, "0");
    throw new YamlError(`line ${lineAt(text, match.index)}: control characters are not allowed (U+${code})`);
  } catch (cause) {
    throw cause instanceof EncodingError ? new YamlError(cause.message, { cause }) : cause;
  }
}
