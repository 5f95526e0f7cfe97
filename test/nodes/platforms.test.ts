// A default cluster under the rules that every test cluster has: enforced NetworkPolicies, proxy variables that lead
// nowhere, and the admission policies of test/k8s/support/strictness.ts.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { restricted } from "../k8s/support/strictness.ts";
import { startMinio } from "../tools/minio.ts";
import { gatewayOf } from "./addresses.ts";
import { admissionPolicy } from "./admission.ts";
import { archiverPod } from "./archiver.ts";
import { ClusterUnderTest } from "./cluster-under-test.ts";
import { applyObjects, deleteCluster, kubectl, type Pod } from "./first-cluster.ts";
import { images } from "./images.ts";
import { importEtcdImage, installOperator, operatorPods } from "./install.ts";
import { namespace } from "./namespaces.ts";
import { Takeover } from "./takeover.ts";

const [outside, migrating] = ["platforms-outside", "platforms-takeover"];
const first = new ClusterUnderTest(namespace, "first");

before(async () => {
  await importEtcdImage();
  await installOperator([outside, migrating]);
});

async function startVisitor(inNamespace: string): Promise<void> {
  const container = {
    name: "visitor",
    image: images.member,
    command: ["sleep", "3600"],
    securityContext: restricted,
  };
  const spec = { containers: [container], terminationGracePeriodSeconds: 0 };
  await applyObjects({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "visitor", namespace: inNamespace },
    spec,
  });
  await kubectl("wait", "-n", inNamespace, "--for=condition=Ready", "pod/visitor", "--timeout=5m");
}

/** A policy drops packets. A refused connection has passed it, and found no listener. */
const connectScript = `
  for (const target of process.argv.slice(1)) {
    const [host, port] = target.split(":");
    const socket = require("net").connect({ host, port, timeout: 10_000 });
    const report = (result) => () => { console.log(port + " " + result); socket.destroy(); };
    socket.on("connect", report("open")).on("error", report("refused")).on("timeout", report("dropped"));
  }`;

/** Connects from the namespace's visitor to each port of each Pod. Returns the distinct results, such as "2379 open". */
async function reach(
  from: string,
  pods: readonly Pod[],
  ports: readonly number[],
): Promise<readonly string[]> {
  const targets = pods.flatMap(({ status }) => ports.map((port) => `${status.podIP}:${port}`));
  const output = await kubectl("exec", "-n", from, "visitor", "--", "node", "-e", connectScript, ...targets);
  return [...new Set(output.trim().split("\n"))].sort(
    (a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10),
  );
}

test("another namespace reaches only the metrics, while members, Jobs and the archiver work", async (t) => {
  const minio = await startMinio(gatewayOf("ipv4"));
  t.after(() => minio.stop());
  const destination = { s3: await first.useBucket(minio) };
  await first.apply("EtcdLikeCluster", "first", {
    ...{ replicas: 3, storage: { size: "1Gi", reclaimPolicy: "Delete" } },
    backup: { continuous: { destination } },
  });
  await Promise.all([first.ready(), startVisitor(namespace), startVisitor(outside)]);
  const members = await first.pods();
  const backUp = async (name: string) => {
    const { header } = JSON.parse(await first.etcdctl(["put", name, "x", "-w", "json"]));
    await first.apply("EtcdLikeSnapshot", name, { clusterRef: { name: "first" }, destination });
    await first.waitFor(`els/${name}`, "Verified");
    await first.until(
      `${name} is archived`,
      async () => ((await first.cluster()).status?.archive?.lastRecoverableRevision ?? 0) >= header.revision,
    );
  };
  await backUp("default");
  for (const pod of [...members, await archiverPod(), ...(await operatorPods())])
    assert.match(JSON.stringify(pod.spec), /"https_proxy"/, pod.metadata.name);
  assert.match(
    await first.kubectl("get", "events", "--field-selector=reason=ArchiverAffinityRejected"),
    /first/,
  );

  const ports = [2379, 2380, 2381, 4143, 15_008];
  const admitted = ["2379 open", "2380 dropped", "2381 open", "4143 refused", "15008 refused"];
  const keptOut = ["2379 dropped", "2380 dropped", "2381 open", "4143 dropped", "15008 dropped"];
  const reachFromBoth = () => Promise.all([namespace, outside].map((from) => reach(from, members, ports)));
  assert.match(await first.condition("AccessLimited"), /^True OwnNamespace/);
  assert.deepEqual(await reachFromBoth(), [admitted, keptOut]);
  assert.deepEqual(await reach(outside, await operatorPods(), [8080]), ["8080 dropped"]);

  const peers = [{ namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": outside } } }];
  await first.patch({ access: { from: "Listed", peers } });
  await first.until("the policy lists the namespace", async () =>
    (await first.kubectl("get", "networkpolicy/first-etcdlike", "-o=json")).includes(outside),
  );
  // The policy only applies to new connections.
  await first.kubectl("delete", `pod/${(await archiverPod()).metadata.name}`);
  await backUp("listed");
  assert.deepEqual(await reachFromBoth(), [keptOut, admitted]);
  await deleteCluster();
});

test("a takeover removes no member while the platform rejects the host names of headless aliases", async (t) => {
  const rule = {
    ...{ apiGroups: ["discovery.k8s.io"], apiVersions: ["*"], operations: ["CREATE", "UPDATE"] },
    resources: ["endpointslices"],
  };
  const expression = `request.namespace != '${migrating}' || !request.name.endsWith('-etcdlike')`;
  await applyObjects(...admissionPolicy("no-host-names", rule, expression));
  const takeover = new Takeover(t, { namespace: migrating, helm: "helm" });
  const { target } = takeover;
  await takeover.install();
  for (const step of [1, 2, 3]) await takeover.follow(step);
  await target.patch({ bootstrap: { migrateFrom: { goal: "Complete" } } });
  await takeover.until("all new members vote", ({ votingMembers }) => votingMembers === 6);
  // Without the check, the first removal would begin within seconds.
  await sleep(30_000);
  assert.match(await target.condition("ObjectsReady"), /^False .*shop-etcd-trial-etcdlike/);
  assert.equal((await target.cluster()).status?.migration?.phase, "Joining");
  assert.equal((await takeover.chart.etcdctl("member", "list")).trim().split("\n").length, 6);

  await kubectl("delete", "validatingadmissionpolicy,validatingadmissionpolicybinding", "no-host-names");
  await takeover.expectServing();
  assert.doesNotMatch(await target.kubectl("get", "services,endpointslices"), /trial/);
});
