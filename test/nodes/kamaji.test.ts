// Follows docs/guides/kamaji.md with the real Kamaji. It creates, migrates and deletes tenants, whose control planes run
// in Pods, and the client CA is rotated under them. Kamaji's webhooks are left out: they reject this Kubernetes version.
import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { parse, parseAllDocuments } from "yaml";
import { createPki } from "../../node/common/pki/issuer.ts";
import { apply, type Cli, installCrds, kubectlFor } from "../k8s/support/kubectl.ts";
import { downloadModule } from "../tools/go-modules.ts";
import { kubernetesTool } from "../tools/kubectl-helm.ts";
import { kubernetesVersions, toolPath } from "../tools/toolchain.ts";
import { list, read, select } from "./api.ts";
import {
  applyObjects,
  etcdctl,
  kubectl,
  type Pod,
  patchSpec,
  pods,
  status,
  untilReady,
} from "./first-cluster.ts";
import { adminKubeconfig, nodes } from "./harness.ts";
import { installOperator } from "./install.ts";
import { namespace } from "./namespaces.ts";
import { minutes, poll } from "./poll.ts";
import { LoopbackRegistry } from "./registry.ts";
import { run } from "./shell.ts";

const guide = join(import.meta.dirname, "..", "..", "docs", "guides", "kamaji.md");
/** The namespace of Kamaji and its tenants. */
const hosting = "hosting";
const version = `v${kubernetesVersions.usual}`;
const objectCount = 100;
const objectBytes = 500_000;

let directory: string;
let registry: LoopbackRegistry;

before(async () => {
  directory = await mkdtemp(join(tmpdir(), "etcdlike-kamaji-"));
  registry = await LoopbackRegistry.start(directory);
  await pushImage();
  for (const node of nodes) await registry.serve(node);
  await installOperator([hosting]);
  // Kamaji's own Pods are not restricted.
  await kubectl("label", "namespace", hosting, "pod-security.kubernetes.io/enforce=baseline");
});
after(async () => {
  // After a failure, Kamaji's finalizers would keep the namespace from being deleted.
  const cli = await kubectlFor(adminKubeconfig);
  await cli.attempt("delete", "deployment/kamaji", "-n", hosting, "--cascade=foreground");
  for (const what of ["tcp/a", "tcp/b", "secret/a-datastore-config", "secret/b-datastore-config"])
    await cli.attempt("patch", what, "-n", hosting, "--type=merge", "-p", '{"metadata":{"finalizers":null}}');
  await registry?.stop();
  await rm(directory, { recursive: true, force: true });
});

/** One image has all programs. It must be in a registry, because Kamaji sets `imagePullPolicy: Always`. */
async function pushImage(): Promise<void> {
  const container = (await run("buildah", "from", "scratch")).trim();
  await run("buildah", "copy", container, await toolPath("kamaji"), "/kamaji");
  for (const tool of ["kube-apiserver", "kube-controller-manager", "kube-scheduler"])
    await run("buildah", "copy", container, await toolPath(tool), `/bin/${tool}`);
  await run("buildah", "config", "--user=65532", "--env=PATH=/bin", container);
  const image = `docker://${registry.address}/all:${version}`;
  await run("buildah", "commit", "--rm", "--tls-verify=false", "--disable-compression", container, image);
}

/** Returns the guide's cluster and DataStore under another name. */
async function manifestsOf(name: string) {
  const blocks = (await readFile(guide, "utf8")).matchAll(/```yaml\n([^`]+)```/g);
  return [...blocks].map(([, text = ""]) =>
    parse(text.replaceAll("tenants", name).replaceAll("stores", namespace)),
  );
}

async function installKamaji(): Promise<void> {
  const source = downloadModule(
    join(import.meta.dirname, "..", "tools", "go", "kamaji"),
    "github.com/clastix/kamaji",
  );
  const chart = join(source, "charts", "kamaji");
  await installCrds(await kubectlFor(adminKubeconfig), join(chart, "crds"));
  for (const name of ["first", "old"]) await applyObjects((await manifestsOf(name))[1]);
  const rendered = await run(
    ...[await kubernetesTool("helm"), "template", "kamaji", chart, `--namespace=${hosting}`],
    "--set=etcd.deploy=false,datastore.enabled=false,datastore.nameOverride=first,telemetry.disabled=true,resources=null",
    `--set=image.repository=${registry.address}/all,image.tag=${version}`,
    `--set=extraArgs={--migrate-image=${registry.address}/all:${version}}`,
  );
  const objects = parseAllDocuments(rendered).map((document) => document.toJS());
  const validity = { notBeforeMs: Date.now(), notAfterMs: Date.now() + 60 * minutes };
  const { certPem, keyPem } = await createPki().createCa("webhooks", validity);
  await applyObjects(
    ...objects.filter((one) => one !== null && !/WebhookConfiguration|^Certificate|^Issuer/.test(one.kind)),
    {
      ...{ apiVersion: "v1", kind: "Secret" },
      metadata: { name: "kamaji-webhook-server-cert", namespace: hosting },
      stringData: { "tls.crt": certPem, "tls.key": keyPem, "ca.crt": certPem },
    },
  );
}

function tenantManifest(name: string, dataStore: string): object {
  const images = { apiServerImage: "all", controllerManagerImage: "all", schedulerImage: "all" };
  return {
    ...{ apiVersion: "kamaji.clastix.io/v1alpha1", kind: "TenantControlPlane" },
    metadata: { name, namespace: hosting },
    spec: {
      dataStore,
      controlPlane: {
        deployment: { replicas: 1, registrySettings: { registry: registry.address, ...images } },
        service: { serviceType: "ClusterIP" },
      },
      kubernetes: { version, kubelet: { cgroupfs: "cgroupfs" } },
      networkProfile: { port: 6443 },
    },
  };
}

async function secretFile(name: string, key: string, inNamespace = hosting): Promise<string> {
  const { data } = await read<{ data: Record<string, string> }>(inNamespace, `secret/${name}`);
  return Buffer.from(data[key] ?? "", "base64").toString("utf8");
}

/** Waits until the tenant has one Pod, which is ready, uses this cluster and is not `oldPod`. */
async function tenantOn(cluster: string, name: string, oldPod = ""): Promise<{ pod: string; cli: Cli }> {
  const { metadata, status: podStatus } = await poll(`${name} runs on ${cluster}`, async () => {
    const [pod, other] = await list<Pod>(hosting, "pods", `kamaji.clastix.io/name=${name}`);
    return (
      other === undefined &&
      pod?.metadata.name !== oldPod &&
      select(pod ?? {}, ".status.containerStatuses[*].ready") === "true true true" &&
      select(pod, ".spec.containers[*].args").includes(`--etcd-servers=https://${cluster}-client`) &&
      pod
    );
  });
  const config = parse(await secretFile(`${name}-admin-kubeconfig`, "super-admin.conf"));
  const address = { server: `https://${podStatus.podIP}:6443`, "tls-server-name": "kubernetes" };
  Object.assign(config.clusters[0].cluster, address);
  await writeFile(join(directory, name), JSON.stringify(config));
  return { pod: metadata.name, cli: await kubectlFor(join(directory, name)) };
}

async function asRoot(...args: readonly string[]): Promise<string> {
  return etcdctl([`--user=root:${await secretFile("first-root-login", "password", namespace)}`, ...args]);
}

test("Kamaji creates a tenant on each of two clusters, with a user whose role allows its writes", async () => {
  const [[first], [old]] = [await manifestsOf("first"), await manifestsOf("old")];
  first.spec.tls.rotation = { caOverlapSeconds: 300 };
  old.spec.replicas = 1;
  await applyObjects(first, old);
  await kubectl("wait", "--for=condition=Ready", "elc", "--all", "-n", namespace, "--timeout=10m");
  await installKamaji();
  await applyObjects(tenantManifest("a", "first"), tenantManifest("b", "old"));
  await (await tenantOn("first", "a")).cli("create", "configmap", "own");
  assert.match(await asRoot("user", "list"), new RegExp(`^${hosting}_a$`, "m"));
  assert.match(await asRoot("get", "--keys-only", `/${hosting}_a/configmaps/default/own`), /own/);
});

test("Kamaji migrates a tenant of 50 MB", async (t) => {
  const { cli } = await tenantOn("old", "b");
  await writeFile(join(directory, "value"), "v".repeat(objectBytes));
  for (let i = 0; i < objectCount; i++)
    await cli("create", "configmap", `large-${i}`, `--from-file=${join(directory, "value")}`);
  const sinceMs = performance.now();
  await applyObjects(tenantManifest("b", "first"));
  // Kamaji 1.0.0 reads only the Job's first condition, which has been another one since Kubernetes 1.31.
  const job = await poll("the Job", async () =>
    (await kubectl("get", "jobs", "-n", hosting, "-o=name")).trim(),
  );
  await kubectl("wait", "--for=condition=Complete", job, "-n", hosting, "--timeout=10m");
  const reorder = JSON.stringify([
    { op: "move", from: "/status/conditions/1", path: "/status/conditions/0" },
  ]);
  await kubectl("patch", job, "-n", hosting, "--subresource=status", "--type=json", "-p", reorder);
  const moved = (await tenantOn("first", "b")).cli;
  t.diagnostic(`migrated in ${((performance.now() - sinceMs) / 1000).toFixed(0)} s`);
  assert.equal((await moved("get", "configmaps", "--no-headers")).match(/^large-/gm)?.length, objectCount);
  assert.equal((await moved("get", "configmap", "large-7", "-o=jsonpath={.data.value}")).length, objectBytes);
  await poll(
    "the tenant accepts writes",
    async () => (await moved.attempt("create", "configmap", "new")).code === 0,
  );
});

test("a tenant at its quota is rejected, and the other one is not", async () => {
  await patchSpec({ prefixQuotas: [{ prefix: "/*/", bytes: "40Mi" }] });
  const [a, b] = [await tenantOn("first", "a"), await tenantOn("first", "b")];
  const object = (name: string) => ({ apiVersion: "v1", kind: "ConfigMap", metadata: { name } });
  let count = 0;
  await poll("the quota applies", async () =>
    (await apply(b.cli, object(`more-${count++}`))).stderr.includes("prefix quota exceeded"),
  );
  await a.cli("create", "configmap", "more");
  await patchSpec({ prefixQuotas: null });
});

test("the tenants keep writing through a rotation of the client CA", async (t) => {
  await kubectl("annotate", "elc/first", "-n", namespace, "etcdlike.io/rotate-authorities=1");
  const restart = /-p '(.+)'/.exec(await readFile(guide, "utf8"))?.[1] ?? "";
  for (const phase of ["Introducing", "Retiring", "Steady"]) {
    const isReached = async () => (await status("certificates[*].authorityPhase")).endsWith(` ${phase}`);
    await poll(phase, isReached, 15 * minutes);
    await kubectl("annotate", "datastore/first", "--overwrite", `refreshed=${phase}`);
    const bundle = await secretFile("first-client-ca", "ca.crt", namespace);
    for (const name of ["a", "b"]) {
      await poll(
        "a new certificate",
        async () => (await secretFile(`${name}-datastore-certificate`, "ca.crt")) === bundle,
      );
      const { pod } = await tenantOn("first", name);
      if (phase === "Introducing")
        await kubectl("patch", `tcp/${name}`, "-n", hosting, "--type=merge", "-p", restart);
      const { cli } = await tenantOn("first", name, phase === "Introducing" ? pod : "");
      await cli("create", "configmap", phase.toLowerCase());
    }
  }
  // Open connections outlive their certificates, so only new ones show that the tenants have followed.
  const [tenants, members] = [[await tenantOn("first", "a"), await tenantOn("first", "b")], await pods()];
  await patchSpec({ restartedAt: "now" });
  await untilReady(t, "restarted", performance.now(), async () =>
    (await pods()).every((pod) => members.every(({ metadata }) => metadata.uid !== pod.metadata.uid)),
  );
  for (const { cli } of tenants) await cli("create", "configmap", "reconnected");
});

test("Kamaji deletes a tenant with its keys, user and role", async () => {
  await kubectl("delete", "tenantcontrolplane/b", "-n", hosting, "--timeout=10m");
  assert.equal(await asRoot("get", "--prefix", "--keys-only", `/${hosting}_b/`), "");
  for (const what of ["user", "role"]) assert.doesNotMatch(await asRoot(what, "list"), /_b$/m);
  await (await tenantOn("first", "a")).cli("create", "configmap", "last");
  await kubectl("delete", "tenantcontrolplane/a", "-n", hosting, "--timeout=10m");
});
