// Compresses with zstd and then encrypts with age, so that `age --decrypt | zstd --decompress` recovers the content.

import { pipeline, Readable, type Transform } from "node:stream";
import { createZstdCompress, createZstdDecompress, zstdDecompressSync } from "node:zlib";
import { decrypted, encrypted } from "../../lib/age.ts";
import type { Chunks } from "../object-store/store.ts";

export const compressions = ["none", "zstd"] as const;

export interface Packing {
  readonly compression: (typeof compressions)[number];
  /** The age public keys. If empty, nothing is encrypted. */
  readonly recipients: readonly string[];
}

/** The compression and encryption of a stored file. */
export interface Packed {
  readonly compression: Packing["compression"];
  readonly encryption: "none" | "age";
}

const chunkSize = 256 * 1024;

export function packedBy({ compression, recipients }: Packing): Packed {
  return { compression, encryption: recipients.length === 0 ? "none" : "age" };
}

export async function* pack(
  chunks: Chunks,
  { compression, recipients }: Packing,
): AsyncGenerator<Uint8Array> {
  const compressed = compression === "none" ? chunks : through(chunks, createZstdCompress({ chunkSize }));
  yield* recipients.length === 0 ? compressed : encrypted(compressed, recipients);
}

/** Rejects with an Error if no identity can decrypt the data, or if the data is damaged. */
export async function* unpack(
  chunks: Chunks,
  { compression, encryption }: Packed,
  identities: readonly string[],
): AsyncGenerator<Uint8Array> {
  checkIdentities(encryption, identities);
  const plain = encryption === "none" ? chunks : decrypted(chunks, identities);
  yield* compression === "none" ? plain : through(plain, createZstdDecompress({ chunkSize }));
}

/** Like `unpack`, without the streams, whose setup is most of the cost of a small file. Decompresses at most `bytesMax`. */
export async function unpackBytes(
  bytes: Uint8Array,
  { compression, encryption, bytesMax }: Packed & { readonly bytesMax: number },
  identities: readonly string[],
): Promise<Uint8Array> {
  checkIdentities(encryption, identities);
  const plain =
    encryption === "none" ? bytes : Buffer.concat(await Array.fromAsync(decrypted([bytes], identities)));
  return compression === "none"
    ? plain
    : zstdDecompressSync(plain, { maxOutputLength: Math.max(1, bytesMax) });
}

function checkIdentities(encryption: Packed["encryption"], identities: readonly string[]): void {
  if (encryption === "age" && identities.length === 0)
    throw new Error("it is encrypted: pass the private key with --age-identity");
}

/** Errors from both the source and the transform propagate to the consumer. */
function through(chunks: Chunks, transform: Transform): AsyncIterable<Uint8Array> {
  return pipeline(Readable.from(chunks, { highWaterMark: 1 }), transform, () => {});
}
