// Upgrades, rolls back, uninstalls and reinstalls the operator's Helm release while a cluster serves requests. The
// members must not be affected.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import {
  applyObjects,
  endpoints,
  firstCluster,
  kubectl,
  memberIds,
  pods,
  untilReady,
  verifyLoad,
} from "./first-cluster.ts";
import { chart, helm, installOperator, operatorPods } from "./install.ts";
import { ClientLoad } from "./load.ts";
import { namespace, operatorNamespace } from "./namespaces.ts";
import { poll } from "./poll.ts";

let load: ClientLoad | undefined;
let running: readonly string[] = [];
let members: readonly string[] = [];

before(() => installOperator());
after(() => load?.stop());

/** Returns each Pod's UID and restart count. */
async function podInstances(): Promise<readonly string[]> {
  return (await pods())
    .map(({ metadata, status }) => `${metadata.uid} ${status.containerStatuses?.[0]?.restartCount}`)
    .sort();
}

test("an upgrade and a rollback of the release restart no member", async (t) => {
  const sinceMs = performance.now();
  await applyObjects(firstCluster());
  await untilReady(t, "three members", sinceMs);
  load = await ClientLoad.start(endpoints);
  [running, members] = [await podInstances(), await memberIds()];
  await helm("upgrade", "one", chart, "--reuse-values", "--set", "workers=8");
  const specs = await kubectl(
    "get",
    "deployments",
    "-n",
    operatorNamespace,
    "-o",
    "jsonpath={.items[*].spec}",
  );
  assert.match(specs, /--workers=8/);
  await helm("rollback", "one", "1");
  await untilReady(t, "after upgrade and rollback", performance.now());
  assert.deepEqual(await podInstances(), running);
});

test("members keep running after helm uninstall, and a reinstalled operator manages them again", async (t) => {
  await helm("uninstall", "one");
  assert.match(await kubectl("get", "elc,elm", "-n", namespace, "-o", "name"), /first/);
  assert.deepEqual(await podInstances(), running);
  const [lost] = await pods();
  assert.ok(lost);
  await kubectl("delete", "pod", lost.metadata.name, "-n", namespace);
  await poll("the operator has exited", async () => (await operatorPods()).length === 0);
  assert.equal((await pods()).length, 2, "no operator is running to recreate the Pod");

  const sinceMs = performance.now();
  await installOperator();
  await untilReady(t, "the Pod that was missing", sinceMs, async () => (await pods()).length === 3);
  assert.deepEqual(await memberIds(), members);
  const others = (await podInstances()).filter((instance) => running.includes(instance));
  assert.equal(others.length, 2, "the other Pods stayed");
  assert.equal(await verifyLoad(t, load), 0);
});
