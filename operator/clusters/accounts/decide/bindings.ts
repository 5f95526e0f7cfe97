// Keeps the binding Secrets up to date. A failed write blocks nothing else, and the BindingsReady condition reports it.
import { deliveriesMax } from "../../../api/binding.ts";
import type { ClusterStatus } from "../../../api/cluster-status.ts";
import type { ClusterConditionOf } from "../../../api/reasons.ts";
import { canonical } from "../../../lib/canonical.ts";
import type { AccountReport } from "../../../model/accounts.ts";
import {
  type BindingRef,
  clusterBindingNameOf,
  userBindingNameOf,
  withoutKeys,
} from "../../../model/bindings.ts";
import type { Observation } from "../../../model/observation.ts";
import { type DesiredBinding, desiredBindingsOf } from "../../../render/binding.ts";
import { act, type Step } from "../../base/decision.ts";
import { inRetryOrder, rejectionOfStep } from "../../base/rejected-steps.ts";
import type { View } from "../../base/view.ts";
import { contestsOf, isBackingOff } from "../../tls/decide/overwrites.ts";

const keyOf = ({ namespace, name }: BindingRef) => `${namespace}/${name}`;

function isWatched({ settings: { namespaces = [] } }: Observation, namespace: string): boolean {
  return namespaces.length === 0 || namespaces.includes(namespace);
}

function stepsOf(observation: Observation, wanted: readonly DesiredBinding[]): readonly Step[] {
  const { bindings, cluster } = observation;
  if (bindings === undefined || cluster.status?.clusterId === undefined) return [];
  const existing = new Map(bindings.existing.map((one) => [keyOf(one), one.entries]));
  return wanted.flatMap(({ namespace, name, entries, awaited }) => {
    const ref = { namespace, name };
    if (entries === undefined || !isWatched(observation, namespace)) return [];
    const found = existing.get(keyOf(ref));
    if (found === undefined && awaited !== undefined) return [];
    const compared = found && awaited ? withoutKeys(found, awaited.keys) : found;
    if (canonical(entries) === canonical(compared)) return [];
    if (isBackingOff(observation, ref)) return [];
    return act({ kind: "WriteBinding", ref, why: `Secret ${keyOf(ref)} is out of date` });
  });
}

/**
 * Deletes unwanted copies of binding Secrets in other namespaces. Kubernetes garbage-collects only the originals,
 * because owner references cannot cross namespaces.
 */
function stepsToDeleteCopies(observation: Observation): readonly Step[] {
  const { bindings, cluster, authError } = observation;
  const wanted = new Set(desiredBindingsOf(observation).map(keyOf));
  return (bindings?.existing ?? []).flatMap(({ namespace, name, uid }) => {
    const ref = { namespace, name };
    if (namespace === cluster.metadata.namespace || wanted.has(keyOf(ref))) return [];
    // While users cannot be listed, it is unknown whether the user of this binding still exists.
    if (authError !== undefined && name.endsWith(userBindingNameOf({ name: "" }))) return [];
    return act({
      kind: "DeleteBinding",
      ref,
      uid,
      why: `Secret ${keyOf(ref)} is no longer requested by spec.binding.deliverTo`,
    });
  });
}

function allStepsOf(observation: Observation): readonly Step[] {
  return [...stepsToDeleteCopies(observation), ...stepsOf(observation, desiredBindingsOf(observation))];
}

/** Returns the step that writes the cluster's binding Secret. It runs early, so the Secret exists before Ready is True. */
export function stepToClusterBinding(view: View): Step | undefined {
  const { observation } = view;
  const steps = stepsOf(observation, desiredBindingsOf(observation).slice(0, 1));
  return steps.find((step) => rejectionOfStep(view, step) === undefined);
}

/** Returns the next binding Secret write or deletion. Rejected ones are only retried on an idle cluster, oldest first. */
export function stepToWriteBinding(
  view: View,
  { isClusterIdle }: { readonly isClusterIdle: boolean },
): Step | undefined {
  const [next] = inRetryOrder(view, allStepsOf(view.observation));
  return isClusterIdle || rejectionOfStep(view, next) === undefined ? next : undefined;
}

/** Records the cluster's binding Secret and the copies, so that a restarted operator still knows them without their labels. */
export function bindingStatusOf(observation: Observation): Pick<ClusterStatus, "binding" | "deliveries"> {
  const { cluster, bindings } = observation;
  const own = { namespace: cluster.metadata.namespace, name: clusterBindingNameOf(cluster) };
  const existing = bindings?.existing ?? [];
  const deliveries = existing
    .filter(({ namespace }) => namespace !== own.namespace)
    .map(({ namespace, name, uid }) => ({ namespace, name, uid }))
    .sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1))
    .slice(0, deliveriesMax);
  return {
    ...(existing.some((one) => keyOf(one) === keyOf(own)) && { binding: { name: own.name } }),
    ...(deliveries.length > 0 && { deliveries }),
  };
}

/** Adds to the report on each user whether its binding Secret exists, for the same purpose. */
export function withBindingRecords(
  { cluster, bindings }: Observation,
  reports: readonly AccountReport[],
): readonly AccountReport[] {
  const { namespace } = cluster.metadata;
  const existing = new Set(bindings?.existing.map(keyOf));
  return reports.map((report) => {
    const name = userBindingNameOf(report.object.metadata);
    return report.kind === "User"
      ? { ...report, hasBindingSecret: existing.has(keyOf({ namespace, name })) }
      : report;
  });
}

export function bindingsConditionOf(view: View): ClusterConditionOf<"BindingsReady"> {
  const type = "BindingsReady";
  const { observation } = view;
  const { cluster, users, bindings } = observation;
  const steps = allStepsOf(observation);
  const problems = steps.flatMap((step) => {
    const rejection = rejectionOfStep(view, step);
    return rejection === undefined ? [] : `Secret ${rejection.action.split(" ")[1]}: ${rejection.message}`;
  });
  const deliveries = cluster.spec.binding?.deliverTo ?? [];
  for (const { namespace } of deliveries) {
    if (!isWatched(observation, namespace))
      problems.push(`namespace ${namespace} is not in the operator's scope.namespaces`);
  }
  if (problems.length > 0) return { type, isTrue: false, reason: "NotWritten", message: problems.join("; ") };
  const contests = contestsOf(observation, desiredBindingsOf(observation));
  if (contests.length > 0)
    return { type, isTrue: false, reason: "Overwritten", message: contests.join("; ") };
  const unknown = deliveries.find(
    ({ user }) => user !== undefined && !users.some((one) => one.metadata.name === user),
  );
  if (unknown !== undefined) {
    const message = `spec.binding.deliverTo names ${unknown.user}, which is not an EtcdLikeUser of this cluster`;
    return { type, isTrue: false, reason: "UserNotFound", message };
  }
  const existing = new Set(bindings?.existing.map(keyOf));
  const desired = desiredBindingsOf(observation);
  const missing = desired.find((one) => !existing.has(keyOf(one)) || one.entries === undefined);
  if (missing !== undefined) {
    const message = `Secret ${keyOf(missing)} will be written once its credentials work`;
    return { type, isTrue: false, reason: "Pending", message };
  }
  const incomplete = desired.find(({ awaited }) => awaited !== undefined);
  if (incomplete?.awaited !== undefined) {
    const message = `Secret ${keyOf(incomplete)} is waiting for a valid certificate in Secret ${incomplete.awaited.secret}`;
    return { type, isTrue: false, reason: "Pending", message };
  }
  return steps.length > 0
    ? { type, isTrue: false, reason: "Pending", message: "a binding Secret is being updated" }
    : { type, isTrue: true, reason: "Current", message: "all binding Secrets are up to date" };
}
