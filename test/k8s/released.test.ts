// Manifests of the first releases, which are still stored. The API server must neither reject nor prune any of their fields.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { type ControlPlane, startControlPlane } from "./support/control-plane.ts";
import { type Cli, installCrds, kubectlFor } from "./support/kubectl.ts";

let plane: ControlPlane;
let kubectl: Cli;

before(async () => {
  plane = await startControlPlane();
  kubectl = await kubectlFor(plane.adminKubeconfig);
  await installCrds(kubectl);
});
after(() => plane.stop());

const server = {
  bucket: "backups",
  endpoint: "https://minio.example:9000",
  region: "eu-central-1",
  forcePathStyle: true,
  credentialsSecretRef: { name: "keys" },
  caSecretRef: { name: "authority" },
};
const sha256 = "a".repeat(64);
const inStore = { s3: { ...server, key: "etcd.db" }, sha256 };
const onVolume = { pvc: { claimName: "backups", path: "etcd/a.db" }, sha256 };
const toStore = { s3: { ...server, prefix: "etcd" } };
const toVolume = { pvc: { claimName: "backups", subPath: "etcd" } };
const clusterRef = { name: "full" };
const rotation = { renewBeforeSeconds: 1_000_000, caOverlapSeconds: 1_000 };

const fullCluster = {
  replicas: 5,
  version: "0.1.0",
  paused: true,
  progressDeadlineSeconds: 900,
  image: {
    repository: "registry.example/etcdlike",
    digest: `sha256:${sha256}`,
    pullPolicy: "Always",
    pullSecrets: ["registry"],
  },
  storage: { size: "1Gi", storageClassName: "fast", accessMode: "ReadWriteOncePod", reclaimPolicy: "Delete" },
  template: {
    labels: { team: "db" },
    annotations: { note: "kept" },
    resources: { requests: { cpu: "1", memory: "1Gi" }, limits: { memory: "2Gi" } },
    nodeSelector: { disk: "fast" },
    tolerations: [{ key: "db", operator: "Exists" }],
    affinity: { nodeAffinity: {} },
    priorityClassName: "high",
    terminationGracePeriodSeconds: 60,
  },
  spread: { mode: "Required", topologyKeys: ["kubernetes.io/hostname"] },
  services: { client: { type: "LoadBalancer", labels: { a: "b" }, annotations: { c: "d" } } },
  tls: {
    peer: { mode: "Mutual", source: "Auto" },
    client: { mode: "Mutual", source: "Auto", hosts: ["db.example"] },
    rotation,
  },
  options: {
    // Larger than the volume, which earlier releases accepted.
    quotaBackendBytes: 8_589_934_592,
    maxRequestBytes: 2_000_000,
    snapshotCount: 5_000,
    heartbeatIntervalMs: 200,
    electionTimeoutMs: 2_000,
    autoCompaction: { mode: "periodic", retention: "1h" },
  },
  updateStrategy: { type: "OnDelete" },
  healing: { replaceAfterSeconds: 600, maintenanceSeconds: 7_200, maxReplacementsPerHour: 1 },
  maintenance: {
    defrag: {
      freeSpaceAbove: "200Mi",
      quotaUsageAbove: "80%",
      minReclaim: "64Mi",
      minIntervalSeconds: 7_200,
    },
  },
  monitoring: { scrape: "Annotations" },
};

const schedule = {
  clusterRef,
  schedule: "30 3 * * *",
  timeZone: "Europe/Berlin",
  suspend: true,
  concurrencyPolicy: "Replace",
  startingDeadlineSeconds: 600,
  retention: { keepLast: 14, maxAgeSeconds: 1_000_000 },
};
const taking = { deletionPolicy: "Delete", activeDeadlineSeconds: 600 };
const restoring = { clusterRef, consent: "full", bumpRevision: 1_000, activeDeadlineSeconds: 600 };
const bootstrapOf = (bootstrap: object) => ({ replicas: 1, bootstrap });

const manifests: readonly (readonly [string, string, object])[] = [
  ["EtcdLikeCluster", "full", fullCluster],
  ["EtcdLikeCluster", "adopts", bootstrapOf({ adoptFrom: { clusterId: "c0ffee" } })],
  ["EtcdLikeCluster", "restores", bootstrapOf({ restoreFrom: { source: inStore, bumpRevision: 7 } })],
  ["EtcdLikeCluster", "restores-volume", bootstrapOf({ restoreFrom: { source: onVolume, bumpRevision: 7 } })],
  [
    "EtcdLikeCluster",
    "restores-ref",
    bootstrapOf({ restoreFrom: { snapshotRef: { name: "s" }, bumpRevision: 7 } }),
  ],
  [
    "EtcdLikeCluster",
    "own-certificates",
    {
      tls: {
        peer: { mode: "Mutual", source: "Secret", secretName: "given" },
        client: { mode: "Server", source: "Secret", secretName: "given" },
        rotation,
      },
    },
  ],
  [
    "EtcdLikeCluster",
    "with-users",
    { auth: { enabled: true, credentialsSecretRef: { name: "root" }, tokenTtlSeconds: 600 } },
  ],
  [
    "EtcdLikeRole",
    "orders",
    {
      clusterRef,
      name: "Orders",
      adopt: true,
      permissions: [
        { access: "ReadWrite", prefix: "" },
        { access: "Read", key: "/flags" },
        { access: "Write", range: { from: "a", to: "b" } },
        { access: "Write", range: { from: "" } },
      ],
    },
  ],
  [
    "EtcdLikeUser",
    "shop",
    {
      clusterRef,
      name: "Shop",
      roles: ["Orders"],
      authentication: "Password",
      adopt: true,
      passwordSecretRef: { name: "shop" },
    },
  ],
  ["EtcdLikeUser", "certified", { clusterRef, authentication: "Certificate" }],
  ["EtcdLikeSnapshot", "stored", { clusterRef, destination: toStore, ...taking }],
  ["EtcdLikeSnapshot", "kept", { clusterRef, destination: toVolume, ...taking }],
  ["EtcdLikeSnapshotSchedule", "nightly", { ...schedule, template: { destination: toStore, ...taking } }],
  ["EtcdLikeSnapshotSchedule", "hourly", { ...schedule, template: { destination: toVolume, ...taking } }],
  ["EtcdLikeRestore", "by-ref", { ...restoring, snapshotRef: { name: "stored" } }],
  ["EtcdLikeRestore", "from-store", { ...restoring, source: inStore }],
  ["EtcdLikeRestore", "from-volume", { ...restoring, source: onVolume }],
  ["EtcdLikeRestore", "from-member", { ...restoring, survivor: { member: "full-0-abcd" } }],
  [
    "EtcdLikeDefrag",
    "all",
    {
      clusterRef,
      rule: { all: true, minReclaim: "32Mi" },
      memberTimeoutSeconds: 600,
      ttlSecondsAfterFinished: 60,
    },
  ],
  ["EtcdLikeDefrag", "some", { clusterRef, rule: { freeSpaceAbove: "1Gi", quotaUsageAbove: "70%" } }],
];

/** Checks that `found` contains all of `wanted`. It may have additional defaulted fields. */
function assertKept(found: unknown, wanted: unknown, path: string): void {
  if (typeof wanted !== "object" || wanted === null) {
    assert.deepEqual(found, wanted, path);
    return;
  }
  for (const [key, value] of Object.entries(wanted)) {
    assertKept((found as Record<string, unknown> | undefined)?.[key], value, `${path}.${key}`);
  }
}

test("the current CRDs accept and store every spec field of earlier releases", async () => {
  const items = manifests.map(([kind, name, spec]) => ({
    apiVersion: "etcdlike.io/v1alpha1",
    kind,
    metadata: { name, namespace: "default" },
    spec,
  }));
  const list = JSON.stringify({ apiVersion: "v1", kind: "List", items });
  const outcome = await kubectl.withInput(list, "apply", "--validate=strict", "-f", "-");
  assert.equal(outcome.code, 0, outcome.stderr);
  for (const [kind, name, spec] of manifests) {
    const stored = JSON.parse(await kubectl("get", kind.toLowerCase(), name, "-o", "json")) as {
      spec: unknown;
    };
    assertKept(stored.spec, spec, `${kind} ${name}`);
  }
});

test("a cluster formed by an earlier release still accepts spec and status changes", async () => {
  const patch = (body: object, ...more: readonly string[]) =>
    kubectl("patch", "elc", "full", "--type=merge", "-p", JSON.stringify(body), ...more);
  const since = "2026-01-01T00:00:00Z";
  const members = [{ name: "full-0-abcd", health: "Healthy", since, raftIndex: 7 }];
  await patch({ status: { clusterId: "c1", incarnations: 1, members } }, "--subresource=status");
  await patch({ spec: { paused: false, storage: { size: "2Gi" } } });
  await patch({ status: { storageSize: "3221225472" } }, "--subresource=status");
  await patch({ status: { replicas: 1 } }, "--subresource=status");
});
