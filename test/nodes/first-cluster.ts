// The cluster named first in the test file's namespace.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { TestContext } from "node:test";
import type { Cluster } from "../../operator/model/objects.ts";
import { apply, kubectlFor } from "../k8s/support/kubectl.ts";
import { toolPath } from "../tools/toolchain.ts";
import { inUrl } from "./addresses.ts";
import { list, read, select } from "./api.ts";
import { adminKubeconfig, type BedNode, bedFolder, killContainer, nodes } from "./bed.ts";
import { type Access, ClientLoad } from "./load.ts";
import { namespace, operatorNamespace } from "./namespaces.ts";
import { poll } from "./poll.ts";
import { run, runWithInput } from "./shell.ts";

export async function kubectl(...args: readonly string[]): Promise<string> {
  return (await kubectlFor(adminKubeconfig))(...args);
}

export async function make(...objects: readonly object[]): Promise<void> {
  const { code, stderr } = await apply(await kubectlFor(adminKubeconfig), ...objects);
  assert.equal(code, 0, stderr);
}

/** One of our custom resources in the file's namespace, to be given to `make`. */
export function resource(kind: string, name: string, spec: object): object {
  return { apiVersion: "etcdlike.io/v1alpha1", kind, metadata: { name, namespace: namespace }, spec };
}

/** Three members and 1 GiB if the spec says nothing else. */
export function firstCluster(spec: object = {}): object {
  return resource("EtcdLikeCluster", "first", { replicas: 3, storage: { size: "1Gi" }, ...spec });
}

/** A part of an object in the file's namespace, such as `.status.phase`. */
export async function get(what: string, path: string): Promise<string> {
  return select(await read(namespace, what), path);
}

export async function patchSpec(spec: object): Promise<void> {
  await kubectl("patch", "elc", "first", "-n", namespace, "--type=merge", "-p", JSON.stringify({ spec }));
}

/** Deletes the cluster, whose volumes have the reclaim policy Delete, and waits until nothing is left of it. */
export async function deleteCluster(): Promise<void> {
  await kubectl("delete", "elc", "first", "-n", namespace);
  await poll("the cluster is gone", () => isGone("first", "elm", "pods", "pvc"));
}

/** Whether the cluster has no object of these kinds. */
export async function isGone(cluster: string, ...kinds: readonly string[]): Promise<boolean> {
  const lists = await Promise.all(
    kinds.map((kind) => list(namespace, kind, `etcdlike.io/cluster=${cluster}`)),
  );
  return lists.flat().length === 0;
}

export interface Pod {
  readonly metadata: {
    readonly name: string;
    readonly uid: string;
    readonly labels?: Readonly<Record<string, string>>;
    readonly deletionTimestamp?: string;
  };
  readonly status: {
    readonly podIP?: string;
    readonly podIPs?: readonly unknown[];
    readonly containerStatuses?: readonly { readonly containerID?: string; readonly restartCount: number }[];
  };
  readonly spec: {
    readonly nodeName?: string;
    readonly containers: readonly { readonly image: string }[];
  };
}

export function pods(cluster = "first"): Promise<readonly Pod[]> {
  return list(namespace, "pods", `etcdlike.io/cluster=${cluster}`);
}

export function podNames(of: readonly Pod[]): string[] {
  return of.map(({ metadata }) => metadata.name);
}

export async function endpoints(cluster = "first"): Promise<readonly string[]> {
  return endpointsOf(await pods(cluster));
}

function endpointsOf(some: readonly Pod[]): readonly string[] {
  return some.flatMap(({ status: { podIP } }) => (podIP === undefined ? [] : [`${inUrl(podIP)}:2379`]));
}

export function nodeOf(pod: Pod): BedNode {
  const node = nodes.find(({ name }) => name === pod.spec.nodeName);
  assert.ok(node, `${pod.metadata.name} is on a node`);
  return node;
}

/** SIGKILL to the process of a Pod, which the kubelet starts again. */
export async function killProcess(pod: Pod): Promise<void> {
  const id = pod.status.containerStatuses?.[0]?.containerID;
  assert.ok(id !== undefined, `${pod.metadata.name} has a container`);
  await killContainer(nodeOf(pod), id.replace("containerd://", ""));
}

/** Whether its container has started again since `pod` was read. */
export async function hasRestarted({ metadata, status: { containerStatuses } }: Pod): Promise<boolean> {
  const now = (await pods()).find((one) => one.metadata.uid === metadata.uid)?.status.containerStatuses?.[0];
  return (now?.restartCount ?? 0) > (containerStatuses?.[0]?.restartCount ?? 0);
}

/** Where the files of a claim are on this machine. */
export async function folderOf(claim: string, within = namespace): Promise<string> {
  const volume = select(await read(within, `pvc/${claim}`), ".spec.volumeName");
  return kubectl("get", "pv", volume, "-o", "jsonpath={.spec.hostPath.path}");
}

/** Empties the disks of members, whose Pods then go. */
export async function wipeDisks(members: readonly string[]): Promise<void> {
  for (const name of members) await run("find", await folderOf(`data-${name}`), "-mindepth", "1", "-delete");
  await kubectl("delete", "pods", ...members, "-n", namespace, "--wait=false", "--grace-period=1");
}

/** What clients mount, or another Secret. */
export async function access(secret = "first-client-tls"): Promise<Access> {
  const { data } = await read<{ data: Record<string, string> }>(namespace, `secret/${secret}`);
  const file = (name: string) => Buffer.from(data[name] ?? "", "base64").toString("utf8");
  return {
    caPem: file("ca.crt"),
    certPem: file("tls.crt"),
    keyPem: file("tls.key"),
    serverName: `first-client.${namespace}.svc`,
  };
}

/** Where etcdctl and others find the certificates of clients, as files of now. */
export async function accessFiles(cluster = "first"): Promise<{ ca: string; cert: string; key: string }> {
  const { caPem, certPem, keyPem } = await access(`${cluster}-client-tls`);
  const file = (name: string) => join(bedFolder, `${namespace}-${cluster}-client-${name}`);
  const files = { ca: file("ca.crt"), cert: file("tls.crt"), key: file("tls.key") };
  await writeFile(files.ca, caPem);
  await writeFile(files.cert, certPem);
  await writeFile(files.key, keyPem, { mode: 0o600 });
  return files;
}

/** Asks the voters of a cluster, with its clients' certificate where they demand one. */
export async function etcdctl(
  args: readonly string[],
  { cluster = "first", input = "" }: { readonly cluster?: string; readonly input?: string } = {},
): Promise<string> {
  const isMutual = (await get(`elc/${cluster}`, ".spec.tls.client.mode")) === "Mutual";
  const voters = (await pods(cluster)).filter(
    ({ metadata }) => metadata.labels?.["etcdlike.io/role"] === "voter",
  );
  const urls = endpointsOf(voters).map((endpoint) => `${isMutual ? "https" : "http"}://${endpoint}`);
  const flags = [`--endpoints=${urls.join()}`, "--command-timeout=30s"];
  if (isMutual) {
    const { ca, cert, key } = await accessFiles(cluster);
    // Pods are asked by their addresses, which no certificate carries.
    flags.push(`--cacert=${ca}`, `--cert=${cert}`, `--key=${key}`, "--insecure-skip-tls-verify");
  }
  return runWithInput(input, await toolPath("etcdctl"), ...flags, ...args);
}

export function status(path: string): Promise<string> {
  return get("elc/first", `.status.${path}`);
}

export async function condition(
  type: string,
  field: "status" | "reason" | "message" = "status",
): Promise<string> {
  const conditions = (await read<Cluster>(namespace, "elc/first")).status?.conditions;
  return conditions?.find((one) => one.type === type)?.[field] ?? "";
}

export async function memberIds(): Promise<string[]> {
  return (await status("members[*].id")).split(" ").sort();
}

export async function memberNames(): Promise<string[]> {
  return (await status("members[*].name")).split(" ");
}

/** Ready, and what else is waited for has come; the time it took is told. */
export async function untilReady(
  t: TestContext,
  what: string,
  sinceMs: number,
  isOver: () => Promise<boolean> = async () => true,
): Promise<void> {
  try {
    const ask = async () => (await isOver()) && (await condition("Ready")) === "True";
    await poll(`${what}: Ready`, ask);
  } catch (cause) {
    // Nothing of it is left after the test.
    throw new Error(`${what}\n${await situation()}`, { cause });
  }
  t.diagnostic(`${what}: Ready after ${((performance.now() - sinceMs) / 1000).toFixed(1)} s`);
}

/** What somebody would look at first. */
export async function situation(): Promise<string> {
  const cli = await kubectlFor(adminKubeconfig);
  const parts = [
    ["get", "nodes"],
    ["get", "elc,elm,pods,pvc", "-n", namespace, "-o", "wide"],
    ["get", "elc", "-n", namespace, "-o", "jsonpath={.items[*].status}"],
    ["get", "pods", "-n", operatorNamespace, "-o", "wide"],
    ["logs", "-n", operatorNamespace, "deployments/one-etcdlike-operator", "--tail=20"],
  ].map(async (args) => {
    const { stdout, stderr } = await cli.attempt(...args);
    return `${stdout}${stderr}`.trim();
  });
  return (await Promise.all(parts)).join("\n");
}

/** A client that writes to the cluster until its report is asked for, or the test ends. */
export async function startLoad(t: TestContext, accessNow?: () => Promise<Access>): Promise<ClientLoad> {
  const load = await ClientLoad.start(endpoints, accessNow);
  t.after(() => load.stop());
  return load;
}

/** Nothing acknowledged may be missing; the figures are told. Returns how many writes failed. */
export async function verifiedLoad(t: TestContext, load: ClientLoad | undefined): Promise<number> {
  assert.ok(load);
  const { acknowledged, retried, failed, failures, longestGapMs, missing } = await load.verify();
  t.diagnostic(
    `${acknowledged} writes, ${retried} retried, ${failed} failed, longest gap ${(longestGapMs / 1000).toFixed(1)} s`,
  );
  for (const text of failures) t.diagnostic(text);
  assert.ok(acknowledged > 0);
  assert.deepEqual(missing, []);
  return failed;
}
