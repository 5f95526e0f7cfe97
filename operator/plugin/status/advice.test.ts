// Tests the status page during a migration, and that each piece of advice matches its cause. The cluster statuses are
// written by the operator in the simulator.

import assert from "node:assert/strict";
import { test } from "node:test";
import { decide } from "../../clusters/decide/decide.ts";
import { nowMs, observationOf, type Situation } from "../../clusters/decide/testing/situation.ts";
import { Run } from "../../clusters/testing/run.ts";
import { addressOfOld, OldCluster } from "../../clusters/testing/source.ts";
import { secondTime } from "../../lib/time.ts";
import type { Cluster } from "../../model/objects.ts";
import { assertManaged } from "../commands/members.ts";
import { clusterIn, scheduleNamed, snapshotNamed } from "../testing/objects.ts";
import type { StatusFacts } from "./facts.ts";
import { pageLines, pageOf } from "./page.ts";

function statusOf(cluster: Cluster, more: Partial<StatusFacts> = {}) {
  const lists = { snapshots: [], schedules: [scheduleNamed("nightly")], restores: [] };
  const facts = { nowMs, cluster, ...lists, nodeProblems: new Map(), listErrors: new Map(), ...more };
  const page = pageOf(facts);
  const problems = page.problems.map(({ severity, code }) => `${severity} ${code}`);
  return { page, summary: [page.state, ...problems], text: pageLines(page, facts.nowMs).join("\n") };
}

const statusIn = (run: Run) => statusOf(run.cluster(), { nowMs: run.sim.nowMs });

async function migrationIn(phase: "Checked" | "Paused") {
  const run = new Run({ spec: {} });
  const old = new OldCluster(run);
  old.setGoal(phase === "Checked" ? "Check" : "Join");
  await old.reach(phase);
  await run.runFor(5);
  return { run, old };
}

test("the status command shows the checks of a migration dry run without a warning", async () => {
  const { run, old } = await migrationIn("Checked");
  const { page, summary, text } = statusIn(run);
  assert.deepEqual(summary, ["Paused", "Notice MigrationPaused"], text);
  assert.deepEqual(page.migration, { ...old.migration, goal: "Check" });
  assert.match(text, /^Migration: +Checked for \d+s, goal Check$/m);
  assert.match(text, /^CHECK +RESULT +DETAILS\nConnection +passed +\S.*^Peers +passed/ms);
  assert.doesNotMatch(text, /cannot continue|Wait for the first member/);
});

test("the status command warns about a failed migration check and names it", async () => {
  const run = new Run({ spec: {} });
  new OldCluster(run).version = "3.4.37";
  await run.runFor(10);
  const { summary, text } = statusIn(run);
  assert.deepEqual(summary, ["Starting", "Warning Blocked"], text);
  assert.match(text, /^Versions +FAILED +.*3\.4\.37/m);
});

test("the status command shows a paused or aborted migration as a notice, not as a warning [long]", async () => {
  const { run, old } = await migrationIn("Paused");
  run.set({ options: { logLevel: "debug" } });
  await run.runFor(5);
  const paused = statusIn(run);
  assert.deepEqual(paused.summary, ["Paused", "Notice MigrationPaused"], paused.text);
  assert.match(paused.text, /^SOURCE MEMBER +PEER URL +REMOVED\nold-0 +http\S+ +-$/m);

  old.setGoal("Abort");
  await run.until(() => {
    assert.doesNotMatch(statusIn(run).text, /Warning/);
    return old.migration?.phase === "Aborted";
  });
  await run.runFor(5);
  const { spec, status, ...rest } = run.cluster();
  const archive = { uri: "s3://b/a", enabledAt: "", message: "waiting for the cluster to be formed" };
  const backup = { continuous: clusterIn(archived).spec.backup?.continuous } as typeof spec.backup & object;
  const cluster = { ...rest, spec: { ...spec, backup }, status: { ...status, archive } };
  const aborted = statusOf(cluster, { nowMs: run.sim.nowMs });
  assert.deepEqual(aborted.summary, ["Paused", "Notice MigrationPaused"], aborted.text);
});

test("the status command never warns during a successful migration, and shows the removal of the source's members [long]", async () => {
  const run = new Run({ spec: {} });
  new OldCluster(run).setGoal("Complete");
  const texts: string[] = [];
  await run.until(() => {
    const { page, text } = statusIn(run);
    assert.ok(
      page.problems.every(({ severity }) => severity === "Notice"),
      text,
    );
    texts.push(text);
    return run.isReady();
  });
  assert.ok(texts.some((text) => /Removing for.*^old-0 +\S+ +-$.*^old-2 +\S+ +\d{4}/ms.test(text)));
  assert.match(texts.at(-1) ?? "", /State: +Healthy.*Migration: +Completed (?!.*SOURCE MEMBER)/s);
});

test("the status command warns about a lost source member, and does not suggest a restore when a migration loses quorum [long]", async () => {
  const { run } = await migrationIn("Paused");
  run.sim.kill(addressOfOld(0));
  await run.runFor(5);
  assert.deepEqual(statusIn(run).summary, ["Degraded", "Warning SourceMemberDown", "Notice MigrationPaused"]);
  for (const index of [1, 2]) run.sim.kill(addressOfOld(index));
  await run.runFor(5);
  const { summary, text } = statusIn(run);
  assert.deepEqual(summary, ["Unavailable", "Critical QuorumLost"]);
  assert.match(text, /Bring back the source's members/);
  assert.doesNotMatch(text, /etcdlike restore|NetworkPolicies/);
});

test("the status command suggests force-deleting a Pod during a restore only after its grace period", async () => {
  const run = new Run({ spec: {} });
  await run.until(() => run.isReady());
  const [lost = ""] = run.sim.podNames();
  run.sim.loseNodeOf(lost);
  await run.restore("back");
  await run.until(() => /waiting for Pod/.test(run.condition("Progressing")?.message ?? ""));
  assert.match(statusIn(run).text, /waiting for Pod \S+ to be deleted(?!.*--force).*Wait for the restore/s);
  assert.deepEqual(statusIn(run).summary, ["Unavailable", "Critical Restoring"]);
  await run.runFor(90);
  const { text } = statusIn(run);
  assert.match(text, new RegExp(`^  - .*kubectl delete pod ${lost} --force`, "m"));
  assert.doesNotMatch(text, /Wait for the restore/);
});

test("the status command names the node that holds a quorum, and the command that moves a member", async () => {
  const run = new Run({ spec: {} });
  run.sim.pods.nodes.all.pop();
  await run.until(() => run.isReady());
  const { summary, text } = statusIn(run);
  assert.deepEqual(summary, ["Healthy", "Notice QuorumOnOneNode"]);
  assert.match(
    text,
    /1 more may fail, but not every node.*loss of node node-a.*kubectl delete elm c-\d-\w+ -n default/s,
  );
});

test("the status command does not suggest adopting quarantined PVCs", () => {
  const textWith = (...volumes: readonly (readonly [string, boolean])[]) => {
    const observation = observationOf({ members: [], volumes: ["a"], status: { clusterId: undefined } });
    const kept = volumes.flatMap(([clusterId, isQuarantined], i) =>
      observation.volumes.map((one) => ({
        ...one,
        name: `data-${i}`,
        member: `c-${i}`,
        slot: i,
        clusterId,
        isQuarantined,
      })),
    );
    return statusOf({ ...observation.cluster, status: decide({ ...observation, volumes: kept }).status })
      .text;
  };
  assert.match(textWith(["a1", true]), /^(?!.*adopt).*quarantined\)\. delete them/is);
  const mixed = textWith(["a1", true], ["b2", true], ["b2", false]);
  assert.match(mixed, /Adopt them with spec.bootstrap.adoptFrom.clusterId: b2, delete/);
  assert.doesNotMatch(mixed, /clusterId: a1|Wait for the first member/);
});

const archived: Situation = {
  spec: { backup: { continuous: { destination: { s3: { bucket: "b" } } } } },
};
const down: Situation = { unreachable: ["c-1", "c-2"], hasQuorum: false };

test("the status command suggests checking the archive's destination only if the archiver runs and the cluster is available", () => {
  const textWith = (situation: Situation, message: string, cause = "ArchiverFailing") => {
    const archive = { uri: "s3://b/a", enabledAt: secondTime(0), message, cause };
    return statusOf(clusterIn({ ...archived, ...situation, status: { archive } })).text;
  };
  assert.match(textWith({}, "Access Denied"), /check the destination/);
  assert.match(textWith(down, "no member responds"), /^(?!.*destination).*once the cluster is available/s);
  for (const message of [
    "starting the archiver",
    "the archiver does not respond: its Pod cannot be scheduled",
  ])
    assert.doesNotMatch(textWith({}, message, "ArchiverNotRunning"), /destination/);
});

test("the status command does not point to Job logs for a snapshot that is waiting for the cluster", () => {
  const snapshots = [snapshotNamed("s", { ageMinutes: 1, failure: "no member of the cluster is healthy" })];
  assert.match(
    statusOf(clusterIn(down), { snapshots }).text,
    /^(?!.*--jobs).*Once the cluster is available/s,
  );
});

test("the status command does not suggest replacing a member while its Pod is being recreated", () => {
  const cluster = clusterIn({ withoutPod: ["c-2"] });
  assert.match(statusOf(cluster).text, /^(?!.*(delete elm|--member)).*The operator recreates its Pod/s);
  assert.match(statusOf(cluster, { nowMs: nowMs + 120_000 }).text, /delete elm c-2/);
});

test("the status command suggests describing an unschedulable Pod, and replacing a member whose node was deleted", () => {
  const pending = clusterIn({ unreachable: ["c-2"], unschedulable: { "c-2": "0/3 nodes are available" } });
  assert.match(statusOf(pending).text, /^(?!.*Read its log).*kubectl describe pod c-2 -n default/s);
  const nodeProblems = new Map([["node-c-2", "no longer exists"]]);
  assert.match(
    statusOf(clusterIn({ unreachable: ["c-2"] }), { nodeProblems }).text,
    /^(?!.*Bring).*delete elm c-2/s,
  );
});

test("the status command gives no advice about nodes when members exit on healthy nodes", () => {
  const exit = { reason: "DISK_FULL", restarts: 1 } as const;
  const { text } = statusOf(clusterIn({ exits: { "c-1": exit, "c-2": exit }, hasQuorum: false }));
  assert.match(text, /^ {2}- Raise spec.storage.size/m);
  assert.doesNotMatch(text, /- Bring back the nodes/);
  const nodeProblems = new Map([["node-c-2", "is not ready"]]);
  assert.match(statusOf(clusterIn(down), { nodeProblems }).text, /- Bring back the nodes/);
});

test("the status command warns about a missing Secret before any member fails", () => {
  const observation = {
    ...observationOf({ status: { quotaBackendBytes: 2 ** 28 } }),
    jwtProblem: "Secret key does not exist",
  };
  const { summary, text } = statusOf({ ...observation.cluster, status: decide(observation).status });
  assert.deepEqual(summary, ["Degraded", "Warning SecretMissing"]);
  assert.match(text, /Warning: Secret key does not exist.*restore it/);
});

test("the status command prints a command in the advice so that it can be copied", async () => {
  const run = new Run({ spec: {} });
  for (const node of run.sim.pods.nodes.all) node.slots = 1;
  await run.until(() => run.isReady());
  run.sim.api.delete("etcdlikemembers", run.sim.podNames()[0] ?? "");
  await run.runFor(60);
  assert.match(statusIn(run).text, /free-capacity-for=c-0-\w+$/m);
});

test("a cluster that is too old has that as its only problem, and commands that need the operator reject it", async () => {
  const run = new Run({ spec: {} });
  await run.until(() => run.isReady());
  run.set({ version: "0.5.0" });
  await run.runFor(600);
  const { summary, text } = statusIn(run);
  assert.deepEqual(summary, ["Unknown", "Warning MemberTooOld"], text);
  assert.doesNotMatch(text, /healthy|leader/i);
  assert.match(text, /^Warning: spec.version is 0.5.0/m);
  assert.throws(() => assertManaged(run.cluster()), /is not managed: spec.version is 0.5.0/);
});
