// The conditions and Events name what has happened, and what a user can do about it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { clusterReasons } from "../../api/reasons.ts";
import { adviceOnReason } from "../../model/advice.ts";
import { volumeNameOf } from "../../model/names.ts";
import { Run } from "../testing/run.ts";

async function ready(prepare: (run: Run) => void = () => {}) {
  const run = new Run({ spec: {} });
  prepare(run);
  await run.until(() => run.isReady());
  return {
    run,
    sim: run.sim,
    follower: run.sim.podNames().find((name) => name !== run.sim.leaderName()) ?? "",
  };
}

test("stays Degraded through failed attempts to replace a member, and names the cause", async () => {
  const { run, sim, follower } = await ready();
  sim.pods.nodes.quota.persistentvolumeclaims = 3;
  sim.wipe(follower);
  await run.reconcileUntilIdle();
  await run.until(() => {
    assert.equal(run.condition("Degraded")?.status, "True");
    return run.cluster().status?.failedJoins === 2;
  });
  assert.match(
    run.warnings.join("\n"),
    new RegExp(`^MemberUnhealthy: ${follower} is Failed \\(DATA_LOST`, "m"),
  );
  assert.doesNotMatch(run.warnings.join(), /NetworkPolicies/);
  assert.match(run.warnings.join("\n"), /^JoinFailed: .*exceeded quota.*delete quarantined PVCs/m);
  sim.pods.nodes.quota = {};
  await run.until(() => run.isReady());
});

test("names the node that holds a quorum, with a command that moves a member", async () => {
  const { run, sim } = await ready(({ sim }) => sim.pods.nodes.all.pop());
  const { status, message = "" } = run.condition("SurvivesDrain") ?? {};
  assert.deepEqual([status, /loss of node (\S+)/.exec(message)?.[1]], ["False", "node-a"]);
  sim.pods.nodes.all.push({ name: "third" });
  const name = /kubectl delete elm (\S+)/.exec(message)?.[1] ?? "";
  sim.api.delete("etcdlikemembers", name);
  await run.until(() => run.isReady() && !sim.podNames().includes(name));
  assert.equal(run.condition("SurvivesDrain")?.status, "True");
});

test("says whether one zone holds a quorum, if the nodes have zones", async () => {
  for (const [zones, reason] of [
    ["xyz", "SeveralZones"],
    ["xyx", "QuorumInOneZone"],
    ["", undefined],
  ] as const) {
    const { run } = await ready(({ sim }) =>
      sim.pods.nodes.all.map((node, i) => Object.assign(node, { zone: zones[i] })),
    );
    assert.equal(run.condition("SurvivesZoneLoss")?.reason, reason);
  }
});

test("a fenced member has no node once its Pod is gone, which the plugin waits for", async () => {
  const { run, sim, follower } = await ready();
  run.set({ fencedMembers: [follower] });
  await run.until(() => !sim.podNames().includes(follower));
  await run.reconcileUntilIdle();
  const { health, nodeName } = run.cluster().status?.members?.find(({ name }) => name === follower) ?? {};
  assert.deepEqual([health, nodeName], ["Fenced", undefined]);
});

test("reports a failed volume expansion", async () => {
  const { run, sim, follower } = await ready();
  sim.pods.volumeBytesMax = 2 ** 30;
  run.set({ storage: { size: "2Gi" } });
  const conditions = [{ type: "NodeResizeError", status: "True", message: "no space in the volume group" }];
  sim.api.edit("persistentvolumeclaims", volumeNameOf(follower), { status: { conditions } });
  await run.runFor(5);
  assert.equal(run.condition("StorageReady")?.reason, "ResizeFailed");
  assert.match(run.condition("StorageReady")?.message ?? "", /no space in the volume group. To fix this/);
});

test("reports a Pod that has scheduling gates", async () => {
  const run = new Run({ spec: { replicas: 1 } });
  await run.reconcileUntilIdle();
  run.sim.api.edit("pods", run.sim.podNames()[0] ?? "", {
    spec: { schedulingGates: [{ name: "example.com/queue" }] },
  });
  await run.reconcileUntilIdle();
  assert.equal(run.condition("Progressing")?.reason, "SchedulingGated");
  assert.match(run.condition("Progressing")?.message ?? "", /example.com\/queue. To fix this/);
});

test("has advice for every reason why the operator cannot continue", () => {
  const reasons = clusterReasons.Progressing.slice(clusterReasons.Progressing.indexOf("DeadlineExceeded"));
  assert.deepEqual(
    reasons.filter((reason) => adviceOnReason(reason) === undefined),
    [],
  );
});
