// Reads and writes objects of any kind through kube-apiserver. The methods reject with an ApiError if the server rejects a
// request, and with another Error if it does not respond.

import { setTimeout as sleep } from "node:timers/promises";
import type { ApiServer } from "../../../common/kube/api-server.ts";
import { type ApiRequest, isStatus, patchTypes } from "../../../common/kube/client.ts";
import { isProtobuf } from "../../kubernetes/decode.ts";
import { parseExact } from "../../kubernetes/exact-json.ts";
import type { ObjectId } from "../../kubernetes/keys.ts";
import type { Resource } from "../../kubernetes/resources.ts";
import type { TypeMeta } from "../../kubernetes/schema.ts";
import { listAt, textAt } from "../../kubernetes/stored-object.ts";
import { undoManager } from "./summary.ts";

export type ObjectRef = TypeMeta & Pick<ObjectId, "namespace" | "name">;

/** Its numbers are those of `parseExact`. */
export interface ApiObject {
  readonly [field: string]: unknown;
  readonly metadata: Readonly<Record<string, unknown>> & {
    readonly uid: string;
    readonly resourceVersion: string;
  };
}

interface Served {
  readonly name: string;
  readonly kind: string;
  readonly namespaced: boolean;
}

interface WriteOptions {
  readonly isDryRun?: boolean;
  readonly subresource?: string;
}

const attemptsMax = 10;

export class ObjectApi {
  readonly #server: ApiServer;
  readonly #discovery = new Map<string, Promise<readonly Served[]>>();

  constructor(server: ApiServer) {
    this.#server = server;
  }

  async serves(type: TypeMeta): Promise<boolean> {
    return (await this.#resourceOf(type)) !== undefined;
  }

  /** Makes the next request ask again which kinds the server has. */
  forgetDiscovery(): void {
    this.#discovery.clear();
  }

  /** Resolves to undefined if the object or its kind does not exist. */
  async get(ref: ObjectRef): Promise<ApiObject | undefined> {
    if (!(await this.serves(ref))) return undefined;
    return this.#send({ method: "GET", path: await this.#pathOf(ref) }).catch(undefinedIfMissing);
  }

  /** Reads an object in the preferred version, as it was at a revision that is not compacted. */
  async getAt(
    { group, plural }: Resource,
    { namespace, name }: ObjectId,
    revision: number,
  ): Promise<object | undefined> {
    const apiVersion = await this.#versionServing(group, plural);
    const query = {
      fieldSelector: `metadata.name=${name}`,
      resourceVersion: `${revision}`,
      resourceVersionMatch: "Exact",
    };
    const list = await this.#send({
      method: "GET",
      path: collectionPath(apiVersion, plural, namespace),
      query,
    });
    const [item] = listAt(list, "items");
    return item === undefined
      ? undefined
      : { apiVersion, kind: textAt(list, "kind").replace(/List$/, ""), ...item };
  }

  /** `body` is protobuf or JSON. */
  async create(ref: ObjectRef, body: Uint8Array, options: WriteOptions = {}): Promise<ApiObject> {
    const path = (await this.#pathOf(ref)).replace(/\/[^/]*$/, "");
    const contentType = isProtobuf(body) ? "application/vnd.kubernetes.protobuf" : "application/json";
    return this.#send({ method: "POST", path, query: queryOf(options), body, contentType });
  }

  /** The server rejects a field that it does not know, instead of dropping it. */
  async replace(ref: ObjectRef, body: object, options: WriteOptions = {}): Promise<ApiObject> {
    const path = [await this.#pathOf(ref), ...(options.subresource ? [options.subresource] : [])].join("/");
    return this.#send({
      method: "PUT",
      path,
      query: { ...queryOf(options), fieldValidation: "Strict" },
      body,
    });
  }

  async patch(ref: ObjectRef, body: object): Promise<ApiObject> {
    const request = { query: queryOf({}), body, contentType: patchTypes.merge };
    return this.#send({ method: "PATCH", path: await this.#pathOf(ref), ...request });
  }

  /** Calls `change` with the current object, and again if its write has met a newer version. */
  async update<T>(ref: ObjectRef, change: (current: ApiObject | undefined) => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await change(await this.get(ref));
      } catch (error) {
        if (!isStatus(error, 404, 409) || attempt === attemptsMax) throw error;
      }
    }
  }

  async #pathOf(ref: ObjectRef): Promise<string> {
    const resource = await this.#resourceOf(ref);
    if (resource === undefined)
      throw new Error(`kube-apiserver does not serve ${ref.kind} in ${ref.apiVersion}`);
    const namespace = resource.namespaced ? ref.namespace : undefined;
    return `${collectionPath(ref.apiVersion, resource.name, namespace)}/${encodeURIComponent(ref.name)}`;
  }

  async #resourceOf({ apiVersion, kind }: TypeMeta): Promise<Served | undefined> {
    return (await this.#servedIn(apiVersion)).find((one) => one.kind === kind && !one.name.includes("/"));
  }

  async #versionServing(group: string, plural: string): Promise<string> {
    if (group === "") return "v1";
    for (const version of listAt(await this.#send({ method: "GET", path: `/apis/${group}` }), "versions")) {
      const apiVersion = textAt(version, "groupVersion");
      if ((await this.#servedIn(apiVersion)).some(({ name }) => name === plural)) return apiVersion;
    }
    throw new Error(`kube-apiserver does not serve ${plural}.${group}`);
  }

  #servedIn(apiVersion: string): Promise<readonly Served[]> {
    return this.#discovery.getOrInsertComputed(apiVersion, async () => {
      const list = await this.#send({ method: "GET", path: versionPath(apiVersion) }).catch(
        undefinedIfMissing,
      );
      return listAt(list, "resources") as readonly Served[];
    });
  }

  /** The server has not acted on a request that it has throttled. */
  async #send(request: ApiRequest): Promise<ApiObject> {
    for (let attempt = 1; ; attempt++) {
      try {
        return (await this.#server.send((to) => to.request({ ...request, parse: parseExact }))) as ApiObject;
      } catch (error) {
        if (!isStatus(error, 429) || attempt === attemptsMax) throw error;
        await sleep(Math.min(error.retryAfterMs ?? 1000, 10_000));
      }
    }
  }
}

function undefinedIfMissing(error: unknown): undefined {
  if (!isStatus(error, 404)) throw error;
  return undefined;
}

function queryOf({ isDryRun }: WriteOptions): Readonly<Record<string, string>> {
  return { fieldManager: undoManager, ...(isDryRun && { dryRun: "All" }) };
}

/** A stored value can have any text as its apiVersion. */
function versionPath(apiVersion: string): string {
  const segments = apiVersion.split("/").map(encodeURIComponent);
  return `${segments.length === 1 ? "/api" : "/apis"}/${segments.join("/")}`;
}

function collectionPath(apiVersion: string, plural: string, namespace: string | undefined): string {
  const scope = namespace === undefined ? "" : `/namespaces/${encodeURIComponent(namespace)}`;
  return `${versionPath(apiVersion)}${scope}/${plural}`;
}
