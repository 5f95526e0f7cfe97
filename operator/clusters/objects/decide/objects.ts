// Reconciles the Services, the PodDisruptionBudget and the NetworkPolicy. Missing objects are created and drift is corrected, but
// an object that the cluster does not own is never changed.

import type { ClusterStatus } from "../../../api/cluster-status.ts";
import { annotations, labels } from "../../../api/group.ts";
import type { ClusterConditionOf } from "../../../api/reasons.ts";
import type { Json } from "../../../api/schema.ts";
import { canonical } from "../../../lib/canonical.ts";
import type * as k8s from "../../../lib/manifests.ts";
import type { ObjectFact } from "../../../model/observation.ts";
import { aliasesOf, aliasStatusOf } from "../../../render/aliases.ts";
import { objectKey, peerServiceKey, renderedObjects } from "../../../render/objects.ts";
import { act, type Step, wait } from "../../base/decision.ts";
import { rejectionOfStep } from "../../base/rejected-steps.ts";
import type { View } from "../../base/view.ts";

/** The minimum interval between drift corrections of one object, so as not to fight another controller. */
const driftCooldownMs = 60_000;
const aliasCooldownMs = 1_000;

interface ObjectDiff {
  readonly key: string;
  readonly object: k8s.AppliedObject;
  readonly fact: ObjectFact | undefined;
  /** The path of the first field that differs from the desired object. */
  readonly difference: string | undefined;
  /** Whether the desired object is the same as at the last write, so that any difference is an external change. */
  readonly hasSameHash: boolean;
}

const diffCache = new WeakMap<View, readonly ObjectDiff[]>();

/** Compares desired and actual objects. The result is cached, because the next step and the condition both need it. */
function objectDiffsOf(view: View): readonly ObjectDiff[] {
  return diffCache.getOrInsertComputed(view, compare);
}

function compare({ observation, voters }: View): readonly ObjectDiff[] {
  return renderedObjects(observation, voters.length).map(({ object, hash }) => {
    const key = objectKey(object);
    const fact = observation.objects[key];
    const difference =
      fact &&
      (differenceOf(comparedPartOf(object), fact.content) ??
        (hasOtherSelector(object, fact) ? "spec.selector" : undefined));
    return { key, object, fact, difference, hasSameHash: fact?.hash === hash };
  });
}

export function* stepsToObjects(view: View): Generator<Step> {
  const { nowMs, cluster } = view.observation;
  for (const { key, object, fact, difference, hasSameHash } of objectDiffsOf(view)) {
    if (fact === undefined) yield act({ kind: "CreateObject", object, why: `${key} is missing` });
    if (fact?.owner !== "Ours" || difference === undefined) continue;
    const ageMs = Math.abs(nowMs - (fact.writtenAtMs ?? 0));
    const alias = cluster.spec.services.aliases?.find(({ name }) => key === `Service/${name}`);
    // A Helm upgrade of the source resets the Service's selector and ports, which cuts clients off until corrected.
    if (alias !== undefined && hasSameHash && ageMs >= aliasCooldownMs && hasOtherSelector(object, fact)) {
      yield act({
        kind: "TakeOverService",
        name: alias.name,
        uid: fact.uid,
        why: `${key} differs: spec.selector`,
      });
    }
    if (hasSameHash && ageMs < driftCooldownMs) continue;
    yield act({ kind: "ApplyObject", object, uid: fact.uid, why: `${key} differs: ${difference}` });
  }
  yield* stepsToDeleteAliases(view);
}

/** Records the addresses of alias Services, so that they can be restored after a deletion, as by `helm uninstall`. */
export function aliasRecordOf({ observation }: View): Pick<ClusterStatus, "aliases"> {
  const { cluster } = observation;
  const aliases = (cluster.spec.services.aliases ?? []).flatMap(
    (one) => aliasStatusOf(observation, one) ?? [],
  );
  return aliases.length === 0 ? {} : { aliases };
}

function* stepsToDeleteAliases({ observation: { cluster, objects } }: View): Generator<Step> {
  for (const [key, { uid, owner, content }] of Object.entries(objects)) {
    if (owner !== "Ours" || !key.startsWith("Service/")) continue;
    const { name = "", annotations: annotationSet, deletionTimestamp } = content.metadata ?? {};
    if (annotationSet?.[annotations.alias] === undefined || deletionTimestamp !== undefined) continue;
    if (aliasesOf(cluster).some((alias) => alias.name === name)) continue;
    yield act({ kind: "DeleteAlias", name, uid, why: `spec.services.aliases does not list Service ${name}` });
  }
}

/** Whether a Service's selector differs from the desired one. An extra label, as from a Helm upgrade, selects no Pod. */
function hasOtherSelector(object: k8s.AppliedObject, { content }: ObjectFact): boolean {
  return (
    object.kind === "Service" &&
    canonical(content.spec?.selector ?? {}) !== canonical(object.spec.selector ?? {})
  );
}

/** Whether a Service of the cluster still selects Pods by the UID of a previous cluster. */
export function selectsPreviousCluster({ observation: { cluster, objects } }: View): boolean {
  return Object.entries(objects).some(([key, { owner, content }]) => {
    if (owner !== "Ours" || !key.startsWith("Service/")) return false;
    const uid = content.spec?.selector?.[labels.clusterUid];
    return uid !== undefined && uid !== cluster.metadata.uid;
  });
}

/** Waits while the peer Service belongs to someone else, because the members' DNS names would resolve to other Pods. */
export function waitIfPeerServiceTaken({ observation: { cluster, objects } }: View): Step | undefined {
  const key = peerServiceKey(cluster);
  const fact = objects[key];
  if (fact === undefined || fact.owner === "Ours") return undefined;
  return wait(conflictText(key, fact), fact.owner === "Earlier" ? "Waiting" : "NameTaken");
}

function conflictText(key: string, { owner }: ObjectFact): string {
  if (owner === "Earlier") return `${key} belongs to a cluster of this name that is being deleted`;
  return `${key} already exists and does not belong to this cluster, so it is left unchanged`;
}

export function objectsConditionOf(view: View): ClusterConditionOf<"ObjectsReady"> {
  const type = "ObjectsReady";
  const all = objectDiffsOf(view);
  const taken = all.flatMap(({ key, fact }) => (fact?.owner === "Other" ? [conflictText(key, fact)] : []));
  if (taken.length > 0) return { type, isTrue: false, reason: "NameTaken", message: taken.join("; ") };
  const rejected = [...stepsToObjects(view)].flatMap((step) => rejectionOfStep(view, step) ?? []);
  if (rejected.length > 0) {
    const message = rejected.map((one) => `${one.action.split(" ")[1]}: ${one.message}`).join("; ");
    return { type, isTrue: false, reason: "Refused", message };
  }
  const missing = all.filter(({ fact }) => fact?.owner !== "Ours").map(({ key }) => key);
  if (missing.length > 0) return { type, isTrue: false, reason: "Missing", message: missing.join(", ") };
  const changed = all.filter(({ difference, hasSameHash }) => hasSameHash && difference !== undefined);
  if (changed.length > 0) {
    const message = changed
      .map(({ key, difference }) => `${difference} of ${key} was changed outside of the operator`)
      .join("; ");
    return { type, isTrue: false, reason: "Changed", message };
  }
  return {
    type,
    isTrue: true,
    reason: "InPlace",
    message: "the Services, PodDisruptionBudget and NetworkPolicy exist",
  };
}

/** Returns the fields to compare. It omits apiVersion and kind, which list items lack, and the owner references. */
function comparedPartOf(object: k8s.AppliedObject): Json {
  const { labels = {}, annotations = {} } = object.metadata;
  const { apiVersion: _version, kind: _kind, ...fields } = object;
  return { ...fields, metadata: { labels, annotations } };
}

/** Returns the path of the first field that differs from `wanted`. Fields that the API server or others add are ignored. */
export function differenceOf(wanted: Json, found: Json | undefined, path = ""): string | undefined {
  if (Array.isArray(wanted)) {
    // The API server returns an empty list as null.
    if (wanted.length === 0 && (found ?? null) === null) return undefined;
    if (!Array.isArray(found) || found.length !== wanted.length) return path;
    return wanted.map((one, i) => differenceOf(one, found[i], `${path}[${i}]`)).find(isDefined);
  }
  if (typeof wanted !== "object" || wanted === null) return wanted === found ? undefined : path;
  if (typeof found !== "object" || found === null || Array.isArray(found)) {
    return Object.keys(wanted).length === 0 ? undefined : path;
  }
  const given = found as { readonly [key: string]: Json };
  return Object.entries(wanted)
    .map(([name, one]) => differenceOf(one, given[name], path === "" ? name : `${path}.${name}`))
    .find(isDefined);
}

const isDefined = (path: string | undefined) => path !== undefined;
