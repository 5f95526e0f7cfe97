// Tests the member's Pod. Running Pods carry the template hash, so an operator that computed another hash for the same spec would
// restart every member.

import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../node/common/lib.ts";
import type { ClusterStatus } from "../api/cluster-status.ts";
import { observationOf, tlsOf } from "../clusters/decide/testing/situation.ts";
import { archiverOf } from "./archive.ts";
import { checkPodOf } from "./migration.ts";
import { renderedObjects } from "./objects.ts";
import { podOf, templateHashOf } from "./pod.ts";

function specOf(situation: Parameters<typeof observationOf>[0]) {
  return podOf(observationOf(situation), "c-0", "existing").spec;
}

function containerOf(situation: Parameters<typeof observationOf>[0]) {
  return { args: [], env: [], volumeMounts: [], ...specOf(situation).containers[0] };
}

test("keeps the template hashes that operator 0.6.0 computes", () => {
  const hash = (spec: object) => templateHashOf(observationOf({ spec }), "c-0");
  assert.equal(hash({ tls: tlsOf("Mutual", "None") }), "79d56639918d0bad");
  assert.equal(hash({ tls: tlsOf("Mutual", "Mutual") }), "bf801d60617dab13");
  assert.equal(hash({ tls: tlsOf("None", "None") }), "ab4d515139dcaa10");
});

const s3 = {
  bucket: "b",
  region: "r",
  forcePathStyle: true,
  credentialsSecretRef: { name: "keys" },
  caSecretRef: { name: "ca" },
};
const fullSpec = {
  version: "0.6.0",
  image: { repository: "r.example/e", pullPolicy: "Always", pullSecrets: ["pull"] },
  tls: tlsOf("Mutual", "Server", { allowPlaintext: true }),
  auth: { enabled: true, jwt: { secretName: "jwt", key: "k", signMethod: "RS256", ttlSeconds: 300 } },
  options: { logLevel: "debug", quotaBackendBytes: 1_000, corruptionCheck: { intervalSeconds: 60 } },
  monitoring: { scrape: "Annotations" },
  spread: { mode: "Required", topologyKeys: ["a", "b"] },
  access: { from: "Listed", peers: [{ ipBlock: { cidr: "10.0.0.0/8" } }] },
  objectLabels: { team: "a" },
  services: {
    client: { type: "NodePort", labels: { a: "b" }, annotations: { c: "d" } },
    aliases: [{ name: "old", port: 2379, ordinals: { prefix: "old" } }],
  },
  template: {
    terminationGracePeriodSeconds: 5,
    labels: { app: "shop" },
    resources: { limits: { cpu: 2 } },
    nodeSelector: { disk: "ssd" },
    tolerations: [{ key: "db", operator: "Exists" }],
    affinity: { nodeAffinity: {} },
    priorityClassName: "high",
    pod: { containers: [{ name: "log", image: "log:1" }] },
  },
  backup: { continuous: { destination: { s3 }, window: "7d", baseInterval: "1d" } },
  bootstrap: {
    migrateFrom: { endpoints: ["http://old:2379"], peerTls: { source: "Secret", secretName: "old" } },
  },
};

test("the hashes of the rendered Pods and other objects stay the same for a spec that sets most options", () => {
  const observation = observationOf({ spec: fullSpec });
  const { cluster, settings } = observation;
  const spec = must(cluster.spec.backup?.continuous, "the cluster has an archive");
  const hashes = {
    member: templateHashOf(observation, "c-0"),
    archiver: archiverOf({ cluster, spec, settings }).hash,
    peerCheck: checkPodOf(observation).hash,
    objects: renderedObjects(observation, 3).map(({ hash }) => hash),
  };
  assert.deepEqual(hashes, {
    member: "3ed4cb9d4d49b4b3",
    archiver: "a2s81d",
    peerCheck: "82d26eaccc9b2cb6",
    objects: [
      "39238d3584738251",
      "20d4ec2da6e60e4c",
      "aec73f1a7900593c",
      "29dc7035175fdf94",
      "37ebb0228d1ed407",
      "5cb717b32c757b87",
    ],
  });
});

test("the template hash changes only with fields that require a rolling update", () => {
  const hash = (situation: Parameters<typeof observationOf>[0]) =>
    templateHashOf(observationOf(situation), "c-0");
  const plain = hash({});
  for (const spec of [
    { version: "0.7.0" },
    { options: { snapshotCount: 5_000 } },
    { template: { terminationGracePeriodSeconds: 31 } },
    { template: { terminationGracePeriodSeconds: 30, labels: { team: "a" } } },
    { monitoring: { scrape: "None" } },
    { spread: { mode: "Required", topologyKeys: ["kubernetes.io/hostname"] } },
  ]) {
    assert.notEqual(hash({ spec }), plain, JSON.stringify(spec));
  }
  assert.equal(hash({ spec: { paused: true, replicas: 5, healing: { replaceAfterSeconds: 10 } } }), plain);
  assert.equal(hash({ unreachable: ["c-1"], leader: "c-2" }), plain);
});

test("configures members to exit on a cluster ID mismatch, and to accept learners while another member is down", () => {
  const { env } = containerOf({});
  assert.deepEqual(env.slice(-5, -2), [
    { name: "ETCD_EXIT_ON_CLUSTER_MISMATCH", value: "true" },
    { name: "ETCD_STRICT_LEARNER_CHECK", value: "false" },
    { name: "ETCD_MAX_LEARNERS", value: "2" },
  ]);
});

test("counts padding toward a derived quota, except on clusters that an earlier release has created", () => {
  const countsPadding = (spec: object, status: ClusterStatus) => {
    const observation = observationOf({ spec: spec });
    const cluster = { ...observation.cluster, status: { ...observation.cluster.status, ...status } };
    const [container] = podOf({ ...observation, cluster }, "c-0", "existing").spec.containers;
    return container?.env?.some(({ name }) => name === "ETCD_QUOTA_COUNTS_PADDING");
  };
  assert.equal(countsPadding({}, { createdByRelease: "0.4.0" }), true);
  assert.equal(countsPadding({}, {}), false);
  assert.equal(
    countsPadding({ options: { quotaBackendBytes: 2 ** 30 } }, { createdByRelease: "0.4.0" }),
    false,
  );
});

test("sets the scrape label and annotations according to spec.monitoring", () => {
  const metadata = (scrape: string) =>
    podOf(
      observationOf({ spec: { monitoring: { scrape }, template: { terminationGracePeriodSeconds: 30 } } }),
      "c-0",
      "existing",
    ).metadata;
  const label = "etcdlike.io/scrape";
  const annotation = "prometheus.io/port";
  const found = ["PodMonitor", "Annotations", "None"].map((scrape) => {
    const { labels = {}, annotations = {} } = metadata(scrape);
    return [labels[label], annotations[annotation]];
  });
  assert.deepEqual(found, [
    [undefined, undefined],
    ["false", "2381"],
    ["false", undefined],
  ]);
});

test("the Pod meets the restricted Pod Security Standard", () => {
  const { securityContext, containers, automountServiceAccountToken } = specOf({});
  assert.deepEqual(securityContext, {
    runAsNonRoot: true,
    runAsUser: 65_532,
    runAsGroup: 65_532,
    fsGroup: 65_532,
    fsGroupChangePolicy: "OnRootMismatch",
    seccompProfile: { type: "RuntimeDefault" },
  });
  assert.deepEqual(containers[0]?.securityContext, {
    allowPrivilegeEscalation: false,
    readOnlyRootFilesystem: true,
    capabilities: { drop: ["ALL"] },
  });
  assert.equal(automountServiceAccountToken, false);
});

test("members advertise DNS names instead of IP addresses, and liveness does not require quorum", () => {
  const { hostname, subdomain } = specOf({});
  assert.deepEqual([hostname, subdomain], ["c-0", "c-peer"]);
  const { args, livenessProbe } = containerOf({});
  assert.ok(args.includes("--initial-advertise-peer-urls=http://c-0.c-peer.default.svc:2380"));
  assert.ok(args.includes("--advertise-client-urls=http://c-0.c-peer.default.svc:2379"));
  assert.deepEqual(livenessProbe?.httpGet, { path: "/livez", port: "metrics" });
});

function tlsArgs(tls: object): readonly string[] {
  const { args } = containerOf({ spec: { tls } });
  return args.filter((arg) => arg.includes("tls.") || /cert|trusted|ca\.crt|verification/.test(arg));
}

const peerFlags = [
  "--peer-cert-file=/etc/etcdlike/peer/tls.crt",
  "--peer-key-file=/etc/etcdlike/peer/tls.key",
  "--peer-trusted-ca-file=/etc/etcdlike/peer/ca.crt",
  "--peer-client-cert-auth=true",
  "--peer-cert-allowed-hostname=c-peer.default.svc",
  "--peer-skip-client-san-verification=true",
];
const serverFlags = ["--cert-file=/etc/etcdlike/client/tls.crt", "--key-file=/etc/etcdlike/client/tls.key"];
const mutualFlags = ["--trusted-ca-file=/etc/etcdlike/client/ca.crt", "--client-cert-auth=true"];

test("sets exactly the TLS flags that the peer and client modes require", () => {
  assert.deepEqual(tlsArgs(tlsOf("None", "None")), []);
  assert.deepEqual(tlsArgs(tlsOf("Mutual", "None")), peerFlags);
  assert.deepEqual(tlsArgs(tlsOf("None", "Server")), serverFlags);
  assert.deepEqual(tlsArgs(tlsOf("Mutual", "Mutual")), [...peerFlags, ...serverFlags, ...mutualFlags]);
});

test("peer and client URLs follow their TLS modes, and health and metrics stay in plaintext", () => {
  const { args } = containerOf({ spec: { tls: tlsOf("Mutual", "Server") } });
  for (const arg of [
    "--listen-client-urls=https://0.0.0.0:2379",
    "--advertise-client-urls=https://c-0.c-peer.default.svc:2379",
    "--listen-peer-urls=https://0.0.0.0:2380",
    "--initial-advertise-peer-urls=https://c-0.c-peer.default.svc:2380",
    "--listen-metrics-urls=http://0.0.0.0:2381",
  ]) {
    assert.ok(args.includes(arg), arg);
  }
  const plain = containerOf({ spec: { tls: tlsOf("Mutual", "None") } }).args;
  assert.ok(plain.includes("--advertise-client-urls=http://c-0.c-peer.default.svc:2379"));
});

test("a member mounts the TLS Secrets that the operator issued for it, or those that the spec names", () => {
  const mounted = (tls: object) => {
    const { volumes = [] } = specOf({ spec: { tls } });
    const secrets = volumes.flatMap(({ name, secret }) =>
      secret === undefined ? [] : [[name, secret.secretName]],
    );
    const mounts = containerOf({ spec: { tls } }).volumeMounts.filter(({ name }) => name.endsWith("-tls"));
    return [secrets, mounts.map(({ mountPath }) => mountPath)];
  };
  assert.deepEqual(mounted(tlsOf("None", "None")), [[], []]);
  assert.deepEqual(mounted(tlsOf("Mutual", "Server")), [
    [
      ["peer-tls", "c-0-peer-tls"],
      ["client-tls", "c-0-client-tls"],
    ],
    ["/etc/etcdlike/peer", "/etc/etcdlike/client"],
  ]);
  const given = tlsOf("Mutual", "Mutual", { source: "Secret", secretName: "from-cert-manager" });
  assert.deepEqual(mounted(given)[0], [
    ["peer-tls", "c-0-peer-tls"],
    ["client-tls", "from-cert-manager"],
  ]);
});

test("a Pod of a formed cluster gets the current member list", () => {
  const { annotations = {} } = podOf(observationOf({}), "c-0", "existing").metadata;
  const url = (name: string) => `${name}=http://${name}.c-peer.default.svc:2380`;
  assert.equal(annotations["etcdlike.io/initial-cluster"], ["c-0", "c-1", "c-2"].map(url).join(","));
  assert.equal(annotations["etcdlike.io/initial-cluster-state"], "existing");
});

test("turns options into etcd's flags, and omits those that are unset", () => {
  const options = { quotaBackendBytes: 1_000, autoCompaction: { mode: "periodic", retention: "1h" } };
  const { args } = containerOf({ spec: { options } });
  assert.ok(args.includes("--quota-backend-bytes=1000"));
  assert.ok(args.includes("--auto-compaction-mode=periodic"));
  assert.ok(args.includes("--auto-compaction-retention=1h"));
  assert.ok(!containerOf({}).args.some((arg) => arg.startsWith("--quota")));
});

test("the image reference is the repository with either the version or the digest", () => {
  assert.equal(containerOf({}).image, "etcdlike:0.6.0");
  const image = { repository: "r.example/e", digest: `sha256:${"0".repeat(64)}`, pullPolicy: "Always" };
  assert.equal(containerOf({ spec: { image } }).image, `r.example/e@sha256:${"0".repeat(64)}`);
});

test("spreads members according to spec.spread", () => {
  const rules = (mode: string) =>
    specOf({ spec: { spread: { mode, topologyKeys: ["a", "b"] } } }).topologySpreadConstraints?.map(
      (one) => one.whenUnsatisfiable,
    );
  assert.deepEqual(rules("Preferred"), ["ScheduleAnyway", "ScheduleAnyway"]);
  assert.deepEqual(rules("Required"), ["DoNotSchedule", "DoNotSchedule"]);
  assert.equal(rules("None"), undefined);
});

test("the spread constraints of a replacement Pod exclude the member that it replaces, without changing the template hash", () => {
  const spec = { spread: { mode: "Required", topologyKeys: ["a"] } };
  const operation = { type: "Replace", member: "old", replacement: "c-0" } as NonNullable<
    ClusterStatus["operation"]
  >;
  assert.deepEqual(specOf({ spec, status: { operation } }).topologySpreadConstraints?.[0]?.labelSelector, {
    matchLabels: { "etcdlike.io/cluster": "c" },
    matchExpressions: [{ key: "etcdlike.io/member", operator: "NotIn", values: ["old"] }],
  });
  assert.equal(
    templateHashOf(observationOf({ spec, status: { operation } }), "c-0"),
    templateHashOf(observationOf({ spec }), "c-0"),
  );
});

test("adds a preferred anti-affinity for each topology key to the template's affinity", () => {
  const own = { weight: 1, podAffinityTerm: { topologyKey: "own" } };
  const affinityWith = (terms: readonly object[]) => ({
    nodeAffinity: {},
    podAntiAffinity: { preferredDuringSchedulingIgnoredDuringExecution: terms },
  });
  const spec = {
    spread: { mode: "Preferred", topologyKeys: ["a", "b"] },
    template: { affinity: affinityWith([own]) },
  };
  const labelSelector = { matchLabels: { "etcdlike.io/cluster": "c" } };
  const added = ["a", "b"].map((topologyKey) => ({
    weight: 100,
    podAffinityTerm: { topologyKey, labelSelector },
  }));
  assert.deepEqual(specOf({ spec }).affinity, affinityWith([own, ...added]));
});
