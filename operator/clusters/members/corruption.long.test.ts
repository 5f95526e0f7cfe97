// A member whose data differs from the others' is replaced, but only if a quorum of the others agrees.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Operation } from "../../model/operation.ts";
import { decide } from "../decide/decide.ts";
import { nowMs, observationOf, type Situation } from "../decide/testing/situation.ts";
import { Run } from "../testing/run.ts";

const corrupt = (...ids: readonly string[]) => ids.map((memberId) => ({ memberId, alarm: "CORRUPT" }));
const stepFor = (situation: Situation) => decide(observationOf(situation)).step;

test("replaces a member whose KV hash differs from the majority's", () => {
  const hashes = { "c-0": "x", "c-1": "y", "c-2": "x" };
  const step = stepFor({ alarms: corrupt("a1"), hashes });
  assert.ok(step.kind === "Begin" && step.operation.type === "Replace", JSON.stringify(step));
  assert.deepEqual(
    [step.operation.member, step.operation.reason],
    ["c-1", "its KV hash differs from the one that a quorum agrees on"],
  );
});

test("replaces a member that has exited because its KV hash differs, also while an alarm names it", () => {
  const exits = { "c-1": { reason: "STORE_DAMAGED", restarts: 1 } } as const;
  for (const situation of [{}, { alarms: corrupt("a1"), hashes: { "c-0": "x", "c-2": "x" } }]) {
    const step = stepFor({ ...situation, exits });
    assert.ok(step.kind === "Begin" && step.operation.type === "Replace", JSON.stringify(step));
    assert.deepEqual([step.operation.member, step.operation.reason], ["c-1", "it exited with STORE_DAMAGED"]);
  }
});

const differs = { "c-0": "x", "c-1": "y", "c-2": "z", "c-3": "x", "c-4": "x" };
const operation: Operation = {
  type: "Replace",
  member: "c-2",
  replacement: "c-9",
  order: "LearnerFirst",
  reason: "its data differ",
  startedAt: new Date(nowMs).toISOString(),
  holder: "operator",
};

test("moves leadership to a member with the majority's KV hash before it adds a learner", () => {
  const situation = { replicas: 5, alarms: corrupt("a1", "a2"), hashes: differs, status: { operation } };
  for (const leader of ["c-1", "c-2"]) {
    const step = stepFor({ ...situation, leader });
    assert.ok(step.kind === "Act" && step.action.kind === "MoveLeader", JSON.stringify(step));
    assert.deepEqual([step.action.from, differs[step.action.to as "c-0"]], [leader, "x"]);
  }
  const step = stepFor({ ...situation, leader: "c-0" });
  assert.ok(step.kind === "Act" && step.action.kind === "CreateMember", JSON.stringify(step));
  // The alarm need not name every corrupt member.
  const unnamed = stepFor({ ...situation, alarms: corrupt("a2"), leader: "c-1" });
  assert.ok(unnamed.kind === "Act" && unnamed.action.kind === "MoveLeader", JSON.stringify(unnamed));
});

test("disarms the CORRUPT alarm of a removed member only when all reachable members have the same KV hash", () => {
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
  // An unreachable member is compared when it returns.
  const rest = stepWith({ "c-0": "x", "c-1": "x" }, ["c-2"]);
  assert.ok(rest.kind === "Act" && rest.action.kind === "DisarmCorrupt", JSON.stringify(rest));
});

test("replaces an unreachable member with a CORRUPT alarm like any other unreachable member", () => {
  const lost = { alarms: corrupt("a1"), unreachable: ["c-1"], unhealthySeconds: 1_000 };
  const step = stepFor({ ...lost, hashes: { "c-0": "x", "c-2": "x" } });
  assert.ok(step.kind === "Begin" && step.operation.type === "Replace", JSON.stringify(step));
  assert.equal(step.operation.member, "c-1");
  for (const situation of [{ hashes: { "c-0": "x", "c-2": "y" } }, { hashes: {} }]) {
    assert.equal(stepFor({ ...lost, ...situation }).kind, "Wait");
  }
  assert.equal(stepFor({ ...lost, hashes: { "c-0": "x", "c-2": "x" }, unhealthySeconds: 10 }).kind, "Wait");
});

test("a cluster is not Ready while it has a CORRUPT alarm with member ID 0", () => {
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
  ["all KV hashes differ", { hashes: { "c-0": "x", "c-1": "y", "c-2": "z" } }, /no quorum agrees/],
  [
    "one KV hash is unknown and the other two differ",
    { hashes: { "c-0": "x", "c-1": "y" } },
    /waiting for the KV hash of c-2/,
  ],
  [
    "the alarm names a member with the majority's KV hash",
    { hashes: { "c-0": "y", "c-1": "x", "c-2": "x" } },
    /c-0 differs/,
  ],
  ["all KV hashes match", { hashes: { "c-0": "x", "c-1": "x", "c-2": "x" } }, /alarm disarm/],
  [
    "the alarm names no member",
    { alarms: corrupt("0"), hashes: { "c-0": "x", "c-1": "y", "c-2": "x" } },
    /c-1 differs/,
  ],
  [
    "the others would have no quorum",
    { hashes: { "c-0": "x", "c-1": "y", "c-2": "x" }, unreachable: ["c-0"], unhealthySeconds: 10 },
    /without losing quorum/,
  ],
];
for (const [what, situation, message] of unclear) {
  test(`replaces no member while ${what}`, () => {
    const step = stepFor({ alarms: corrupt("a1"), unhealthySeconds: 100_000, ...situation });
    assert.ok(step.kind === "Wait", JSON.stringify(step));
    assert.match(step.message, message);
  });
}

test("a corrupt leader transfers leadership before a learner is added", async () => {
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

test("changes nothing and warns when two of three members are corrupt", async () => {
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

test("replaces two corrupt members of five, including the leader, without copying their data", async () => {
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
    // Disarming would allow writes again while the data differs.
    const others = sim.entries.filter(({ id }) => sim.corruptMembers.has(id));
    if (what.startsWith("disarm")) assert.deepEqual(others, [], what);
  };
  await run.until(() => run.isReady() && sim.corruptMembers.size === 0);
  assert.ok(ids.every(({ id }) => !sim.entries.some((entry) => entry.id === id)));
});
