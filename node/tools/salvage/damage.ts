// Tells damage in a file from other errors, such as those of the disk.

import { FatalError } from "../../lib/fatal.ts";
import { BoltError } from "../../storage/bbolt/format.ts";
import { PageError } from "../../storage/lmdb/pages/page.ts";
import { WireError } from "../../wire/error.ts";

/** Returns undefined if `read` finds damage. */
export function unlessDamaged<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof FatalError && error.reason.endsWith("_DAMAGED")) return undefined;
    if ([PageError, WireError, BoltError].some((type) => error instanceof type)) return undefined;
    throw error;
  }
}
