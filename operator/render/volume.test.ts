import assert from "node:assert/strict";
import { test } from "node:test";
import { observationOf } from "../clusters/decide/testing/situation.ts";
import { pvcOf } from "./volume.ts";

test("a PVC requests the member's size and the spec's access mode, and is owned by the cluster only with reclaimPolicy Delete", () => {
  const pvc = (storage: object) =>
    pvcOf(
      observationOf({
        spec: { storage: { size: "8Gi", accessMode: "ReadWriteOnce", reclaimPolicy: "Retain", ...storage } },
      }),
      "c-1",
    );
  const { labels = {} } = pvc({}).metadata;
  assert.equal(labels["app.kubernetes.io/instance"], undefined);
  assert.deepEqual(pvc({}).spec, {
    accessModes: ["ReadWriteOnce"],
    resources: { requests: { storage: "1Gi" } },
  });
  const { spec } = pvc({ accessMode: "ReadWriteOncePod" });
  assert.deepEqual(spec.accessModes, ["ReadWriteOncePod"]);
  const owners = (storage: object) => pvc(storage).metadata.ownerReferences?.length;
  assert.deepEqual([owners({}), owners({ reclaimPolicy: "Delete" })], [0, 1]);
});

test("a PVC is owned by its member until the cluster is formed", () => {
  const formed = observationOf({});
  const members = formed.members.map(({ metadata, spec: { clusterId: _, ...spec } }) => ({ metadata, spec }));
  const { metadata } = pvcOf({ ...formed, members }, "c-1");
  assert.deepEqual(metadata.ownerReferences, [
    { apiVersion: "etcdlike.io/v1alpha1", kind: "EtcdLikeMember", name: "c-1", uid: "uid-of-c-1" },
  ]);
});
