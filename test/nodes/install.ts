// Our chart on the bed, with our images, in namespaces that admit restricted Pods only.
import { join } from "node:path";
import { helmFor, kubectlFor } from "../k8s/support/kubectl.ts";
import { adminKubeconfig, bedFolder, importImage, nodes } from "./bed.ts";
import { buildEtcdImage, images } from "./images.ts";

export const chart = join(import.meta.dirname, "..", "..", "charts", "etcdlike");

export const clusterChart = `${chart}-cluster`;

/** The operator in the namespace system, for clusters in apps. Returns how long helm took. */
export async function installOperator(): Promise<number> {
  const kubectl = await kubectlFor(adminKubeconfig);
  for (const namespace of ["system", "apps"]) {
    await kubectl("create", "namespace", namespace);
    await kubectl("label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted");
  }
  return installRelease();
}

/** As installOperator, where the namespaces are there. */
export async function installRelease(): Promise<number> {
  const started = performance.now();
  const [operator, member] = [images.operator, images.member].map((image) =>
    image.slice(0, image.lastIndexOf(":")),
  );
  await helm(
    ...["install", "one", chart],
    ...["--set", `image.repository=${operator},memberImage.repository=${member},scope.namespaces={apps}`],
  );
  return performance.now() - started;
}

/** Runs helm in the operator's namespace, and waits for what it changes. */
export async function helm(...args: readonly string[]): Promise<string> {
  return (await helmFor(adminKubeconfig, bedFolder))(
    ...args,
    "--namespace=system",
    "--wait",
    "--timeout=10m",
  );
}

/** Changes values of the installed release, with flags such as --set. */
export async function setValues(...flags: readonly string[]): Promise<void> {
  await helm("upgrade", "one", chart, "--reuse-values", ...flags);
}

/** Gives every node `images.etcd`. */
export async function importEtcdImage(): Promise<void> {
  const archive = join(bedFolder, "etcd.tar");
  await buildEtcdImage(archive);
  for (const node of nodes) await importImage(node, archive);
}
