// Wraps a replica's applier, to observe applied requests or to alter them for a mutant.

import type { Applier } from "../../../node/core/apply/applier.ts";
import type { ApplySteps } from "../../../node/core/apply/long-requests.ts";
import type { Outcome } from "../../../node/core/apply/outcome.ts";

type Request = Parameters<Applier["begin"]>[0];

export interface ApplierWrap {
  /** Returns the request to apply instead of the original. */
  readonly request?: (request: Request) => Request;
  /** Called once the entry at `index` is completely applied, however many batches that took. */
  readonly applied?: (outcome: Outcome, index: number) => void;
}

export function wrapApplier(
  applier: Applier,
  { request: replaced = (one) => one, applied }: ApplierWrap,
): void {
  const begin = applier.begin.bind(applier);
  applier.begin = (request, index, isAwaited) => {
    const begun = begin(replaced(request), index, isAwaited);
    const report = (outcome: Outcome): Outcome => {
      applied?.(outcome, index);
      return outcome;
    };
    return "ok" in begun ? report(begun) : reporting(begun, report);
  };
}

function* reporting(work: ApplySteps, report: (outcome: Outcome) => Outcome): ApplySteps {
  return report(yield* work);
}
