// Computes the size and SHA-256 of bytes while they are passed on.

import { createHash } from "node:crypto";

export interface Digest {
  readonly sizeBytes: number;
  /** The SHA-256 in lower-case hexadecimal. */
  readonly sha256: string;
}

export class DigestOf {
  readonly #sha = createHash("sha256");
  #sizeBytes = 0;

  /** Passes the pieces on unchanged and adds them to the digest. */
  async *through(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const piece of pieces) {
      this.#sha.update(piece);
      this.#sizeBytes += piece.length;
      yield piece;
    }
  }

  /** Returns the digest. Call this once, after the last piece. */
  result(): Digest {
    return { sizeBytes: this.#sizeBytes, sha256: this.#sha.digest("hex") };
  }
}

export async function digestOf(pieces: AsyncIterable<Uint8Array>): Promise<Digest> {
  const digest = new DigestOf();
  for await (const _ of digest.through(pieces));
  return digest.result();
}
