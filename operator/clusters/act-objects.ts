// Services, disruption budgets and network policies: only ever those that the operator made.

import { annotations, labels } from "../api/group.ts";
import type { Json } from "../api/schema.ts";
import { fieldManager, isAnother, isStatus, type KubeClient, patchTypes } from "../kube/client.ts";
import { appliedResourceOf, type KubeObject, kinds, resourcePath } from "../kube/objects.ts";
import { refusalOf } from "../kube/refusal.ts";
import type { Clock } from "../lib/clock.ts";
import { secondTime } from "../lib/time.ts";
import type { Observation } from "../model/observation.ts";
import { sliceNameOf } from "../render/aliases.ts";
import { claimOf } from "../render/objects.ts";
import { recreateAlias, recreationTextOf, type Service } from "./deleted-alias.ts";
import { done, ifThere, listByName, type Outcome, remove } from "./requests.ts";

type JsonObject = { readonly [key: string]: Json };

/** Takes the name first, which fails where somebody has it, and then applies the rest to what it made. */
export async function createObject(
  { client, clock }: { readonly client: KubeClient; readonly clock: Clock },
  observation: Observation,
  object: JsonObject,
): Promise<Outcome> {
  const { resource, metadata } = placeOf(object);
  const take = (body: JsonObject) =>
    client.request({
      method: "POST",
      path: resourcePath(resource, { namespace: metadata.namespace }),
      query: { fieldManager },
      body,
    });
  const claim = (spec: JsonObject = {}) => {
    const bodyOf = (options = {}) => {
      const body = claimOf(object, options);
      return body["spec"] === undefined
        ? body
        : { ...body, spec: { ...(body["spec"] as JsonObject), ...spec } };
    };
    return take(bodyOf()).catch((error: unknown) => {
      // It may be about labels, which would come a moment later.
      const { reason = "" } = refusalOf(error) ?? {};
      if (!["PolicyRefused", "WebhookRefused"].includes(reason)) throw error;
      return take(bodyOf({ withLabels: true }));
    }) as Promise<Service>;
  };
  const before =
    resource === kinds.service
      ? observation.cluster.status?.aliases?.find(({ name }) => name === metadata.name)
      : undefined;
  try {
    const made = await (before === undefined ? claim() : recreateAlias(clock, object, before, claim));
    const outcome = await applyObject(client, observation, object, made.metadata.uid ?? "");
    if (before === undefined || outcome.kind !== "Done") return outcome;
    return {
      kind: "Done",
      warning: { reason: "ServiceRecreated", message: recreationTextOf(object, before, made) },
    };
  } catch (error) {
    // Whose it is shows at the next reading.
    if (!isStatus(error, 409)) throw error;
    return { kind: "NotYet", message: `${resource.kind} ${metadata.name} already exists` };
  }
}

/** With the uid the API server refuses an object that has taken the place of the one that was seen. */
export async function applyObject(
  client: KubeClient,
  { nowMs }: Observation,
  object: JsonObject,
  uid: string,
): Promise<Outcome> {
  const { resource, metadata } = placeOf(object);
  const notes = { ...metadata.annotations, [annotations.writtenAt]: secondTime(nowMs) };
  try {
    await client.request({
      method: "PATCH",
      path: resourcePath(resource, { namespace: metadata.namespace, name: metadata.name }),
      query: { fieldManager, force: "true" },
      contentType: patchTypes.apply,
      body: { ...object, metadata: { ...metadata, uid, annotations: notes } },
    });
    return done;
  } catch (error) {
    if (!isAnother(error)) throw error;
    return { kind: "NotYet", message: `${resource.kind} ${metadata.name} was replaced by another object` };
  }
}

/** Deletes the EndpointSlice first, because only the Service tells that there may be one. */
export async function deleteAlias(
  client: KubeClient,
  { cluster }: Observation,
  { name, uid }: { readonly name: string; readonly uid: string },
): Promise<Outcome> {
  const { namespace } = cluster.metadata;
  const at = { namespace, name: sliceNameOf(name) };
  const [slice] = await listByName<KubeObject>(client, kinds.endpointSlice, at);
  if (slice?.metadata.labels?.[labels.cluster] === cluster.metadata.name) {
    await ifThere(remove(client, resourcePath(kinds.endpointSlice, at), slice.metadata.uid));
  }
  return ifThere(remove(client, resourcePath(kinds.service, { namespace, name }), uid));
}

function placeOf(object: JsonObject) {
  const { kind, metadata } = object as unknown as KubeObject;
  const resource = appliedResourceOf(kind);
  return { resource, metadata };
}
