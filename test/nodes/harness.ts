// The test harness: a three-node Kubernetes cluster on this machine, with IPv4, IPv6 or both. The control plane listens
// on a bridge, and each node is a network namespace with its own containerd, kubelet and kube-proxy. It needs root. All
// state, including a PID file for each process, is in one directory, so that another process can tear the cluster down.

import { generateKeyPairSync, randomBytes } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { access, mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { freePort } from "../../node/lib/testing/scratch.ts";
import { kubeconfigText } from "../k8s/support/control-plane.ts";
import { kubectlFor } from "../k8s/support/kubectl.ts";
import { enforcePlatformRules, strictAdmissionFlags } from "../k8s/support/strictness.ts";
import { awaitStartup, type Background, startInBackground } from "../tools/background.ts";
import { debianTool } from "../tools/debian.ts";
import { kubernetesTool } from "../tools/kubectl-helm.ts";
import { toolPath } from "../tools/toolchain.ts";
import { type Addressing, type Family, families, inUrl } from "./addresses.ts";
import { createNodeCgroups, removeNodeCgroups } from "./cgroups.ts";
import { buildImages } from "./images.ts";
import { cniConfig, containerdConfig, kubeletConfig } from "./node-config.ts";
import { proxyInjection, proxyInjectionFlags } from "./proxy-injection.ts";
import { attempt, run } from "./shell.ts";

export const harnessDir = "/var/tmp/etcdlike-bed";
export const adminKubeconfig = join(harnessDir, "admin.kubeconfig");
const etcdUrlFile = join(harnessDir, "etcd.url");
const bridge = "elbed0";
const apiPort = 6443;
/** Where the controller manager's host-path provisioner puts volumes. */
const volumesDir = "/tmp/hostpath_pv";

export interface KubeNode {
  readonly name: string;
  readonly index: number;
  readonly directory: string;
}

export const nodes: readonly KubeNode[] = [1, 2, 3].map((index) => ({
  name: `elnode${index}`,
  index,
  directory: join(harnessDir, `elnode${index}`),
}));

/** The user that members run as. */
export const memberUser = 65_532;

/** The first family is the primary one: the API server uses it, and it is the default for Services. */
type Families = readonly [Family, ...Family[]];

export async function startHarness(addressing: Addressing = "ipv4"): Promise<void> {
  await startWith(addressing, async (ipFamilies, archives) => {
    await startControlPlane(ipFamilies);
    // Only one test needs the next version's image, and it imports it.
    const common = archives.filter((archive) => !isNextMember(archive));
    const started = await Promise.allSettled(nodes.map((node) => prepareNode(node, common, ipFamilies)));
    for (const one of started) if (one.status === "rejected") throw one.reason;
    // Every kubelet deletes and binds the same socket for device plugins, and exits if another one gets in between.
    for (const node of nodes) {
      await startKubelet(node);
      await startProxy(node, ipFamilies);
      await enforceNetworkPolicies(node, ipFamilies);
    }
  });
}

/** Creates the harness's directory and network, and runs `start`. Tears everything down if that fails. */
export async function startWith(
  addressing: Addressing,
  start: (ipFamilies: Families, archives: readonly string[]) => Promise<void>,
): Promise<void> {
  if (await exists(harnessDir))
    throw new Error(
      `${harnessDir} exists: tear the old test cluster down first with "node test/nodes/main.ts down"`,
    );
  const archives = await prepareHarness();
  await mkdir(harnessDir, { recursive: true });
  try {
    const ipFamilies = families(addressing);
    await createNetwork(ipFamilies);
    await start(ipFamilies, archives);
  } catch (error) {
    await stopHarness();
    throw error;
  }
}

/**
 * Installs or builds the tools and images that the harness needs, which takes minutes the first time. Returns the image
 * archives.
 */
export async function prepareHarness(): Promise<readonly string[]> {
  for (const tool of ["containerd", "runc", "cni", "ip", "iptables", "conntrack"]) await debianTool(tool);
  for (const tool of ["kubectl", "helm"] as const) await kubernetesTool(tool);
  for (const tool of ["etcd", "kube-apiserver", "kubelet", "coredns", "network-policies"])
    await toolPath(tool);
  return buildImages();
}

export const isNextMember = (archive: string) => archive.endsWith("/next-node.tar");

// ---- Network ----

async function createNetwork(ipFamilies: Families): Promise<void> {
  await run("ip", "link", "add", bridge, "type", "bridge");
  await run("ip", "link", "set", bridge, "up");
  for (const node of nodes) {
    const [outer, inner] = [`${node.name}h`, `${node.name}n`];
    await run("ip", "netns", "add", node.name);
    await run("ip", "link", "add", outer, "type", "veth", "peer", "name", inner);
    await run("ip", "link", "set", outer, "master", bridge, "up");
    await run("ip", "link", "set", inner, "netns", node.name);
    await run("ip", "-n", node.name, "link", "set", "lo", "up");
    await run("ip", "-n", node.name, "link", "set", inner, "up");
  }
  for (const family of ipFamilies) await addAddresses(family);
}

/** Assigns the addresses, and adds routes to each node's Pod CIDR on the host and on the other nodes. */
async function addAddresses(family: Family): Promise<void> {
  const { flag, gateway, prefixBits, addressOptions: options } = family;
  await run("ip", "addr", "add", `${gateway}/${prefixBits}`, "dev", bridge, ...options);
  for (const node of nodes) {
    const ip = ["ip", "-n", node.name, flag] as const;
    const address = family.nodeAddress(node.index);
    await run(...ip, "addr", "add", `${address}/${prefixBits}`, "dev", `${node.name}n`, ...options);
    await run(...ip, "route", "add", "default", "via", gateway);
    await run("ip", "netns", "exec", node.name, "sh", "-c", `echo 1 > ${family.forwarding}`);
    await run("ip", flag, "route", "add", family.nodePods(node.index), "via", address);
    for (const { index } of nodes) {
      if (index === node.index) continue;
      await run(...ip, "route", "add", family.nodePods(index), "via", family.nodeAddress(index));
    }
  }
}

// ---- Processes ----

export async function background(
  name: string,
  command: string,
  args: readonly string[],
): Promise<Background> {
  const started = startInBackground(command, args, {
    logFile: join(harnessDir, `${name}.log`),
    isDetached: true,
  });
  await writeFile(join(harnessDir, `${name}.pid`), String(started.pid));
  return started;
}

/**
 * Wraps a command so that it enters the node's network namespace, and its mount namespace if kubeadm-cluster.ts has
 * given it one. `ip netns exec` would hide the cgroups.
 */
export function inNodeNetwork(
  node: KubeNode,
  command: string,
  args: readonly string[],
): readonly [string, readonly string[]] {
  const holder = join(harnessDir, `${node.name}-mounts.pid`);
  const mounts = existsSync(holder) ? [`--mount=/proc/${readFileSync(holder, "utf8")}/ns/mnt`] : [];
  return ["nsenter", [`--net=/run/netns/${node.name}`, ...mounts, command, ...args]];
}

async function startControlPlane(ipFamilies: Families): Promise<void> {
  const [{ gateway }] = ipFamilies;
  const etcdPort = await freePort();
  const etcdUrl = `http://127.0.0.1:${etcdPort}`;
  await background("etcd", await toolPath("etcd"), [
    ...["--name=bed", `--data-dir=${join(harnessDir, "etcd")}`, "--unsafe-no-fsync"],
    ...[`--listen-client-urls=${etcdUrl}`, `--advertise-client-urls=${etcdUrl}`],
    ...[`--listen-peer-urls=http://127.0.0.1:${await freePort()}`],
  ]);
  await writeFile(etcdUrlFile, etcdUrl);
  const { privateKey, publicKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  await writeFile(join(harnessDir, "sa.key"), privateKey.export({ type: "pkcs8", format: "pem" }), {
    mode: 0o600,
  });
  await writeFile(join(harnessDir, "sa.pub"), publicKey.export({ type: "spki", format: "pem" }));
  const users = [
    { name: "admin", user: "admin", groups: "system:masters" },
    { name: "controllers", user: "system:kube-controller-manager", groups: "system:masters" },
    { name: "scheduler", user: "system:kube-scheduler", groups: "" },
    { name: "proxy", user: "system:kube-proxy", groups: "" },
    { name: "dns", user: "bed:dns", groups: "system:masters" },
    { name: "policies", user: "bed:policies", groups: "system:masters" },
    ...nodes.map((node) => ({ name: node.name, user: `system:node:${node.name}`, groups: "system:nodes" })),
  ].map((user) => ({ ...user, token: randomBytes(16).toString("hex") }));
  const lines = users.map(({ token, user, groups }) => `${token},${user},${user},"${groups}"`);
  await writeFile(join(harnessDir, "tokens.csv"), `${lines.join("\n")}\n`, { mode: 0o600 });

  const apiServer = await background("kube-apiserver", await toolPath("kube-apiserver"), [
    ...[`--etcd-servers=${etcdUrl}`, `--bind-address=${gateway}`, `--advertise-address=${gateway}`],
    ...[`--secure-port=${apiPort}`, `--cert-dir=${join(harnessDir, "certs")}`],
    ...[`--token-auth-file=${join(harnessDir, "tokens.csv")}`, "--authorization-mode=Node,RBAC"],
    ...["--allow-privileged=true", "--kubelet-preferred-address-types=InternalIP"],
    ...[
      `--service-cluster-ip-range=${ipFamilies.map(({ services }) => services).join()}`,
      "--service-account-issuer=https://kubernetes.default.svc",
    ],
    ...[`--service-account-key-file=${join(harnessDir, "sa.pub")}`],
    ...[`--service-account-signing-key-file=${join(harnessDir, "sa.key")}`],
    ...[...(await strictAdmissionFlags(harnessDir)), ...proxyInjectionFlags],
  ]);
  const certificate = join(harnessDir, "certs", "apiserver.crt");
  await awaitStartup("the API server's certificate", apiServer, () => exists(certificate));
  const ca = await readFile(certificate, "utf8");
  const server = `https://${inUrl(gateway)}:${apiPort}`;
  for (const { name, token } of users) {
    const text = kubeconfigText({ server, token, ca });
    await writeFile(join(harnessDir, `${name}.kubeconfig`), text, { mode: 0o600 });
  }
  await awaitStartup(
    "the API server",
    apiServer,
    async () => (await kubectl("get", "--raw=/readyz").catch(() => "")) === "ok",
  );

  await background("kube-controller-manager", await toolPath("kube-controller-manager"), [
    ...[
      `--kubeconfig=${join(harnessDir, "controllers.kubeconfig")}`,
      "--leader-elect=false",
      "--secure-port=0",
    ],
    ...[`--service-account-private-key-file=${join(harnessDir, "sa.key")}`, `--root-ca-file=${certificate}`],
    ...["--enable-hostpath-provisioner=true", "--node-monitor-grace-period=30s"],
  ]);
  // The provisioner creates directories that only root may enter, and fsGroup does not apply to hostPath volumes.
  const chownLoop = `while sleep 0.3; do chown ${memberUser}:${memberUser} ${volumesDir}/*/ 2>/dev/null; done`;
  await background("volume-owner", "sh", ["-c", chownLoop]);
  await background("kube-scheduler", await toolPath("kube-scheduler"), [
    ...[
      `--kubeconfig=${join(harnessDir, "scheduler.kubeconfig")}`,
      "--leader-elect=false",
      "--secure-port=0",
    ],
  ]);
  await writeFile(
    join(harnessDir, "Corefile"),
    `.:53 {
  bind ${gateway}
  errors
  kubernetes cluster.local in-addr.arpa ip6.arpa {
    kubeconfig ${join(harnessDir, "dns.kubeconfig")}
    ttl 5
  }
}
`,
  );
  await background("coredns", await toolPath("coredns"), ["-conf", join(harnessDir, "Corefile")]);
  await kubectlApply({
    apiVersion: "storage.k8s.io/v1",
    kind: "StorageClass",
    metadata: { name: "bed", annotations: { "storageclass.kubernetes.io/is-default-class": "true" } },
    provisioner: "kubernetes.io/host-path",
  });
  for (const object of proxyInjection(ipFamilies.map((family) => family.gateway))) await kubectlApply(object);
  await enforcePlatformRules(await kubectlFor(adminKubeconfig), "admissionregistration.k8s.io/v1");
}

export async function prepareNode(
  node: KubeNode,
  archives: readonly string[],
  ipFamilies: Families,
): Promise<void> {
  for (const name of ["cni", "manifests"]) await mkdir(join(node.directory, name), { recursive: true });
  const socket = join(node.directory, "containerd.sock");
  await writeFile(join(node.directory, "containerd.toml"), containerdConfig(node, socket));
  await writeFile(
    join(node.directory, "cni", "10-bed.conflist"),
    JSON.stringify(cniConfig(node, ipFamilies)),
  );
  const containerd = await background(
    `${node.name}-containerd`,
    ...inNodeNetwork(node, await debianTool("containerd"), [
      "--config",
      join(node.directory, "containerd.toml"),
    ]),
  );
  await awaitStartup(
    "containerd",
    containerd,
    async () => (await attempt("ctr", "-a", socket, "version")) !== "",
  );
  for (const archive of archives) await importImage(node, archive);

  await createNodeCgroups(node.name);
  await writeFile(
    join(node.directory, "kubelet.json"),
    JSON.stringify(kubeletConfig(node, socket, ipFamilies[0])),
  );
  const addresses = ipFamilies.map((family) => family.nodeAddress(node.index));
  await writeFile(join(node.directory, "addresses"), addresses.join());
}

export async function startProxy(node: KubeNode, ipFamilies: Families): Promise<void> {
  await writeFile(
    join(node.directory, "proxy.json"),
    JSON.stringify({
      apiVersion: "kubeproxy.config.k8s.io/v1alpha1",
      kind: "KubeProxyConfiguration",
      clientConnection: { kubeconfig: join(harnessDir, "proxy.kubeconfig") },
      clusterCIDR: ipFamilies.map(({ pods }) => pods).join(),
      mode: "iptables",
      hostnameOverride: node.name,
      healthzBindAddress: "127.0.0.1:10256",
      metricsBindAddress: "127.0.0.1:10249",
      conntrack: { maxPerCore: 0, min: 0, tcpEstablishedTimeout: "0s", tcpCloseWaitTimeout: "0s" },
    }),
  );
  await background(
    `${node.name}-kube-proxy`,
    ...inNodeNetwork(node, await toolPath("kube-proxy"), [`--config=${join(node.directory, "proxy.json")}`]),
  );
}

/**
 * Lets kube-network-policies decide on every new TCP connection between Pods. The rule is ours, because the program's own
 * needs a kernel with nftables' `queue`. The tests connect from the control plane's address, which is exempt.
 */
async function enforceNetworkPolicies(node: KubeNode, ipFamilies: Families): Promise<void> {
  const inNode = (command: string, ...args: string[]) => inNodeNetwork(node, command, args);
  await background(
    `${node.name}-network-policies`,
    ...inNode(await toolPath("network-policies"), join(harnessDir, "policies.kubeconfig"), node.name),
  );
  for (const { flag, pods } of ipFamilies) {
    const program = flag === "-6" ? "ip6tables" : "iptables";
    // The traffic between the Pods of one node passes only its bridge.
    const setting = `echo 1 > /proc/sys/net/bridge/bridge-nf-call-${program}`;
    await run("ip", "netns", "exec", node.name, "sh", "-c", setting);
    const rule = `-t mangle -A FORWARD -s ${pods} -d ${pods} -p tcp --syn -j NFQUEUE --queue-num 100`;
    await run("ip", "netns", "exec", node.name, program, ...rule.split(" "));
  }
}

const zoneLabelOf = ({ index }: KubeNode) => `topology.kubernetes.io/zone=zone-${index}`;

/** Resolves when the node is Ready. */
export async function startKubelet(node: KubeNode): Promise<void> {
  const kubelet = await background(
    `${node.name}-kubelet`,
    ...inNodeNetwork(node, await toolPath("kubelet"), [
      `--config=${join(node.directory, "kubelet.json")}`,
      `--kubeconfig=${join(harnessDir, `${node.name}.kubeconfig`)}`,
      `--root-dir=${join(node.directory, "kubelet")}`,
      `--cert-dir=${join(node.directory, "certs")}`,
      `--hostname-override=${node.name}`,
      `--node-ip=${await readFile(join(node.directory, "addresses"), "utf8")}`,
      `--node-labels=${zoneLabelOf(node)}`,
      // Each kubelet would collect the statistics of all cgroups of this machine every 10 s.
      "--housekeeping-interval=5m",
    ]),
  );
  await awaitStartup(`${node.name} is Ready`, kubelet, async () =>
    / Ready[ ,]/.test(await kubectl("get", `node/${node.name}`, "--no-headers").catch(() => "")),
  );
}

export async function stopKubelet(node: KubeNode): Promise<void> {
  await stopProcess(`${node.name}-kubelet.pid`);
  await rm(join(harnessDir, `${node.name}-kubelet.pid`));
}

/** Sends SIGKILL to a container's process. The kubelet restarts the container. */
export async function killContainer(node: KubeNode, id: string): Promise<void> {
  await run("ctr", ...ctrFlags(node), "tasks", "kill", "-s", "SIGKILL", id);
}

/** Loads a docker-archive file into the node's containerd. It replaces an image of the same name. */
export async function importImage(node: KubeNode, archive: string): Promise<void> {
  await run("ctr", ...ctrFlags(node), "images", "import", "--no-unpack", archive);
}

export function ctrFlags(node: KubeNode): readonly string[] {
  return ["-a", join(node.directory, "containerd.sock"), "-n", "k8s.io"];
}

/** Simulates a node failure: cuts its network link and stops its kubelet. Its containers keep running, unreachable. */
export async function loseNode(node: KubeNode): Promise<void> {
  await run("ip", "link", "set", `${node.name}h`, "down");
  await stopKubelet(node);
}

/** Brings the node back if it was lost, uncordons it, and labels it with its zone. */
export async function restoreNode(node: KubeNode): Promise<void> {
  if (!(await exists(join(harnessDir, `${node.name}-kubelet.pid`)))) {
    await run("ip", "link", "set", `${node.name}h`, "up");
    await startKubelet(node);
  }
  await kubectl("uncordon", node.name);
  await kubectl("label", "node", node.name, "--overwrite", zoneLabelOf(node));
}

/** The control plane's own etcd. */
export function controlPlaneEtcdUrl(): Promise<string> {
  return readFile(etcdUrlFile, "utf8");
}

// ---- Teardown ----

/** Tears down whatever exists of the harness. It is idempotent. */
export async function stopHarness(): Promise<void> {
  if (await exists(harnessDir)) {
    const pids = (await readdir(harnessDir)).filter((name) => name.endsWith(".pid"));
    const of = (part: string) => pids.filter((name) => name.includes(part));
    // Stop the kubelets first, so that they restart nothing, and stop containerd after its containers.
    await Promise.all(pids.filter((one) => !one.includes("containerd")).map(stopProcess));
    await Promise.all(nodes.map(removeContainers));
    await Promise.all(of("containerd").map(stopProcess));
  }
  await killShims();
  for (const node of nodes) {
    await attempt("ip", "netns", "delete", node.name);
    await attempt("ip", "link", "delete", `${node.name}h`);
  }
  await attempt("ip", "link", "delete", bridge);
  await unmountBelow(harnessDir);
  for (const node of nodes) await removeNodeCgroups(node.name);
  await rm(harnessDir, { recursive: true, force: true });
  await rm(volumesDir, { recursive: true, force: true });
}

async function stopProcess(pidFile: string): Promise<void> {
  const pid = Number(await readFile(join(harnessDir, pidFile), "utf8"));
  for (const signal of ["SIGTERM", "SIGKILL"] as const) {
    try {
      process.kill(pid, signal);
    } catch {
      // The process has already exited.
      return;
    }
    for (let i = 0; i < 50 && (await exists(`/proc/${pid}`)); i++) await sleep(100);
  }
}

async function removeContainers(node: KubeNode): Promise<void> {
  const ctr = ctrFlags(node);
  const tasks = (await attempt("ctr", ...ctr, "tasks", "list", "-q")).split("\n").filter((id) => id !== "");
  for (const id of tasks) await attempt("ctr", ...ctr, "tasks", "kill", "-s", "SIGKILL", id);
  for (const id of tasks) await attempt("ctr", ...ctr, "tasks", "delete", "--force", id);
  const containers = (await attempt("ctr", ...ctr, "containers", "list", "-q"))
    .split("\n")
    .filter((id) => id !== "");
  for (const id of containers) {
    // Nothing else deletes a Pod's network namespace once its sandbox is gone.
    const info = await attempt("ctr", ...ctr, "containers", "info", id);
    const namespace = /\/run\/netns\/(cni-[0-9a-f-]+)/.exec(info)?.[1];
    await attempt("ctr", ...ctr, "containers", "delete", id);
    if (namespace !== undefined) await attempt("ip", "netns", "delete", namespace);
  }
}

/** Kills leftover shims. containerd does not track containers whose start was interrupted. */
async function killShims(): Promise<void> {
  for (const pid of (await readdir("/proc")).filter((name) => /^\d+$/.test(name))) {
    const words = (await readFile(join("/proc", pid, "cmdline"), "utf8").catch(() => "")).split("\0");
    const isOurs = words.some(
      (word) => word.startsWith(`${harnessDir}/`) && word.endsWith("/containerd.sock"),
    );
    if (isOurs && words[0]?.includes("containerd-shim") === true) await attempt("kill", "-KILL", pid);
  }
}

async function unmountBelow(directory: string): Promise<void> {
  const points = (await readFile("/proc/self/mounts", "utf8"))
    .split("\n")
    .map((line) => line.split(" ")[1] ?? "")
    .filter((point) => point.startsWith(`${directory}/`));
  for (const point of points.reverse()) await attempt("umount", "--lazy", point);
}

// ---- Helpers ----

async function kubectl(...args: readonly string[]): Promise<string> {
  return run(await kubernetesTool("kubectl"), "--kubeconfig", adminKubeconfig, ...args);
}

async function kubectlApply(object: object): Promise<void> {
  const file = join(harnessDir, "object.json");
  await writeFile(file, JSON.stringify(object));
  await kubectl("apply", "-f", file);
}

async function exists(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  );
}
