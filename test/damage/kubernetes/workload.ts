// Creates, updates and deletes objects through kube-apiserver.
import { Agent, request } from "node:https";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import type { Random } from "../../../node/lib/random.ts";
import type { ControlPlane } from "../../k8s/support/control-plane.ts";
import { range } from "./files.ts";
import { namespaces, type ResourceName, resources } from "./objects.ts";

interface ObjectName {
  readonly resource: ResourceName;
  readonly namespace: string;
  readonly name: string;
}

const initialCounts = { secrets: 320, configmaps: 220, deployments: 80, leases: 16 } as const;
const longLived = ["secrets", "configmaps", "deployments"] as const;
const writerCount = 3;
/** Each writer waits up to this long between requests, so a backend commit holds a few writes. */
const pauseMsMax = 80;

export class Workload {
  readonly #plane: ControlPlane;
  readonly #random: Random;
  readonly #agent: Agent;
  /** The objects that exist, and that no request is changing. Events are left out, because they expire. */
  readonly #available: ObjectName[] = [];
  #createdCount = 0;

  constructor(plane: ControlPlane, random: Random) {
    this.#plane = plane;
    this.#random = random;
    this.#agent = new Agent({ keepAlive: true, ca: plane.ca });
  }

  async fill(): Promise<void> {
    for (const name of namespaces) await this.#send("POST", "/api/v1/namespaces", { metadata: { name } });
    const pending = Object.entries(initialCounts).flatMap(([resource, count]) =>
      range(0, count).map(() => resource as ResourceName),
    );
    while (pending.length > 0) {
      const [resource] = pending.splice(this.#random.below(pending.length), 1);
      await this.#create(resource as ResourceName);
    }
  }

  /** Runs concurrent writers until `task` ends. */
  async during<T>(task: () => Promise<T>): Promise<T> {
    let isRunning = true;
    const writers = range(0, writerCount).map(async () => {
      while (isRunning) {
        await this.write();
        await sleep(this.#random.below(pauseMsMax));
      }
    });
    const stop = () => {
      isRunning = false;
    };
    const [result] = await Promise.all([task().finally(stop), ...writers]);
    return result;
  }

  /** Makes one random change. */
  write(): Promise<void> {
    const percent = this.#random.below(100);
    const resource = longLived[this.#random.below(longLived.length)] as ResourceName;
    if (percent < 68) return this.#update("leases");
    if (percent < 82) return this.#create("events");
    if (percent < 92) return this.#update(resource);
    return percent < 96 ? this.#create(resource) : this.#delete(resource);
  }

  async #create(resource: ResourceName): Promise<void> {
    const namespace = namespaces[this.#random.below(namespaces.length)] as string;
    const object = { resource, namespace, name: `object-${this.#createdCount++}` };
    await this.#send("POST", collectionOf(object), this.#bodyOf(object));
    if (resource !== "events") this.#available.push(object);
  }

  async #update(resource: ResourceName): Promise<void> {
    const object = this.#take(resource);
    await this.#send("PATCH", `${collectionOf(object)}/${object.name}`, this.#bodyOf(object));
    this.#available.push(object);
  }

  async #delete(resource: ResourceName): Promise<void> {
    const object = this.#take(resource);
    await this.#send("DELETE", `${collectionOf(object)}/${object.name}`, {});
  }

  #take(resource: ResourceName): ObjectName {
    const objects = this.#available.filter((one) => one.resource === resource);
    const object = objects[this.#random.below(objects.length)];
    if (object === undefined) throw new Error(`the workload has no ${resource} left`);
    this.#available.splice(this.#available.indexOf(object), 1);
    return object;
  }

  #bodyOf({ resource, namespace, name }: ObjectName): object {
    return { metadata: { name }, ...resources[resource].fields(this.#random, namespace) };
  }

  #send(method: string, path: string, body: object): Promise<void> {
    const json = JSON.stringify(body);
    const headers = {
      authorization: `Bearer ${this.#plane.adminToken}`,
      "content-type": method === "PATCH" ? "application/merge-patch+json" : "application/json",
      "content-length": Buffer.byteLength(json),
    };
    return new Promise((resolve, reject) => {
      request(`${this.#plane.server}${path}`, { method, headers, agent: this.#agent }, (response) => {
        const { statusCode = 0 } = response;
        text(response).then((content) => {
          if (statusCode < 300) resolve();
          else reject(new Error(`${method} ${path} failed with ${statusCode}: ${content}`));
        }, reject);
      })
        .on("error", reject)
        .end(json);
    });
  }
}

function collectionOf({ resource, namespace }: ObjectName): string {
  return `${resources[resource].group}/namespaces/${namespace}/${resource}`;
}
