// Decodes how a range's timeline began. Only this module reads the stored fields, several of which hold the guesses of
// earlier releases. A guessed parent reads as a root.

import type { RangeRecord, TimelineEnd } from "./records.ts";

/** `replaces` has the timelines whose place this one has taken, each with its end at that time. */
export type Descent = { readonly replaces: readonly TimelineEnd[] } & (
  | { readonly kind: "root" }
  | {
      readonly kind: "restored";
      readonly parent: TimelineEnd;
      /** The restored revision, before any bump. It is unknown for a copied data directory, and before 0.4.0. */
      readonly revision: number | undefined;
    }
  /** The cluster was started with --force-new-cluster, and has every archived write of its parent. */
  | { readonly kind: "forced"; readonly parent: TimelineEnd }
);

export function descentOf(record: RangeRecord): Descent {
  const link = linkOf(record);
  const others = record.replaces ?? [];
  if (link === undefined || link.isUnproven) return { kind: "root", replaces: others };
  const { abandoned = [], concurrent = [], isForced, revision, restoreId: _, ...parent } = link;
  const replaces = [parent, ...abandoned, ...others].filter(({ timeline }) => !concurrent.includes(timeline));
  return isForced ? { kind: "forced", parent, replaces } : { kind: "restored", parent, revision, replaces };
}

/** Whether the archiver has started the range because it had missed entries. */
export function isAfterGap(record: RangeRecord): boolean {
  return record.reason === "gap" || (record.isAfterGap ?? linkOf(record)?.isAfterGap) === true;
}

/** Returns the ID of the restore that the range's cluster comes from, if it was found in a member's store. */
export function restoreIdOf(record: RangeRecord): string | undefined {
  return linkOf(record)?.restoreId;
}

function linkOf({ parent }: RangeRecord) {
  return parent === null || parent === "unknown" ? undefined : parent;
}
