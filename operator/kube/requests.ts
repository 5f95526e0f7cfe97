// The requests that the controllers share. Every write is idempotent: repeating it, or sending it late, has no further effect.
import { canonical } from "../lib/canonical.ts";
import { fieldManager, isGoneOrReplaced, isStatus, type KubeClient, patchTypes } from "./client.ts";
import { type KubeObject, type ObjectMeta, type Resource, resourcePath } from "./objects.ts";

/** Lists the objects of a kind, in all namespaces if none is given. */
export async function listObjects<T = KubeObject>(
  client: KubeClient,
  resource: Resource,
  {
    namespace,
    ...query
  }: {
    readonly namespace?: string | undefined;
    readonly labelSelector?: string;
    readonly fieldSelector?: string;
  },
): Promise<readonly T[]> {
  const path = resourcePath(resource, { namespace });
  return ((await client.request({ method: "GET", path, query })) as { readonly items: readonly T[] }).items;
}

/** Reads one object with a list request and a field selector, so the RBAC verb `get` is not needed. */
export function listByName<T>(
  client: KubeClient,
  resource: Resource,
  { namespace, name }: Pick<ObjectMeta, "namespace" | "name">,
): Promise<readonly T[]> {
  return listObjects(client, resource, { namespace, fieldSelector: `metadata.name=${name}` });
}

/** Creates the object. Returns false if one with its name exists, whoever owns it. */
export async function createIfAbsent(
  client: KubeClient,
  resource: Resource,
  namespace: string,
  body: unknown,
  query: Readonly<Record<string, string>> = {},
): Promise<boolean> {
  const path = resourcePath(resource, { namespace });
  try {
    await client.request({ method: "POST", path, query: { fieldManager, ...query }, body });
    return true;
  } catch (error) {
    if (isStatus(error, 409) && error.reason === "AlreadyExists") return false;
    throw error;
  }
}

export function mergePatch(client: KubeClient, path: string, body: unknown): Promise<unknown> {
  return client.request({
    method: "PATCH",
    path,
    query: { fieldManager },
    contentType: patchTypes.merge,
    body,
  });
}

/** Replaces the status if it differs. Resolves to the current object, or to undefined if it is gone or has changed. */
export async function writeStatus<T extends KubeObject & { readonly status?: object }>(
  client: KubeClient,
  resource: Resource,
  object: T,
  status: object,
): Promise<T | undefined> {
  if (canonical(object.status ?? {}) === canonical(status)) return object;
  const { namespace, name } = object.metadata;
  const path = resourcePath(resource, { namespace, name, subresource: "status" });
  const body = { apiVersion: resource.apiVersion, kind: resource.kind, ...object, status };
  return ignoreStatuses<T>([404, 409], client.request({ method: "PUT", path, body }));
}

const deleteOptions = { apiVersion: "v1", kind: "DeleteOptions", propagationPolicy: "Background" };

/** Deletes the object if it exists. With a `uid`, the API server does not delete another object that has the same name. */
export async function deleteObject(
  client: KubeClient,
  path: string,
  uid?: string,
  options: { readonly gracePeriodSeconds?: number } = {},
): Promise<void> {
  const preconditions = uid === undefined ? {} : { preconditions: { uid } };
  const body = {
    ...deleteOptions,
    ...options,
    ...preconditions,
  };
  await isApplied(client.request({ method: "DELETE", path, body }));
}

/** Deletes the object only if it has not changed since it was read. Resolves to whether it did. */
export function deleteIfUnchanged(
  client: KubeClient,
  path: string,
  resourceVersion: string,
): Promise<boolean> {
  const body = { ...deleteOptions, preconditions: { resourceVersion } };
  return isApplied(client.request({ method: "DELETE", path, body }));
}

/** Resolves to false if the write fails because its object was deleted, changed or replaced. */
export async function isApplied(write: Promise<unknown>): Promise<boolean> {
  try {
    await write;
    return true;
  } catch (error) {
    if (!isGoneOrReplaced(error)) throw error;
    return false;
  }
}

/** Resolves to the response of a request, or to undefined if it fails with one of these status codes. */
export async function ignoreStatuses<T>(
  statuses: readonly number[],
  request: Promise<unknown>,
): Promise<T | undefined> {
  try {
    return (await request) as T;
  } catch (error) {
    if (isStatus(error, ...statuses)) return undefined;
    throw error;
  }
}
