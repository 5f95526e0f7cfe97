// Creates the admission control and the memory budget for tests.

import type { Clock } from "../../lib/clock.ts";
import { silentLogger } from "../../lib/log.ts";
import { Admission } from "../limits/admission.ts";
import { ClientMemory } from "../limits/client-memory.ts";
import { type BudgetLimits, ResponseBudget } from "../limits/response-budget.ts";

/** Both budgets get the same limits. By default there is no reserve, and a lone response gets no more than the pool. */
export function admissionOf(clock: Clock, wanted: Partial<BudgetLimits> = {}): Admission {
  const { poolBytes = 1 << 30, responseBytesMax = poolBytes, reserveBytes = 0 } = wanted;
  const limits = { poolBytes, responseBytesMax, reserveBytes };
  const budgets = { encoded: new ResponseBudget(limits), objects: new ResponseBudget(limits) };
  return new Admission(budgets, { clock, log: silentLogger });
}

/** There are no watchers or leases, and by default the budget is large. */
export function clientMemoryOf(budgetBytes = 2 ** 33): ClientMemory {
  const state = { hub: { watcherBytes: 0 }, lessor: { size: 0 } };
  return new ClientMemory({ budgetBytes, freeBytes: Infinity }, state);
}
