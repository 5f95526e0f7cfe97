// Creates member Pods. They depend on spec.template, so only the API server can tell whether they are valid.
import { ApiError, fieldManager, isStatus, type KubeClient } from "../../kube/client.ts";
import { kinds, resourcePath } from "../../kube/objects.ts";
import { rejectionOf } from "../../kube/rejection.ts";
import type { Observation } from "../../model/observation.ts";
import { ownerRefTo } from "../../model/owner.ts";
import { fitsQuotaWithout } from "../../model/quota-headroom.ts";
import { podLabels, podOf } from "../../render/pod.ts";
import { create, findAndRelabel, type Outcome } from "../requests.ts";

/** If spec.template has fields that Kubernetes does not know, the Pod is created without them and a warning is returned. */
export async function createPod(
  client: KubeClient,
  observation: Observation,
  name: string,
  initialClusterState: "new" | "existing",
): Promise<Outcome> {
  const { namespace } = observation.cluster.metadata;
  const pod = podOf(observation, name, initialClusterState);
  const other = initialClusterState === "new" ? await findOtherPod(client, observation, name) : undefined;
  if (other !== undefined) return { kind: "NotYet", message: `Pod ${other} already exists` };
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

/** Returns another member that has a Pod. It reads by name, as an unlabeled Pod would run on beside the new cluster. */
async function findOtherPod(
  client: KubeClient,
  observation: Observation,
  name: string,
): Promise<string | undefined> {
  const { cluster, members } = observation;
  for (const member of members) {
    const { metadata } = member;
    if (metadata.name === name) continue;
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

/** Creates the Pod as a dry run, and throws if it would still be rejected after the Pods in `leave` are gone. */
export async function dryRunPod(
  client: KubeClient,
  observation: Observation,
  name: string,
  leave: readonly string[],
  initialClusterState: "new" | "existing" = "existing",
): Promise<void> {
  const { namespace } = observation.cluster.metadata;
  const path = resourcePath(kinds.pod, { namespace });
  try {
    await client.request({
      method: "POST",
      path,
      query: { fieldManager, dryRun: "All" },
      body: podOf(observation, name, initialClusterState),
    });
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    // The API server checks for name conflicts last, so AlreadyExists means valid. Some webhooks reject all dry runs.
    if (error.reason === "AlreadyExists" || error.message.includes("dry run")) return;
    const rejection = rejectionOf(error);
    if (rejection?.reason !== "QuotaExceeded") throw error;
    const leaving = observation.pods.flatMap(({ name, resources = {} }) =>
      leave.includes(name) ? [resources] : [],
    );
    if (!fitsQuotaWithout(leaving, rejection.message)) throw error;
  }
}
