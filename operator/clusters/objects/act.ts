// Writes Services, PodDisruptionBudgets and NetworkPolicies. The operator only changes objects that it created.

import { must, never } from "../../../node/common/lib.ts";
import { annotations, labels } from "../../api/group.ts";
import { fieldManager, isStatus, type KubeClient, patchTypes } from "../../kube/client.ts";
import {
  appliedKinds,
  appliedResourceOf,
  type KubeObject,
  kinds,
  type Resource,
  resourcePath,
} from "../../kube/objects.ts";
import { rejectionOf } from "../../kube/rejection.ts";
import { listByName } from "../../kube/requests.ts";
import type { Clock } from "../../lib/clock.ts";
import type * as k8s from "../../lib/manifests.ts";
import { secondTime } from "../../lib/time.ts";
import type { Observation } from "../../model/observation.ts";
import { ownerOf } from "../../model/owner.ts";
import { sliceNameOf } from "../../render/aliases.ts";
import { minimalObjectOf } from "../../render/objects.ts";
import type { ActionOn } from "../base/action-table.ts";
import { updateFinalizers } from "../finalizers.ts";
import { done, inNamespaceOf, type Outcome, remove, retryIfReplaced } from "../requests.ts";
import type { LastWritePorts } from "../restore/last-writes.ts";
import { recreateAlias, recreationTextOf } from "./deleted-alias.ts";

export async function actOnObjects(
  ports: LastWritePorts,
  observation: Observation,
  action: ActionOn<"objects">,
): Promise<Outcome> {
  const { client } = ports;
  const { patchIfPresent } = inNamespaceOf(client, observation.cluster);
  switch (action.kind) {
    case "CreateObject":
      return createObject(ports, observation, action.object);
    case "ApplyObject":
      return applyObject(client, observation, action.object, action.uid);
    case "DeleteAlias":
      return deleteAlias(client, observation, action);
    case "ReleaseCluster":
      await updateFinalizers(ports, observation.cluster, []);
      return done;
    case "OwnObject": {
      const { name, uid, owner = ownerOf(observation.cluster) } = action.object;
      // The patch carries the UID, so it fails if the object has been replaced.
      return patchIfPresent(resourceOf(action.object), name, { metadata: { uid, ownerReferences: [owner] } });
    }
    case "LabelObject": {
      const { object, labels: labelSet } = action;
      return patchIfPresent(resourceOf(object), object.name, { metadata: { labels: labelSet } });
    }
    default:
      return never(action);
  }
}

function resourceOf({ kind }: { readonly kind: string }): Resource {
  const created = [kinds.member, kinds.pod, kinds.pvc, kinds.secret, ...appliedKinds];
  return must(
    created.find((one) => one.kind === kind),
    "objects of this kind are made for clusters",
    { kind },
  );
}

/** Creates a minimal object, which fails if the name is taken, and then applies the remaining fields to it. */
async function createObject(
  { client, clock }: { readonly client: KubeClient; readonly clock: Clock },
  observation: Observation,
  object: k8s.AppliedObject,
): Promise<Outcome> {
  const { metadata } = object;
  const resource = appliedResourceOf(object.kind);
  const path = resourcePath(resource, { namespace: metadata.namespace });
  const createMinimal = (spec: k8s.ServiceSpec = {}) => {
    const post = (withLabels: boolean) => {
      const minimal = minimalObjectOf(object, { withLabels });
      const body = "spec" in minimal ? { ...minimal, spec: { ...minimal.spec, ...spec } } : minimal;
      return client.request({ method: "POST", path, query: { fieldManager }, body }) as Promise<k8s.Service>;
    };
    return post(false).catch((error: unknown) => {
      // An admission policy may require labels at creation, so a rejected request is retried with them.
      const { reason = "" } = rejectionOf(error) ?? {};
      if (!["PolicyRefused", "WebhookRefused"].includes(reason)) throw error;
      return post(true);
    });
  };
  const before = observation.cluster.status?.aliases?.find(({ name }) => name === metadata.name);
  const isAlias = object.kind === "Service" && before !== undefined;
  try {
    const created = await (isAlias ? recreateAlias(clock, object, before, createMinimal) : createMinimal());
    const outcome = await applyObject(client, observation, object, created.metadata.uid ?? "");
    if (!isAlias || outcome.kind !== "Done") return outcome;
    return {
      kind: "Done",
      warning: { reason: "ServiceRecreated", message: recreationTextOf(object, before, created) },
    };
  } catch (error) {
    // The name is taken. The next reconcile checks the owner of the existing object.
    if (!isStatus(error, 409)) throw error;
    return { kind: "NotYet", message: `${resource.kind} ${metadata.name} already exists` };
  }
}

/** Server-side applies the object. The body carries the UID, so the request fails if the object has been replaced. */
async function applyObject(
  client: KubeClient,
  { nowMs }: Observation,
  object: k8s.AppliedObject,
  uid: string,
): Promise<Outcome> {
  const { metadata } = object;
  const resource = appliedResourceOf(object.kind);
  const annotationSet = { ...metadata.annotations, [annotations.writtenAt]: secondTime(nowMs) };
  const applying = client.request({
    method: "PATCH",
    path: resourcePath(resource, { namespace: metadata.namespace, name: metadata.name }),
    query: { fieldManager, force: "true" },
    contentType: patchTypes.apply,
    body: { ...object, metadata: { ...metadata, uid, annotations: annotationSet } },
  });
  return retryIfReplaced(applying);
}

/** Deletes the EndpointSlice first, because the operator only looks for a slice while its Service exists. */
async function deleteAlias(
  client: KubeClient,
  { cluster }: Observation,
  { name, uid }: { readonly name: string; readonly uid: string },
): Promise<Outcome> {
  const { namespace } = cluster.metadata;
  const at = { namespace, name: sliceNameOf(name) };
  const [slice] = await listByName<KubeObject>(client, kinds.endpointSlice, at);
  if (slice?.metadata.labels?.[labels.cluster] === cluster.metadata.name) {
    await remove(client, resourcePath(kinds.endpointSlice, at), slice.metadata.uid);
  }
  return remove(client, resourcePath(kinds.service, { namespace, name }), uid);
}
