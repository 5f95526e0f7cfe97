// Reads every file that a restore could need, and checks checksums and the chain of segments. With the private key, it also
// decrypts them. Files that retention deletes meanwhile are skipped.

import { type Archive, asArchiveError, checkHashChain, entriesOf } from "../format/archive.ts";
import { names } from "../format/format.ts";
import type { BaseRecord } from "../format/records.ts";
import { catalogOf } from "../read/catalog.ts";
import { damageOf, type Overview, overviewOf } from "../read/overview.ts";
import { noArchiveText } from "../read/points.ts";
import type { RangeState } from "../read/spans.ts";
import type { Workspace } from "./replay.ts";

const problemsMax = 100;

export interface VerifyResult {
  readonly baseCount: number;
  readonly segmentCount: number;
  /** One message for each missing or damaged file. The check stops after 100 problems. */
  readonly problems: readonly string[];
}

/** Rejects with the storage's error if the storage is unreachable. */
export async function verifyArchive(
  archive: Archive,
  { identities, onProgress }: Omit<Workspace, "directory">,
): Promise<VerifyResult> {
  const counts = { baseCount: 0, segmentCount: 0 };
  const problems: string[] = [];
  const verifyRange = async ({ record, bases, spans }: RangeState): Promise<void> => {
    let kept = bases;
    /** Runs `work`; returns undefined on damage. Reports the damage unless retention has made the file unnecessary. */
    const check = async <T>(isNeeded: () => boolean, work: () => Promise<T>): Promise<T | undefined> => {
      if (!isNeeded() || problems.length >= problemsMax) return undefined;
      try {
        return await work();
      } catch (error) {
        const { message } = asArchiveError(error);
        const stored =
          (await catalogOf(archive)).ranges.find((one) => one.record.id === record.id)?.baseFiles ?? [];
        kept = kept.filter((base) => stored.some(({ name }) => name === names.base(record.number, base)));
        if (isNeeded()) problems.push(message);
        return undefined;
      }
    };
    for (const base of bases) {
      onProgress(`checking the base snapshot of revision ${base.mark.revision}`);
      await check(
        () => kept.includes(base),
        async () => {
          for await (const _ of archive.snapshot(
            record,
            base,
            identities.length === 0 ? undefined : identities,
          ));
          counts.baseCount++;
        },
      );
    }
    for (const span of spans) {
      const first = span.bases[0] as BaseRecord;
      let previous: string | undefined;
      for (let sequence = first.sequence; sequence <= span.lastSequence; sequence++) {
        onProgress(`checking segment ${sequence} of ${span.lastSequence} in timeline ${record.timeline}`);
        const expected = [
          previous,
          ...span.bases.filter((base) => base.sequence === sequence).map((base) => base.previous),
        ];
        previous = await check(
          () => kept.some((base) => base.sequence <= sequence),
          async () => {
            const segment = await archive.segment(record, sequence);
            for (const one of expected) if (one !== undefined) checkHashChain(record, segment, one);
            if (identities.length > 0 || segment.header.encryption === "none")
              await entriesOf(record, segment, identities);
            counts.segmentCount++;
            return segment.checksum;
          },
        );
      }
    }
  };
  for (const range of (await overviewOf(archive)).ranges) await verifyRange(range);
  // Read the overview again, to tell files that retention deleted during the check from lost files.
  const overview = await overviewOf(archive);
  const none = overview.ranges.some(({ bases }) => bases.length > 0) ? [] : [noArchiveText];
  return {
    ...counts,
    problems: [...new Set([...damageOf(overview), ...problems, ...none])].slice(0, problemsMax),
  };
}

/** Returns an error for each base snapshot that the private keys cannot decrypt. Reads only the first chunk of each. */
export async function checkKeys(
  archive: Archive,
  { ranges }: Overview,
  identities: readonly string[],
): Promise<readonly string[]> {
  const problems: string[] = [];
  for (const { record, bases } of ranges) {
    for (const base of bases.filter(({ encryption }) => encryption !== "none")) {
      try {
        for await (const _ of archive.snapshot(record, base, identities)) break;
      } catch (error) {
        problems.push(asArchiveError(error).message);
      }
    }
  }
  return problems;
}
