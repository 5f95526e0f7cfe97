// Applies requests without an apply loop, for tests and the simulator's oracle.

import type { Applier, Operations } from "../applier.ts";
import type { Outcome } from "../outcome.ts";

/** Applies a request synchronously, however long it takes. */
export function applyNow(applier: Applier, request: Operations): Outcome {
  const started = applier.begin(request, 0, () => true);
  if ("ok" in started) return started;
  for (;;) {
    applier.budget.begin();
    const { done, value } = started.next();
    if (done === true) return value;
  }
}
