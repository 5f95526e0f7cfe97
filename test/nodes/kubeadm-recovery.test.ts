// Follows docs/guides/kubeadm-recovery.md to its last step, with the page's own commands, on a kubeadm control plane
// with three members of etcd 3.7. The tests build on each other.
import assert from "node:assert/strict";
import { mkdir, readFile, symlink, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { must } from "../../node/lib/assert.ts";
import { checkout } from "../release/version.ts";
import { bundledProgram } from "../tools/bundle.ts";
import { kubernetesTool } from "../tools/kubectl-helm.ts";
import { type Minio, startMinio } from "../tools/minio.ts";
import { toolPath } from "../tools/toolchain.ts";
import { gatewayOf } from "./addresses.ts";
import { applyObjects, kubectl } from "./first-cluster.ts";
import { Guide } from "./guide.ts";
import { ctrFlags, inNodeNetwork, type KubeNode, nodes, startKubelet, stopKubelet } from "./harness.ts";
import { images } from "./images.ts";
import { controlPlaneRole, initialCluster, kubernetesFileOf, peerUrlOf, runOn } from "./kubeadm-cluster.ts";
import { poll } from "./poll.ts";
import { run } from "./shell.ts";
import { shop, shopResponse } from "./shop.ts";

const first = must(nodes[0], "there is a first node");
const second = must(nodes[1], "there is a second node");
const homeOf = (node: KubeNode) => join(node.directory, "home");
const archivers = ["--namespace=kube-system", "--selector=app.kubernetes.io/component=archiver"];
const ended = new AbortController();

let minio: Minio;
let publicKey: string;
let path: string;
/** What the reader finds out on the way, in place of the page's examples. */
const targets = { revision: 0, time: "" };

before(async () => {
  minio = await startMinio(gatewayOf("ipv4"));
  await minio.createBucket("backups");
  const identity = await generateIdentity();
  publicKey = await identityToRecipient(identity);
  for (const node of nodes) {
    await mkdir(homeOf(node));
    await writeFile(join(homeOf(node), "key.txt"), `${identity}\n`);
    await symlink(join(checkout, "charts"), join(homeOf(node), "charts"));
  }
  await symlink(bundledProgram(), join(homeOf(first), "etcdlike"));
  await symlink(join(checkout, "node", "kubectl-bin.mjs"), join(homeOf(first), "kubectl-etcdlike"));
  const tools = [await kubernetesTool("kubectl"), await kubernetesTool("helm"), process.execPath].map(
    dirname,
  );
  path = [homeOf(first), ...tools, process.env["PATH"]].join(":");
});
after(async () => {
  ended.abort();
  console.log(await kubectl("logs", ...archivers, "--prefix", "--tail=15").catch(String));
  await minio.stop();
});

/** Without the settings of archive.env, the node stands for an administrator's own machine. */
function guideOn(node: KubeNode, heading: string, { hasSettings = true } = {}): Guide {
  const substitute = (text: string) =>
    text
      .replace("REGISTRY/etcdlike", images.member.replace(/:.*/, ""))
      .replace("https://minio.example:9000", minio.endpoint)
      .replace("=KEY_ID", `=${minio.accessKey}`)
      .replace("=SECRET_KEY", `=${minio.secretKey}`)
      .replace("PUBLIC_KEY", publicKey)
      .replace("--to-revision 1041", `--to-revision ${targets.revision} --yes`)
      .replace(/--to-time \S+Z/, `--to-time ${targets.time}`)
      .replace(/--initial-cluster cp1=\S+/, `--initial-cluster ${initialCluster}`)
      .replace(/--name cp1 (\S+) \S+/, `--name ${node.name} $1 ${peerUrlOf(node)}`);
  return new Guide(
    { page: "../guides/kubeadm-recovery.md", heading },
    {
      directory: homeOf(node),
      helm: "helm",
      substitute,
      wrap: (command, args) => inNodeNetwork(node, command, args),
      env: { PATH: path, ...(hasSettings && { BASH_ENV: join(homeOf(node), "archive.env") }) },
      signal: ended.signal,
    },
  );
}

/** Repeats a step that the page says needs some time, and returns its output. */
function followUntilItWorks(guide: Guide, step: number): Promise<string> {
  const follow = () =>
    guide.follow(step).catch((error: Error) => {
      console.log(`repeating step ${step}: ${error.message.trim().split("\n").slice(-3).join(" ")}`);
      return sleep(5_000, "");
    });
  return poll(`step ${step} works`, follow);
}

const uidsInShop = () =>
  kubectl("get", "deployments,services,configmaps,secrets", "-n", "shop", "-o=jsonpath={..metadata.uid}");

/** Waits until the archive ends after the present moment. */
async function untilArchived(): Promise<void> {
  const nowMs = Date.now();
  const guide = guideOn(first, "Prepare the nodes");
  await poll("the archive has reached the present", async () => {
    const [, end = ""] = (await guide.follow(2)).match(/\S+Z/g) ?? [];
    return Date.parse(end) > nowMs;
  });
}

async function runsStaticPod(node: KubeNode, namePattern = "(etcd|kube-)"): Promise<boolean> {
  const filter = `labels."io.kubernetes.container.name"~=^${namePattern}`;
  const ids = (await run("ctr", ...ctrFlags(node), "containers", "list", "--quiet", filter)).split("\n");
  const tasks = (await run("ctr", ...ctrFlags(node), "tasks", "list", "--quiet")).split("\n");
  return ids.some((id) => id !== "" && tasks.includes(id));
}

test("the chart archives etcd from every control plane node, and the rehearsal has etcd's hash", async (t) => {
  const install = guideOn(first, "Install the archivers");
  for (const step of install.remaining) await install.follow(step);
  const nodeNames = await kubectl("get", "pods", ...archivers, "-o=jsonpath={.items[*].spec.nodeName}");
  assert.deepEqual(
    nodeNames.split(" ").sort(),
    nodes.map(({ name }) => name),
  );

  const prepare = guideOn(first, "Prepare the nodes");
  for (const node of nodes.slice(1)) await guideOn(node, "Prepare the nodes").follow(1);
  await prepare.follow(1);
  t.diagnostic(await followUntilItWorks(prepare, 2));
  await prepare.follow(3);
  assert.deepEqual(prepare.remaining, []);
  const { verification } = JSON.parse(
    (await kubectl("logs", "--namespace=kube-system", "job/first-rehearsal")).trim().split("\n").at(-1) ?? "",
  );
  assert.deepEqual([verification.isSound, verification.isCompared], [true, true]);
});

test("an archiver cannot write etcd's files, has neither the CA's key nor a token, and sees a renewed certificate", async () => {
  const pod = await kubectl(
    "get",
    "pods",
    ...archivers,
    `--field-selector=spec.nodeName=${first.name}`,
    "-o=name",
  );
  const inArchiver = (script: string) =>
    kubectl("exec", "--namespace=kube-system", pod.trim(), "--", "sh", "-c", script);
  await assert.rejects(inArchiver("touch /etcd/data/member/wal/x"), /Read-only file system/);
  assert.equal(
    await inArchiver(
      "find / -path /proc -prune -o -name ca.key -print -o -name token -print 2>/dev/null; true",
    ),
    "",
  );
  assert.match(await inArchiver("grep CapBnd /proc/self/status"), /\t0+\n/);

  const certificate = () => readFile(kubernetesFileOf(first, "pki/etcd/healthcheck-client.crt"), "utf8");
  const old = await certificate();
  const config = `--config=${join(first.directory, "kubeadm.yaml")}`;
  await runOn(first, await toolPath("kubeadm-newest"), "certs", "renew", "etcd-healthcheck-client", config);
  assert.notEqual(await certificate(), old);
  assert.equal(await inArchiver("cat /tls/cert"), await certificate());
});

test("an undo brings back a deleted namespace, and its application runs again", async (t) => {
  await applyObjects(...shop(controlPlaneRole));
  await poll("the application responds", async () => (await shopResponse(second)) === "open secret");
  await kubectl("rollout", "status", "deployment/web", "--namespace=shop");
  await kubectl("delete", "namespace", "shop", "--timeout=10m");
  await poll("the application is down", async () => (await shopResponse(second)) === "");
  await untilArchived();

  const guide = guideOn(first, "Bring back a deleted namespace", { hasSettings: false });
  const log = await guide.follow(1);
  t.diagnostic(log);
  targets.revision = Number(/--namespace shop --to-revision (\d+)/.exec(log)?.[1]);
  // kube-apiserver compacts every five minutes. After that, only the archive has the objects.
  await compact(targets.revision + 1);
  t.diagnostic(await guide.follow(2));
  await guide.follow(3);
  assert.deepEqual(guide.remaining, []);
  await poll("the application responds again", async () => (await shopResponse(second)) === "open secret");
});

async function compact(revision: number): Promise<void> {
  const script = `. ${join(homeOf(first), "archive.env")}; ${await toolPath("etcdctl")} compact ${revision}`;
  await runOn(first, "env", `HOME=${homeOf(first)}`, "bash", "--norc", "-c", script);
}

test("the control plane is restored to a time, its nodes are Ready, and the archive continues as a descendant", async (t) => {
  await kubectl("create", "configmap", "before");
  await untilArchived();
  const uids = await uidsInShop();
  targets.time = new Date().toISOString();
  await kubectl("create", "configmap", "after");
  await kubectl("delete", "configmap", "before");
  await kubectl("delete", "deployment", "web", "--namespace=shop", "--cascade=foreground");
  await untilArchived();

  const guide = guideOn(first, "Restore the control plane");
  const guides = [guide, ...nodes.slice(1).map((node) => guideOn(node, "Restore the control plane"))];
  const reports = new Set<string>();
  for (const one of guides) reports.add(await one.follow(1));
  assert.equal(reports.size, 1, [...reports].join(""));
  for (const node of nodes) assert.ok(await runsStaticPod(node));
  for (const one of guides) await one.follow(2);
  for (const node of nodes)
    await poll("the static Pods have stopped", async () => !(await runsStaticPod(node)));
  for (const step of [3, 4]) for (const one of guides) await one.follow(step);
  const restartedMs = Date.now();
  await Promise.all(nodes.map(stopKubelet));
  await Promise.all(nodes.map(startKubelet));
  await followUntilItWorks(guide, 5);

  // The restored Nodes were Ready at the target too, so only a new heartbeat shows that the kubelets are back.
  await poll("every kubelet has renewed its Lease", async () => {
    const times = await kubectl("get", "leases", "-n", "kube-node-lease", "-o=jsonpath={..spec.renewTime}");
    return times.split(" ").filter((time) => Date.parse(time) > restartedMs).length === nodes.length;
  });
  assert.equal(
    await kubectl("get", "configmaps", "before", "after", "--ignore-not-found", "-o=name"),
    "configmap/before\n",
  );
  assert.equal(await uidsInShop(), uids);
  await poll("the application responds again", async () => (await shopResponse(second)) === "open secret");
  await kubectl("rollout", "restart", "deployment/web", "--namespace=shop");
  await kubectl("rollout", "status", "deployment/web", "--namespace=shop", "--timeout=10m");

  t.diagnostic(await followUntilItWorks(guide, 6));
  assert.deepEqual(guide.remaining, []);
  await kubectl(
    "rollout",
    "status",
    "daemonset/etcdlike-archive",
    "--namespace=kube-system",
    "--timeout=10m",
  );
  await kubectl("delete", "job", "first-rehearsal", "--namespace=kube-system");
  await guideOn(first, "Prepare the nodes").follow(3);
  await guide.follow(5);
});
