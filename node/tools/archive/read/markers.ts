// Decides whether a file with a marker is damaged. A marker only says that an archiver's reads had a wrong checksum, and the
// reads may have been at fault. It spares the archiver and `archive status`, which run all the time, another download.

import { withDeadline } from "../../../lib/deadline.ts";
import type { Archive } from "../format/archive.ts";
import { names } from "../format/format.ts";

/** A storage that hangs on changes must not hold up a restore. */
const removalTimeoutMs = 10_000;

/** Returns whether the marked file counts as damaged. `read` resolves if the file's checksum is right. */
export type MarkerCheck = (name: string, read: () => Promise<unknown>) => Promise<boolean>;

export const trustMarker: MarkerCheck = async () => true;

/** Lets the checksum decide, and deletes the marker of an intact file if the storage allows that. */
export function checkMarkersOf(archive: Archive): MarkerCheck {
  return async (name, read) => {
    // A file that cannot be read at all must not keep the others from being restored.
    const [outcome] = await Promise.allSettled([read()]);
    if (outcome.status === "rejected") return true;
    const removal = archive.at(names.marker(name)).remove();
    await Promise.allSettled([withDeadline(removal, removalTimeoutMs, () => new Error("the marker stays"))]);
    return false;
  };
}
