// Writes output synchronously, so that it is complete even if the process exits right after it.

import { writeSync } from "node:fs";
import { isatty } from "node:tty";
import { plainText } from "../lib/text/plain-text.ts";
import { StreamOutput } from "./log-output.ts";

const retryMs = 10;

/**
 * Writes all the data. Terminal control characters are escaped in text, and in bytes that go to a terminal. Gives up and
 * returns false if the reader has closed the pipe, or reads nothing for `timeoutMs`. Bytes are a user's data, so any
 * other failure to write them throws.
 */
export function writeAll(
  descriptor: 1 | 2,
  data: string | Uint8Array,
  timeoutMs = Number.POSITIVE_INFINITY,
): boolean {
  const isRaw = typeof data !== "string" && !isatty(descriptor);
  const bytes = isRaw ? data : Buffer.from(plainText(Buffer.from(data).toString()));
  const pause = new Int32Array(new SharedArrayBuffer(4));
  let waitedMs = 0;
  for (; !StreamOutput.completeLineOn(descriptor); waitedMs += retryMs) {
    if (waitedMs >= timeoutMs) return false;
    Atomics.wait(pause, 0, 0, retryMs);
  }
  for (let written = 0; written < bytes.length;) {
    try {
      written += writeSync(descriptor, bytes, written);
      waitedMs = 0;
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (isRaw && code !== "EAGAIN" && code !== "EPIPE") throw error;
      // A full pipe is retried, because it should drain soon. A closed pipe never will.
      if (code !== "EAGAIN" || waitedMs >= timeoutMs) return false;
      Atomics.wait(pause, 0, 0, retryMs);
      waitedMs += retryMs;
    }
  }
  return true;
}
