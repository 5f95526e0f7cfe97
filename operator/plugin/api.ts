// The plugin's requests to the API server, within one namespace, and the explanations of their errors.

import { UsageError } from "../../node/common/cli/flags.ts";
import type { ApiServer } from "../../node/common/kube/api-server.ts";
import { group } from "../api/group.ts";
import { ApiError, type ApiRequest, isStatus, patchTypes } from "../kube/client.ts";
import { type KubeObject, kinds, type Resource, resourcePath } from "../kube/objects.ts";
import { ignoreStatuses } from "../kube/requests.ts";
import { describeError } from "../lib/log.ts";
import type { Cluster } from "../model/objects.ts";
import { namesText } from "./text.ts";

const pageSize = 500;
const pagesMax = 100;
const fieldManager = "kubectl-etcdlike";

export class Api {
  readonly server: ApiServer;
  readonly namespace: string;
  readonly timeoutMs: number;

  constructor(server: ApiServer, namespace: string, timeoutMs: number) {
    this.server = server;
    this.namespace = namespace;
    this.timeoutMs = timeoutMs;
  }

  in(namespace: string): Api {
    return new Api(this.server, namespace, this.timeoutMs);
  }

  /** Rejects with ApiError if the API server rejects the request, and with an Error if it cannot be reached. */
  async request<T>(request: ApiRequest): Promise<T> {
    try {
      return (await this.server.send((to) => to.request({ ...request, timeoutMs: this.timeoutMs }))) as T;
    } catch (error) {
      // The 404 for a missing object names the object. The 404 for an unknown resource type does not.
      const isUnknownKind = isStatus(error, 404) && !/" not found/.test(error.message);
      if (!isUnknownKind || !request.path.startsWith(`/apis/${group}/`)) throw error;
      throw new Error(
        `the ${group} CRDs are not installed in this Kubernetes cluster, or are outdated: install or upgrade the operator's chart`,
      );
    }
  }

  get<T>(resource: Resource, name: string): Promise<T> {
    return this.request({ method: "GET", path: resourcePath(resource, { namespace: this.namespace, name }) });
  }

  async list<T>(resource: Resource, selectors: Readonly<Record<string, string>> = {}): Promise<readonly T[]> {
    const path = resourcePath(resource, { namespace: this.namespace });
    const items: T[] = [];
    for (let page = 0, next = ""; page < pagesMax; page++) {
      const query = { ...selectors, limit: String(pageSize), continue: next };
      const list = await this.request<{ items: T[]; metadata: { continue?: string } }>({
        method: "GET",
        path,
        query,
      });
      items.push(...list.items);
      next = list.metadata.continue ?? "";
      if (next === "") return items;
    }
    throw new Error(`namespace ${this.namespace} has more than ${pageSize * pagesMax} ${resource.plural}`);
  }

  /** Lists the custom resources whose `spec.clusterRef` names the cluster. */
  async listFor<T extends { readonly spec: { readonly clusterRef: { readonly name: string } } }>(
    resource: Resource,
    { metadata }: Cluster,
  ): Promise<readonly T[]> {
    return (await this.list<T>(resource)).filter(({ spec }) => spec.clusterRef.name === metadata.name);
  }

  /** With `isDryRun`, the API server checks the permissions and the object, and stores nothing. */
  create<T>(resource: Resource, object: object, { isDryRun = false } = {}): Promise<T> {
    return this.request({
      method: "POST",
      path: resourcePath(resource, { namespace: this.namespace }),
      query: { fieldManager, fieldValidation: "Strict", ...(isDryRun && { dryRun: "All" }) },
      body: { apiVersion: resource.apiVersion, kind: resource.kind, ...object },
    });
  }

  /** With a `resourceVersion` in `metadata`, rejects with status 409 if the cluster has changed since. */
  patchCluster(
    metadata: { readonly name: string; readonly resourceVersion?: string },
    spec: object,
  ): Promise<Cluster> {
    return this.request({
      method: "PATCH",
      path: resourcePath(kinds.cluster, { namespace: this.namespace, name: metadata.name }),
      query: { fieldManager },
      contentType: patchTypes.merge,
      body: { metadata, spec },
    });
  }

  /** Returns the named cluster, or the namespace's only cluster. The error for an unknown name lists the clusters. */
  async cluster(name: string | undefined): Promise<Cluster> {
    if (name === undefined) {
      const [only, ...more] = await this.list<Cluster>(kinds.cluster);
      if (only === undefined)
        throw new Error(`namespace ${this.namespace} has no EtcdLikeCluster; choose another with -n`);
      if (more.length === 0) return only;
      throw new UsageError(
        `name one of the clusters in namespace ${this.namespace}: ${namesOf([only, ...more])}`,
      );
    }
    if (!/^[a-z0-9][-a-z0-9.]*$/.test(name))
      throw new UsageError(`a cluster's name has lower-case letters, digits and hyphens, not "${name}"`);
    const found = await ignoreStatuses<Cluster>([404], this.get<Cluster>(kinds.cluster, name));
    if (found !== undefined) return found;
    const others = await ignoreStatuses<readonly Cluster[]>([403], this.list<Cluster>(kinds.cluster));
    const hint = others === undefined ? "" : `; it has: ${namesOf(others)}`;
    throw new Error(`namespace ${this.namespace} has no EtcdLikeCluster "${name}"${hint}`);
  }
}

export function namesOf(objects: readonly KubeObject[]): string {
  return namesText(objects.map(({ metadata }) => metadata.name));
}

/** Returns one line for the user. For the API server's usual rejections, it says what is missing. */
export function explain(error: unknown): string {
  if (!(error instanceof ApiError)) return describeError(error);
  const denied =
    /User "(.*)" cannot (\w+) resource "(.*)" in API group "(.*)" (in the namespace|at the cluster scope)(?: "(.*?)")?/.exec(
      error.message,
    );
  if (error.status === 403 && denied !== null) {
    const [, user, verb, resource, apiGroup, , namespace] = denied;
    const where = namespace === undefined ? "cluster-wide" : `in namespace ${namespace}`;
    return `user "${user}" lacks the RBAC permission to ${verb} ${resource}${apiGroup && ` (API group ${apiGroup})`} ${where}`;
  }
  if (error.status === 401)
    return "the API server rejected the credentials of the kubeconfig (401 Unauthorized)";
  return error.message;
}
