// Removes what a test file has left in Kubernetes, whether it passed, failed or crashed.
import { kubectlFor } from "../k8s/support/kubectl.ts";
import { kubectl } from "./first-cluster.ts";
import { adminKubeconfig, nodes, restoreNode } from "./harness.ts";
import { ownerLabel } from "./namespaces.ts";
import { poll } from "./poll.ts";

async function namesOf(...what: readonly string[]): Promise<string[]> {
  return (await kubectl("get", ...what, "-o", "name")).split("\n").filter(Boolean);
}

/** Deleting the namespaces also deletes the operator, so this function removes the finalizers itself. */
async function deleteNamespaces(names: readonly string[]): Promise<void> {
  if (names.length === 0) return;
  const cli = await kubectlFor(adminKubeconfig);
  await cli("delete", ...names, "--wait=false");
  await poll(`${names.join()} are deleted`, async () => {
    const left = await namesOf(...names, "--ignore-not-found");
    for (const name of left) await emptyNamespace(name.replace("namespace/", ""));
    return (await cli.attempt("wait", "--for=delete", ...names, "--timeout=30s")).code === 0;
  });
}

async function emptyNamespace(namespace: string): Promise<void> {
  const cli = await kubectlFor(adminKubeconfig);
  await cli.attempt("delete", "pods", "--all", "-n", namespace, "--grace-period=1", "--wait=false");
  // This fails if the CRDs are not installed.
  const { stdout } = await cli.attempt("get", "elc,elm,els", "-n", namespace, "-o", "name");
  const objects = stdout.split("\n").filter(Boolean);
  if (objects.length === 0) return;
  await cli.attempt(
    "patch",
    ...objects,
    "-n",
    namespace,
    "--type=merge",
    "-p",
    '{"metadata":{"finalizers":null}}',
  );
}

export async function deleteNamespacesOf(file: string): Promise<void> {
  await deleteNamespaces(await namesOf("namespaces", "-l", `${ownerLabel}=${file}`));
}

/**
 * Cleans up after a test file that had exclusive use of Kubernetes: restores the nodes, and deletes every operator and
 * cluster.
 */
export async function reset(): Promise<void> {
  for (const node of nodes) await restoreNode(node);
  await deleteNamespaces((await namesOf("namespaces")).filter((name) => !/\/(default|kube-.*)$/.test(name)));
  await emptyNamespace("default");
  await kubectl("delete", "clusterroles,clusterrolebindings", "-l", "app.kubernetes.io/name=etcdlike");
}

export async function deleteCrds(): Promise<void> {
  await kubectl("delete", "crds", "--all");
}
