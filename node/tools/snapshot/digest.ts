// Computes the size and SHA-256 of a stream as it passes through.

import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { open } from "node:fs/promises";
import { buffer } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";

const sha256Bytes = 32;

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

/** Whether the file ends with the SHA-256 of the rest, as an intact snapshot does that is neither compressed nor encrypted. */
export async function endsWithOwnDigest(path: string, { sizeBytes }: Digest): Promise<boolean> {
  const start = sizeBytes - sha256Bytes;
  if (start <= 0) return false;
  const { sha256 } = await digestOf(createReadStream(path, { end: start - 1 }));
  return (await buffer(createReadStream(path, { start }))).toString("hex") === sha256;
}

/** Appends the file's SHA-256 to it, which is the checksum of etcd's snapshots. */
export async function appendOwnDigest(path: string): Promise<void> {
  const { sha256, sizeBytes } = await digestOf(createReadStream(path, { highWaterMark: 1 << 20 }));
  await using file = await open(path, "r+");
  const checksum = Buffer.from(sha256, "hex");
  await pipeline([checksum], file.createWriteStream({ start: sizeBytes }));
}
