// Builds the summaries of objects in the namespace "shop". An object is named PATH/NAME, and that is also its UID.

import { utf8 } from "../../../../lib/bytes.ts";
import { codecs } from "../../../../wire/codecs.ts";
import type { ObjectId } from "../../../kubernetes/keys.ts";
import { type Summary, summaryOf } from "../summary.ts";
import type { Surroundings } from "../surroundings.ts";

const kindsByPath = new Map([
  ["cronjobs", { apiVersion: "batch/v1", kind: "CronJob" }],
  ["replicasets", { apiVersion: "apps/v1", kind: "ReplicaSet" }],
  ["statefulsets", { apiVersion: "apps/v1", kind: "StatefulSet" }],
]);

function idOf(text: string): ObjectId {
  const slash = text.lastIndexOf("/");
  const path = text.slice(0, slash);
  return { path, namespace: path === "namespaces" ? undefined : "shop", name: text.slice(slash + 1) };
}

export interface Fields {
  readonly owners?: readonly string[];
  readonly metadata?: object;
  readonly spec?: object;
  readonly status?: object;
}

export function object(text: string, { owners = [], metadata, ...rest }: Fields = {}): Summary {
  const ownerReferences = owners.map((uid) => ({
    ...(kindsByPath.get(idOf(uid).path) ?? { apiVersion: "example.com/v1", kind: "Other" }),
    ...{ name: idOf(uid).name, uid, controller: true },
  }));
  const value = JSON.stringify({
    kind: "Any",
    metadata: { uid: text, ownerReferences, ...metadata },
    ...rest,
  });
  return summaryOf(idOf(text), codecs.KeyValue.create({ value: utf8(value) }));
}

export function encrypted(text: string, createRevision = 1): Summary {
  const value = utf8(`k8s:enc:aescbc:v1:key1:${createRevision}`);
  return summaryOf(idOf(text), codecs.KeyValue.create({ value, createRevision }));
}

export const noSurroundings: Surroundings = {
  idOfOwner: ({ uid }) => idOf(uid),
  owners: new Map(),
  obstacles: new Map(),
};
