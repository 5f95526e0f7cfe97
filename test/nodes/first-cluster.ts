// Helpers for the EtcdLikeCluster named "first" in the test file's namespace.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { TestContext } from "node:test";
import type { Cluster } from "../../operator/model/objects.ts";
import { apply, kubectlFor } from "../k8s/support/kubectl.ts";
import { toolPath } from "../tools/toolchain.ts";
import { inUrl } from "./addresses.ts";
import { list, read, select } from "./api.ts";
import { adminKubeconfig, harnessDir, type KubeNode, killContainer, nodes } from "./harness.ts";
import { ClientLoad, type TlsCredentials } from "./load.ts";
import { namespace, operatorNamespace } from "./namespaces.ts";
import { poll } from "./poll.ts";
import { run, runWithInput } from "./shell.ts";

export async function kubectl(...args: readonly string[]): Promise<string> {
  return (await kubectlFor(adminKubeconfig))(...args);
}

export async function applyObjects(...objects: readonly object[]): Promise<void> {
  const { code, stderr } = await apply(await kubectlFor(adminKubeconfig), ...objects);
  assert.equal(code, 0, stderr);
}

/** Builds the manifest of an etcdlike custom resource in the test file's namespace, for `applyObjects`. */
export function resource(kind: string, name: string, spec: object): object {
  return { apiVersion: "etcdlike.io/v1alpha1", kind, metadata: { name, namespace: namespace }, spec };
}

/** Builds the cluster's manifest. The defaults are 3 members and 1 GiB of storage. */
export function firstCluster(spec: object = {}): object {
  return resource("EtcdLikeCluster", "first", { replicas: 3, storage: { size: "1Gi" }, ...spec });
}

/** Returns a field, such as `.status.phase`, of an object in the test file's namespace. */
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

export function nodeOf(pod: Pod): KubeNode {
  const node = nodes.find(({ name }) => name === pod.spec.nodeName);
  assert.ok(node, `${pod.metadata.name} is on a node`);
  return node;
}

/** Sends SIGKILL to the Pod's process. The kubelet restarts the container. */
export async function killProcess(pod: Pod): Promise<void> {
  const id = pod.status.containerStatuses?.[0]?.containerID;
  assert.ok(id !== undefined, `${pod.metadata.name} has a container`);
  await killContainer(nodeOf(pod), id.replace("containerd://", ""));
}

/** Whether the Pod's container has restarted since the given Pod object was read. */
export async function hasRestarted({ metadata, status: { containerStatuses } }: Pod): Promise<boolean> {
  const now = (await pods()).find((one) => one.metadata.uid === metadata.uid)?.status.containerStatuses?.[0];
  return (now?.restartCount ?? 0) > (containerStatuses?.[0]?.restartCount ?? 0);
}

/** Returns the host directory that backs a PVC. */
export async function hostPathOf(claim: string, inNamespace = namespace): Promise<string> {
  const volume = select(await read(inNamespace, `pvc/${claim}`), ".spec.volumeName");
  return kubectl("get", "pv", volume, "-o", "jsonpath={.spec.hostPath.path}");
}

/** Empties the members' volumes, and then deletes their Pods. */
export async function wipeDisks(members: readonly string[]): Promise<void> {
  for (const name of members)
    await run("find", await hostPathOf(`data-${name}`), "-mindepth", "1", "-delete");
  await kubectl("delete", "pods", ...members, "-n", namespace, "--wait=false", "--grace-period=1");
}

/** Reads the TLS credentials from a Secret, by default the one that clients mount. */
export async function readTlsCredentials(secret = "first-client-tls"): Promise<TlsCredentials> {
  const { data } = await read<{ data: Record<string, string> }>(namespace, `secret/${secret}`);
  const file = (name: string) => Buffer.from(data[name] ?? "", "base64").toString("utf8");
  return {
    caPem: file("ca.crt"),
    certPem: file("tls.crt"),
    keyPem: file("tls.key"),
    serverName: `first-client.${namespace}.svc`,
  };
}

/** Writes the current client certificates to files for etcdctl and other programs, and returns their paths. */
export async function clientTlsFiles(cluster = "first"): Promise<{ ca: string; cert: string; key: string }> {
  const { caPem, certPem, keyPem } = await readTlsCredentials(`${cluster}-client-tls`);
  const file = (name: string) => join(harnessDir, `${namespace}-${cluster}-client-${name}`);
  const files = { ca: file("ca.crt"), cert: file("tls.crt"), key: file("tls.key") };
  await writeFile(files.ca, caPem);
  await writeFile(files.cert, certPem);
  await writeFile(files.key, keyPem, { mode: 0o600 });
  return files;
}

/** Runs etcdctl against the cluster's voters, with the client certificate if they require one. */
export async function etcdctl(
  args: readonly string[],
  { cluster = "first", input = "" }: { readonly cluster?: string; readonly input?: string } = {},
): Promise<string> {
  const isMutual = (await get(`elc/${cluster}`, ".spec.tls.client.mode")) === "Mutual";
  const voters = (await pods(cluster)).filter(
    ({ metadata }) => metadata.labels?.["etcdlike.io/role"] === "voter",
  );
  const urls = endpointsOf(voters).map((endpoint) => `${isMutual ? "https" : "http"}://${endpoint}`);
  const flags = [`--endpoints=${urls.join()}`, "--dial-timeout=30s", "--command-timeout=30s"];
  if (isMutual) {
    const { ca, cert, key } = await clientTlsFiles(cluster);
    // The endpoints are Pod IPs, which are not in any certificate.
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

/** Waits until `isDone` holds and the cluster is Ready, and reports the elapsed time. */
export async function untilReady(
  t: TestContext,
  what: string,
  sinceMs: number,
  isDone: () => Promise<boolean> = async () => true,
): Promise<void> {
  try {
    const check = async () => (await isDone()) && (await condition("Ready")) === "True";
    await poll(`${what}: Ready`, check);
  } catch (cause) {
    // Capture the state now, because the namespace is deleted after the test.
    throw new Error(`${what}\n${await describeState()}`, { cause });
  }
  t.diagnostic(`${what}: Ready after ${((performance.now() - sinceMs) / 1000).toFixed(1)} s`);
}

/** Returns the nodes, the cluster's objects and the end of the operator's log, for a failure message. */
export async function describeState(): Promise<string> {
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

/** Starts a client that writes to the cluster until it is verified or the test ends. */
export async function startLoad(
  t: TestContext,
  readCredentials?: () => Promise<TlsCredentials>,
): Promise<ClientLoad> {
  const load = await ClientLoad.start(endpoints, readCredentials);
  t.after(() => load.stop());
  return load;
}

/** Asserts that no acknowledged write is missing, and reports the statistics. Returns the number of failed writes. */
export async function verifyLoad(t: TestContext, load: ClientLoad | undefined): Promise<number> {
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
