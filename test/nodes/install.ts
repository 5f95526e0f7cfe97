// Installs our chart with our images. Each test file has a separate Helm release, so that it can kill, upgrade or
// reconfigure its operator while other files run. The runner installs the CRDs.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { parseAllDocuments } from "yaml";
import { helmFor } from "../k8s/support/kubectl.ts";
import { exemptionFrom, type PlatformRule } from "../k8s/support/strictness.ts";
import { exclusively } from "../tools/lock.ts";
import { list } from "./api.ts";
import { applyObjects, kubectl, type Pod } from "./first-cluster.ts";
import { adminKubeconfig, harnessDir, importImage, nodes } from "./harness.ts";
import { buildEtcdImage, images } from "./images.ts";
import { namespace, namespaceObjects, operatorNamespace } from "./namespaces.ts";

export const chart = join(import.meta.dirname, "..", "..", "charts", "etcdlike");

export const clusterChart = `${chart}-cluster`;

/** Creates the test file's two namespaces, and the namespaces in `others`. */
export function createNamespaces(others: readonly string[] = []): Promise<void> {
  return applyObjects(...[namespace, operatorNamespace, ...others].flatMap((name) => namespaceObjects(name)));
}

/** Exempts the test file's two namespaces from rules of the platform. They must exist. */
export async function exemptFrom(...rules: readonly PlatformRule[]): Promise<void> {
  const labels = Object.entries(exemptionFrom(...rules)).map((label) => label.join("="));
  await kubectl("label", "namespace", namespace, operatorNamespace, "--overwrite", ...labels);
}

/** Installs an operator for the test file's namespace and those in `others`. Takes Helm flags such as --set. */
export async function installOperator(
  others: readonly string[] = [],
  ...flags: readonly string[]
): Promise<void> {
  await createNamespaces(others);
  const [operator, member] = [images.operator, images.member].map((image) =>
    image.slice(0, image.lastIndexOf(":")),
  );
  await helm(
    ...["install", "one", chart, `--set=scope.namespaces={${[namespace, ...others].join()}}`],
    `--set=image.repository=${operator},memberImage.repository=${member},crds.enabled=false`,
    ...flags,
  );
}

/** Runs helm in the operator's namespace. */
async function helmWithoutWait(...args: readonly string[]): Promise<string> {
  return (await helmFor(adminKubeconfig, harnessDir))(...args, `--namespace=${operatorNamespace}`);
}

/** Runs helm in the operator's namespace, and waits until the changed resources are ready. */
export function helm(...args: readonly string[]): Promise<string> {
  return helmWithoutWait(...args, "--wait", "--timeout=10m");
}

/** Changes values of the installed release, with flags such as --set. */
export async function setValues(...flags: readonly string[]): Promise<void> {
  await helm("upgrade", "one", chart, "--reuse-values", ...flags);
}

/**
 * Grants the operator the cluster-wide RBAC permissions of an install without `scope.namespaces`, which survive the
 * deletion of a namespace. Returns a function that revokes them.
 */
export async function grantAllNamespaces(): Promise<() => Promise<unknown>> {
  const rendered = await helmWithoutWait("template", "one", chart, "--show-only=templates/rbac.yaml");
  const objects = parseAllDocuments(rendered).map((document) => document.toJS());
  const [role, binding] = ["ClusterRole", "ClusterRoleBinding"].map((wanted) =>
    objects.find(({ kind, metadata }) => kind === wanted && !metadata.name.includes("definitions")),
  );
  await applyObjects(role, binding);
  return () => kubectl("delete", "clusterrolebinding", binding.metadata.name);
}

export function operatorPods(): Promise<readonly Pod[]> {
  return list(operatorNamespace, "pods");
}

/** Gives every node `images.etcd`, unless another test file has done so. */
export function importEtcdImage(): Promise<void> {
  const [archive, marker] = [join(harnessDir, "etcd.tar"), join(harnessDir, "etcd.imported")];
  return exclusively("etcd-image", async () => {
    if (existsSync(marker)) return;
    await buildEtcdImage(archive);
    for (const node of nodes) await importImage(node, archive);
    await writeFile(marker, "");
  });
}

export async function assertHelmTestPasses(): Promise<void> {
  assert.match(await helmWithoutWait("test", "one", "--timeout=10m"), /Phase:\s+Succeeded/);
}
