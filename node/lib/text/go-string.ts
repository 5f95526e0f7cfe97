// Converts between Go's strings, which are any bytes, and JavaScript's. etcd accepts names and passwords that are not
// UTF-8, puts them into the Raft log and stores them, so they have to keep their bytes here. Each byte outside of a valid
// sequence becomes the lone surrogate U+DC00 plus that byte, which no valid text contains.

import { concatBytes, utf8 } from "../bytes.ts";

/** ignoreBOM keeps a leading U+FEFF, which is data here. */
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const escapeBase = 0xdc00;

/** Matches one valid multi-byte UTF-8 sequence (RFC 3629, section 4), or else captures one non-ASCII byte. */
const sequenceOrByte =
  /[\xc2-\xdf][\x80-\xbf]|(?:\xe0[\xa0-\xbf]|[\xe1-\xec\xee\xef][\x80-\xbf]|\xed[\x80-\x9f])[\x80-\xbf]|(?:\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf]{2}|([\x80-\xff])/g;
/** Matches an invalid UTF-8 byte that was escaped as a lone surrogate. The `u` flag excludes surrogate pairs. */
export const escapedByte = /([\udc80-\udcff])/u;

/** Decodes arbitrary bytes. `bytesOfString` is the inverse. */
export function stringOfBytes(bytes: Uint8Array): string {
  try {
    return decoder.decode(bytes);
  } catch {
    return Buffer.from(bytes)
      .toString("latin1")
      .replace(sequenceOrByte, (sequence, byte?: string) =>
        byte === undefined
          ? Buffer.from(sequence, "latin1").toString("utf8")
          : String.fromCharCode(escapeBase + byte.charCodeAt(0)),
      );
  }
}

export function bytesOfString(text: string): Uint8Array {
  if (!escapedByte.test(text)) return utf8(text);
  // The split captures its separators, so even parts are text and odd parts are escaped bytes.
  const parts = text.split(escapedByte);
  return concatBytes(
    parts.map((part, i) => (i % 2 === 0 ? utf8(part) : Uint8Array.of(part.charCodeAt(0) - escapeBase))),
  );
}
