// Creates member Pods. They depend on spec.template, so only the API server can tell whether they are valid.

import { annotations } from "../../api/group.ts";
import { ApiError, fieldManager, isStatus, type KubeClient } from "../../kube/client.ts";
import { kinds, resourcePath } from "../../kube/objects.ts";
import { rejectionOf } from "../../kube/rejection.ts";
import { canonical } from "../../lib/canonical.ts";
import type * as k8s from "../../lib/manifests.ts";
import { foundersOf } from "../../model/names.ts";
import type { Observation } from "../../model/observation.ts";
import { ownerRefTo } from "../../model/owner.ts";
import { fitsQuotas } from "../../model/quota-headroom.ts";
import { createdByReleaseOf, supports } from "../../model/releases.ts";
import { podLabels, podOf } from "../../render/pod.ts";
import { restoredPodOf } from "../../render/restored-pod.ts";
import type { ActionOf } from "../base/action-table.ts";
import { rejectionOfCreation } from "../base/rejected-steps.ts";
import { create, findAndRelabel, inNamespaceOf, type Outcome, patch } from "../requests.ts";
import { listIfAllowed } from "./capacity.ts";

export async function createPod(
  client: KubeClient,
  observation: Observation,
  { member: name, initialClusterState }: ActionOf<"CreatePod">,
): Promise<Outcome> {
  const pod = await podWithRequestsOf(client, observation, name, initialClusterState);
  const other = initialClusterState === "new" ? await findOtherPod(client, observation, name) : undefined;
  if (other !== undefined) return { kind: "NotYet", message: `Pod ${other} already exists` };
  const member = observation.members.find(({ metadata }) => metadata.name === name);
  const isFirst = member?.metadata.annotations?.[annotations.awaitsFirstPod] === "true";
  return isFirst ? createFirstPod(client, observation, pod) : createLeniently(client, observation, pod);
}

/** The founder loses its mark before the Pod can exist, and gets it back only if the API server has certainly created none. */
async function createFirstPod(client: KubeClient, observation: Observation, pod: k8s.Pod): Promise<Outcome> {
  const { metadata } = pod;
  const { at } = inNamespaceOf(client, observation.cluster);
  const mark = (value: "true" | null) =>
    patch(client, at(kinds.member, metadata.name), {
      metadata: { annotations: { [annotations.awaitsFirstPod]: value } },
    });
  // While the Pod keeps being rejected, a dry run saves the two writes. If that misses the rejection, the mark stays lost.
  const wasRejected = rejectionOfCreation(observation, "CreatePod", metadata.name) !== undefined;
  const exceeded = wasRejected ? await exceededQuotaIn(client, pod) : undefined;
  if (exceeded !== undefined) throw exceeded.error;
  await mark(null);
  const annotationSet = { ...metadata.annotations, [annotations.firstPod]: "true" };
  try {
    return await createLeniently(client, observation, {
      ...pod,
      metadata: { ...metadata, annotations: annotationSet },
    });
  } catch (error) {
    if (wasRejected !== true && isStatus(error, 400, 403, 422)) await mark("true");
    throw error;
  }
}

/** If spec.template has fields that Kubernetes does not know, the Pod is created without them and a warning is returned. */
async function createLeniently(client: KubeClient, { cluster }: Observation, pod: k8s.Pod): Promise<Outcome> {
  const { namespace } = cluster.metadata;
  try {
    return await create(client, kinds.pod, namespace, pod, { fieldValidation: "Strict" });
  } catch (error) {
    if (!isStatus(error, 400) || !error.message.includes("strict decoding error")) throw error;
    const outcome = await create(client, kinds.pod, namespace, pod);
    return outcome.kind === "Done"
      ? { ...outcome, warning: { reason: "UnknownField", message: error.message } }
      : outcome;
  }
}

/** Creates the member's previous Pod, unless the obstacle of the new one has passed since the last attempt. */
export async function restorePod(
  client: KubeClient,
  observation: Observation,
  action: ActionOf<"RestorePod">,
): Promise<Outcome> {
  const { member, why } = action;
  try {
    return await createPod(client, observation, {
      kind: "CreatePod",
      member,
      initialClusterState: "existing",
      why,
    });
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    const { namespace } = observation.cluster.metadata;
    return create(client, kinds.pod, namespace, restoredPodOf(observation, member, action));
  }
}

/** Returns a member of another cluster that has a Pod. It reads by name, as an unlabeled Pod would run on beside the new cluster. */
async function findOtherPod(
  client: KubeClient,
  observation: Observation,
  name: string,
): Promise<string | undefined> {
  const { cluster, members } = observation;
  const founders = foundersOf(members.find(({ metadata }) => metadata.name === name));
  for (const member of members) {
    const { metadata } = member;
    if (founders.includes(metadata.name)) continue;
    const pod = {
      metadata: {
        name: metadata.name,
        labels: podLabels(cluster.metadata.name, metadata.name),
        ownerReferences: [ownerRefTo("member", member)],
      },
    };
    if (await findAndRelabel(client, kinds.pod, cluster.metadata.namespace, pod)) return metadata.name;
  }
  return undefined;
}

/** Of several exceeded quotas, a rejection names one at random. The dry run is repeated this often to hear from the others. */
const dryRunsMax = 32;

/** Creates the Pod as a dry run, and throws if it would still be rejected after the Pods in `leave` are gone. */
export async function dryRunPod(
  client: KubeClient,
  observation: Observation,
  name: string,
  leave: readonly string[],
  initialClusterState: "new" | "existing" = "existing",
): Promise<void> {
  const body = await podWithRequestsOf(client, observation, name, initialClusterState);
  let exceeded = await exceededQuotaIn(client, body);
  if (exceeded === undefined) return;
  const leaving = observation.pods.filter((pod) => leave.includes(pod.name));
  const quotas = await listIfAllowed<k8s.StoredQuota>(client, kinds.quota, observation.cluster);
  if (quotas === undefined) {
    // Stopping Pods that do not serve costs nothing, even if their replacement does not fit.
    if (!leaving.some(({ isReady }) => isReady)) return;
    const message = `${exceeded.error.message}. The operator cannot list ResourceQuotas, so it cannot tell whether stopping ${leave.join(", ")} would free capacity`;
    throw new ApiError({ status: 403, reason: "Forbidden", message });
  }
  const named = new Set<string>();
  for (let count = 1; exceeded !== undefined; count++) {
    const { verdict, error } = exceeded;
    if (!fitsQuotas(quotas, { wanted: body.spec, leaving, verdict })) throw error;
    if (named.add(verdict.name).size === quotas.length || count === dryRunsMax) return;
    exceeded = await exceededQuotaIn(client, body);
  }
}

/** Sends one dry run. Resolves to undefined if the Pod is valid, and throws any rejection other than an exceeded quota. */
async function exceededQuotaIn(client: KubeClient, body: k8s.Pod) {
  const path = resourcePath(kinds.pod, { namespace: body.metadata.namespace });
  try {
    await client.request({ method: "POST", path, query: { fieldManager, dryRun: "All" }, body });
    return undefined;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    // The API server checks for name conflicts last, so AlreadyExists means valid. Some webhooks reject all dry runs.
    if (error.reason === "AlreadyExists" || error.message.includes("dry run")) return undefined;
    const verdict = rejectionOf(error)?.quota;
    if (verdict?.kind !== "Exceeded") throw error;
    return { verdict, error };
  }
}

/** Without requests, a member on a busy node gets too little CPU for its heartbeats, and is evicted first. */
const defaultRequests = { cpu: "100m", memory: "256Mi" };

/** Renders the Pod, with default requests that no LimitRange covers. They are not in the template hash, so they restart no member. */
async function podWithRequestsOf(client: KubeClient, ...of: Parameters<typeof podOf>): Promise<k8s.Pod> {
  const [pod, { cluster }] = [podOf(...of), of[0]];
  const [member, ...others] = pod.spec.containers;
  const isNew = supports(createdByReleaseOf(cluster), "defaultRequests");
  if (member === undefined || !isNew || (member.resources ?? pod.spec.resources) !== undefined) return pod;
  const ranges = await listIfAllowed<{ readonly spec?: object }>(client, kinds.limitRange, cluster);
  const requests = Object.entries(defaultRequests).filter(([name]) =>
    ranges?.every(({ spec }) => !canonical(spec).includes(`"${name}":`)),
  );
  if (requests.length === 0) return pod;
  const containers = [{ ...member, resources: { requests: Object.fromEntries(requests) } }, ...others];
  return { ...pod, spec: { ...pod.spec, containers } };
}
