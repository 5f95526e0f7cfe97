import assert from "node:assert/strict";
import { test } from "node:test";
import { type Pvc, podFactOf, volumeFactOf } from "./state.ts";

function pvc(annotations: Record<string, string>, status: Pvc["status"]): Pvc {
  return {
    metadata: {
      name: "data-c-0-old",
      labels: { "etcdlike.io/member": "c-0-old", "etcdlike.io/slot": "2" },
      annotations: { "etcdlike.io/cluster-id": "c9", "etcdlike.io/cluster-uid": "uid", ...annotations },
    },
    spec: { resources: { requests: { storage: "2Gi" } } },
    ...(status === undefined ? {} : { status }),
  };
}

test("reads a PVC's member and cluster, and its size once it is bound", () => {
  const bound = volumeFactOf(
    pvc({}, { phase: "Bound", capacity: { storage: "1Gi" }, conditions: [pending("True")] }),
  );
  assert.deepEqual(
    [bound.member, bound.slot, bound.clusterId, bound.clusterUid],
    ["c-0-old", 2, "c9", "uid"],
  );
  assert.deepEqual(bound.bound, {
    requestedBytes: 2 ** 31,
    capacityBytes: 2 ** 30,
    isFileSystemPending: true,
  });
  assert.equal(volumeFactOf(pvc({}, { phase: "Pending" })).bound, undefined);
  assert.equal(volumeFactOf(pvc({}, undefined)).bound, undefined);
});

test("parses the annotation of a rejected expansion, and ignores malformed values", () => {
  const rejection = { size: "3Gi", atMs: 5, message: "no" };
  const annotation = (text: string) => volumeFactOf(pvc({ "etcdlike.io/resize-refusal": text }, undefined));
  assert.deepEqual(annotation(JSON.stringify(rejection)).resizeRejection, rejection);
  for (const text of ["", "3Gi", "null", "{}", '{"size":3,"atMs":5,"message":"no"}']) {
    assert.equal(annotation(text).resizeRejection, undefined, text);
  }
});

function pending(status: string) {
  return { type: "FileSystemResizePending", status };
}

test("a Pod that has settings but no volume for them is outdated", () => {
  const hashOf = (annotations: object, volume: string) =>
    podFactOf({
      metadata: { name: "c-0-x", annotations: { "etcdlike.io/template-hash": "h", ...annotations } },
      spec: { volumes: [{ name: volume }] },
    }).templateHash;
  const quotas = { "etcdlike.io/prefix-quotas": "[]" };
  assert.deepEqual(
    [hashOf({}, "data"), hashOf(quotas, "live-settings"), hashOf(quotas, "data")],
    ["h", "h", undefined],
  );
});

test("reports the scheduler's message only while the Pod is unschedulable", () => {
  const fact = (condition: object) =>
    podFactOf({
      metadata: { name: "c-0-x" },
      status: { conditions: [{ type: "PodScheduled", status: "False", ...condition }] },
    });
  assert.equal(fact({ reason: "Unschedulable", message: "0/3 nodes" }).unschedulable, "0/3 nodes");
  assert.equal(fact({ reason: "SchedulingGated", message: "gated" }).unschedulable, undefined);
  assert.equal(fact({ status: "True" }).unschedulable, undefined);
});
