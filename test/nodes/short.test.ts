// A smoke test: installs our chart and images, creates a cluster on three nodes, and deletes a member's Pod under write
// load.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import {
  applyObjects,
  firstCluster,
  kubectl,
  memberIds,
  pods,
  startLoad,
  untilReady,
  verifyLoad,
} from "./first-cluster.ts";
import { installOperator } from "./install.ts";
import { namespace } from "./namespaces.ts";

before(() => installOperator());

test("after helm install, a cluster of three members becomes Ready and survives a deleted Pod without a failed write", async (t) => {
  const sinceMs = performance.now();
  await applyObjects(firstCluster());
  await untilReady(t, "three members", sinceMs);
  assert.equal(new Set((await pods()).map((pod) => pod.spec.nodeName)).size, 3, "one member on each node");

  const load = await startLoad(t);
  const ids = await memberIds();
  const [victim] = await pods();
  assert.ok(victim);
  const lostMs = performance.now();
  await kubectl("delete", "pod", victim.metadata.name, "-n", namespace, "--wait=false");
  await untilReady(t, "a deleted Pod", lostMs, async () => {
    const now = (await pods()).find((pod) => pod.metadata.name === victim.metadata.name);
    return now !== undefined && now.metadata.uid !== victim.metadata.uid;
  });
  assert.deepEqual(await memberIds(), ids, "the same members, with their data");
  assert.equal(await verifyLoad(t, load), 0);
});
