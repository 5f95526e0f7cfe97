// Writes output synchronously, so that it is complete even if the process exits right after it.

import { writeSync } from "node:fs";
import { plainText } from "../lib/text/plain-text.ts";

const retryMs = 10;

/**
 * Writes the whole text, with terminal control characters escaped. Gives up if the reader has closed the pipe, or reads
 * nothing for `timeoutMs`.
 */
export function writeAll(descriptor: 1 | 2, text: string, timeoutMs = Number.POSITIVE_INFINITY): void {
  const bytes = Buffer.from(plainText(text));
  const pause = new Int32Array(new SharedArrayBuffer(4));
  let waitedMs = 0;
  for (let written = 0; written < bytes.length; ) {
    try {
      written += writeSync(descriptor, bytes, written);
      waitedMs = 0;
    } catch (error) {
      // A full pipe is retried, because it should drain soon. A closed pipe never will.
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN" || waitedMs >= timeoutMs) return;
      Atomics.wait(pause, 0, 0, retryMs);
      waitedMs += retryMs;
    }
  }
}
