// The reader for every text file that a person writes. Editors and Windows PowerShell save such files as UTF-8, or as
// UTF-16 with a byte-order mark, and with any line ending. PEM has its own reader, lib/pem-files.ts.

import { readFileSync } from "node:fs";

export class EncodingError extends Error {
  override readonly name = "EncodingError";
}

/**
 * Returns the text with LF line endings, and without the byte-order marks that start the lines of concatenated files.
 * Throws EncodingError for invalid bytes, because a replacement character would silently change a name or a password.
 * `isAscii` says that only the comments of the format can have other characters, so that their bytes do not matter.
 */
export function decodeText(bytes: Uint8Array, { isAscii = false } = {}): string {
  const [first, second] = bytes;
  const encoding =
    first === 0xff && second === 0xfe ? "utf-16le" : first === 0xfe && second === 0xff ? "utf-16be" : "utf-8";
  const text = new TextDecoder(encoding).decode(bytes).replace(/\r\n?/g, "\n");
  try {
    if (!isAscii) new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    const line = lineAt(text, text.indexOf("\ufffd"));
    throw new EncodingError(`line ${line}: the bytes are not valid ${encoding.toUpperCase()}`);
  }
  if (!text.includes("\0")) return text.replace(/^\ufeff/gm, "");
  const line = lineAt(text, text.indexOf("\0"));
  throw new EncodingError(
    `line ${line}: control characters are not allowed (U+0000); use UTF-8, or UTF-16 with a byte-order mark`,
  );
}

/** Throws the file system's error, or an EncodingError that names the file. */
export function readTextFile(path: string, options?: { isAscii: boolean }): string {
  try {
    return decodeText(readFileSync(path), options);
  } catch (error) {
    throw error instanceof EncodingError ? new EncodingError(`${path}: ${error.message}`) : error;
  }
}

/** Returns the 1-based line number of a position. */
export function lineAt(text: string, index: number): number {
  return text.slice(0, index).split("\n").length;
}
