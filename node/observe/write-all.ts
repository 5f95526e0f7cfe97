// Writes output synchronously, so that it is complete even if the process exits right after it.

import { writeSync } from "node:fs";
import { isatty } from "node:tty";
import { plainText } from "../lib/text/plain-text.ts";
import { StreamOutput } from "./log-output.ts";

const retryMs = 10;

/**
 * Writes all the data. Terminal control characters are escaped in text, and in bytes that go to a terminal. Returns the error
 * if a write fails, or if the reader reads nothing for `timeoutMs`.
 */
export function writeAll(
  descriptor: 1 | 2,
  data: string | Uint8Array,
  timeoutMs = Number.POSITIVE_INFINITY,
): NodeJS.ErrnoException | undefined {
  const isRaw = typeof data !== "string" && !isatty(descriptor);
  const bytes = isRaw ? data : Buffer.from(plainText(Buffer.from(data).toString()));
  const pause = new Int32Array(new SharedArrayBuffer(4));
  let waitedMs = 0;
  for (; !StreamOutput.completeLineOn(descriptor); waitedMs += retryMs) {
    if (waitedMs >= timeoutMs) return new Error(`the reader has read nothing for ${timeoutMs} ms`);
    Atomics.wait(pause, 0, 0, retryMs);
  }
  for (let written = 0; written < bytes.length;) {
    try {
      written += writeSync(descriptor, bytes, written);
      waitedMs = 0;
    } catch (cause) {
      const error = cause as NodeJS.ErrnoException;
      // A full pipe is retried, because it should drain soon. A closed pipe never will.
      if (error.code !== "EAGAIN" || waitedMs >= timeoutMs) return error;
      Atomics.wait(pause, 0, 0, retryMs);
      waitedMs += retryMs;
    }
  }
  return undefined;
}
