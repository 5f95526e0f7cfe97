// `npm run release` against a registry on loopback, and both ways to install what it published. The nodes pull the
// images that BuildKit built. Only this machine's platform is built, since another one needs an emulator.
import assert from "node:assert/strict";
import { mkdtemp, readdir, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, type TestContext, test } from "node:test";
import { compatibleVersion } from "../../node/lib/version.ts";
import { helmFor } from "../k8s/support/kubectl.ts";
import { checkout, packageVersion } from "../release/version.ts";
import { kubernetesTool } from "../tools/kubectl-helm.ts";
import {
  applyObjects,
  deleteCluster,
  firstCluster,
  kubectl,
  pods,
  status,
  untilReady,
} from "./first-cluster.ts";
import { adminKubeconfig, harnessDir, nodes } from "./harness.ts";
import { namespace, namespaceObjects } from "./namespaces.ts";
import { LoopbackRegistry } from "./registry.ts";
import { run } from "./shell.ts";

const version = packageVersion();
const architecture = process.arch === "arm64" ? "arm64" : "amd64";
const imageNames = ["etcdlike", "etcdlike-operator", "etcdlike-etcd", "etcdlike-bitnami"];
const directory = await mkdtemp(join(tmpdir(), "published-"));
const out = join(directory, "out");

let registry: LoopbackRegistry;
let env: readonly string[];
let prefix: string;

function release(to: string): Promise<string> {
  return run(
    ...["env", "-C", checkout, ...env, "npm", "run", "release", "--", `--registry=${prefix}`, `--out=${to}`],
    ...[`--platforms=linux/${architecture}`, "--plain-http", "--allow-dirty"],
  );
}

before(async () => {
  registry = await LoopbackRegistry.start(directory);
  prefix = `${registry.address}/team`;
  env = await registry.startBuilder();
  await release(out);
  for (const node of nodes) await registry.serve(node);
  await applyObjects(...namespaceObjects(namespace));
});
after(async () => {
  await registry?.stop();
  await rm(directory, { recursive: true, force: true });
});

async function packagesOf(name: string): Promise<readonly string[]> {
  const { packages } = JSON.parse(await readFile(join(out, name), "utf8")) as {
    packages: { name: string }[];
  };
  return packages.map((one) => one.name);
}

test("the files are complete, match their checksums, and the SBOMs list what is bundled", async () => {
  const [member = "", operator = "", ...variants] = imageNames.map(
    (name) => `${name}-image-${version}-linux-${architecture}.spdx.json`,
  );
  const npm = `etcdlike-npm-${version}.spdx.json`;
  const files = [
    ...["digests.txt", `etcdlike-${version}.tgz`, `etcdlike-chart-${version}.tgz`, "install.yaml"],
    ...[
      member,
      operator,
      ...variants,
      npm,
      `etcdlike-cluster-${version}.tgz`,
      `etcdlike-archive-${version}.tgz`,
    ],
    ...[`etcdlike-${version}-linux-${architecture}`, `etcdlike-${version}-LICENSES.txt`],
    ...[`etcd-v${compatibleVersion}-linux-${architecture}.tar.gz`, `etcdlike_${version}_${architecture}.deb`],
    `etcdlike-${version}-1.${architecture === "arm64" ? "aarch64" : "x86_64"}.rpm`,
  ].sort();
  assert.deepEqual((await readdir(out)).sort(), ["SHA256SUMS", ...files]);
  const checked = await run("env", "-C", out, "sha256sum", "--check", "--strict", "SHA256SUMS");
  assert.equal(checked, files.map((file) => `${file}: OK\n`).join(""));
  for (const [file, wanted] of [
    [member, ["lmdb", "@grpc/grpc-js", "node", "libc6", "go.etcd.io/etcd/etcdctl/v3"]],
    [operator, ["@kubernetes/client-node", "node", "libc6"]],
    [npm, ["lmdb", "@grpc/grpc-js"]],
  ] as const) {
    const listed = await packagesOf(file);
    assert.deepEqual(
      wanted.filter((name) => !listed.includes(name)),
      [],
      file,
    );
    assert.ok(!listed.includes("typescript"), file);
  }
  assert.ok(!(await packagesOf(npm)).includes("node"), "the npm package runs on the user's Node");
});

test("the digests to sign are those of the pushed tags", async () => {
  const accept = ["manifest", "index"].map((kind) => `application/vnd.oci.image.${kind}.v1+json`).join();
  let expected = "";
  const kubeadm = "etcdlike-kubeadm/etcd";
  const charts = ["charts/etcdlike", "charts/etcdlike-cluster", "charts/etcdlike-archive"];
  for (const name of [...imageNames.toSpliced(3, 0, kubeadm), ...charts]) {
    const tag = name === kubeadm ? `${compatibleVersion}-${version}` : version;
    const url = `http://${registry.address}/v2/team/${name}/manifests/${tag}`;
    const { headers } = await fetch(url, { method: "HEAD", headers: { accept } });
    expected += `${prefix}/${name}@${headers.get("docker-content-digest")}\n`;
  }
  assert.equal(await readFile(join(out, "digests.txt"), "utf8"), expected);
});

test("the archive chart runs the release's member image", async () => {
  const chart = join(out, `etcdlike-archive-${version}.tgz`);
  const rendered = await run(
    await kubernetesTool("helm"),
    "template",
    chart,
    "--set=location=s3://backups,encryption.recipients={age1one}",
  );
  assert.ok(rendered.includes(`image: "${prefix}/etcdlike:${version}"`), rendered);
});

test("a published version is not overwritten", async () => {
  await assert.rejects(release(join(directory, "again")), /already has version .*: raise the version/);
});

/** Creates a cluster with the operator's defaults, uses it, and deletes it. */
async function useCluster(t: TestContext): Promise<void> {
  await applyObjects(firstCluster({ storage: { size: "1Gi", reclaimPolicy: "Delete" } }));
  await untilReady(t, "three members", performance.now());
  assert.deepEqual(
    (await pods()).map(({ spec }) => `${spec.nodeName} ${spec.containers[0]?.image}`).sort(),
    nodes.map(({ name }) => `${name} ${prefix}/etcdlike:${version}`),
  );
  assert.equal(await status("currentRelease"), version);
  assert.equal(
    await kubectl("exec", "-n", namespace, "service/first-client", "--", "etcdctl", "put", "a", "b"),
    "OK\n",
  );
  await deleteCluster();
}

test("helm install oci:// with default values results in a Ready cluster", async (t) => {
  const helm = await helmFor(adminKubeconfig, harnessDir);
  await helm(
    ...["install", "etcdlike", `oci://${prefix}/charts/etcdlike`, "--plain-http"],
    ...["--namespace", "etcdlike", "--create-namespace", "--wait", "--timeout=10m"],
  );
  await useCluster(t);
  await helm("uninstall", "etcdlike", "--namespace", "etcdlike", "--wait");
  await kubectl("delete", "-f", join(checkout, "crds"));
  await kubectl("delete", "namespace", "etcdlike");
});

test("kubectl apply of the install manifest gives a Ready cluster", async (t) => {
  await kubectl("apply", "-f", join(out, "install.yaml"));
  await kubectl("rollout", "status", "deployment/etcdlike-operator", "-n", "etcdlike", "--timeout=10m");
  assert.equal(await kubectl("get", "crd", "-l", "app.kubernetes.io/managed-by=Helm", "-o", "name"), "");
  await useCluster(t);
});
