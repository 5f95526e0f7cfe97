// Reads the frame in which kube-apiserver stores a value if `--storage-compression-config` selects it (KEP-6264, from
// Kubernetes 1.38). Encryption at rest covers the frame, so an encrypted value shows none.
//
// | bytes  | content                                                                                  |
// |--------|------------------------------------------------------------------------------------------|
// | 0 to 3 | a zero and "k8s"                                                                         |
// | 4      | the algorithm                                                                            |
// | 5 to 8 | the CRC-32C of all other bytes, little-endian                                            |
// | rest   | algorithm 0: the content; algorithm 1: its length as a varint, then a raw DEFLATE stream |

import { inflateRawSync } from "node:zlib";
import { equalBytes } from "../../lib/bytes.ts";
import { updateCrc32c } from "../../lib/crc32c.ts";
import { Reader } from "../../wire/reader.ts";

const magic = Buffer.from("\0k8s");
const offsets = { algorithm: 4, checksum: 5, body: 9 } as const;
const algorithms = { stored: 0, deflate: 1 } as const;
/** kube-apiserver compresses no larger value. Any client can store a frame, so this also bounds the work of reading one. */
const contentBytesMax = 1472 * 1024;

export type CompressionFrame =
  { readonly ok: true; readonly content: Uint8Array } | { readonly ok: false; readonly problem: string };

/** Returns the content of a framed value, or why it cannot be read. Returns undefined for a value without a frame. */
export function readCompressionFrame(value: Uint8Array): CompressionFrame | undefined {
  if (!hasFrame(value)) return undefined;
  if (hasDamagedFrame(value)) return { ok: false, problem: "its checksum is wrong" };
  const algorithm = value[offsets.algorithm];
  const body = value.subarray(offsets.body);
  if (algorithm === algorithms.stored) return { ok: true, content: body };
  if (algorithm !== algorithms.deflate)
    return { ok: false, problem: `its algorithm ${algorithm} is unknown` };
  const content = inflate(body);
  return content === undefined ? { ok: false, problem: "its data is malformed" } : { ok: true, content };
}

/** Says whether a value begins like a frame, and fails its checksum. */
export function hasDamagedFrame(value: Uint8Array): boolean {
  if (!hasFrame(value)) return false;
  if (value.length < offsets.body) return true;
  const checksum = updateCrc32c(updateCrc32c(0, value, 0, offsets.checksum), value, offsets.body);
  return checksum !== new DataView(value.buffer, value.byteOffset).getUint32(offsets.checksum, true);
}

/** Says whether `framed` is a frame around the content that `other` has, with or without a frame of its own. */
export function isFrameOf(framed: Uint8Array, other: Uint8Array): boolean {
  const frame = readCompressionFrame(framed);
  return frame?.ok === true && equalBytes(frame.content, uncompressed(other));
}

/** Returns the content of a frame, and any other value as it is. */
export function uncompressed(value: Uint8Array): Uint8Array {
  const frame = readCompressionFrame(value);
  return frame?.ok ? frame.content : value;
}

function hasFrame(value: Uint8Array): boolean {
  return magic.equals(value.subarray(0, magic.length));
}

function inflate(body: Uint8Array): Uint8Array | undefined {
  try {
    const reader = new Reader(body);
    const contentBytes = Number(reader.int64Id());
    const content = inflateRawSync(body.subarray(reader.position), { maxOutputLength: contentBytesMax });
    return content.length === contentBytes ? content : undefined;
  } catch (error) {
    if (error instanceof Error) return undefined;
    throw error;
  }
}
