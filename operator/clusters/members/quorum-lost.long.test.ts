// Two of three disks are lost, so the member list cannot be read. The operator reports that quickly, and never touches members or
// PVCs.
import assert from "node:assert/strict";
import { test } from "node:test";
import { isFull } from "../../../node/lib/testing/mode.ts";
import { Run } from "../testing/run.ts";

test("reports a lost quorum within 30 s, and deletes nothing", async () => {
  const run = new Run({ spec: { storage: { size: "1Gi", reclaimPolicy: "Delete" } } });
  await run.until(() => run.isReady());
  const before = {
    members: run.sim.entries.map(({ id }) => id),
    volumes: run.sim.api.all("persistentvolumeclaims").map(({ metadata }) => metadata.uid),
    objects: run.sim.api.all("etcdlikemembers").map(({ metadata }) => metadata.uid),
  };
  const [survivor, ...lost] = run.sim.podNames();
  for (const name of lost) run.sim.wipe(name);
  const available = () => run.cluster().status?.conditions?.find(({ type }) => type === "Available");
  const lostAtMs = run.sim.nowMs;
  await run.until(() => available()?.reason === "QuorumLost", 30);
  assert.equal(available()?.status, "False");
  assert.ok(run.sim.nowMs - lostAtMs <= 30_000);
  const calls = run.sim.history.length;
  await run.runFor(isFull ? 3_600 : 600);
  assert.equal(run.sim.history.length, calls, "no member was asked to change anything");
  assert.deepEqual(
    {
      members: run.sim.entries.map(({ id }) => id),
      volumes: run.sim.api.all("persistentvolumeclaims").map(({ metadata }) => metadata.uid),
      objects: run.sim.api.all("etcdlikemembers").map(({ metadata }) => metadata.uid),
    },
    before,
  );
  assert.ok(run.sim.api.all("persistentvolumeclaims").every(({ metadata }) => isLive(metadata)));
  assert.ok(run.sim.podNames().includes(survivor ?? ""));
  assert.equal(available()?.reason, "QuorumLost");
});

function isLive(metadata: { readonly deletionTimestamp?: string; readonly labels?: object }): boolean {
  const labelSet: Readonly<Record<string, unknown>> = { ...metadata.labels };
  return metadata.deletionTimestamp === undefined && labelSet["etcdlike.io/quarantined"] === undefined;
}
