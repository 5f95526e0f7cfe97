// A scale-in keeps the best spread, and a member that is down does not block a drain unless a quorum needs it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { isReady } from "../testing/kubelet.ts";
import { Run } from "../testing/run.ts";

const healing = { replaceAfterSeconds: 900, maintenanceSeconds: 900, maxReplacementsPerHour: 3 };

async function inZones(layout: string) {
  const run = new Run({ spec: { replicas: layout.length, healing } });
  const { pods } = run.sim;
  pods.nodes.all = [...layout].map((zone, i) => ({ name: `node-${i}`, zone }));
  await run.until(() => run.isReady());
  const zones = () =>
    pods.all
      .map((pod) => pods.nodes.nodeOf(pod)?.zone)
      .sort()
      .join("");
  return { run, zones };
}

for (const layout of ["aabbc", "abbcc", "abacb", "aaabc", "aabbbcc"])
  test(`members in the zones ${layout} are scaled to one in each zone`, async () => {
    const { run, zones } = await inZones(layout);
    run.set({ replicas: 3 });
    await run.until(() => run.isReady());
    assert.equal(zones(), "abc");
  });

for (const [downSeconds, zoneCount] of [
  [30, 3],
  [600, 2],
] as const)
  test(`a scale-in leaves ${zoneCount} zones if the only member of one is down for ${downSeconds} s`, async () => {
    const { run, zones } = await inZones("aabbc");
    const { name = "", uid = "" } = run.sim.pods.all.at(-1)?.metadata ?? {};
    run.sim.kill(name);
    run.sim.pods.silentUntilMs.set(uid, run.sim.nowMs + downSeconds * 1_000);
    run.set({ replicas: 3 });
    await run.until(() => run.isReady());
    assert.equal(new Set(zones()).size, zoneCount);
  });

for (const [what, voters, replicas, downCount, mayEvict] of [
  ["the only member", 1, 1, 1, true],
  ["the only voter of a cluster that is to grow", 1, 3, 1, true],
  ["one of three voters", 3, 3, 1, true],
  ["one of three voters of a cluster that is to grow", 3, 5, 1, true],
  ["one of three voters without a quorum", 3, 3, 2, false],
] as const)
  test(`${what} ${mayEvict ? "can" : "cannot"} be evicted while it is not Ready`, async () => {
    const run = new Run({ spec: { replicas: voters, healing } });
    const { sim } = run;
    await run.until(() => run.isReady());
    sim.pods.nodes.quota.pods = voters;
    run.set({ replicas });
    for (const name of sim.podNames().slice(0, downCount)) sim.damage(name, "DISK_FULL");
    await run.runFor(30);
    for (const pod of sim.pods.all)
      assert.equal(sim.pods.mayEvict(pod), mayEvict && !isReady(pod), pod.metadata.name);
  });
