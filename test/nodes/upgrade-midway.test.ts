// Upgrades the operator from the last release while each kind of operation is in progress, on a cluster of its own. An admission
// policy freezes each operation at its first wait, or else just before its end.
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import type { OperationRecord } from "../../operator/api/cluster-status.ts";
import { checkout, packageVersion, releases } from "../release/version.ts";
import { admissionPolicy } from "./admission.ts";
import { ClusterUnderTest } from "./cluster-under-test.ts";
import { applyObjects, kubectl } from "./first-cluster.ts";
import { importImage, nodes } from "./harness.ts";
import { releasedImages } from "./images.ts";
import { chart, createNamespaces, helm, operatorPods } from "./install.ts";
import { namespace, operatorNamespace } from "./namespaces.ts";
import { poll } from "./poll.ts";
import { run } from "./shell.ts";

interface Case {
  /** The number of members before and after the operation. */
  readonly replicas: readonly [number, number];
  start(cluster: ClusterUnderTest): Promise<unknown>;
}

function create(cluster: ClusterUnderTest, replicas: number, more: object = {}): Promise<void> {
  const template = { resources: { requests: { cpu: "50m", memory: "128Mi" } } };
  return cluster.apply("EtcdLikeCluster", cluster.name, {
    replicas,
    storage: { size: "1Gi" },
    template,
    ...more,
  });
}

async function followerOf(cluster: ClusterUnderTest): Promise<string> {
  return (await cluster.cluster()).status?.members?.find(({ role }) => role === "Follower")?.name ?? "";
}

const cases: Readonly<Record<OperationRecord["type"], Case>> = {
  Bootstrap: { replicas: [0, 3], start: (cluster) => create(cluster, 3) },
  Add: { replicas: [1, 3], start: (cluster) => cluster.patch({ replicas: 3 }) },
  Remove: { replicas: [3, 1], start: (cluster) => cluster.patch({ replicas: 1 }) },
  Update: { replicas: [3, 3], start: (cluster) => cluster.patch({ restartedAt: "2027-01-01T00:00:00Z" }) },
  Replace: {
    replicas: [3, 3],
    start: async (cluster) => cluster.kubectl("delete", "elm", await followerOf(cluster), "--wait=false"),
  },
  Fence: {
    replicas: [3, 3],
    start: async (cluster) => cluster.patch({ fencedMembers: [await followerOf(cluster)] }),
  },
  Defragment: {
    replicas: [1, 1],
    start: (cluster) =>
      cluster.apply("EtcdLikeDefrag", "all", {
        clusterRef: { name: cluster.name },
        rule: { all: true, minReclaim: "0" },
      }),
  },
  Restore: {
    replicas: [1, 1],
    start: (cluster) =>
      cluster.apply("EtcdLikeRestore", "back", {
        clusterRef: { name: cluster.name },
        consent: cluster.name,
        survivor: {},
      }),
  },
  Adopt: {
    replicas: [1, 1],
    async start(cluster) {
      const { clusterId } = (await cluster.cluster()).status ?? {};
      await cluster.kubectl("delete", "elc", cluster.name, "--cascade=foreground");
      await create(cluster, 1, { bootstrap: { adoptFrom: { clusterId } } });
    },
  },
};

const statusRule = {
  apiGroups: ["etcdlike.io"],
  apiVersions: ["*"],
  operations: ["UPDATE"],
  resources: ["etcdlikeclusters/status"],
};

/** The operator writes the status before each action, so it cannot go on from a wait, nor end an operation. */
const isNotFrozen = `request.namespace != '${namespace}' || !has(oldObject.status) || !has(oldObject.status.operation) ||
  (has(object.status.operation) && !has(oldObject.status.operation.message))`;

test("every kind of operation that the last release has begun is finished after an upgrade", async (t) => {
  const released = releases.at(-1) ?? assert.fail();
  await createNamespaces();
  for (const archive of await releasedImages(released))
    for (const node of nodes) await importImage(node, archive);
  const directory = scratchDir(t);
  await run(
    "git",
    "-C",
    checkout,
    "archive",
    "--output",
    join(directory, "chart.tar"),
    released.commit,
    "charts",
  );
  await run("tar", "-xf", join(directory, "chart.tar"), "-C", directory);
  const images = "image.repository=localhost/etcdlike-operator,memberImage.repository=localhost/etcdlike";
  await helm("install", "one", join(directory, "charts", "etcdlike"), "--set", images);

  const all = Object.entries(cases).map(([type, one]) => ({
    ...one,
    type,
    cluster: new ClusterUnderTest(namespace, type.toLowerCase()),
  }));
  const existing = all.filter(({ replicas }) => replicas[0] > 0);
  for (const { cluster, replicas } of existing) {
    await create(cluster, replicas[0]);
    await cluster.ready();
    await cluster.put("before");
  }
  await applyObjects(...admissionPolicy("freeze", statusRule, isNotFrozen));
  const thaw = () => kubectl("delete", "validatingadmissionpolicybinding/freeze", "--ignore-not-found");
  t.after(thaw);
  for (const { cluster, type, start } of all) {
    await start(cluster);
    await cluster.until(
      `${type} has begun`,
      async () => (await cluster.cluster()).status?.operation?.type === type,
    );
  }

  await helm("upgrade", "one", chart, "--reuse-values");
  await poll("only the new operator runs", async () =>
    (await operatorPods()).every(({ spec }) => spec.containers[0]?.image.endsWith(`:${packageVersion()}`)),
  );
  for (const { cluster, type } of all) {
    const { operation } = (await cluster.cluster()).status ?? {};
    assert.equal(operation?.type, type);
    t.diagnostic(`${type} is frozen at: ${operation.message ?? "its end"}`);
  }
  await thaw();

  for (const { cluster, type, replicas } of all) {
    const isDone = async () => {
      const { stage, operation, votingMembers } = (await cluster.cluster()).status ?? {};
      return stage === "Running" && operation === undefined && votingMembers === replicas[1];
    };
    await cluster.until(`${type} has ended`, isDone);
    if (type === "Fence") await cluster.patch({ fencedMembers: null });
    await cluster.ready();
    await cluster.put("after");
    assert.deepEqual(await cluster.keys(), replicas[0] > 0 ? ["after", "before"] : ["after"], type);
  }
  const reasons = await kubectl("get", "events", "-n", namespace, "-o", "jsonpath={.items[*].reason}");
  assert.doesNotMatch(reasons, /Abandoned|JoinFailed/);
  for (const type of Object.keys(cases)) assert.match(reasons, new RegExp(`${type}Finished`));

  await kubectl("delete", "elc,eld,elr", "--all", "-n", namespace, "--cascade=foreground");
  await helm("uninstall", "one");
  await kubectl("delete", "-f", join(checkout, "crds"));
  await kubectl("delete", "leases", "--all", "-n", operatorNamespace);
});
