// Tests the operator against the real scheduler, ResourceQuotas and LimitRanges, whose messages and objects the simulator imitates.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { admissionPolicy } from "./admission.ts";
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

/** Waits until the Progressing condition has a `kubectl annotate` command, and returns its arguments. */
async function advisedCommand(): Promise<readonly string[]> {
  const commandOf = async () => /kubectl (annotate .*)$/.exec(await first.condition("Progressing"))?.[1];
  await first.until("a command is named", async () => (await commandOf()) !== undefined);
  return (await commandOf())?.split(" ") ?? [];
}

test("the namespace's LimitRange decides the CPU request, and the operator's default the memory request", async () => {
  await applyObjects(firstCluster({ template: { affinity }, progressDeadlineSeconds: 60 }));
  await first.ready();
  assert.equal(await requests(), "256Mi 256Mi 256Mi");
  assert.equal(await get("pods", ".items[*].spec.containers[*].resources.requests.cpu"), "50m 50m 50m");
});

test("a healthy member frees capacity for its successor on a node only after the command in the condition", async () => {
  const [old = ""] = (await memberNames()).toSorted();
  await kubectl("delete", "elm", old, "-n", namespace, "--wait=false");
  const command = await advisedCommand();
  assert.deepEqual([await status("operation.phase"), await status("quorum")], ["Joining", "3/2 (+1)"]);
  assert.doesNotMatch(await events(), /StoppingHealthyMember/);
  await kubectl(...command);
  await first.until("the member is replaced", async () => !(await memberNames()).includes(old));
  await first.ready();
  assert.equal(await status("votingMembers"), "3");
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

test("a member whose new Pod is rejected after the old one is gone starts again as it was", async () => {
  // The policy lets dry runs pass, like a webhook that does not support them.
  const rule = { apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: ["pods"] };
  const admits = `request.namespace != '${namespace}' || request.dryRun || !('update' in object.metadata.annotations)`;
  await applyObjects(...admissionPolicy("reject-update", rule, admits));
  await first.put("before-update");
  const uids = await first.podUids();
  await patchSpec({
    template: { annotations: { update: "1" }, resources: { requests: { memory: "200Mi" } } },
  });
  const command = await advisedCommand();
  assert.match(await first.condition("Progressing"), /^False UpdateRejected: .*the test holds this step/);
  assert.deepEqual([await requests(), await status("quorum")], ["150Mi 150Mi 150Mi", "3/2 (+1)"]);
  assert.equal((await first.podUids()).filter((uid) => !uids.includes(uid)).length, 1);

  await kubectl("delete", "validatingadmissionpolicybinding/reject-update");
  await kubectl(...command);
  await first.until("the members are updated", async () => (await requests()) === "200Mi 200Mi 200Mi");
  await first.ready();
  assert.deepEqual(await first.keys("before-update"), ["before-update"]);
});

test("a removed request stops no member if the LimitRange's default exceeds the quota", async () => {
  const limits = [{ type: "Container", defaultRequest: { memory: "600Mi" } }];
  await applyObjects(core("LimitRange", "large-default", { limits }));
  const uids = await first.podUids();
  await patchSpec({ template: { resources: null } });
  await first.until("the quota is reported", async () =>
    (await first.condition("Progressing")).includes("requested: requests.memory=600Mi"),
  );
  assert.deepEqual(await first.podUids(), uids);
});
