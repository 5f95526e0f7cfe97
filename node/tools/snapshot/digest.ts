// Computes the size and SHA-256 of a stream as it passes through.

import { createHash } from "node:crypto";

export interface Digest {
  readonly sizeBytes: number;
  /** The SHA-256 in lower-case hexadecimal. */
  readonly sha256: string;
}

export class Digester {
  readonly #sha = createHash("sha256");
  #sizeBytes = 0;

  /** Yields the chunks unchanged and adds them to the digest. */
  async *through(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      this.#sha.update(chunk);
      this.#sizeBytes += chunk.length;
      yield chunk;
    }
  }

  /** Returns the digest. Call this once, after the last chunk. */
  result(): Digest {
    return { sizeBytes: this.#sizeBytes, sha256: this.#sha.digest("hex") };
  }
}

export async function digestOf(chunks: AsyncIterable<Uint8Array>): Promise<Digest> {
  const digest = new Digester();
  for await (const _ of digest.through(chunks));
  return digest.result();
}
