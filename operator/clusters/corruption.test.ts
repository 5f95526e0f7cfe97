// A member whose data differ from the others' goes, and only if the others agree.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Operation } from "../api/cluster-status.ts";
import { decide } from "./decide/decide.ts";
import { nowMs, observationOf, type Situation } from "./decide/testing/situation.ts";
import { Run } from "./testing/run.ts";

const corrupt = (...ids: readonly string[]) => ids.map((memberId) => ({ memberId, alarm: "CORRUPT" }));
const stepFor = (situation: Situation) => decide(observationOf(situation)).step;

test("whoever differs from what a quorum agrees on is replaced", () => {
  const hashes = { "c-0": "x", "c-1": "y", "c-2": "x" };
  const step = stepFor({ alarms: corrupt("a1"), hashes });
  assert.ok(step.kind === "Begin" && step.operation.type === "Replace", JSON.stringify(step));
  assert.deepEqual(
    [step.operation.member, step.operation.reason],
    ["c-1", "its KV hash differs from the one that a quorum agrees on"],
  );
});

const differs = { "c-0": "x", "c-1": "y", "c-2": "z", "c-3": "x", "c-4": "x" };
const operation: Operation = {
  ...{ type: "Replace", member: "c-2", replacement: "c-9", order: "LearnerFirst" },
  ...{ reason: "its data differ", startedAt: new Date(nowMs).toISOString(), holder: "operator" },
};

test("a learner is added only while a member with the agreed data leads", () => {
  const situation = { replicas: 5, alarms: corrupt("a1", "a2"), hashes: differs, status: { operation } };
  for (const leader of ["c-1", "c-2"]) {
    const step = stepFor({ ...situation, leader });
    assert.ok(step.kind === "Act" && step.action.kind === "MoveLeader", JSON.stringify(step));
    assert.deepEqual([step.action.from, differs[step.action.to as "c-0"]], [leader, "x"]);
  }
  const step = stepFor({ ...situation, leader: "c-0" });
  assert.ok(step.kind === "Act" && step.action.kind === "CreateMember", JSON.stringify(step));
  // The alarm need not name everybody who is wrong.
  const unnamed = stepFor({ ...situation, alarms: corrupt("a2"), leader: "c-1" });
  assert.ok(unnamed.kind === "Act" && unnamed.action.kind === "MoveLeader", JSON.stringify(unnamed));
});

test("the alarm of a member that has left stands until all others hold the same", () => {
  const stepWith = (hashes: Readonly<Record<string, string>>, unreachable: readonly string[] = []) =>
    stepFor({ alarms: corrupt("f00"), hashes, unreachable });
  const same = { "c-0": "x", "c-1": "x", "c-2": "x" };
  const done = stepWith(same);
  assert.ok(done.kind === "Act" && done.action.kind === "DisarmCorrupt", JSON.stringify(done));
  for (const hashes of [
    { ...same, "c-1": "y" },
    { ...same, "c-1": "y", "c-2": "z" },
    { "c-0": "x", "c-1": "x" },
    {},
  ]) {
    const step = stepWith(hashes);
    assert.ok(step.kind === "Wait", JSON.stringify(step));
  }
  // One that does not answer is compared when it is back.
  const rest = stepWith({ "c-0": "x", "c-1": "x" }, ["c-2"]);
  assert.ok(rest.kind === "Act" && rest.action.kind === "DisarmCorrupt", JSON.stringify(rest));
});

test("a member that was named and does not answer any more is replaced like any other", () => {
  const lost = { alarms: corrupt("a1"), unreachable: ["c-1"], unhealthySeconds: 1_000 };
  const step = stepFor({ ...lost, hashes: { "c-0": "x", "c-2": "x" } });
  assert.ok(step.kind === "Begin" && step.operation.type === "Replace", JSON.stringify(step));
  assert.equal(step.operation.member, "c-1");
  for (const situation of [{ hashes: { "c-0": "x", "c-2": "y" } }, { hashes: {} }]) {
    assert.equal(stepFor({ ...lost, ...situation }).kind, "Wait");
  }
  assert.equal(stepFor({ ...lost, hashes: { "c-0": "x", "c-2": "x" }, unhealthySeconds: 10 }).kind, "Wait");
});

test("a cluster is not ready while members have raised the alarm in nobody's name", () => {
  const hashes = { "c-0": "x", "c-1": "y", "c-2": "z" };
  const { status } = decide(observationOf({ alarms: corrupt("0"), hashes }));
  const conditionOf = (type: string) => status.conditions?.find((one) => one.type === type);
  assert.equal(conditionOf("Ready")?.status, "False");
  assert.equal(
    conditionOf("Available")?.message,
    "the cluster rejects writes: members raised the CORRUPT alarm",
  );
});

const unclear: readonly (readonly [string, Situation, RegExp])[] = [
  ["all differ", { hashes: { "c-0": "x", "c-1": "y", "c-2": "z" } }, /no quorum agrees/],
  [
    "one cannot tell, and two differ",
    { hashes: { "c-0": "x", "c-1": "y" } },
    /waiting for the KV hash of c-2/,
  ],
  ["the alarm names one that is right", { hashes: { "c-0": "y", "c-1": "x", "c-2": "x" } }, /c-0 differs/],
  ["all agree by now", { hashes: { "c-0": "x", "c-1": "x", "c-2": "x" } }, /alarm disarm/],
  [
    "the alarm names nobody",
    { alarms: corrupt("0"), hashes: { "c-0": "x", "c-1": "y", "c-2": "x" } },
    /c-1 differs/,
  ],
  [
    "without it the rest would have no quorum",
    { hashes: { "c-0": "x", "c-1": "y", "c-2": "x" }, unreachable: ["c-0"], unhealthySeconds: 10 },
    /without losing quorum/,
  ],
];
for (const [what, situation, message] of unclear) {
  test(`nobody is replaced while ${what}`, () => {
    const step = stepFor({ alarms: corrupt("a1"), unhealthySeconds: 100_000, ...situation });
    assert.ok(step.kind === "Wait", JSON.stringify(step));
    assert.match(step.message, message);
  });
}

test("the leader with other data gives its lead away before a learner takes its data from it", async () => {
  const run = new Run({ spec: {} });
  const { sim } = run;
  await run.until(() => run.isReady());
  const leader = sim.leaderName();
  const id = sim.entries.find(({ name }) => name === leader)?.id ?? "";
  sim.corruptMembers.add(id);
  await run.until(() => run.isReady() && !sim.entries.some((entry) => entry.id === id));
  const steps = ["move", "add", "remove", "disarm"].map((word) =>
    sim.history.findLastIndex((what) => what.startsWith(word)),
  );
  assert.deepEqual(
    steps,
    steps.toSorted((a, b) => a - b),
  );
  assert.equal(sim.corruptMembers.size, 0);
  assert.ok(run.events.some((event) => event.startsWith("ReplaceStarted: ")));
});

test("with two of three that differ everything stays as it is, and somebody is told", async () => {
  const run = new Run({ spec: {} });
  const { sim } = run;
  await run.until(() => run.isReady());
  for (const { id } of sim.entries.slice(0, 2)) sim.corruptMembers.add(id);
  const count = sim.history.length;
  await run.until(() => run.warnings.some((warning) => warning.startsWith("MajorityUnclear: ")));
  sim.tick(100_000);
  await run.reconcileUntilIdle();
  assert.equal(sim.history.length, count);
});

test("two of five differ and one of them leads: both are replaced, and nobody takes their data", async () => {
  const run = new Run({ spec: { replicas: 5 } });
  const { sim } = run;
  await run.until(() => run.isReady());
  const leader = sim.leaderName();
  const wrong = sim.entries.filter(({ name }) => name === leader || name !== sim.entries[0]?.name);
  const ids = wrong.toSorted((a, b) => Number(b.name === leader) - Number(a.name === leader)).slice(0, 2);
  for (const { id } of ids) sim.corruptMembers.add(id);
  sim.beforeCall = (what) => {
    const source = sim.entries.find(({ name }) => name === sim.leaderName());
    if (what.startsWith("add")) assert.equal(sim.corruptMembers.has(source?.id ?? ""), false, what);
    // Members would take writes again while their data differ.
    const others = sim.entries.filter(({ id }) => sim.corruptMembers.has(id));
    if (what.startsWith("disarm")) assert.deepEqual(others, [], what);
  };
  await run.until(() => run.isReady() && sim.corruptMembers.size === 0);
  assert.ok(ids.every(({ id }) => !sim.entries.some((entry) => entry.id === id)));
});
