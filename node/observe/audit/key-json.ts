// Writes a key as a JSON string. The result equals `JSON.stringify(cutKeyText(key, bytesMax))`, which the test checks. This
// is the hot path of every put while the audit log is on, so it builds no strings, whatever bytes the key has.

import { utf8 } from "../../lib/bytes.ts";
import { cutKeyText, keyText } from "../../lib/text/key-text.ts";

const [quote, backslash] = [0x22, 0x5c];
const jsonOf = (text: string): Uint8Array => utf8(JSON.stringify(text).slice(1, -1));
const cutMark = jsonOf(cutKeyText(Uint8Array.of(0), 0));

/** The JSON of each byte that is not part of a longer UTF-8 sequence. */
const byteJsons = Array.from({ length: 256 }, (_, byte) => jsonOf(keyText(Uint8Array.of(byte))));

/** The JSON of the control characters above ASCII, by code point: C1, the line separators and the bidirectional marks. */
const controlJsons: ReadonlyMap<number, Uint8Array> = new Map(
  [...span(0x80, 0x9f), 0x61c, 0x200e, 0x200f, ...span(0x2028, 0x202e), ...span(0x2066, 0x2069)].map(
    (code) => [code, jsonOf(keyText(utf8(String.fromCodePoint(code))))],
  ),
);

/** The lowest code point that needs a sequence of each length. A longer sequence for a lower one is invalid. */
const codeMins = [0, 0, 0x80, 0x800, 0x1_0000];

/** Returns the offset after the closing quote. `target` must have space for 7 bytes for each byte of the key, and 7 more. */
export function writeKeyJson(target: Uint8Array, offset: number, key: Uint8Array, bytesMax: number): number {
  const end = Math.min(key.length, bytesMax);
  let at = offset;
  target[at++] = quote;
  for (let i = 0; i < end;) {
    const byte = key[i] as number;
    if (byte >= 0x20 && byte <= 0x7e && byte !== quote && byte !== backslash) {
      target[at++] = byte;
      i++;
      continue;
    }
    const length = sequenceLengthOf(byte);
    const code = length > 1 && i + length <= end ? codePointAt(key, i, length) : undefined;
    const escaped = code === undefined ? byteJsons[byte] : controlJsons.get(code);
    const next = code === undefined ? i + 1 : i + length;
    if (escaped === undefined) for (; i < next; i++) target[at++] = key[i] as number;
    else at = copy(escaped, target, at);
    i = next;
  }
  if (key.length > bytesMax) at = copy(cutMark, target, at);
  target[at++] = quote;
  return at;
}

function sequenceLengthOf(firstByte: number): number {
  if (firstByte < 0xc2 || firstByte > 0xf4) return 1;
  return firstByte < 0xe0 ? 2 : firstByte < 0xf0 ? 3 : 4;
}

/** Returns undefined if the sequence is not valid UTF-8 (RFC 3629). */
function codePointAt(key: Uint8Array, start: number, length: number): number | undefined {
  let code = (key[start] as number) & (0x7f >> length);
  for (let i = start + 1; i < start + length; i++) {
    const byte = key[i] as number;
    if ((byte & 0xc0) !== 0x80) return undefined;
    code = (code << 6) | (byte & 0x3f);
  }
  const isSurrogate = code >= 0xd800 && code <= 0xdfff;
  return code < (codeMins[length] as number) || code > 0x10_ffff || isSurrogate ? undefined : code;
}

/** For a few bytes, a loop is faster than `set`. */
function copy(source: Uint8Array, target: Uint8Array, offset: number): number {
  for (let i = 0; i < source.length; i++) target[offset + i] = source[i] as number;
  return offset + source.length;
}

function span(first: number, last: number): readonly number[] {
  return Array.from({ length: last - first + 1 }, (_, i) => first + i);
}
