// How twelve common set-ups run etcd. Each has the settings of its origin, and changes nothing but the image.
import type { ContainerOptions } from "./container.ts";
import type { VolumeOptions } from "./volumes.ts";

export interface SetUp extends ContainerOptions, VolumeOptions {
  readonly name: string;
  readonly target: "like-etcd" | "like-bitnami";
  /** Where the volume is mounted. A set-up without a volume gets one at its data directory. */
  readonly volume: string;
  /** The certificates are then in /pki. */
  readonly hasTls?: true;
  readonly healthCheck?: readonly string[];
  /** The user and password that clients need. */
  readonly login?: string;
}

const words = (text: string) => text.trim().split(/\s+/);

const anyAddress = "--listen-client-urls=http://0.0.0.0:2379 --advertise-client-urls=http://0.0.0.0:2379";
const controlPlaneFlags = `
  --name=node-1 --data-dir=/var/lib/etcd --listen-client-urls=https://0.0.0.0:2379 --advertise-client-urls=https://etcd:2379
  --listen-peer-urls=https://0.0.0.0:2380 --initial-advertise-peer-urls=https://etcd:2380 --initial-cluster=node-1=https://etcd:2380
  --client-cert-auth=true --cert-file=/pki/cert.pem --key-file=/pki/key.pem --trusted-ca-file=/pki/ca.pem
  --peer-client-cert-auth=true --peer-cert-file=/pki/cert.pem --peer-key-file=/pki/key.pem --peer-trusted-ca-file=/pki/ca.pem
  --feature-gates=InitialCorruptCheck=true --watch-progress-notify-interval=5s`;
const etcdctlHealth = ["etcdctl", "endpoint", "health"];
const scripts = "/opt/bitnami/scripts/etcd";
const bitnami = {
  target: "like-bitnami",
  volume: "/bitnami/etcd",
  dataDir: "data",
  owner: "1001:0",
} as const;

export const setUps: readonly SetUp[] = [
  {
    name: "Dapr",
    target: "like-etcd",
    volume: "/var/lib/etcd/default.etcd",
    command: words(`etcd ${anyAddress}`),
  },
  {
    name: "Talos",
    target: "like-etcd",
    volume: "/var/lib/etcd",
    hasTls: true,
    user: "60:60",
    owner: "60:60",
    isReadOnly: true,
    entrypoint: words(`/usr/local/bin/etcd ${controlPlaneFlags} --auto-tls=false --peer-auto-tls=false`),
  },
  {
    name: "Milvus",
    target: "like-etcd",
    volume: "/etcd",
    tool: "etcd-3.5",
    env: {
      ETCD_AUTO_COMPACTION_MODE: "revision",
      ETCD_AUTO_COMPACTION_RETENTION: "1000",
      ETCD_QUOTA_BACKEND_BYTES: "4294967296",
      ETCD_SNAPSHOT_COUNT: "50000",
    },
    command: words(
      "etcd -advertise-client-urls=http://etcd:2379 -listen-client-urls http://0.0.0.0:2379 --data-dir /etcd",
    ),
    healthCheck: etcdctlHealth,
  },
  {
    name: "OpenIM",
    target: "like-etcd",
    volume: "/etcd-data",
    tool: "etcd-3.5",
    env: {
      ETCD_NAME: "s1",
      ETCD_DATA_DIR: "/etcd-data",
      ETCD_LISTEN_CLIENT_URLS: "http://0.0.0.0:2379",
      ETCD_ADVERTISE_CLIENT_URLS: "http://0.0.0.0:2379",
      ETCD_LISTEN_PEER_URLS: "http://0.0.0.0:2380",
      ETCD_INITIAL_ADVERTISE_PEER_URLS: "http://0.0.0.0:2380",
      ETCD_INITIAL_CLUSTER: "s1=http://0.0.0.0:2380",
      ETCD_INITIAL_CLUSTER_TOKEN: "token",
      ETCD_INITIAL_CLUSTER_STATE: "new",
      ALLOW_NONE_AUTHENTICATION: "no",
    },
  },
  {
    name: "kubeadm",
    target: "like-etcd",
    volume: "/var/lib/etcd",
    hasTls: true,
    entrypoint: words(
      `etcd ${controlPlaneFlags} --listen-metrics-urls=http://127.0.0.1:2381 --snapshot-count=10000`,
    ),
  },
  {
    name: "Testcontainers for Go",
    target: "like-etcd",
    volume: "/data.etcd",
    command: words(`etcd --name=default --data-dir=/data.etcd ${anyAddress}`),
    healthCheck: ["etcdutl", "version"],
  },
  {
    name: "jetcd",
    target: "like-etcd",
    volume: "/data.etcd",
    env: { ETCD_LOG_LEVEL: "info", ETCD_LOGGER: "zap" },
    command: words(`etcd --name etcd0 ${anyAddress} --data-dir /data.etcd`),
  },
  {
    name: "a volume at /var/lib/etcd without --data-dir",
    target: "like-etcd",
    volume: "/var/lib/etcd",
    dataDir: "default.etcd",
    command: words(`/usr/local/bin/etcd ${anyAddress}`),
  },
  {
    ...bitnami,
    name: "a file that calls Bitnami's scripts",
    env: { ALLOW_NONE_AUTHENTICATION: "yes" },
    entrypoint: [`${scripts}/entrypoint.sh`],
    command: ["bash", "-c", `${scripts}/setup.sh && exec ${scripts}/run.sh`],
    healthCheck: ["/opt/bitnami/etcd/bin/etcdctl", "endpoint", "health"],
  },
  {
    ...bitnami,
    name: "APISIX",
    tool: "etcd-3.5",
    env: {
      ETCD_ENABLE_V2: "true",
      ALLOW_NONE_AUTHENTICATION: "yes",
      ETCD_ADVERTISE_CLIENT_URLS: "http://etcd:2379",
      ETCD_LISTEN_CLIENT_URLS: "http://0.0.0.0:2379",
    },
  },
  {
    ...bitnami,
    name: "Bitnami's own file",
    env: { ALLOW_NONE_AUTHENTICATION: "yes" },
    healthCheck: [`${scripts}/healthcheck.sh`],
  },
  {
    ...bitnami,
    name: "Bitnami with ETCD_ROOT_PASSWORD",
    env: { ETCD_ROOT_PASSWORD: "hunter2" },
    login: "root:hunter2",
    healthCheck: [`${scripts}/healthcheck.sh`],
  },
];
