// The rules that clusters must satisfy, and how often each was checked: a rule that is never checked proves nothing.

export const rules = [
  "electionSafety",
  "oneVotePerTerm",
  "logMatching",
  "leaderCompleteness",
  "stateMachineSafety",
  "acknowledgedWrites",
  "linearizability",
  "watch",
  "snapshots",
  "equalHashes",
  "prefixCounts",
  "entryFeed",
  "leaseExpiry",
  "renewedLeases",
  "membershipAgreement",
  "oneChangeAtATime",
  "liveness",
] as const;
export type RuleName = (typeof rules)[number];

export class RuleViolation extends Error {
  override readonly name = "RuleViolation";
  readonly rule: RuleName;

  constructor(rule: RuleName, text: string) {
    super(`${rule}: ${text}`);
    this.rule = rule;
  }
}

export class RuleCounter {
  readonly checked = new Map<RuleName, number>(rules.map((rule) => [rule, 0]));

  record(rule: RuleName): void {
    this.checked.set(rule, (this.checked.get(rule) ?? 0) + 1);
  }
}
