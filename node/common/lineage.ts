// A lineage lists IDs that only one cluster has: first those of a cluster, then those of the clusters that it was restored
// from. The snapshot commands and the operator both use these functions, so they cannot disagree.

export type Lineage = readonly string[];

/** The limit keeps a lineage within the termination message of a container. */
export const lineageMax = 16;

/** Whether the value is a list of 1 to `lineageMax` hexadecimal IDs of at most 64 bits. */
export function isLineage(value: unknown): value is Lineage {
  const isId = (one: unknown) => typeof one === "string" && /^[0-9a-f]{1,16}$/.test(one);
  return Array.isArray(value) && value.length > 0 && value.length <= lineageMax && value.every(isId);
}

/** Joins lineages, each ID once. A long result keeps its last ID, which all descendants of the first cluster share. */
export function joinLineages(...lineages: readonly Lineage[]): Lineage {
  const ids = [...new Set(lineages.flat())];
  return ids.length <= lineageMax ? ids : [...ids.slice(0, lineageMax - 1), ...ids.slice(-1)];
}

/** What a user needs to know to choose a timeline. The time, revision and keys are those of its newest snapshot. */
export interface TimelineSummary {
  readonly id: string;
  /** The name that the snapshot was taken under, as NAME or NAMESPACE/NAME. */
  readonly cluster?: string;
  readonly snapshots: number;
  /** RFC 3339. */
  readonly takenAt: string;
  readonly revision?: number;
  readonly totalKeys?: number;
}

export function timelineText({
  id,
  cluster,
  snapshots,
  takenAt,
  revision,
  totalKeys,
}: TimelineSummary): string {
  const count = (amount: number, noun: string) => `${amount} ${noun}${amount === 1 ? "" : "s"}`;
  const details = [
    count(snapshots, "snapshot"),
    `the newest from ${takenAt}`,
    revision === undefined ? "unknown revision" : `revision ${revision}`,
    totalKeys === undefined ? "unknown number of keys" : count(totalKeys, "key"),
  ];
  return `timeline ${id}${cluster === undefined ? "" : ` of ${cluster}`} (${details.join(", ")})`;
}
