// Chooses among results of which none is exact. The criteria are applied in order, and each keeps only the candidates
// that no other one beats. If the remaining ones differ, the user must choose.

/** What is known about the result of one base. */
export interface Candidate {
  /** The value of --base that selects it. */
  readonly base: string;
  /** The file that the base is from; undefined for the WAL alone. */
  readonly path: string | undefined;
  readonly isCommitted: boolean;
  /** True if the base is proven to have every key, or to name those that it lacks. */
  readonly isProven: boolean;
  /** The result's revision, as far as the files prove it. */
  readonly revision: number;
  /** The last applied entry; undefined if the store has lost its position in the WAL. */
  readonly index: number | undefined;
  readonly hasAppliedWholeWal: boolean;
  /** An upper bound of the number of records that the base lacks. */
  readonly missingRecordsMax: number;
  readonly lossCount: number;
  readonly keyCount: number;
  /** True if checksums, or a replay that has reproduced the newest records, show that the base ends at its index. */
  readonly isPositionVerified: boolean;
  readonly hasChecksums: boolean;
  /** The applied index and the transaction of the base's state, if they are known. */
  readonly stateIndex: number | undefined;
  readonly transactionId: number | undefined;
  /** True if the base ends with its tree, and has no records from other pages after that. */
  readonly endsWithTree: boolean;
  /** Equal results have the same digest. */
  readonly digest: string;
}

interface Criterion {
  readonly name: string;
  /** Says whether `one` beats `other`. */
  beats(one: Candidate, other: Candidate): boolean;
}

/** An unknown number neither beats another one nor loses to it. */
const isAbove = (one: number | undefined, other: number | undefined) =>
  one !== undefined && other !== undefined && one > other;

export const criteria = [
  {
    name: "is committed or proven whole",
    beats: (one, other) => one.isCommitted && !other.isCommitted && !other.isProven,
  },
  { name: "reaches a later revision", beats: (one, other) => one.revision > other.revision },
  {
    name: "has applied the whole WAL",
    beats: (one, other) => one.hasAppliedWholeWal && !other.hasAppliedWholeWal,
  },
  {
    // A store that has lost its index may have later changes to leases and users than a replay that ends early.
    name: "has applied a later entry",
    beats: (one, other) => !other.hasAppliedWholeWal && isAbove(one.index ?? Infinity, other.index),
  },
  { name: "names every key that it lacks", beats: (one, other) => one.isProven && !other.isProven },
  {
    // One loss can stand for any number of unknown keys, so the count says nothing about other candidates.
    name: "names fewer losses",
    beats: (one, other) => one.isProven && other.isProven && one.lossCount < other.lossCount,
  },
  { name: "lacks fewer records", beats: (one, other) => one.missingRecordsMax < other.missingRecordsMax },
  {
    name: "has a verified position in the WAL",
    beats: (one, other) => one.isPositionVerified && !other.isPositionVerified,
  },
  { name: "has checksums", beats: (one, other) => one.hasChecksums && !other.hasChecksums },
  {
    name: "is from a later commit",
    beats: (one, other) =>
      isAbove(one.stateIndex, other.stateIndex) ||
      (one.path === other.path &&
        !isAbove(other.stateIndex, one.stateIndex) &&
        isAbove(one.transactionId, other.transactionId)),
  },
  { name: "is committed", beats: (one, other) => one.isCommitted && !other.isCommitted },
  { name: "ends with its tree", beats: (one, other) => one.endsWithTree && !other.endsWithTree },
] as const satisfies readonly Criterion[];

export interface Choice<T> {
  /** One candidate for each different result that no criterion has excluded. */
  readonly best: readonly T[];
  /** The last criterion that excluded a candidate. */
  readonly reason: (typeof criteria)[number]["name"] | undefined;
}

export function choose<T extends Candidate>(candidates: readonly T[]): Choice<T> {
  let remaining = candidates;
  let reason: Choice<T>["reason"];
  for (const { name, beats } of criteria) {
    const rivals = remaining;
    remaining = rivals.filter((candidate) => !rivals.some((rival) => beats(rival, candidate)));
    if (remaining.length < rivals.length) reason = name;
  }
  const isFirstOfItsResult = (one: T) => remaining.find(({ digest }) => digest === one.digest) === one;
  return { best: remaining.filter(isFirstOfItsResult), reason };
}
