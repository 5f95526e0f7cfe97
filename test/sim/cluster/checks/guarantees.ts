// The guarantees that every run must satisfy. Each check is counted by name, because a guarantee that is never checked
// proves nothing.

export const guaranteeNames = [
  "electionSafety",
  "oneVotePerTerm",
  "logMatching",
  "leaderCompleteness",
  "stateMachineSafety",
  "oneChangeAtATime",
  "membershipAgreement",
  "appliedIsCommitted",
  "committedIsDurable",
  "committedEntriesSurvive",
  "storeIsNotAheadOfTheLog",
  "storeEqualsAReplay",
  "hashEqualsAReplay",
  "equalHashes",
  "prefixCounts",
  "snapshots",
  "entryFeed",
  "eachEntryIsOneRequest",
  "eachRevisionIsOneWrite",
  "responsesMatchTheLog",
  "writesAreLinearizable",
  "readsAreLinearizable",
  "serializableReadsAreConsistent",
  "bootSucceeds",
  "readyMeansCaughtUp",
  "diskFailureIsFatal",
  "stopLosesNothing",
  "progressAfterFaults",
  "leasesAreNotRevokedEarly",
  "renewedLeases",
  "leasesAreRevokedEventually",
  "leasesDeleteOnlyAttachedKeys",
  "leaseResponsesAreCorrect",
  "watchFilter",
  "watchOrdered",
  "watchUnique",
  "watchAtomic",
  "watchReliable",
  "watchResumable",
  "watchBookmark",
  "watchIsCreate",
  "watchPrevious",
  "watchCompleteOrCanceled",
  "watchCanceledByCompaction",
] as const;

export type GuaranteeName = (typeof guaranteeNames)[number];

const shownBefore = 60;
const shownLength = 240;

/** Thrown when a guarantee is violated. */
export class GuaranteeViolation extends Error {
  override readonly name = "GuaranteeViolation";
  readonly guarantee: GuaranteeName;

  constructor(guarantee: GuaranteeName, message: string) {
    super(`${guarantee}: ${message}`);
    this.guarantee = guarantee;
  }
}

export class Guarantees {
  readonly checked = new Map<GuaranteeName, number>();

  /** Counts one check, and throws GuaranteeViolation if it fails. */
  check(guarantee: GuaranteeName, isSatisfied: boolean, message: () => string): void {
    this.checked.set(guarantee, (this.checked.get(guarantee) ?? 0) + 1);
    if (!isSatisfied) throw new GuaranteeViolation(guarantee, message());
  }

  /** Checks that both values are equal. */
  equal(guarantee: GuaranteeName, actual: unknown, expected: unknown, what: () => string): void {
    this.check(
      guarantee,
      actual === expected,
      () => `${what()}: ${difference(String(actual), String(expected))}`,
    );
  }
}

/** Describes a difference. Long texts are shown from shortly before the first differing character. */
function difference(actual: string, expected: string): string {
  let same = 0;
  while (same < actual.length && actual[same] === expected[same]) same++;
  const start = Math.max(0, same - shownBefore);
  const shown = (text: string): string => (start > 0 ? "..." : "") + text.slice(start, start + shownLength);
  return `got ${shown(actual)}, expected ${shown(expected)}`;
}
