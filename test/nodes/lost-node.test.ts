// Fails a node that hosts a member of each of two clusters, an archiver, and the seed member of a restore. Then fails a
// second node.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { type Minio, startMinio } from "../tools/minio.ts";
import { gatewayOf } from "./addresses.ts";
import { archiverPod, archiverPods } from "./archiver.ts";
import { ClusterUnderTest } from "./cluster-under-test.ts";
import {
  applyObjects,
  endpoints,
  firstCluster,
  kubectl,
  nodeOf,
  type Pod,
  verifyLoad,
} from "./first-cluster.ts";
import { type KubeNode, loseNode, nodes } from "./harness.ts";
import { assertJoinedBeforeRemoval } from "./healing.ts";
import { installOperator, operatorPods } from "./install.ts";
import { ClientLoad } from "./load.ts";
import { namespace } from "./namespaces.ts";
import { installPlugin, plugin, report, untilProblem } from "./plugin-user.ts";
import { poll } from "./poll.ts";

/** This cluster has a continuous archive, and keeps its lost member for the default 15 minutes. */
const first = new ClusterUnderTest(namespace, "first");
const healed = new ClusterUnderTest(namespace, "healed");
const restored = new ClusterUnderTest(namespace, "restored");

let minio: Minio;
let load: ClientLoad | undefined;
let lostNode: KubeNode;
let nextLostNode: KubeNode;
let seed: Pod;
let lostMember = "";
let idsBeforeLoss: readonly string[] = [];

before(async () => {
  await Promise.all([installOperator(), installPlugin()]);
  minio = await startMinio(gatewayOf("ipv4"));
  const [operator] = await operatorPods();
  const [one, two] = nodes.filter((node) => operator !== undefined && node !== nodeOf(operator));
  assert.ok(one && two);
  [lostNode, nextLostNode] = [one, two];
  await createClusters();

  const others = nodes.filter((node) => node !== lostNode).map(({ name }) => name);
  await kubectl("cordon", ...others);
  await first.kubectl("delete", "pod", (await archiverPod()).metadata.name);
  await putAndArchive("before");
  assert.equal(nodeOf(await archiverPod()), lostNode);
  lostMember = (await podOn(healed, lostNode)).metadata.name;
  load = await ClientLoad.start(() => endpoints("healed"));
  idsBeforeLoss = ((await healed.cluster()).status?.members ?? []).map(({ id = "" }) => id);
  seed = await startRestore();
  await loseNode(lostNode);
  minio.resume();
  await kubectl("uncordon", ...others);
});
after(async () => {
  minio?.resume();
  await Promise.all([load?.stop(), minio?.stop()]);
});

async function createClusters(): Promise<void> {
  const destination = { s3: await first.useBucket(minio) };
  const spread = { mode: "Required", topologyKeys: ["kubernetes.io/hostname"] };
  const storage = { size: "1Gi" };
  await applyObjects(firstCluster({ spread, backup: { continuous: { destination } } }));
  await healed.apply("EtcdLikeCluster", "healed", {
    storage,
    healing: { replaceAfterSeconds: 30 },
    template: { terminationGracePeriodSeconds: 5 },
  });
  await restored.apply("EtcdLikeCluster", "restored", { replicas: 1, storage });
  await restored.ready();
  await restored.put("saved");
  await restored.apply("EtcdLikeSnapshot", "one", { clusterRef: { name: "restored" }, destination });
  await restored.waitFor("els/one", "Verified");
  await restored.put("later");
  for (const target of [first, healed]) await target.ready();
  // The operator creates the archiver only after its cluster has formed.
  await poll("the archiver has a Pod", async () => (await archiverPods()).length > 0);
}

/** Returns the restore's first member, which cannot finish while the object storage is paused. */
async function startRestore(): Promise<Pod> {
  const old = await restored.podUids();
  const spec = { clusterRef: { name: "restored" }, consent: "restored", snapshotRef: { name: "one" } };
  await restored.apply("EtcdLikeRestore", "again", spec);
  await restored.waitFor("elr/again", "Verified");
  minio.pause();
  return poll("the first member has a node", async () =>
    (await restored.pods()).find(
      ({ metadata, spec: { nodeName } }) => !old.includes(metadata.uid) && nodeName,
    ),
  );
}

async function putAndArchive(key: string): Promise<void> {
  const { header } = JSON.parse(await plugin(`etcdctl first -o json -- put ${key} x`));
  await first.until(`${key} is archived`, async () => {
    const { lastRecoverableRevision = 0, isRestorable } = (await first.cluster()).status?.archive ?? {};
    return isRestorable === true && lastRecoverableRevision >= header.revision;
  });
}

async function podOn(target: ClusterUnderTest, node: KubeNode): Promise<Pod> {
  const pod = (await target.pods()).find(({ spec }) => spec.nodeName === node.name);
  assert.ok(pod, `${target.name} has a member on ${node.name}`);
  return pod;
}

/** Returns a pattern for what the plugin's `status` prints about the member on a lost node. */
async function lostOn(node: KubeNode): Promise<string> {
  return `${(await podOn(first, node)).metadata.name}.*its node ${node.name} is not ready`;
}

test("a restore names the node of its first member", async () => {
  await restored.until("the status names the node", async () =>
    (await restored.condition("Progressing")).includes(`on node ${seed.spec.nodeName}`),
  );
  assert.equal(nodeOf(seed), lostNode);
});

test("the plugin's status names the lost member", async (t) => {
  const { text } = await untilProblem("MemberDown", new RegExp(await lostOn(lostNode)));
  t.diagnostic(text);
  assert.match(
    text,
    /State: +Degraded.*One more failure would break quorum.*the operator replaces it after/s,
  );
});

test("a lost member is replaced, and no write fails", async (t) => {
  await healed.until("the member is gone", async () => {
    const { members = [], votingMembers } = (await healed.cluster()).status ?? {};
    return votingMembers === 3 && members.every(({ name }) => name !== lostMember);
  });
  await healed.ready();
  await assertJoinedBeforeRemoval("healed", idsBeforeLoss);
  const others = (await healed.pods()).filter(({ metadata }) => metadata.name !== lostMember);
  assert.equal(new Set(others.map(({ spec }) => spec.nodeName)).size, 2, "members use both nodes");
  assert.equal(await verifyLoad(t, load), 0);
});

test("the restore starts over on another node", async () => {
  await restored.waitFor("elr/again", "Complete");
  await restored.ready();
  const { members = [] } = (await restored.cluster()).status ?? {};
  assert.notEqual(members[0]?.name, seed.metadata.name);
  assert.equal(await plugin("etcdctl restored -- get --prefix", [""], "--keys-only"), "saved\n\n");
});

test("the archiver is replaced", async () => {
  await putAndArchive("after");
  const [pod, ...more] = await archiverPods();
  assert.ok(pod && nodeOf(pod) !== lostNode);
  assert.deepEqual(more, []);
});

test("after the loss of a second node, the plugin's status names the lost quorum", async (t) => {
  const [one, two] = [await lostOn(lostNode), await lostOn(nextLostNode)];
  await loseNode(nextLostNode);
  const { text } = await untilProblem("QuorumLost", new RegExp(`Quorum is lost(?=.*${one})(?=.*${two})`));
  t.diagnostic(text);
  assert.match(text, /State: +Unavailable.*Do not delete any PVC.*--survivor.*--latest/s);
  assert.match(
    await plugin("restore first --latest --dry-run"),
    /the latest state in the continuous archive/,
  );
  const { files, omitted } = await report("lost.tar.gz");
  assert.equal(files.filter((path) => path.startsWith("metrics/")).length, 1);
  const { metadata } = await podOn(first, lostNode);
  assert.ok(omitted.some((line) => line.startsWith(`logs/members/${metadata.name}.log: `)));
});
