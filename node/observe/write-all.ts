// Writes output synchronously, so that it is complete even if the process exits right after it.

import { writeSync } from "node:fs";
import { plainText } from "../lib/text/plain-text.ts";

const retryMs = 10;

/**
 * Writes the whole text, safe for terminals. Gives up when the reader has closed the other end, and when it takes
 * nothing for `patienceMs`.
 */
export function writeAll(descriptor: 1 | 2, text: string, patienceMs = Number.POSITIVE_INFINITY): void {
  const bytes = Buffer.from(plainText(text));
  const pause = new Int32Array(new SharedArrayBuffer(4));
  let waitedMs = 0;
  for (let written = 0; written < bytes.length; ) {
    try {
      written += writeSync(descriptor, bytes, written);
      waitedMs = 0;
    } catch (error) {
      // A full pipe is emptied soon, so the loop tries again. A closed one will never be.
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN" || waitedMs >= patienceMs) return;
      Atomics.wait(pause, 0, 0, retryMs);
      waitedMs += retryMs;
    }
  }
}
