// Services, disruption budgets and network policies: only ever those that the operator made.

import type { AliasStatus } from "../api/cluster-status.ts";
import { annotations, labels } from "../api/group.ts";
import type { Json } from "../api/schema.ts";
import { fieldManager, isAnother, isStatus, type KubeClient, patchTypes } from "../kube/client.ts";
import { appliedResourceOf, type KubeObject, kinds, resourcePath } from "../kube/objects.ts";
import { refusalOf } from "../kube/refusal.ts";
import { type Clock, pause } from "../lib/clock.ts";
import { secondTime } from "../lib/time.ts";
import type { Observation } from "../model/observation.ts";
import { sliceNameOf } from "../render/aliases.ts";
import { claimOf } from "../render/objects.ts";
import { done, ifThere, listByName, type Outcome, remove } from "./requests.ts";

type JsonObject = { readonly [key: string]: Json };

const retriesMax = 6;
const retryMs = 250;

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
    const made = await claimFirst(clock, before === undefined ? [] : formerSpecsOf(object, before), claim);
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

interface Service extends KubeObject {
  readonly spec: {
    readonly clusterIPs?: readonly string[];
    readonly ports?: readonly { readonly nodePort?: number }[];
  };
}

/** Tries the fields in turn, and at last none. The API server rejects an address that another Service has got meanwhile. */
async function claimFirst(
  clock: Clock,
  specs: readonly JsonObject[],
  claim: (spec?: JsonObject) => Promise<Service>,
): Promise<Service> {
  // The addresses of a deleted Service become free a moment after the Service is gone.
  for (const spec of [
    ...specs.slice(0, 1).flatMap((best) => Array<JsonObject>(retriesMax).fill(best)),
    ...specs,
  ]) {
    try {
      return await claim(spec);
    } catch (error) {
      if (!isStatus(error, 422)) throw error;
      await pause(clock, retryMs, new AbortController().signal);
    }
  }
  return claim();
}

/**
 * Returns the fields that give a deleted alias its addresses again, best first. A load balancer is only created if the spec
 * asks for it, because the annotations and source ranges that kept the old one private are gone.
 */
function formerSpecsOf(object: JsonObject, { clusterIPs, nodePort }: AliasStatus): readonly JsonObject[] {
  const { type, clusterIP, ports } = object["spec"] as JsonObject;
  if (clusterIP === "None" || clusterIPs[0] === "None") return [];
  const ipFamilyPolicy = clusterIPs.length > 1 ? "PreferDualStack" : "SingleStack";
  const address = { clusterIP: clusterIPs[0] ?? "", clusterIPs, ipFamilyPolicy };
  if (nodePort === undefined || type === "ClusterIP") return [address];
  const exposed = {
    type: "NodePort",
    ports: (ports as readonly JsonObject[]).map((one) => ({ ...one, nodePort })),
  };
  return [{ ...address, ...exposed }, { ...address, type: "NodePort" }, exposed, { type: "NodePort" }];
}

function recreationTextOf(object: JsonObject, before: AliasStatus, { spec }: Service): string {
  const changeOf = (what: string, old: unknown, now: unknown) =>
    old === undefined
      ? []
      : [
          String(old) === String(now)
            ? `kept its ${what} ${old}`
            : `changed its ${what} from ${old} to ${now ?? "none"}`,
        ];
  const isLost = before.type === "LoadBalancer" && (object["spec"] as JsonObject)["type"] === undefined;
  const changes = [
    ...changeOf("cluster IP", before.clusterIPs, spec.clusterIPs),
    ...changeOf("node port", before.nodePort, spec.ports?.[0]?.nodePort),
    ...(isLost
      ? ["lost its load balancer: set type and annotations in spec.services.aliases to get a new one"]
      : []),
  ];
  return `Service ${before.name} was deleted and has been recreated. It ${changes.join(", and ")}`;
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
