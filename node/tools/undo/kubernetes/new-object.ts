// Turns an old object into the body of a request that creates it again. It gets a new UID, so everything that names the old
// one must go. The functions are pure.

import { stringOfBytes } from "../../../lib/text/go-string.ts";
import { crdInV1 } from "../../kubernetes/crd.ts";
import { type FieldPath, jsonBytes, withApiVersion, withoutFields } from "../../kubernetes/edit.ts";
import { parseExact } from "../../kubernetes/exact-json.ts";
import type { ObjectId } from "../../kubernetes/keys.ts";
import { fieldAt, listAt, objectOf, textAt } from "../../kubernetes/stored-object.ts";
import { paths } from "./kinds.ts";

/** The owners and managedFields come back when all objects exist (finish.ts). */
const serverFields = [
  "uid",
  "resourceVersion",
  "selfLink",
  "generation",
  "creationTimestamp",
  "ownerReferences",
  "managedFields",
];
const tokenType = "kubernetes.io/service-account-token";

/** Returns a stored object in the version that kube-apiserver serves. */
export function inVersion({ path }: ObjectId, value: Uint8Array, apiVersion: string): Uint8Array {
  return path === paths.crd
    ? jsonBytes(crdInV1(parseExact(stringOfBytes(value))))
    : withApiVersion(value, apiVersion);
}

export function newObjectOf(id: ObjectId, value: Uint8Array, apiVersion: string): Uint8Array {
  const removed = [...serverFields.map((name) => ["metadata", name]), ...staleFieldsOf(id, objectOf(value))];
  return withoutFields(inVersion(id, value, apiVersion), removed);
}

function staleFieldsOf({ path }: ObjectId, object: unknown): readonly FieldPath[] {
  const annotation = (name: string) => ["metadata", "annotations", name];
  switch (path) {
    // With these, a PVC whose volume does not name its UID is Lost.
    case paths.pvc:
      return [
        annotation("pv.kubernetes.io/bind-completed"),
        annotation("pv.kubernetes.io/bound-by-controller"),
      ];
    case paths.volume:
      return ["uid", "resourceVersion"].map((name) => ["spec", "claimRef", name]);
    case paths.secret:
      return textAt(object, "type") === tokenType
        ? [annotation("kubernetes.io/service-account.uid"), ["data", "token"]]
        : [];
    case paths.job: {
      if (fieldAt(object, "spec", "manualSelector") === true) return [];
      const labels = ["controller-uid", "batch.kubernetes.io/controller-uid"].map((name) => [
        "metadata",
        "labels",
        name,
      ]);
      return [["spec", "selector"], ...labels, ...labels.map((label) => ["spec", "template", ...label])];
    }
    case paths.pod: {
      // The scheduler's choice of a node is in nobody's managedFields.
      const isPinned = listAt(object, "metadata", "managedFields").some((one) =>
        fieldAt(one, "fieldsV1", "f:spec", "f:nodeName"),
      );
      return [["spec", "ephemeralContainers"], ...(isPinned ? [] : [["spec", "nodeName"]])];
    }
    default:
      return [];
  }
}

/** Returns the address of a Service that the error calls allocated, and the fields that have it. */
export function takenAddressOf(
  message: string,
): { readonly text: string; readonly fields: readonly FieldPath[] } | undefined {
  if (!message.includes("already allocated")) return undefined;
  const [, index, port] = /spec\.ports\[(\d+)\]\.nodePort: Invalid value: (\d+)/.exec(message) ?? [];
  if (port !== undefined)
    return { text: `node port ${port}`, fields: [["spec", "ports", Number(index), "nodePort"]] };
  if (message.includes("HealthCheck"))
    return { text: "port for health checks", fields: [["spec", "healthCheckNodePort"]] };
  return { text: "cluster IP", fields: ["clusterIP", "clusterIPs"].map((name) => ["spec", name]) };
}
