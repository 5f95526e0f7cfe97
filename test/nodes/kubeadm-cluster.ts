// A variant of the test harness in which all three nodes are control plane nodes. kubeadm writes their certificates and
// their static Pods for etcd, kube-apiserver, the controller manager and the scheduler. Each node has a mount namespace
// with its own /etc/kubernetes and /var/lib, so that these have kubeadm's default paths. There is no cluster DNS.
import { copyFile, mkdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { stringify } from "yaml";
import { kubernetesVersions, toolPath } from "../tools/toolchain.ts";
import { families } from "./addresses.ts";
import { kubectl } from "./first-cluster.ts";
import {
  adminKubeconfig,
  background,
  harnessDir,
  inNodeNetwork,
  type KubeNode,
  nodes,
  prepareNode,
  startKubelet,
  startProxy,
  startWith,
} from "./harness.ts";
import { images } from "./images.ts";
import { poll } from "./poll.ts";
import { run } from "./shell.ts";

const [family] = families("ipv4");
const controlPlaneImage = "localhost/etcdlike-bed/control-plane:1";
const components = ["kube-apiserver", "kube-controller-manager", "kube-scheduler"];
/** The files that all control plane nodes have in common, below /etc/kubernetes/pki. */
const sharedFiles = [
  ...["ca", "front-proxy-ca", "etcd/ca"].flatMap((name) => [`${name}.crt`, `${name}.key`]),
  ...["sa.key", "sa.pub"],
];

export const controlPlaneRole = "node-role.kubernetes.io/control-plane";
export const peerUrlOf = ({ index }: KubeNode) => `https://${family.nodeAddress(index)}:2380`;
export const initialCluster = nodes.map((node) => `${node.name}=${peerUrlOf(node)}`).join();

/** Returns where this machine sees a file of the node's /etc/kubernetes. */
export const kubernetesFileOf = (node: KubeNode, path = "") => join(node.directory, "kubernetes", path);

/** Runs a command on the node, and returns its standard output. */
export function runOn(node: KubeNode, command: string, ...args: readonly string[]): Promise<string> {
  const [program, wrapped] = inNodeNetwork(node, command, args);
  return run(program, ...wrapped);
}

export function startKubeadmCluster(): Promise<void> {
  return startWith("ipv4", async (ipFamilies, archives) => {
    const needed = archives.filter((archive) => ["pause.tar", "node.tar"].includes(basename(archive)));
    const built = await buildControlPlaneImage();
    for (const node of nodes) {
      await separateFiles(node);
      await runKubeadm(node);
      await prepareNode(node, [...needed, built], ipFamilies);
    }
    await rm(built);
    // No node becomes Ready before etcd has a quorum.
    const started = await Promise.allSettled(nodes.map(startKubelet));
    for (const one of started) if (one.status === "rejected") throw one.reason;
    for (const node of nodes) await startProxy(node, ipFamilies);
    await kubectl("label", "nodes", "--all", `${controlPlaneRole}=`);
    await kubectl("taint", "nodes", "--all", `${controlPlaneRole}:NoSchedule`);
  });
}

/** Builds one image with the programs of all four static Pods. Returns the archive's path. */
async function buildControlPlaneImage(): Promise<string> {
  const file = join(harnessDir, "control-plane.tar");
  const container = (await run("buildah", "from", "scratch")).trim();
  for (const name of components)
    await run("buildah", "copy", "--quiet", container, await toolPath(name), `/bin/${name}`);
  await run("buildah", "copy", "--quiet", container, await toolPath("etcd-3.7"), "/bin/etcd");
  await run("buildah", "commit", "--quiet", "--rm", container, `docker-archive:${file}:${controlPlaneImage}`);
  return file;
}

/** Starts the process that holds the node's mount namespace. The overlay keeps a mount point out of this machine's /etc. */
async function separateFiles(node: KubeNode): Promise<void> {
  for (const name of ["kubernetes/manifests", "kubernetes/pki/etcd", "var-lib", "etc", "etc-work"])
    await mkdir(join(node.directory, name), { recursive: true });
  await symlink(kubernetesFileOf(node, "manifests"), join(node.directory, "manifests"));
  const script = `cd ${node.directory}
    mount -t overlay -o lowerdir=/etc,upperdir=etc,workdir=etc-work overlay /etc
    mkdir -p /etc/kubernetes
    mount --bind kubernetes /etc/kubernetes
    mount --bind var-lib /var/lib
    echo mounted
    exec sleep infinity`;
  const holder = await background(`${node.name}-mounts`, "unshare", ["--mount", "sh", "-ec", script]);
  await poll(`${node.name} has its own files`, async () => {
    if (!holder.isRunning()) throw new Error(holder.tail());
    return holder.tail().includes("mounted");
  });
}

async function runKubeadm(node: KubeNode): Promise<void> {
  const [first = node] = nodes;
  const config = join(node.directory, "kubeadm.yaml");
  await writeFile(config, kubeadmConfig(node));
  for (const name of node === first ? [] : sharedFiles)
    await copyFile(kubernetesFileOf(first, `pki/${name}`), kubernetesFileOf(node, `pki/${name}`));
  const kubeadm = await toolPath("kubeadm-newest");
  for (const phase of ["certs all", "kubeconfig all", "control-plane all", "etcd local"])
    await runOn(node, kubeadm, "init", "phase", ...phase.split(" "), `--config=${config}`);
  for (const name of ["etcd", ...components]) {
    const manifest = kubernetesFileOf(node, `manifests/${name}.yaml`);
    const text = await readFile(manifest, "utf8");
    await writeFile(manifest, text.replace(/(?<= image: ).*/, controlPlaneImage));
  }
  await copyFile(kubernetesFileOf(node, "kubelet.conf"), join(harnessDir, `${node.name}.kubeconfig`));
  for (const file of node === first ? [adminKubeconfig, join(harnessDir, "proxy.kubeconfig")] : [])
    await copyFile(kubernetesFileOf(node, "super-admin.conf"), file);
}

function kubeadmConfig(node: KubeNode): string {
  const apiVersion = "kubeadm.k8s.io/v1beta4";
  const argsOf = (flags: Readonly<Record<string, string>>) => ({
    extraArgs: Object.entries(flags).map(([name, value]) => ({ name, value })),
  });
  // On a busy machine, a leader would miss the default deadline of 10 s, and exit.
  const election = { "leader-elect-lease-duration": "40s", "leader-elect-renew-deadline": "30s" };
  const documents = [
    {
      apiVersion,
      kind: "InitConfiguration",
      localAPIEndpoint: { advertiseAddress: family.nodeAddress(node.index) },
      nodeRegistration: { name: node.name, criSocket: "unix:///unused.sock" },
    },
    {
      apiVersion,
      kind: "ClusterConfiguration",
      kubernetesVersion: `v${kubernetesVersions.newest}`,
      networking: { serviceSubnet: family.services },
      // kubeadm chooses etcd's flags by the tag.
      etcd: {
        local: { imageTag: images.etcd.split(":")[1], ...argsOf({ "initial-cluster": initialCluster }) },
      },
      controllerManager: argsOf({ ...election, "flex-volume-plugin-dir": "/var/lib/flex-volumes" }),
      scheduler: argsOf(election),
    },
  ];
  return documents.map((one) => stringify(one)).join("---\n");
}
