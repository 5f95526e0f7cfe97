// Tests the operator against the real scheduler, ResourceQuotas and LimitRanges, whose messages and objects the simulator imitates.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { ClusterUnderTest } from "./cluster-under-test.ts";
import {
  applyObjects,
  firstCluster,
  get,
  kubectl,
  memberNames,
  patchSpec,
  pods,
  status,
} from "./first-cluster.ts";
import { installOperator } from "./install.ts";
import { namespace } from "./namespaces.ts";

const first = new ClusterUnderTest(namespace, "first");
const events = () => kubectl("get", "events", "-n", namespace, "-o", "jsonpath={.items[*].reason}");
const requests = () => get("pods", ".items[*].spec.containers[*].resources.requests.memory");
const core = (kind: string, name: string, spec: object) => ({
  apiVersion: "v1",
  kind,
  metadata: { name, namespace },
  spec,
});
const term = {
  topologyKey: "kubernetes.io/hostname",
  labelSelector: { matchLabels: { "etcdlike.io/cluster": "first" } },
};
const affinity = { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } };

before(() => installOperator());

async function replaceOne(): Promise<void> {
  const [old = ""] = (await memberNames()).toSorted();
  await kubectl("delete", "elm", old, "-n", namespace, "--wait=false");
  await first.until("the member is replaced", async () => !(await memberNames()).includes(old));
  await first.ready();
  assert.equal(await status("votingMembers"), "3");
}

test("the namespace's LimitRange decides the CPU request, and the operator's default the memory request", async () => {
  await applyObjects(firstCluster({ template: { affinity }, progressDeadlineSeconds: 60 }));
  await first.ready();
  assert.equal(await requests(), "256Mi 256Mi 256Mi");
  assert.equal(await get("pods", ".items[*].spec.containers[*].resources.requests.cpu"), "50m 50m 50m");
});

test("a healthy member makes room for its successor on three nodes with a required anti-affinity", async () => {
  await replaceOne();
  assert.match(await events(), /StoppingHealthyMember/);
});

test("with two full ResourceQuotas, a larger Pod stops no member, and a smaller one is rolled out", async () => {
  await applyObjects(
    core("ResourceQuota", "objects", { hard: { pods: "3" } }),
    core("ResourceQuota", "compute", { hard: { "requests.memory": "768Mi" } }),
  );
  await first.kubectl("wait", "--for=jsonpath={.status.used.pods}=3", "quota/objects");
  await first.kubectl("wait", "--for=jsonpath={.status.used.requests\\.memory}=768Mi", "quota/compute");
  const uids = await first.podUids();
  await patchSpec({ template: { resources: { requests: { memory: "400Mi" } } } });
  await first.until("the quota is reported", async () =>
    (await first.condition("Progressing")).includes("exceeded quota"),
  );
  assert.deepEqual([await first.podUids(), (await pods()).length], [uids, 3]);
  await patchSpec({ template: { resources: { requests: { memory: "150Mi" } } } });
  await first.until("the members are updated", async () => (await requests()) === "150Mi 150Mi 150Mi");
  await first.ready();
});
