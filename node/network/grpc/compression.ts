// Compresses and decompresses gRPC messages. Only gzip is supported, as in a Go server, and the decompressed size is
// limited.

import { constants, gunzipSync, gzipSync } from "node:zlib";
import { ApiError } from "../../api/errors.ts";

/**
 * The size of the largest response that is compressed. Larger ones are sent uncompressed even to clients that use gzip,
 * because compressing them would block the event loop.
 */
const compressibleBytesMax = 1024 * 1024;

export function isKnownEncoding(encoding: string): boolean {
  return encoding === "identity" || encoding === "" || encoding === "gzip";
}

export function unknownEncoding(encoding: string): ApiError {
  return new ApiError(
    "Unimplemented",
    `grpc: Decompressor is not installed for grpc-encoding ${JSON.stringify(encoding)}`,
  );
}

/** Returns the decompressed message, which has at most `bytesMax` bytes. Throws ApiError. */
export function inflate(message: Uint8Array, encoding: string, bytesMax: number): Uint8Array {
  if (encoding !== "gzip") {
    throw new ApiError("Internal", "grpc: compressed flag set with identity or empty encoding");
  }
  try {
    return gunzipSync(message, { maxOutputLength: bytesMax });
  } catch (error) {
    const { code, message: text } = error as NodeJS.ErrnoException;
    if (code === "ERR_BUFFER_TOO_LARGE") {
      throw new ApiError(
        "ResourceExhausted",
        `grpc: received message after decompression larger than max ${bytesMax}`,
      );
    }
    throw new ApiError("Internal", `grpc: failed to decompress the message: ${text}`);
  }
}

/** Returns the bytes to send for a message, and whether they are compressed. */
export function deflate(message: Uint8Array): { readonly isCompressed: boolean; readonly bytes: Uint8Array } {
  if (message.length > compressibleBytesMax) return { isCompressed: false, bytes: message };
  return { isCompressed: true, bytes: gzipSync(message, { level: constants.Z_BEST_SPEED }) };
}
