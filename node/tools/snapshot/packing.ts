// Compresses with zstd and then encrypts with age, so that `age --decrypt | zstd --decompress` gives the content back.

import { pipeline, Readable, type Transform } from "node:stream";
import { createZstdCompress, createZstdDecompress } from "node:zlib";
import { decrypted, encrypted } from "../../lib/age.ts";
import type { Pieces } from "../object-store/store.ts";

export const compressions = ["none", "zstd"] as const;

export interface Packing {
  readonly compression: (typeof compressions)[number];
  /** Public keys of age. Without any, nothing is encrypted. */
  readonly recipients: readonly string[];
}

/** How stored bytes were packed. */
export interface Packed {
  readonly compression: Packing["compression"];
  readonly encryption: "none" | "age";
}

const chunkSize = 256 * 1024;

export function packedBy({ compression, recipients }: Packing): Packed {
  return { compression, encryption: recipients.length === 0 ? "none" : "age" };
}

export async function* pack(
  pieces: Pieces,
  { compression, recipients }: Packing,
): AsyncGenerator<Uint8Array> {
  const compressed = compression === "none" ? pieces : through(pieces, createZstdCompress({ chunkSize }));
  yield* recipients.length === 0 ? compressed : encrypted(compressed, recipients);
}

/** Rejects with an Error if the identities do not fit, or if the bytes are damaged. */
export async function* unpack(
  pieces: Pieces,
  { compression, encryption }: Packed,
  identities: readonly string[],
): AsyncGenerator<Uint8Array> {
  if (encryption === "age" && identities.length === 0) {
    throw new Error("it is encrypted: pass the private key with --age-identity");
  }
  const plain = encryption === "none" ? pieces : decrypted(pieces, identities);
  yield* compression === "none" ? plain : through(plain, createZstdDecompress({ chunkSize }));
}

/** An error of either side reaches the reader of the result. */
function through(pieces: Pieces, transform: Transform): AsyncIterable<Uint8Array> {
  return pipeline(Readable.from(pieces, { highWaterMark: 1 }), transform, () => {});
}
