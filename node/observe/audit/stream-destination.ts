// Writes audit lines to a pipe, socket or terminal. The main thread does that without blocking, as it does for the log.

import { describeSystemError } from "../../lib/text/system-errors.ts";
import { StreamOutput } from "../log-output.ts";
import type { Destination, DestinationOptions } from "./destination.ts";

/** `descriptor` must be non-blocking. */
export function streamDestination(
  descriptor: number,
  { queueBytesMax, onLost }: DestinationOptions,
): Destination {
  const output = new StreamOutput(descriptor, {
    bufferBytesMax: queueBytesMax,
    onFailed: (bytes, error) => onLost(bytes, describeSystemError(error)),
  });
  return {
    // An empty pipe takes 64 KiB, so a batch usually needs one system call, and is not copied.
    batchBytes: 56 * 1024,
    get queuedBytes() {
      return output.bufferBytes;
    },
    write: (lines) => output.writeBytes(lines),
    poll: () => output.flush(),
    close(reason) {
      for (const bytes of output.discard()) onLost(bytes, reason);
    },
  };
}
