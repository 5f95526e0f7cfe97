// Drains nodes that have no zone labels while a client writes continuously. No write may fail.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { isFull } from "../../node/lib/testing/mode.ts";
import { kubectlFor, type Outcome } from "../k8s/support/kubectl.ts";
import {
  applyObjects,
  firstCluster,
  kubectl,
  memberIds,
  nodeOf,
  patchSpec,
  pods,
  startLoad,
  status,
  untilReady,
  verifyLoad,
} from "./first-cluster.ts";
import { adminKubeconfig, nodes } from "./harness.ts";
import { assertReplaced } from "./healing.ts";
import { installOperator } from "./install.ts";
import { namespace } from "./namespaces.ts";
import { poll } from "./poll.ts";

before(async () => {
  await kubectl("label", "nodes", "--all", "topology.kubernetes.io/zone-");
  await installOperator();
});

async function drain(node: string, timeoutSeconds: number): Promise<Outcome> {
  const flags = ["--ignore-daemonsets", "--delete-emptydir-data", "--force", `--timeout=${timeoutSeconds}s`];
  return (await kubectlFor(adminKubeconfig)).attempt("drain", node, ...flags);
}

async function podOf(member: string) {
  return (await pods()).find(({ metadata }) => metadata.name === member);
}

test("without zone labels, a replacement member is still scheduled on a node that has no other member", async (t) => {
  await applyObjects(firstCluster());
  await untilReady(t, "three members", performance.now());
  await assertReplaced(t, "a deleted Pod and volume", ({ metadata: { name } }) =>
    kubectl("delete", `pvc/data-${name}`, `pod/${name}`, "-n", namespace, "--wait=false"),
  );
});

test("draining the nodes one after another preserves quorum, and no write fails", async (t) => {
  const load = await startLoad(t);
  const leader = await podOf(await status("leader"));
  assert.ok(leader);
  // Drain the leader's node first, because a later node may no longer host any of the original members.
  const leaderNode = nodeOf(leader);
  for (const node of [leaderNode, ...(isFull ? nodes.filter((one) => one !== leaderNode) : [])]) {
    const sinceMs = performance.now();
    const { code, stderr } = await drain(node.name, 600);
    assert.equal(code, 0, stderr);
    const drainedMs = performance.now();
    t.diagnostic(`drain of ${node.name}: ${((drainedMs - sinceMs) / 1000).toFixed(1)} s`);
    if (node === leaderNode)
      assert.notEqual((await podOf(leader.metadata.name))?.metadata.uid, leader.metadata.uid);
    await kubectl("uncordon", node.name);
    await untilReady(t, `${node.name} in use again`, drainedMs);
  }
  assert.equal(await verifyLoad(t, load), 0);
});

test("blocks the eviction of a second member while one is down, and the drain succeeds once it is back", async (t) => {
  const load = await startLoad(t);
  const [down, other] = await pods();
  assert.ok(down && other);
  for (const node of nodes) await kubectl("cordon", node.name);
  await kubectl("delete", "pod", down.metadata.name, "-n", namespace);
  await poll("the member's next Pod finds no node", async () => {
    const now = await podOf(down.metadata.name);
    return now !== undefined && now.metadata.uid !== down.metadata.uid && now.spec.nodeName === undefined;
  });
  const node = nodeOf(other).name;
  const blocked = await drain(node, 4);
  assert.notEqual(blocked.code, 0);
  assert.match(blocked.stderr, /violate the pod's disruption budget/);
  assert.equal((await podOf(other.metadata.name))?.metadata.uid, other.metadata.uid);

  const sinceMs = performance.now();
  const drained = drain(node, 600);
  for (const one of nodes) if (one.name !== node) await kubectl("uncordon", one.name);
  const { code, stderr } = await drained;
  assert.equal(code, 0, stderr);
  await kubectl("uncordon", node);
  await untilReady(t, "both evicted and back", sinceMs);
  assert.notEqual((await podOf(other.metadata.name))?.metadata.uid, other.metadata.uid);
  assert.equal(await verifyLoad(t, load), 0);
});

test("an update replaces the member on a cordoned node instead of stopping it", async (t) => {
  const ids = await memberIds();
  const all = await pods();
  const alone = all.find((one) => all.every((other) => other === one || nodeOf(other) !== nodeOf(one)));
  assert.ok(alone);
  const load = await startLoad(t);
  const sinceMs = performance.now();
  await kubectl("cordon", nodeOf(alone).name);
  t.after(() => kubectl("uncordon", nodeOf(alone).name));
  await patchSpec({ restartedAt: "cordoned" });
  await untilReady(
    t,
    "an update beside a cordoned node",
    sinceMs,
    async () => (await podOf(alone.metadata.name)) === undefined,
  );
  assert.equal((await memberIds()).filter((id) => ids.includes(id)).length, 2);
  const reasons = await kubectl("get", "events", "-n", namespace, "--field-selector=reason=ReplaceStarted");
  assert.match(reasons, new RegExp(`${alone.metadata.name}: .*its node would not take it back`));
  assert.equal(await verifyLoad(t, load), 0);
});
