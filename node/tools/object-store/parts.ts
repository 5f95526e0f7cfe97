// Splits an artifact into the parts in which object storage receives it.

import { createHash } from "node:crypto";
import { emptyBytes } from "../../lib/bytes.ts";
import type { Chunks } from "./store.ts";

/**
 * The size of a part. One part is in memory at a time. S3's limit of 10,000 parts then allows 167 GB, and Azure's limit
 * of 50,000 blocks 838 GB. Google Cloud Storage requires a multiple of 256 KiB.
 */
export const partBytes = 16 << 20;

/**
 * Yields parts of `partBytes`; the last part may be shorter. Each part overwrites the one before it. The caller must
 * call `return`, because an unfinished generator keeps its listener on `stop`, and with it the last part in memory.
 */
export function partsOf(chunks: Chunks, stop: AbortSignal): AsyncGenerator<Uint8Array> {
  return abortable(regrouped(chunks), stop);
}

/** Returns the MD5 digest in Base64, with which a server detects damage in transit. */
export function md5Of(bytes: Uint8Array): string {
  return createHash("md5").update(bytes).digest("base64");
}

/** Yields the parts, and rejects as soon as `stop` is aborted, even while it waits for the next part. */
async function* abortable(parts: AsyncGenerator<Uint8Array>, stop: AbortSignal): AsyncGenerator<Uint8Array> {
  stop.throwIfAborted();
  const { promise: stopped, reject } = Promise.withResolvers<never>();
  const onAbort = () => reject(stop.reason);
  stopped.catch(() => {});
  stop.addEventListener("abort", onAbort, { once: true });
  try {
    for (;;) {
      const next = await Promise.race([parts.next(), stopped]);
      if (next.done === true) return;
      yield next.value;
    }
  } finally {
    stop.removeEventListener("abort", onAbort);
    // Close the source without awaiting it, because it may be blocked while producing the next part.
    parts.return(undefined).catch(() => {});
  }
}

async function* regrouped(chunks: Chunks): AsyncGenerator<Uint8Array> {
  let buffer: Uint8Array = emptyBytes;
  let bytes = 0;
  for await (const chunk of chunks) {
    for (let rest = chunk; rest.length > 0;) {
      const count = Math.min(rest.length, partBytes - bytes);
      if (bytes + count > buffer.length) {
        // Most artifacts are one small chunk.
        const larger = Buffer.allocUnsafeSlow(bytes === 0 ? count : partBytes);
        larger.set(buffer.subarray(0, bytes));
        buffer = larger;
      }
      buffer.set(rest.subarray(0, count), bytes);
      [rest, bytes] = [rest.subarray(count), bytes + count];
      if (bytes < partBytes) continue;
      yield buffer;
      bytes = 0;
    }
  }
  if (bytes > 0) yield buffer.subarray(0, bytes);
}
