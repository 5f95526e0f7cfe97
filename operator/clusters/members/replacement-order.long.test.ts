// The operator removes the old member before it adds the new one only if the members keep rejecting a learner.
import assert from "node:assert/strict";
import { test } from "node:test";
import { rejection } from "../testing/member-model.ts";
import { Run } from "../testing/run.ts";

/** Replaces a follower while learners are rejected for this long, and returns the accepted membership changes in order. */
async function changesOfReplacement(rejectedMs: number, fault: "deleted" | "damaged"): Promise<string[]> {
  const run = new Run({ spec: {} });
  await run.until(() => run.isReady());
  await run.runFor(30);
  const { sim } = run;
  const old = sim.entries.find(({ name }) => name !== sim.leaderName());
  assert.ok(old);
  const changes: string[] = [];
  const [addLearner, remove] = [sim.addLearner.bind(sim), sim.remove.bind(sim)];
  const acceptedFromMs = sim.nowMs + rejectedMs;
  sim.addLearner = async (at, peerUrl) => {
    if (changes.length === 0 && sim.nowMs < acceptedFromMs) throw rejection("etcdserver: unhealthy cluster");
    await addLearner(at, peerUrl);
    changes.push("add learner");
  };
  sim.remove = async (at, id) => {
    await remove(at, id);
    changes.push("remove");
  };
  const metadata = { deletionTimestamp: new Date(sim.nowMs).toISOString() };
  if (fault === "damaged") sim.damage(old.name);
  else sim.api.edit("etcdlikemembers", old.name, { metadata });
  await run.until(() => sim.entries.every(({ id }) => id !== old.id) && run.isReady());
  return changes;
}

for (const fault of ["deleted", "damaged"] as const) {
  test(`a ${fault} member stays until its successor has joined, even if the members connected just now`, async () => {
    assert.deepEqual(await changesOfReplacement(6_000, fault), ["add learner", "remove"]);
  });
}

test("a damaged member is removed first if the members keep rejecting a learner", async () => {
  assert.deepEqual(await changesOfReplacement(Number.POSITIVE_INFINITY, "damaged"), [
    "remove",
    "add learner",
  ]);
});
