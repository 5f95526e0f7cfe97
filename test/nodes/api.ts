// Reads objects from the API server within this process. Tests poll all the time, and every kubectl costs 0.1 s of CPU.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { Agent, get } from "node:https";
import { text } from "node:stream/consumers";
import { adminKubeconfig } from "./harness.ts";

const core = "api/v1";
const etcdlikeApi = "apis/etcdlike.io/v1alpha1";
/** The API group and the plural, by the names that kubectl accepts. */
const resources: Readonly<Record<string, readonly [string, string]>> = {
  elc: [etcdlikeApi, "etcdlikeclusters"],
  eld: [etcdlikeApi, "etcdlikedefrags"],
  elm: [etcdlikeApi, "etcdlikemembers"],
  elr: [etcdlikeApi, "etcdlikerestores"],
  els: [etcdlikeApi, "etcdlikesnapshots"],
  endpointslices: ["apis/discovery.k8s.io/v1", "endpointslices"],
  leases: ["apis/coordination.k8s.io/v1", "leases"],
  pods: [core, "pods"],
  pvc: [core, "persistentvolumeclaims"],
  secrets: [core, "secrets"],
  services: [core, "services"],
  statefulsets: ["apis/apps/v1", "statefulsets"],
};

const agent = new Agent({ keepAlive: true });

/** Reads an object, such as `elc/first`, or a list, such as `pods`. */
export async function read<T>(namespace: string, what: string, labelSelector = ""): Promise<T> {
  const [kind = "", name = ""] = what.split("/");
  const resource = resources[kind] ?? resources[`${kind}s`];
  assert.ok(resource, `the resource ${kind} is known`);
  const { clusters, users } = JSON.parse(await readFile(adminKubeconfig, "utf8"));
  const { server, "certificate-authority-data": ca } = clusters[0].cluster;
  const path = [resource[0], "namespaces", namespace, resource[1], name].filter(Boolean).join("/");
  const url = `${server}/${path}?${new URLSearchParams({ labelSelector })}`;
  const headers = { authorization: `Bearer ${users[0].user.token}` };
  return new Promise((resolve, reject) => {
    get(url, { agent, headers, ca: Buffer.from(ca, "base64") }, (response) => {
      text(response)
        .then((body) => {
          if (response.statusCode !== 200) throw new Error(`GET ${path}: ${body}`);
          resolve(JSON.parse(body));
        })
        .catch(reject);
    }).on("error", reject);
  });
}

export async function list<T>(namespace: string, kind: string, labelSelector = ""): Promise<readonly T[]> {
  return (await read<{ items: T[] }>(namespace, kind, labelSelector)).items;
}

/** Returns what kubectl prints for a JSONPath that consists of fields and `[*]`. */
export function select(object: unknown, path: string): string {
  let values = [object];
  for (const [, field] of path.matchAll(/\[\*\]|\.((?:\\\.|[^.[])+)/g)) {
    const key = field?.replaceAll("\\.", ".");
    values = (
      key === undefined ? values.flat() : values.map((value) => (value as Record<string, unknown>)[key])
    ).filter((value) => value !== undefined && value !== null);
  }
  return values.map((value) => (typeof value === "string" ? value : JSON.stringify(value))).join(" ");
}
