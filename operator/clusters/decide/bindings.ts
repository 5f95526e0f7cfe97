// Keeps the binding Secrets current. One that cannot be written holds up nothing else, and the condition BindingsReady says
// why.
import type { ClusterStatus } from "../../api/cluster-status.ts";
import type { ClusterVerdictOf } from "../../api/reasons.ts";
import { canonical } from "../../lib/canonical.ts";
import { type BindingPlace, clusterBindingNameOf, userBindingNameOf } from "../../model/bindings.ts";
import type { Observation } from "../../model/observation.ts";
import { type WantedBinding, wantedBindingsOf } from "../../render/binding.ts";
import { act, type Step } from "./decision.ts";
import { refusalOfStep } from "./refused.ts";
import type { View } from "./view.ts";

const keyOf = ({ namespace, name }: BindingPlace) => `${namespace}/${name}`;

function isWatched({ settings: { namespaces = [] } }: Observation, namespace: string): boolean {
  return namespaces.length === 0 || namespaces.includes(namespace);
}

function stepsOf(observation: Observation, wanted: readonly WantedBinding[]): readonly Step[] {
  const { bindings, cluster } = observation;
  if (bindings === undefined || cluster.status?.clusterId === undefined) return [];
  const existing = new Map(bindings.existing.map((one) => [keyOf(one), one.entries]));
  return wanted.flatMap(({ namespace, name, entries }) => {
    const place = { namespace, name };
    if (entries === undefined || !isWatched(observation, namespace)) return [];
    if (canonical(entries) === canonical(existing.get(keyOf(place)))) return [];
    return act({ kind: "WriteBinding", place, why: `Secret ${keyOf(place)} is out of date` });
  });
}

/** The originals go with their owners. An owner cannot be in another namespace, so the operator deletes the copies. */
function stepsToDeleteCopies(observation: Observation): readonly Step[] {
  const { bindings, cluster, authError } = observation;
  const wanted = new Set(wantedBindingsOf(observation).map(keyOf));
  return (bindings?.existing ?? []).flatMap(({ namespace, name, uid }) => {
    const place = { namespace, name };
    if (namespace === cluster.metadata.namespace || wanted.has(keyOf(place))) return [];
    // While users cannot be listed, it is unknown whether this one still exists.
    if (authError !== undefined && name.endsWith(userBindingNameOf({ name: "" }))) return [];
    return act({
      kind: "DeleteBinding",
      place,
      uid,
      why: `Secret ${keyOf(place)} is no longer requested by spec.binding.deliverTo`,
    });
  });
}

function allStepsOf(observation: Observation): readonly Step[] {
  return [...stepsToDeleteCopies(observation), ...stepsOf(observation, wantedBindingsOf(observation))];
}

/** The cluster's own binding does not wait for a free moment, so that it exists when the cluster becomes Ready. */
export function stepToOwnBinding(view: View): Step | undefined {
  const { observation } = view;
  const steps = stepsOf(observation, wantedBindingsOf(observation).slice(0, 1));
  return steps.find((step) => refusalOfStep(view, step) === undefined);
}

/** Steps that were rejected before are tried again only while the cluster is at rest, the least recent first. */
export function stepToBind(view: View, { isResting }: { readonly isResting: boolean }): Step | undefined {
  const { refusals = [] } = view.observation;
  const turnOf = (step: Step) =>
    refusals.findIndex(({ action }) => action === refusalOfStep(view, step)?.action);
  const [next] = allStepsOf(view.observation).toSorted((a, b) => turnOf(a) - turnOf(b));
  return next !== undefined && (isResting || turnOf(next) < 0) ? next : undefined;
}

export function bindingStatusOf({ cluster, bindings }: Observation): Pick<ClusterStatus, "binding"> {
  const own = { namespace: cluster.metadata.namespace, name: clusterBindingNameOf(cluster) };
  return bindings?.existing.some((one) => keyOf(one) === keyOf(own)) === true
    ? { binding: { name: own.name } }
    : {};
}

export function bindingsVerdict(view: View): ClusterVerdictOf<"BindingsReady"> {
  const type = "BindingsReady";
  const { observation } = view;
  const { cluster, users, bindings } = observation;
  const steps = allStepsOf(observation);
  const problems = steps.flatMap((step) => {
    const refusal = refusalOfStep(view, step);
    return refusal === undefined ? [] : `Secret ${refusal.action.split(" ")[1]}: ${refusal.message}`;
  });
  const deliveries = cluster.spec.binding?.deliverTo ?? [];
  for (const { namespace } of deliveries) {
    if (!isWatched(observation, namespace))
      problems.push(`namespace ${namespace} is not in the operator's scope.namespaces`);
  }
  if (problems.length > 0) return { type, holds: false, reason: "NotWritten", message: problems.join("; ") };
  const unknown = deliveries.find(
    ({ user }) => user !== undefined && !users.some((one) => one.metadata.name === user),
  );
  if (unknown !== undefined) {
    const message = `spec.binding.deliverTo names ${unknown.user}, which is not an EtcdLikeUser of this cluster`;
    return { type, holds: false, reason: "UserNotFound", message };
  }
  const existing = new Set(bindings?.existing.map(keyOf));
  const missing = wantedBindingsOf(observation).find((one) => !existing.has(keyOf(one)));
  if (missing !== undefined) {
    const message = `Secret ${keyOf(missing)} will be written once its credentials work`;
    return { type, holds: false, reason: "Pending", message };
  }
  return steps.length > 0
    ? { type, holds: false, reason: "Pending", message: "a binding Secret is being updated" }
    : { type, holds: true, reason: "Current", message: "all binding Secrets are up to date" };
}
