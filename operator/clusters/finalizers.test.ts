// Members with other controllers' finalizers: the operator removes its own finalizer, and continues without those members.
import assert from "node:assert/strict";
import { test } from "node:test";
import { memberFinalizer } from "../api/group.ts";
import { Run } from "./testing/run.ts";

test("scaling in completes even if another controller's finalizer keeps the removed EtcdLikeMembers", async () => {
  const run = new Run({ spec: {} });
  const { api } = run.sim;
  await run.until(() => run.isReady());
  const names = () => api.all("etcdlikemembers").map(({ metadata }) => metadata.name);
  for (const name of names()) {
    const finalizers = [memberFinalizer, "example.com/audit"];
    api.edit("etcdlikemembers", name, { metadata: { finalizers } });
  }
  run.set({ replicas: 1 });
  await run.until(() => run.isReady() && run.sim.entries.length === 1);
  const held = api.all("etcdlikemembers").filter(({ metadata }) => metadata.deletionTimestamp !== undefined);
  assert.deepEqual(
    held.map(({ metadata }) => metadata.finalizers),
    [["example.com/audit"], ["example.com/audit"]],
  );
  const before = run.changes;
  await run.runFor(30);
  assert.ok(run.changes - before < 5, `${run.changes - before} changes of a cluster at rest`);
});

test("a retried bootstrap uses a new member name while a finalizer keeps the old EtcdLikeMember", async () => {
  const run = new Run({
    spec: { storage: { size: "1Gi", reclaimPolicy: "Delete", storageClassName: "missing" } },
  });
  const { api } = run.sim;
  await run.until(() => run.sim.podNames().length === 3, 30);
  const [held = ""] = run.sim.podNames();
  const finalizers = [memberFinalizer, "example.com/audit"];
  api.edit("etcdlikemembers", held, { metadata: { finalizers } });
  run.set({ storage: { storageClassName: "fast" } });
  await run.until(() => run.isReady());
  assert.ok(!run.sim.podNames().includes(held));
  assert.deepEqual(api.get("etcdlikemembers", held)?.metadata.finalizers, ["example.com/audit"]);
});
