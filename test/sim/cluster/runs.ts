// Runs ranges of seeds against clusters, with or without a mutant. The work is split into tasks for worker threads.

import { GuaranteeViolation, guaranteeNames } from "./checks/guarantees.ts";
import { coveragePoints } from "./coverage.ts";
import { faultNames } from "./faults.ts";
import { type Mutant, mutants } from "./mutants.ts";
import { type Counts, runSeed, settingsOf } from "./simulation.ts";

export const eventsDefault = 5_000;

/** A range of seeds has a gap unless it injects every fault, reaches every point and checks every guarantee. */
export const requiredCounts = [...faultNames, ...coveragePoints, ...guaranteeNames];

export type Task =
  | { readonly kind: "seeds"; readonly first: number; readonly seeds: number; readonly events: number }
  | { readonly kind: "mutant"; readonly name: string; readonly seeds: number; readonly events: number };

export type TaskResult =
  | { readonly kind: "seeds"; readonly counts: Counts; readonly failures: readonly string[] }
  | { readonly kind: "mutant"; readonly line: string; readonly isKilled: boolean };

export function runTask(task: Task): TaskResult {
  if (task.kind === "seeds") return runSeeds(task);
  const mutant = mutants.find(({ name }) => name === task.name);
  if (mutant === undefined) throw new Error(`no mutant is called "${task.name}"`);
  return killMutant(mutant, task);
}

export function runSeeds(range: {
  readonly first: number;
  readonly seeds: number;
  readonly events: number;
  readonly print?: (line: string) => void;
}): Extract<TaskResult, { kind: "seeds" }> {
  const { first, seeds, events, print } = range;
  const failures: string[] = [];
  const counts: Counts = new Map();
  for (let seed = first; seed < first + seeds; seed++) {
    try {
      addTo(counts, runSeed({ seed, events, print }));
    } catch (error) {
      failures.push(failureText(error, seed, events));
    }
  }
  return { kind: "seeds", counts, failures };
}

/**
 * At least this many seeds must find each defect. A defect that only 1 in 1,000 seeds finds is found by luck, and any
 * change to the order of events in a member can hide it again.
 */
const killsMin = 3;

/** Tries seeds until `killsMin` of them have found the defect through a guarantee that it is expected to violate. */
export function killMutant(
  mutant: Mutant,
  { seeds, events }: { readonly seeds: number; readonly events: number },
): Extract<TaskResult, { kind: "mutant" }> {
  const killers: number[] = [];
  const others = new Set<string>();
  for (let seed = 1; seed <= seeds; seed++) {
    if (mutant.needs?.(settingsOf(seed)) === false) continue;
    const undo = mutant.install?.();
    try {
      runSeed({ seed, events, defect: mutant.create?.() ?? {} });
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      const broken = error instanceof GuaranteeViolation ? error.guarantee : "invariant";
      if (!mutant.breaks.includes(broken)) others.add(broken);
      else if (killers.push(seed) === killsMin) {
        const line = `killed by seeds ${killers.join(", ")}: ${mutant.name} (${error.message.slice(0, 120)})`;
        return { kind: "mutant", isKilled: true, line };
      }
    } finally {
      undo?.();
    }
  }
  const found = `${killers.length} of ${seeds} seeds found it, expected ${killsMin}`;
  return {
    kind: "mutant",
    isKilled: false,
    line: `FAIL ${found}: ${mutant.name} (others broke [${[...others]}])`,
  };
}

export function addTo(total: Counts, counts: Counts): void {
  for (const [name, count] of counts) total.set(name, (total.get(name) ?? 0) + count);
}

function failureText(error: unknown, seed: number, events: number): string {
  const what = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return `seed ${seed} failed: ${what}\nrepeat it: npm run sim -- --seed ${seed} --seeds 1 --events ${events} --trace`;
}
