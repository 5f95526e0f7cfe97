// Follows docs/guides/kube-apiserver.md: switches kubeadm's static Pods for etcd 3.7 to our image node by node, and
// then back, while the newest kube-apiserver keeps writing to them. Then rescues them as in
// docs/operations/rescuing-etcd.md. The harness's control plane is not involved.

import assert from "node:assert/strict";
import { copyFile, cp, mkdir, readFile, rename, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { parse, stringify } from "yaml";
import { ApiClient } from "../bench/api-client.ts";
import { runCommand } from "../e2e/support/command.ts";
import { type ControlPlane, startControlPlane } from "../k8s/support/control-plane.ts";
import { etcdctl as etcdctlAt } from "../tools/etcdctl.ts";
import { kubernetesVersions, toolPath } from "../tools/toolchain.ts";
import { families } from "./addresses.ts";
import { read, select } from "./api.ts";
import { kubectl, type Pod } from "./first-cluster.ts";
import { harnessDir, importImage, inNodeNetwork, type KubeNode, nodes } from "./harness.ts";
import { buildLikeEtcdImage, images } from "./images.ts";
import { importEtcdImage } from "./install.ts";
import { poll } from "./poll.ts";
import { attempt, run } from "./shell.ts";

const guide = join(import.meta.dirname, "..", "..", "docs", "guides", "kube-apiserver.md");
const configMaps = "/api/v1/namespaces/default/configmaps";

const addressOf = ({ index }: KubeNode) => families("ipv4")[0].nodeAddress(index);
const manifestOf = ({ directory }: KubeNode) => join(directory, "manifests", "etcd.yaml");
const originalOf = ({ directory }: KubeNode) => join(directory, "etcd-original.yaml");
const dataOf = ({ directory }: KubeNode) => join(directory, "etcd");
const pki = join(nodes[0]?.directory ?? "", "pki");
const urlOf = (node: KubeNode, port: number) => `https://${addressOf(node)}:${port}`;
const endpoints = nodes.map((node) => urlOf(node, 2379)).join();

let plane: ControlPlane | undefined;

before(async () => {
  await importEtcdImage();
  const archive = join(harnessDir, "like-etcd.tar");
  await rm(archive, { force: true });
  await buildLikeEtcdImage(archive);
  for (const node of nodes) await importImage(node, archive);
  for (const node of nodes) await runKubeadm(node);
});
after(async () => {
  await plane?.stop();
  for (const node of nodes) await rm(manifestOf(node), { force: true });
});

/**
 * The nodes share a file system, so each gets separate paths. kubeadm writes below a root directory, from which the
 * files are copied.
 */
async function runKubeadm(node: KubeNode): Promise<void> {
  const root = join(node.directory, "root");
  const [imageRepository, imageTag] = images.etcd.split("/etcd:");
  const initialCluster = nodes.map((one) => `${one.name}=https://${addressOf(one)}:2380`).join();
  const apiVersion = "kubeadm.k8s.io/v1beta4";
  const config = [
    {
      apiVersion,
      kind: "InitConfiguration",
      localAPIEndpoint: { advertiseAddress: addressOf(node) },
      nodeRegistration: { name: node.name, criSocket: "unix:///unused.sock" },
    },
    {
      ...{
        apiVersion,
        kind: "ClusterConfiguration",
        kubernetesVersion: `v${kubernetesVersions.newest}`,
        certificatesDir: join(node.directory, "pki"),
      },
      etcd: {
        local: {
          imageRepository,
          imageTag,
          dataDir: dataOf(node),
          extraArgs: [{ name: "initial-cluster", value: initialCluster }],
        },
      },
    },
  ];
  const caDir = join(root, node.directory, "pki", "etcd");
  await mkdir(caDir, { recursive: true });
  await writeFile(join(root, "kubeadm.yaml"), config.map((one) => stringify(one)).join("---\n"));
  if (node.index > 1)
    for (const name of ["ca.crt", "ca.key"]) await copyFile(join(pki, "etcd", name), join(caDir, name));
  const certificates = [
    "etcd-ca",
    "etcd-server",
    "etcd-peer",
    "etcd-healthcheck-client",
    "apiserver-etcd-client",
  ];
  for (const phase of [...certificates.map((name) => ["certs", name]), ["etcd", "local"]]) {
    await run(
      await toolPath("kubeadm-newest"),
      "init",
      "phase",
      ...phase,
      `--rootfs=${root}`,
      "--config=/kubeadm.yaml",
    );
  }
  await run("cp", "--archive", `${join(root, node.directory)}/.`, node.directory);
  await cp(join(root, "etc", "kubernetes", "manifests", "etcd.yaml"), originalOf(node));
  await copyFile(originalOf(node), manifestOf(node));
}

function etcdctl(...args: readonly string[]): Promise<string> {
  return etcdctlOn(endpoints, ...args);
}

function etcdctlOn(target: string, ...args: readonly string[]): Promise<string> {
  const [ca, pair] = [join(pki, "etcd", "ca.crt"), join(pki, "etcd", "healthcheck-client")];
  return etcdctlAt(target, `--cacert=${ca}`, `--cert=${pair}.crt`, `--key=${pair}.key`, ...args);
}

async function programOn(node: KubeNode): Promise<"etcd" | "etcdlike" | "none"> {
  const script =
    'fetch("http://127.0.0.1:2381/metrics").then((response) => response.text()).then(console.log)';
  const [command, args] = inNodeNetwork(node, process.execPath, ["--eval", script]);
  const metrics = await attempt(command, ...args);
  if (metrics === "") return "none";
  return metrics.includes("\netcdlike_build_info") ? "etcdlike" : "etcd";
}

/** Waits until the kubelet's probes pass and all members are healthy, and compares their hashes. */
async function untilRunning(node: KubeNode, program: "etcd" | "etcdlike"): Promise<void> {
  const podState = async () => {
    const { spec, status } = await read<Pod>("kube-system", `pod/etcd-${node.name}`);
    return `${spec.containers[0]?.image} ${select(status, ".containerStatuses[*].ready")}`;
  };
  const wanted = `${program === "etcd" ? images.etcd : images.likeEtcd} true`;
  const isRunning = async () =>
    (await podState().catch(String)) === wanted &&
    (await programOn(node)) === program &&
    (await etcdctl("endpoint", "health").then(
      () => true,
      () => false,
    ));
  await poll(`${program} runs on ${node.name}`, isRunning);
  const revision = /"revision":(\d+)/.exec(await etcdctl("get", "x", "-w", "json"))?.[1];
  const hashes = async () =>
    (await etcdctl("endpoint", "hashkv", `--rev=${revision}`, "-w", "json").catch(String)).match(
      /"hash":\d+/g,
    ) ?? [];
  await poll("all members have the revision", async () => (await hashes()).length === nodes.length);
  assert.equal(new Set(await hashes()).size, 1);
}

async function switchToEtcdlike(node: KubeNode): Promise<void> {
  const patch = /^ {3}spec:\n[^`]*/m
    .exec(await readFile(guide, "utf8"))?.[0]
    .replace(/REGISTRY\S+/, images.likeEtcd);
  const patched = join(node.directory, "etcd-patched.yaml");
  await writeFile(
    patched,
    await kubectl(
      "patch",
      "--local",
      `--filename=${originalOf(node)}`,
      `--patch=${JSON.stringify(parse(patch ?? ""))}`,
      "--output=yaml",
    ),
  );
  await rename(patched, manifestOf(node));
  await untilRunning(node, "etcdlike");
}

async function switchToEtcd(node: KubeNode): Promise<void> {
  const data = dataOf(node);
  await rm(manifestOf(node));
  await poll("the data is exported once the member has stopped", async () => {
    const { code, stderr } = await runCommand([
      "export-datadir",
      `--data-dir=${data}`,
      `--out=${data}-export`,
    ]);
    if (code !== 0) assert.match(stderr, /lock is held by another process/);
    return code === 0;
  });
  await rename(data, `${data}-etcdlike`);
  await rename(`${data}-export`, data);
  await copyFile(originalOf(node), manifestOf(node));
  await untilRunning(node, "etcd");
}

test("kubeadm's static Pods change to our image and back, and kube-apiserver loses no object", async (t) => {
  for (const node of nodes) {
    await untilRunning(node, "etcd");
    const { uid, mode } = await stat(join(dataOf(node), "member"));
    assert.deepEqual([uid, mode & 0o777], [0, 0o700]);
  }
  const pair = join(pki, "apiserver-etcd-client");
  const flags = [
    `--etcd-servers=${endpoints}`,
    `--etcd-cafile=${join(pki, "etcd", "ca.crt")}`,
    `--etcd-certfile=${pair}.crt`,
    `--etcd-keyfile=${pair}.key`,
  ];
  plane = await startControlPlane({ release: "newest", storage: { flags } });
  const client = new ApiClient(plane);
  t.after(() => client.close());
  const members = await etcdctl("member", "list");
  const watch = await client.watch(configMaps);
  const created: string[] = [];
  let [isWriting, failures] = [true, 0];
  const writer = (async () => {
    for (let i = 0; isWriting; i++) {
      const name = `object-${i}`;
      await client.call("POST", configMaps, { metadata: { name } }).then(
        () => created.push(name),
        () => failures++,
      );
      await delay(250);
    }
  })();
  try {
    for (const change of [switchToEtcdlike, switchToEtcd]) {
      for (const node of nodes) {
        await change(node);
        const count = created.length;
        await poll("writes continue", async () => created.length > count + 4);
      }
      assert.equal(
        (await etcdctl("endpoint", "status", "-w", "json")).match(/"version":"3\.7\./g)?.length,
        nodes.length,
      );
    }
  } finally {
    isWriting = false;
    await writer;
  }
  const stored = new Set(
    (await etcdctl("get", "--prefix", "/registry/configmaps/default/", "--keys-only")).match(/object-\d+/g),
  );
  assert.deepEqual(
    created.filter((name) => !stored.has(name)),
    [],
  );
  await poll("the watch has seen every object", async () => watch.eventCount === stored.size);
  assert.equal(await etcdctl("member", "list"), members);
  t.diagnostic(`${created.length} objects created, none lost; ${failures} requests failed`);
});

test("kubeadm's etcd serves kube-apiserver's objects again after the salvage of its only remaining, damaged directory", async () => {
  const [first, ...others] = nodes;
  assert.ok(first && plane);
  const client = new ApiClient(plane);
  const objects = () => etcdctl("get", "--prefix", "/registry/configmaps/default/");
  await client.call("POST", configMaps, { metadata: { name: "before-the-damage" } });
  const expected = await objects();
  // A linearizable read makes this member catch up.
  await etcdctlOn(urlOf(first, 2379), "get", "x");
  for (const node of nodes) await rm(manifestOf(node));
  for (const node of nodes) await poll("etcd has stopped", async () => (await programOn(node)) === "none");
  for (const node of nodes) await rename(dataOf(node), `${dataOf(node)}-damaged`);
  const [damaged, salvaged] = [`${dataOf(first)}-damaged`, `${dataOf(first)}-salvaged`];
  await poll("the directory is salvaged once etcd has released it", async () => {
    const db = join(damaged, "member", "snap", "db");
    await writeFile(db, (await readFile(db)).fill(0, 0, 16 * 4096));
    const { code, stdout } = await runCommand([
      ...["snapshot", "salvage", damaged, `--data-dir=${salvaged}`, "--initial-cluster-token=rescued"],
      ...[`--name=${first.name}`, `--initial-advertise-peer-urls=${urlOf(first, 2380)}`],
    ]);
    if (code !== 0) assert.match(stdout, /lock|running/);
    return code === 0;
  });
  assert.equal(
    (await runCommand(["export-datadir", `--data-dir=${salvaged}`, `--out=${dataOf(first)}`])).code,
    0,
  );
  await copyFile(originalOf(first), manifestOf(first));
  for (const node of others) {
    let added = "";
    // etcd rejects a new member until all others have been connected for 5 s.
    await poll(`${node.name} is added`, async () => {
      const args = ["member", "add", node.name, `--peer-urls=${urlOf(node, 2380)}`];
      added = await etcdctlOn(urlOf(first, 2379), ...args).catch(() => "");
      return added !== "";
    });
    const flags = `--initial-cluster=${/ETCD_INITIAL_CLUSTER="(.*)"/.exec(added)?.[1]}\n$1--initial-cluster-state=existing`;
    const original = await readFile(originalOf(node), "utf8");
    await writeFile(manifestOf(node), original.replace(/^( +- )--initial-cluster=.*/m, `$1${flags}`));
  }
  for (const node of nodes) await untilRunning(node, "etcd");
  assert.equal(await objects(), expected);
  const create = () => client.call("POST", configMaps, { metadata: { generateName: "after-" } });
  await poll("kube-apiserver writes again", () =>
    create().then(
      () => true,
      () => false,
    ),
  );
  client.close();
});
