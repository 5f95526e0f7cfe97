// The configuration files of a node.
import { join } from "node:path";
import { isFull } from "../../node/lib/testing/mode.ts";
import type { Family } from "./addresses.ts";
import type { KubeNode } from "./harness.ts";
import { images } from "./images.ts";

export function containerdConfig(node: KubeNode, socket: string): string {
  return `version = 2
root = "${join(node.directory, "containerd")}"
state = "${join(node.directory, "containerd-state")}"
disabled_plugins = ["io.containerd.snapshotter.v1.aufs", "io.containerd.snapshotter.v1.btrfs", "io.containerd.snapshotter.v1.devmapper", "io.containerd.snapshotter.v1.zfs"]
[grpc]
  address = "${socket}"
[plugins."io.containerd.internal.v1.opt"]
  path = "${join(node.directory, "opt")}"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "${images.pause}"
  restrict_oom_score_adj = true
  stream_server_address = "127.0.0.1"
  stream_server_port = "0"
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/usr/lib/cni"
    conf_dir = "${join(node.directory, "cni")}"
`;
}

export function cniConfig(node: KubeNode, ipFamilies: readonly Family[]): object {
  return {
    cniVersion: "0.4.0",
    name: "bed",
    plugins: [
      {
        type: "bridge",
        bridge: "cni0",
        isGateway: true,
        ipMasq: false,
        hairpinMode: true,
        ipam: {
          type: "host-local",
          dataDir: join(node.directory, "ipam"),
          ranges: ipFamilies.map((family) => [{ subnet: family.nodePods(node.index) }]),
          routes: ipFamilies.map(({ anyCidr }) => ({ dst: anyCidr })),
        },
      },
    ],
  };
}

export function kubeletConfig(node: KubeNode, socket: string, first: Family): object {
  return {
    apiVersion: "kubelet.config.k8s.io/v1beta1",
    kind: "KubeletConfiguration",
    containerRuntimeEndpoint: `unix://${socket}`,
    staticPodPath: join(node.directory, "manifests"),
    podLogsDir: join(node.directory, "pod-logs"),
    address: first.nodeAddress(node.index),
    authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
    authorization: { mode: "AlwaysAllow" },
    cgroupDriver: "cgroupfs",
    cgroupRoot: `/${node.name}`,
    failSwapOn: false,
    failCgroupV1: false,
    enforceNodeAllocatable: [],
    imageGCHighThresholdPercent: 100,
    imageGCLowThresholdPercent: 99,
    evictionHard: { "nodefs.available": "1%", "imagefs.available": "1%", "memory.available": "100Mi" },
    clusterDNS: [first.gateway],
    clusterDomain: "cluster.local",
    resolvConf: "",
    nodeStatusUpdateFrequency: "4s",
    nodeLeaseDurationSeconds: 16,
    // In the short form, a changed Secret reaches a Pod sooner.
    syncFrequency: isFull ? "1m" : "20s",
    volumePluginDir: join(node.directory, "volume-plugins"),
  };
}
