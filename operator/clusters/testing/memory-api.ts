// An in-memory API server with the features that reconciles use: optimistic locking, merge patches, finalizers, owner references
// and preconditions. test/k8s uses a real one; this one lets a test intercept every request.

import { must } from "../../../node/common/lib.ts";
import { ApiError, type ApiRequest, type KubeClient } from "../../kube/client.ts";
import type { KubeObject } from "../../kube/objects.ts";

export type StoredObject = KubeObject & {
  readonly kind: string;
  readonly metadata: KubeObject["metadata"] & { readonly namespace: string; readonly uid: string };
  readonly [key: string]: unknown;
};

interface ObjectPath {
  readonly plural: string;
  readonly namespace: string;
  readonly name: string | undefined;
  readonly subresource: string | undefined;
}

export class MemoryApi implements KubeClient {
  readonly #objects = new Map<string, StoredObject>();
  /** Keyed by PLURAL/NAME. */
  readonly objects: ReadonlyMap<string, StoredObject> = this.#objects;
  readonly #byKind = new Map<string, Map<string, StoredObject>>();
  /** Called before anything is changed; may throw. */
  beforeChange: (request: ApiRequest) => void = () => {};
  /** Returns the object as LimitRanges and mutating webhooks change it before it is created. */
  mutate: (plural: string, object: StoredObject) => StoredObject = (_, object) => object;
  /** Called before an object is created, also in a dry run; may throw an ApiError. */
  admit: (plural: string, object: StoredObject, isDryRun?: boolean) => void = () => {};
  wallMs: () => number = () => 0;
  #revision = 0;
  #uids = 0;

  /** Differs after every write and every deletion. */
  get version(): string {
    return `${this.#revision}/${this.objects.size}`;
  }

  all(plural: string): StoredObject[] {
    return [...(this.#byKind.get(plural)?.values() ?? [])];
  }

  get(plural: string, name: string): StoredObject | undefined {
    return this.#byKind.get(plural)?.get(name);
  }

  /** Patches an object without optimistic locking, as a kubelet or a user would. */
  edit(plural: string, name: string, change: object): void {
    const object = this.get(plural, name);
    if (object !== undefined && !contains(object, change))
      this.#store(plural, merged(object, change) as StoredObject);
  }

  /** Removes an object at once, ignoring its finalizers, and deletes its dependents. */
  erase(plural: string, name: string): void {
    const object = this.get(plural, name);
    if (object === undefined) return;
    this.drop(plural, name);
    for (const [key, dependent] of [...this.objects]) {
      const owners = dependent.metadata.ownerReferences ?? [];
      if (owners.some((owner) => owner.uid === object.metadata.uid)) {
        const [kind = "", dependentName = ""] = key.split("/");
        this.delete(kind, dependentName);
      }
    }
  }

  /** Removes an object at once, and leaves its dependents. */
  drop(plural: string, name: string): void {
    this.#objects.delete(`${plural}/${name}`);
    this.#byKind.get(plural)?.delete(name);
  }

  async request(request: ApiRequest): Promise<unknown> {
    const at = parsePath(request.path);
    if (request.method === "GET") return copyOf(this.#read(at, request.query ?? {}));
    this.beforeChange(request);
    return copyOf(this.#change(request, at));
  }

  watch(): Promise<void> {
    return Promise.reject(new Error("passes do not watch"));
  }

  #read(at: ObjectPath, query: Readonly<Record<string, string>>): unknown {
    if (at.name !== undefined) return this.#must(at);
    const wanted = query["labelSelector"]?.split(",").map((term) => term.split(/(!?=)/)) ?? [];
    const [field, name] = (query["fieldSelector"] ?? "").split("=");
    const items = this.all(at.plural)
      .filter(({ metadata }) =>
        wanted.every(([label = "", is, value]) => (metadata.labels?.[label] === value) === (is === "=")),
      )
      .filter(({ metadata }) => field !== "metadata.name" || metadata.name === name);
    return { metadata: { resourceVersion: String(this.#revision) }, items };
  }

  #change(request: ApiRequest, at: ObjectPath): unknown {
    const body = request.body as StoredObject;
    switch (request.method) {
      case "POST": {
        const [object, isDryRun] = [this.mutate(at.plural, body), request.query?.["dryRun"] !== undefined];
        this.admit(at.plural, object, isDryRun);
        if (this.get(at.plural, body.metadata.name) !== undefined) throw rejection(409, "AlreadyExists");
        return isDryRun ? object : this.#create(at, object);
      }
      case "PUT": {
        const now = this.#must(at);
        if (body.metadata.resourceVersion !== now.metadata.resourceVersion) throw rejection(409, "Conflict");
        if (at.subresource === "status") return this.#store(at.plural, { ...now, status: body["status"] });
        return this.#store(at.plural, { ...body, metadata: { ...now.metadata, ...body.metadata } });
      }
      case "PATCH": {
        const isApply = request.contentType?.startsWith("application/apply") === true;
        const name = must(at.name, "a patch has a target");
        if (isApply && this.get(at.plural, name) === undefined) return this.#create(at, body);
        const before = this.#must(at);
        const wanted = body.metadata?.resourceVersion;
        if (wanted !== undefined && wanted !== before.metadata.resourceVersion)
          throw rejection(409, "Conflict");
        const { uid } = body.metadata ?? {};
        if (uid !== undefined && uid !== before.metadata.uid) {
          throw rejection(422, "Invalid", "metadata.uid: Invalid value: field is immutable");
        }
        // An apply replaces a selector as a whole.
        const base =
          isApply && /^(services|poddisruptionbudgets)$/.test(at.plural)
            ? merged(before, { spec: { selector: null } })
            : before;
        const patched = merged(base, body) as StoredObject;
        const isReleased = patched.metadata.deletionTimestamp !== undefined && hasNoFinalizer(patched);
        if (isReleased && at.plural !== "pods" && at.plural !== "persistentvolumeclaims") {
          this.erase(at.plural, name);
          return patched;
        }
        return this.#store(at.plural, patched);
      }
      case "DELETE": {
        const now = this.#must(at);
        const { preconditions = {} } = (body ?? {}) as { preconditions?: object };
        if (!contains(now.metadata, preconditions)) throw rejection(409, "Conflict");
        this.delete(at.plural, now.metadata.name);
        return {};
      }
      default:
        throw new Error(`${request.method} is not there`);
    }
  }

  #create(at: ObjectPath, body: StoredObject): StoredObject {
    const metadata = {
      ...body.metadata,
      namespace: at.namespace,
      uid: `uid-${++this.#uids}`,
      generation: 1,
      creationTimestamp: new Date(this.wallMs()).toISOString(),
    };
    return this.#store(at.plural, { ...body, metadata });
  }

  #store(plural: string, object: StoredObject): StoredObject {
    const stored = {
      ...object,
      metadata: { ...object.metadata, resourceVersion: String(++this.#revision) },
    } as StoredObject;
    this.#objects.set(`${plural}/${object.metadata.name}`, stored);
    this.#byKind.getOrInsertComputed(plural, () => new Map()).set(object.metadata.name, stored);
    return stored;
  }

  /** Pods wait for their kubelet, PVCs for the Pods that use them, and other objects for their finalizers. */
  delete(plural: string, name: string): void {
    const object = this.get(plural, name);
    if (object === undefined) return;
    const waits = plural === "pods" || plural === "persistentvolumeclaims" || !hasNoFinalizer(object);
    if (!waits) {
      this.erase(plural, name);
      return;
    }
    if (object.metadata.deletionTimestamp !== undefined) return;
    const deletionTimestamp = new Date(this.wallMs()).toISOString();
    this.#store(plural, { ...object, metadata: { ...object.metadata, deletionTimestamp } });
  }

  #must(at: ObjectPath): StoredObject {
    const object = at.name === undefined ? undefined : this.get(at.plural, at.name);
    if (object === undefined) throw rejection(404, "NotFound");
    return object;
  }
}

function hasNoFinalizer(object: KubeObject): boolean {
  return (object.metadata.finalizers ?? []).length === 0;
}

function parsePath(path: string): ObjectPath {
  const found =
    /^\/(?:api|apis\/[^/]+)\/[^/]+\/namespaces\/([^/]+)\/([^/]+)(?:\/([^/]+))?(?:\/([^/]+))?$/.exec(path);
  const [, namespace, plural, name, subresource] = must(
    found ?? undefined,
    "the path is one of a namespace",
    { path },
  );
  return { namespace: namespace ?? "", plural: plural ?? "", name, subresource };
}

/** JSON merge patch, RFC 7396. */
function merged(target: unknown, patch: unknown): unknown {
  if (!isObject(patch)) return patch;
  const result: Record<string, unknown> = isObject(target) ? { ...target } : {};
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) delete result[key];
    else result[key] = merged(result[key], value);
  }
  return result;
}

/** Whether the merge patch would change nothing. */
function contains(target: unknown, patch: unknown): boolean {
  if (!isObject(patch)) return JSON.stringify(target ?? null) === JSON.stringify(patch);
  return isObject(target) && Object.entries(patch).every(([key, value]) => contains(target[key], value));
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function rejection(status: number, reason: string, message = reason): ApiError {
  return new ApiError({ status, reason, message });
}

/** Copies JSON data. structuredClone takes several times as long. */
function copyOf(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(copyOf);
  const copy: Record<string, unknown> = { ...value };
  for (const key of Object.keys(copy)) copy[key] = copyOf(copy[key]);
  return copy;
}
