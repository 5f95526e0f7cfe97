import assert from "node:assert/strict";
import { test } from "node:test";
import { annotations } from "../../../api/group.ts";
import type { ObjectFact, Observation } from "../../../model/observation.ts";
import { decide } from "../../decide/decide.ts";
import { nowMs, observationOf } from "../../decide/testing/situation.ts";
import { differenceOf } from "./objects.ts";

const client = "Service/c-client";

/** Returns a healthy cluster in which one object differs or is missing. */
function withObject(key: string, change: Partial<ObjectFact> | undefined): Observation {
  const observation = observationOf({});
  const { [key]: fact, ...others } = observation.objects;
  assert.ok(fact, key);
  return {
    ...observation,
    objects: change === undefined ? others : { ...others, [key]: { ...fact, ...change } },
  };
}

function conditionOf(observation: Observation, type: string) {
  return decide(observation).status.conditions?.find((one) => one.type === type);
}

test("does not modify a conflicting object that the cluster does not own, and reports NameTaken", () => {
  for (const key of Object.keys(observationOf({}).objects)) {
    const observation = withObject(key, { owner: "Other", hash: undefined, content: { spec: {} } });
    assert.equal(decide(observation).action, undefined);
    const condition = conditionOf(observation, "ObjectsReady");
    assert.deepEqual([condition?.status, condition?.reason], ["False", "NameTaken"]);
    assert.ok(condition?.message.includes(key), condition?.message);
    assert.equal(conditionOf(observation, "Ready")?.reason, "NameTaken");
  }
});

test("does not bootstrap a cluster while an unrelated Service has the name of its peer Service", () => {
  const fresh = observationOf({ members: [], status: { clusterId: undefined }, hasQuorum: false });
  const key = "Service/c-peer";
  const fact = fresh.objects[key];
  assert.ok(fact);
  assert.equal(decide(fresh).step.kind, "Begin");
  const taken = decide({ ...fresh, objects: { ...fresh.objects, [key]: { ...fact, owner: "Other" } } });
  assert.deepEqual([taken.step.kind, taken.action], ["Wait", undefined]);
  assert.match(taken.status.conditions?.find(({ type }) => type === "Available")?.message ?? "", /c-peer/);
});

test("creates a missing object, and reverts external changes", () => {
  const missing = decide(withObject(client, undefined)).action;
  assert.deepEqual([missing?.kind, missing?.why], ["CreateObject", `${client} is missing`]);

  const content = { metadata: {}, spec: { selector: { app: "web" } } };
  const changed = decide(withObject(client, { content })).action;
  assert.equal(changed?.kind, "ApplyObject");
  assert.equal(changed?.kind === "ApplyObject" && changed.uid, `uid-of-${client}`);
});

test("reports an object that drifts again within a minute, instead of reverting it again", () => {
  const content = { ...observationOf({}).objects[client]?.content, spec: { type: "ClusterIP" } };
  const observation = withObject(client, { content, writtenAtMs: nowMs - 5_000 });
  assert.equal(decide(observation).action, undefined);
  const condition = conditionOf(observation, "ObjectsReady");
  assert.deepEqual(
    [condition?.reason, condition?.message],
    ["Changed", `spec.selector of ${client} was changed outside of the operator`],
  );
  assert.equal(conditionOf(observation, "Ready")?.status, "True");
});

test("keeps using the legacy name of an existing PodDisruptionBudget or NetworkPolicy", () => {
  const observation = observationOf({});
  const kinds = ["PodDisruptionBudget", "NetworkPolicy"];
  const renamed = Object.entries(observation.objects).map(([key, fact]) => {
    const isPolicy = kinds.some((kind) => key === `${kind}/c-etcdlike`);
    return [
      isPolicy ? key.replace("-etcdlike", "") : key,
      isPolicy ? { ...fact, hash: "old" } : fact,
    ] as const;
  });
  const { action } = decide({ ...observation, objects: Object.fromEntries(renamed) });
  assert.equal(action?.kind, "ApplyObject");
  assert.equal(action?.kind === "ApplyObject" && (action.object["metadata"] as { name: string }).name, "c");
});

test("Services select by the cluster's UID once every Pod has that label", () => {
  const selects = (observation: Observation) =>
    JSON.stringify(
      Object.entries(observation.objects).map(([key]) => {
        const { [key]: _, ...objects } = observation.objects;
        const { action } = decide({ ...observation, objects });
        return action?.kind === "CreateObject" && "spec" in action.object ? action.object.spec : undefined;
      }),
    ).includes("etcdlike.io/cluster-uid");
  const observation = observationOf({});
  assert.ok(selects(observation));
  const [first, ...others] = observation.pods;
  assert.ok(first);
  const { clusterUid: _, ...unmarked } = first;
  const before = { ...observation, pods: [unmarked, ...others] };
  assert.deepEqual(decide(before).action, {
    kind: "UpdatePod",
    name: "c-0",
    clusterUid: "uid",
    why: "its label etcdlike.io/cluster-uid was missing",
  });
});

test("deletes a Service that was removed from spec.services.aliases, but only if the cluster owns it", () => {
  const observation = observationOf({});
  const fact = observation.objects[client];
  assert.ok(fact);
  const actionFor = (owner: ObjectFact["owner"], annotationSet: Record<string, string>) => {
    const content = { metadata: { name: "old", annotations: annotationSet } };
    const objects = { ...observation.objects, "Service/old": { ...fact, uid: "u", owner, content } };
    return decide({ ...observation, objects }).action;
  };
  const marked = { [annotations.alias]: "true" };
  const why = "spec.services.aliases does not list Service old";
  assert.deepEqual(actionFor("Ours", marked), { kind: "DeleteAlias", name: "old", uid: "u", why });
  assert.equal(actionFor("Other", marked), undefined);
  assert.equal(actionFor("Ours", {}), undefined);
});

test("drift detection ignores fields that the operator did not set", () => {
  const wanted = { a: 1, list: [{ port: 1 }], none: {} };
  assert.equal(differenceOf(wanted, { a: 1, b: 2, list: [{ port: 1, nodePort: 3 }] }), undefined);
  assert.equal(differenceOf(wanted, { a: 1, list: [{ port: 2 }] }), "list[0].port");
  assert.equal(differenceOf(wanted, { a: 1, list: [] }), "list");
  assert.equal(differenceOf(wanted, undefined), "");
});
