// Decodes a YAML file, which is UTF-8, or UTF-16 with a byte-order mark. Invalid bytes are rejected, because a
// replacement character would silently change a name or a path.

export class YamlError extends Error {
  override readonly name = "YamlError";
}

/**
 * Returns the text with all line endings converted to LF. Throws YamlError. Byte-order marks are removed from the
 * start of every line, because concatenated files have more than one.
 */
export function decodeText(bytes: Uint8Array): string {
  const encoding = encodingOf(bytes);
  const text = decode(bytes, encoding);
  const match = forbidden.exec(text);
  if (match !== null) {
    const code = (match[0].codePointAt(0) as number).toString(16).toUpperCase().padStart(4, "0");
    throw new YamlError(`line ${lineAt(text, match.index)}: control characters are not allowed (U+${code})`);
  }
  return text.replace(/\r\n?|[\x85\u2028\u2029]/g, "\n").replace(/^\ufeff/gm, "");
}

type Encoding = "utf-8" | "utf-16le" | "utf-16be";

function encodingOf([first, second]: Uint8Array): Encoding {
  if (first === 0xff && second === 0xfe) return "utf-16le";
  return first === 0xfe && second === 0xff ? "utf-16be" : "utf-8";
}

function decode(bytes: Uint8Array, encoding: Encoding): string {
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch (cause) {
    const line = lineAt(new TextDecoder(encoding).decode(bytes), undefined);
    throw new YamlError(`line ${line}: the bytes are not valid ${encoding.toUpperCase()}`, { cause });
  }
}

/** Matches the characters that YAML does not allow. */
const forbidden = /[^\t\n\r\x20-\x7e\x85\xa0-\ud7ff\ue000-\ufffd\u{10000}-\u{10ffff}]/u;

/** Returns the 1-based line number of a position; by default, that of the first replacement character. */
function lineAt(text: string, index = text.indexOf("\ufffd")): number {
  return text.slice(0, index).split("\n").length;
}
