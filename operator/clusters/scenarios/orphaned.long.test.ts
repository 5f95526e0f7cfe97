// A cluster is deleted with `--cascade=orphan` and recreated at every single change of an operation. The operation's record is
// lost with the status, and the cluster must still converge.
import assert from "node:assert/strict";
import { test } from "node:test";
import { isFull } from "../../../node/lib/testing/mode.ts";
import { Run } from "../testing/run.ts";

const stride = isFull ? 1 : 11;

interface Scenario {
  readonly name: string;
  readonly begin: (run: Run, member: string) => void | Promise<void>;
  readonly replicas?: number;
}

const scenarios: readonly Scenario[] = [
  { name: "a member is replaced", begin: (run, member) => run.sim.damage(member) },
  { name: "a snapshot is restored", begin: (run) => run.restore("back") },
];

/** Orphans the cluster before change number `at`, counted from `begin`. Returns the number of changes from `begin` on. */
async function play({ begin, replicas = 3 }: Scenario, at: number): Promise<number> {
  let start = Number.POSITIVE_INFINITY;
  const run: Run = new Run({
    spec: {},
    crash: () => {
      if (run.changes - 1 !== start + at) return "no";
      run.sim.nowMs += 1_000;
      void run.recreateWithOrphans();
      return "before";
    },
  });
  await run.until(() => run.isReady());
  start = run.changes;
  await begin(run, run.sim.podNames()[0] ?? "");
  const { api } = run.sim;
  await run.until(
    () =>
      run.isReady() && run.sim.entries.length === replicas && api.all("etcdlikemembers").length === replicas,
  );
  return run.changes - start;
}

for (const scenario of scenarios) {
  test(`converges when the cluster is orphaned and recreated while ${scenario.name}`, async () => {
    const changes = await play(scenario, -1);
    assert.ok(changes > 0);
    for (let at = 0; at < changes; at += stride) {
      await play(scenario, at).catch((cause: unknown) => {
        throw new Error(`orphaned before change ${at} of ${changes}`, { cause });
      });
    }
  });
}
