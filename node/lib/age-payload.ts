// Decrypts the payload of an age file, as in https://age-encryption.org/v1#payload. The library's cipher is written in JavaScript,
// and takes two to three times as long. The header is left to the library.

import { createDecipheriv, hkdfSync } from "node:crypto";

export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** The header's last line begins like this. No other line can. */
const macLineStart = "\n--- ";
const macLineBytes = macLineStart.length + 44;
/** The library's limit. */
const headerBytesMax = 2 << 20;
const nonceBytes = 16;
const tagBytes = 16;
const sealedChunkBytes = (64 << 10) + tagBytes;

/**
 * Yields only authenticated bytes, and rejects with an Error if the file is damaged or truncated. `fileKeyOf` gets the beginning
 * of the file, and must reject unless that is a whole, authentic header.
 */
export async function* payloadOf(
  chunks: Chunks,
  fileKeyOf: (head: Uint8Array) => Promise<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  let pending = Buffer.alloc(0);
  let key: Uint8Array | undefined;
  let count = 0;
  for await (const chunk of chunks) {
    pending = Buffer.concat([pending, chunk]);
    if (key === undefined) {
      const macLine = pending.indexOf(macLineStart);
      const start = macLine + macLineBytes + nonceBytes;
      if (macLine < 0 && pending.length > headerBytesMax) break;
      if (macLine < 0 || pending.length < start) continue;
      const [fileKey, nonce] = [await fileKeyOf(pending), pending.subarray(start - nonceBytes, start)];
      key = new Uint8Array(hkdfSync("sha256", fileKey, nonce, "payload", 32));
      pending = pending.subarray(start);
    }
    // A full chunk may be the last one, so it waits for the next byte.
    for (; pending.length > sealedChunkBytes; pending = pending.subarray(sealedChunkBytes))
      yield openChunk(pending.subarray(0, sealedChunkBytes), { key, count: count++, isLast: false });
  }
  if (key === undefined) await fileKeyOf(pending);
  // Only an empty file has an empty chunk.
  if (key === undefined || (count > 0 && pending.length === tagBytes)) throw damagedError();
  yield openChunk(pending, { key, count, isLast: true });
}

function openChunk(
  sealed: Uint8Array,
  { key, count, isLast }: { readonly key: Uint8Array; readonly count: number; readonly isLast: boolean },
): Uint8Array {
  const nonce = Buffer.alloc(12);
  nonce.writeUIntBE(count, 5, 6);
  nonce[11] = Number(isLast);
  const plain = openSealed(sealed, { key, nonce });
  if (plain === undefined) throw damagedError();
  return plain;
}

/** Decrypts with ChaCha20-Poly1305. Returns undefined unless the bytes end with the right tag. */
export function openSealed(
  sealed: Uint8Array,
  { key, nonce }: { readonly key: Uint8Array; readonly nonce: Uint8Array },
): Uint8Array | undefined {
  if (sealed.length < tagBytes) return undefined;
  const decipher = createDecipheriv("chacha20-poly1305", key, nonce);
  decipher.setAuthTag(sealed.subarray(-tagBytes));
  const plain = decipher.update(sealed.subarray(0, -tagBytes));
  try {
    decipher.final();
    return plain;
  } catch {
    return undefined;
  }
}

function damagedError(): Error {
  return new Error("the encrypted data is truncated or damaged");
}
