// The reader for every text file that a person writes. Editors and Windows PowerShell save such files as UTF-8, or as
// UTF-16 with a byte-order mark, and with any line ending. The library follows the mark, as the WHATWG Encoding Standard
// describes, and nothing here guesses an encoding.

import { isUtf8 } from "node:buffer";
import { readFileSync } from "node:fs";
import { getBOMEncoding, legacyHookDecode } from "@exodus/bytes/encoding-lite.js";

export class EncodingError extends Error {
  override readonly name = "EncodingError";
}

/** The length of the longest byte-order mark. */
const markBytesMax = 3;

/**
 * Returns the text with LF line endings, and without the byte-order marks that start the lines of concatenated files.
 * Invalid bytes become U+FFFD, so the caller must not take a name or a password from the result.
 */
export function decodeLossyText(bytes: Uint8Array): string {
  return legacyHookDecode(bytes)
    .replace(/\r\n?/g, "\n")
    .replace(/^\ufeff/gm, "");
}

/**
 * Like `decodeLossyText`, but throws EncodingError for invalid bytes. `isAscii` says that only the comments of the
 * format can have other characters, so that their bytes do not matter.
 */
export function decodeText(bytes: Uint8Array, { isAscii = false } = {}): string {
  const text = decodeLossyText(bytes);
  const lineOf = (character: string) => `line ${lineAt(text, text.indexOf(character))}`;
  // Valid UTF-8 has a replacement character only if its author has put it there.
  if (!isAscii && text.includes("\ufffd") && !isUtf8(bytes))
    throw new EncodingError(`${lineOf("\ufffd")}: the bytes are not valid UTF-8 or UTF-16`);
  if (text.includes("\0")) {
    throw new EncodingError(
      `${lineOf("\0")}: control characters are not allowed (U+0000); use UTF-8, or UTF-16 with a byte-order mark`,
    );
  }
  return text;
}

/** Throws the file system's error, or an EncodingError that names the file. */
export function readTextFile(path: string, options?: { isAscii: boolean }): string {
  try {
    return decodeText(readFileSync(path), options);
  } catch (error) {
    throw error instanceof EncodingError ? new EncodingError(`${path}: ${error.message}`) : error;
  }
}

/** Decodes a file that may not fit into memory. Invalid bytes become U+FFFD, and line endings stay as they are. */
export async function* decodeTextStream(chunks: AsyncIterable<Uint8Array>): AsyncIterable<string> {
  let head = Buffer.alloc(0);
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  for await (const chunk of chunks) {
    if (decoder !== undefined) {
      yield decoder.decode(chunk, { stream: true });
      continue;
    }
    head = Buffer.concat([head, chunk]);
    if (head.length < markBytesMax) continue;
    decoder = new TextDecoder(getBOMEncoding(head) ?? undefined);
    yield decoder.decode(head, { stream: true });
  }
  yield decoder === undefined ? legacyHookDecode(head) : decoder.decode();
}

/** Returns the 1-based line number of a position. */
export function lineAt(text: string, index: number): number {
  return text.slice(0, index).split("\n").length;
}
