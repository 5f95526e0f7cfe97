// Runs ranges of seeds against clusters, with or without a mutant. The work is split into tasks for worker threads.

import { type ClusterMutant, clusterMutants } from "./mutants.ts";
import { type RuleName, RuleViolation, rules } from "./rules.ts";
import { type ClusterRunResult, runCluster } from "./simulation.ts";

export const clusterEventsDefault = 5_000;
/** Events that must occur in any long enough range of seeds; otherwise the range has a coverage gap. */
export const requiredEvents = [
  "elections",
  "writes",
  "swaps",
  "reads",
  "reads from a deposed leader",
  "leases",
  "renewals",
  "renewals at a former leader",
  "revocations",
  "expiries",
  "compactions",
  "checks after a compaction near the quota",
  "checks after a defragmentation near the quota",
  "transfers to a higher priority",
  "client snapshots",
  "defragmentations",
  "partitions",
  "one-way cuts",
  "random link cuts",
  "pauses",
  "pauses amid a read",
  "clock rates",
  "kills",
  "power cuts",
  "blackouts",
  "crashes after a vote",
  "disk errors",
  "disk stalls",
  "bit flips in logs",
  "damaged logs rejected",
  "bit flips in stores",
  "damaged stores rejected",
  "wiped disks",
  "transfers",
  "false exit reports",
  "snapshots sent",
  "members: add",
  "members: promote",
  "members: remove",
  "members: update",
  "removals",
] as const;

export type Task =
  | { readonly kind: "seeds"; readonly first: number; readonly seeds: number; readonly events: number }
  | { readonly kind: "mutant"; readonly name: string; readonly seeds: number; readonly events: number };

export interface Counts {
  readonly seeds: number;
  readonly events: number;
  readonly virtualMs: number;
  readonly checked: ReadonlyMap<RuleName, number>;
  readonly happened: ReadonlyMap<string, number>;
}

export type TaskResult =
  | { readonly kind: "seeds"; readonly counts: Counts; readonly failures: readonly string[] }
  | { readonly kind: "mutant"; readonly line: string; readonly isKilled: boolean };

export function runTask(task: Task): TaskResult {
  if (task.kind === "seeds") return runClusters(task);
  const mutant = clusterMutants.find(({ name }) => name === task.name);
  if (mutant === undefined) throw new Error(`no mutant is called "${task.name}"`);
  return killClusterMutant(mutant, task);
}

export function runClusters(range: {
  readonly first: number;
  readonly seeds: number;
  readonly events: number;
  readonly print?: (line: string) => void;
}): Extract<TaskResult, { kind: "seeds" }> {
  const { first, seeds, events, print } = range;
  const failures: string[] = [];
  let counts = noCounts;
  for (let seed = first; seed < first + seeds; seed++) {
    try {
      counts = sum(counts, countsOf(runCluster({ seed, events, ...(print === undefined ? {} : { print }) })));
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

/** Tries seeds until `killsMin` of them have found the defect through a rule that it is expected to violate. */
export function killClusterMutant(
  mutant: ClusterMutant,
  { seeds, events }: { readonly seeds: number; readonly events: number },
): Extract<TaskResult, { kind: "mutant" }> {
  const killers: number[] = [];
  const known = mutant.seeds?.filter((seed) => seed <= seeds) ?? [];
  for (const seed of new Set([...known, ...Array.from({ length: seeds }, (_, i) => i + 1)])) {
    const undo = mutant.install?.();
    try {
      runCluster({ seed, events, defect: mutant.create() });
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      const rule = error instanceof RuleViolation ? error.rule : "invariant";
      const what = `${mutant.name} (${rule}: ${error.message.slice(0, 120)})`;
      if (!mutant.breaks.includes(rule)) {
        return { kind: "mutant", isKilled: false, line: `FAIL seed ${seed} broke another rule: ${what}` };
      }
      if (killers.push(seed) === killsMin) {
        return { kind: "mutant", isKilled: true, line: `killed by seeds ${killers.join(", ")}: ${what}` };
      }
    } finally {
      undo?.();
    }
  }
  const line = `FAIL ${killers.length} of ${seeds} seeds found it, expected ${killsMin}: ${mutant.name}`;
  return { kind: "mutant", isKilled: false, line };
}

/** Lists the rules and required events that a range of seeds never exercised. */
export function neverHappened({ checked, happened }: Counts): string[] {
  return [
    ...rules
      .filter((rule) => (checked.get(rule) ?? 0) === 0)
      .map((rule) => `the rule ${rule} was never checked`),
    ...requiredEvents.filter((what) => !happened.has(what)).map((what) => `no run has seen: ${what}`),
  ];
}

export const noCounts: Counts = {
  seeds: 0,
  events: 0,
  virtualMs: 0,
  checked: new Map(),
  happened: new Map(),
};

export function sum(a: Counts, b: Counts): Counts {
  return {
    seeds: a.seeds + b.seeds,
    events: a.events + b.events,
    virtualMs: a.virtualMs + b.virtualMs,
    checked: sumOf(a.checked, b.checked),
    happened: sumOf(a.happened, b.happened),
  };
}

function sumOf<K>(a: ReadonlyMap<K, number>, b: ReadonlyMap<K, number>): Map<K, number> {
  const total = new Map(a);
  for (const [key, count] of b) total.set(key, (total.get(key) ?? 0) + count);
  return total;
}

function countsOf({ events, virtualMs, checked, happened }: ClusterRunResult): Counts {
  return { seeds: 1, events, virtualMs, checked, happened };
}

function failureText(error: unknown, seed: number, events: number): string {
  const what = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return `seed ${seed} failed: ${what}\nrepeat it: npm run sim -- --seed ${seed} --seeds 1 --events ${events} --trace`;
}
