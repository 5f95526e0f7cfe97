// Reads every file that a restore could need, and checks checksums and the chain of segments. With the private key, it also
// decrypts them.

import { type Archive, checkFollows, entriesOf, type Range } from "./archive.ts";
import { ArchiveError } from "./format.ts";
import type { Workspace } from "./replay.ts";

const problemsMax = 100;

export interface Verified {
  readonly baseCount: number;
  readonly segmentCount: number;
  /** Each names a file. The check ends after a hundred. */
  readonly problems: readonly string[];
}

/** Rejects with the store's error if the archive cannot be reached. */
export async function verifyArchive(
  archive: Archive,
  options: Omit<Workspace, "directory">,
): Promise<Verified> {
  const catalog = await archive.catalog();
  const found = { baseCount: 0, segmentCount: 0, problems: [...catalog.problems] };
  const ranges = catalog.ranges.filter(({ bases }) => bases.length > 0);
  if (ranges.length === 0) found.problems.push("there is no archive with a base snapshot at this location");
  const check = async <T>(work: () => Promise<T>): Promise<T | undefined> => {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof ArchiveError)) throw error;
      found.problems.push(error.message);
      return undefined;
    }
  };
  const verifyRange = async (range: Range): Promise<void> => {
    const { record, bases } = range;
    const { identities, onProgress } = options;
    for (const base of bases) {
      onProgress(`checking the base snapshot of revision ${base.mark.revision}`);
      await check(async () => {
        for await (const _ of archive.snapshot(
          record,
          base,
          identities.length === 0 ? undefined : identities,
        ));
      });
      found.baseCount++;
    }
    const head = await check(() => archive.headOf(record));
    const last = (await check(() => archive.lastSequenceOf(range, head))) ?? 0;
    let previous = bases[0]?.previous;
    for (
      let sequence = bases[0]?.sequence ?? 1;
      sequence <= last && found.problems.length < problemsMax;
      sequence++
    ) {
      onProgress(`checking segment ${sequence} of ${last} in range ${record.number}`);
      previous = await check(async () => {
        const segment = await archive.segment(record, sequence);
        if (previous !== undefined) checkFollows(record, segment, previous);
        if (identities.length > 0 || segment.header.encryption === "none")
          await entriesOf(record, segment, identities);
        return segment.checksum;
      });
      found.segmentCount++;
    }
  };
  for (const range of ranges) await verifyRange(range);
  return found;
}
