// The cluster chart as a dependency of an application's chart, with a real Helm and a real API server.
import assert from "node:assert/strict";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { after, before, test } from "node:test";
import { stringify } from "yaml";
import type { Cluster } from "../../operator/model/objects.ts";
import { type ControlPlane, startControlPlane } from "./support/control-plane.ts";
import { apply, type Cli, helmFor, installCrds, kubectlFor } from "./support/kubectl.ts";

const root = join(import.meta.dirname, "..", "..");
const chart = join(root, "charts", "etcdlike-cluster");

/** Saves the seconds that Helm needs to generate an RSA key. */
const simple = { type: "simple" };

let plane: ControlPlane;
let kubectl: Cli;
let helm: Cli;
let parent: string;

before(async () => {
  plane = await startControlPlane();
  kubectl = await kubectlFor(plane.adminKubeconfig);
  helm = await helmFor(plane.adminKubeconfig, plane.dir);
  parent = join(plane.dir, "application");
  cpSync(join(import.meta.dirname, "charts", "application"), parent, { recursive: true });
  cpSync(chart, join(parent, "charts", "etcdlike-cluster"), { recursive: true });
});
after(() => plane.stop());

/** Installs or upgrades the application's chart with `etcd` as the values of its dependency. */
async function install(release: string, etcd: object = {}, more: object = {}): Promise<void> {
  const file = join(plane.dir, "values.yaml");
  writeFileSync(file, stringify({ etcd, ...more }));
  await helm("upgrade", "--install", release, parent, `--values=${file}`);
}

async function specOf(name: string): Promise<Cluster["spec"]> {
  return (JSON.parse(await kubectl("get", "elc", name, "-o", "json")) as Cluster).spec;
}

const secretsOf = (name: string) =>
  kubectl("get", "secret", name, `${name}-jwt-token`, "-o", "jsonpath={.items[*].data}");

test("without the operator's CRDs, the installation fails with an explanation", async () => {
  await assert.rejects(install("early"), /the etcdlike operator is not installed/);
  assert.match(
    await helm("template", "early", chart, "--set=requireOperator=false,auth.token.type=simple"),
    /kind: EtcdLikeCluster/,
  );
  await helm("lint", "--strict", chart, "--set=requireOperator=false");
  await installCrds(kubectl);
});

test("objects get the same default names as in Bitnami's chart, and upgrades keep the root password and the JWT key", async () => {
  await install("shop");
  const { replicas, auth, services, access } = await specOf("shop-etcd");
  assert.deepEqual([replicas, access?.from], [1, "Anywhere"]);
  assert.deepEqual(auth, {
    enabled: true,
    credentialsSecretRef: { name: "shop-etcd", passwordKey: "etcd-root-password" },
    jwt: { secretName: "shop-etcd-jwt-token", key: "jwt-token.pem", signMethod: "RS256", ttlSeconds: 600 },
  });
  assert.deepEqual(
    services.aliases?.map(({ name, port, ordinals }) => [name, port, ordinals?.prefix]),
    [
      ["shop-etcd", 2379, undefined],
      ["shop-etcd-headless", 2379, "shop-etcd"],
    ],
  );
  const secrets = await secretsOf("shop-etcd");
  assert.match(secrets, /"etcd-root-password":"\S{40,}".*"jwt-token.pem":"\S{1000,}"/);
  await install("shop", { replicaCount: 3 });
  assert.equal(await secretsOf("shop-etcd"), secrets);

  await install("shop", { replicaCount: 3, auth: { rbac: { create: false } } });
  assert.deepEqual((await specOf("shop-etcd")).auth, {
    enabled: false,
    credentialsSecretRef: auth?.credentialsSecretRef,
  });
  await kubectl("get", "secret", "shop-etcd");
});

test("Service names are derived from the release name, nameOverride or fullnameOverride, even at the maximum length", async () => {
  const long = `a${"b".repeat(49)}`;
  for (const [release, values, service] of [
    ["my-etcd", {}, "my-etcd"],
    ["named", { nameOverride: "store" }, "named-store"],
    ["full", { fullnameOverride: long }, long],
  ] as const) {
    await install(release, { ...values, auth: { rbac: { create: false } } });
    const path = "jsonpath={.items[*].spec.services.aliases[*].name}";
    assert.equal(
      await kubectl("get", "elc", `-l=app.kubernetes.io/instance=${release}`, "-o", path),
      `${service} ${service}-headless`,
    );
  }
});

test("the value spec passes a recovery's timeline and maximum age", async () => {
  const latest = { pvc: { claimName: "backups" }, timeline: "1234567890123456" };
  await install("recovering", { spec: { bootstrap: { restoreFrom: { latest, maxAgeSeconds: 8_640_000 } } } });
  const { restoreFrom } = (await specOf("recovering-etcd")).bootstrap ?? {};
  assert.deepEqual([restoreFrom?.latest, restoreFrom?.maxAgeSeconds], [latest, 8_640_000]);
});

test("values that parent charts commonly set are mapped to the EtcdLikeCluster's spec", async () => {
  const resources = { limits: { cpu: 2, memory: "4Gi" } };
  const values = {
    enabled: true,
    replicaCount: 3,
    auth: {
      rbac: { existingSecret: "mine" },
      token: { ttl: "2h" },
      client: { secureTransport: true },
      peer: { useAutoTLS: true },
    },
    persistence: { enabled: true, storageClass: null, accessMode: "ReadWriteOnce", size: "10Gi" },
    service: { type: "NodePort", port: 12_379, peerPort: 2380, nodePorts: { client: "" } },
    networkPolicy: { allowExternal: false },
    autoCompactionMode: "revision",
    autoCompactionRetention: 1_000_000,
    extraEnvVars: [
      { name: "ETCD_QUOTA_BACKEND_BYTES", value: "4294967296" },
      { name: "ETCD_HEARTBEAT_INTERVAL", value: 500 },
      { name: "ETCD_ELECTION_TIMEOUT", value: "2500" },
    ],
    resources,
    podLabels: { team: "a" },
    podAntiAffinityPreset: "hard",
    clusterDomain: "cluster.local",
    spec: { storage: { reclaimPolicy: "Delete" } },
  };
  await install("search", values, {
    global: { storageClass: "fast", imagePullSecrets: [{ name: "pull" }], other: 1 },
  });
  const { auth, storage, services, options, template, spread, access, tls, image } =
    await specOf("search-etcd");
  assert.deepEqual(
    [auth?.credentialsSecretRef?.name, auth?.jwt?.ttlSeconds, tls.client.mode],
    ["mine", 7_200, "Server"],
  );
  assert.deepEqual(storage, {
    size: "10Gi",
    storageClassName: "fast",
    accessMode: "ReadWriteOnce",
    reclaimPolicy: "Delete",
  });
  assert.deepEqual([services.aliases?.[0]?.type, services.aliases?.[0]?.port], ["NodePort", 12_379]);
  assert.deepEqual(options, {
    quotaBackendBytes: 2 ** 32,
    heartbeatIntervalMs: 500,
    electionTimeoutMs: 2_500,
    autoCompaction: { mode: "revision", retention: "1000000" },
  });
  assert.deepEqual(
    [template.resources, template.labels, spread.mode, image.pullSecrets],
    [resources, { team: "a" }, "Required", ["pull"]],
  );
  assert.deepEqual(access, {
    from: "Listed",
    peers: [{ podSelector: { matchLabels: { "search-etcd-client": "true" } } }],
  });
  assert.notEqual((await kubectl.attempt("get", "secret", "search-etcd")).code, 0);
});

test("the chart lists all unsupported values in one error, except those in ignoredValues", async () => {
  const foreign = {
    image: { tag: "latest" },
    schedulerName: "mine",
    extraEnvVars: [{ name: "ETCD_ENABLE_PPROF", value: "true" }],
  };
  const wrong = {
    replicaCount: 2,
    persistence: { enabled: false },
    auth: { token: { ttl: "1h30m" }, rbac: { rootPasword: "hunter2" } },
  };
  await assert.rejects(install("gateway", { ...foreign, ...wrong }), ({ message }: Error) => {
    assert.deepEqual(message.match(/^- .*/gm), [
      "- auth.rbac.rootPasword is not supported",
      "- image.tag is not supported",
      "- persistence.enabled must be true",
      "- schedulerName is not supported",
      "- replicaCount must be 1, 3, 5, 7, 9 or 0, not 2",
      "- auth.token.ttl must be a whole number with the unit s, m or h, not 1h30m",
      "- extraEnvVars.ETCD_ENABLE_PPROF is not supported",
    ]);
    return !message.includes("hunter2");
  });
  await install("gateway", {
    ...foreign,
    auth: { token: simple },
    ignoredValues: ["image", "schedulerName", "extraEnvVars.ETCD_ENABLE_PPROF"],
  });
  assert.deepEqual((await specOf("gateway-etcd")).options, {});
});

async function dataOf(kind: "configmap" | "secret", name: string): Promise<Record<string, string>> {
  return JSON.parse(await kubectl("get", kind, name, "-o", "jsonpath={.data}")) as Record<string, string>;
}

test("with APISIX's values, the chart creates the Service and the root password Secret that the parent chart refers to", async () => {
  const values = (create: boolean) => ({
    replicaCount: 3,
    service: { port: 2379 },
    prefix: "/routes",
    timeout: 30,
    image: { registry: "registry.example.com", repository: "mirror/etcd", tag: "3.6" },
    auth: { rbac: { create, rootPassword: "" }, token: simple, tls: { enabled: false, verify: true } },
    containerSecurityContext: { enabled: false },
  });
  await install("open", values(false));
  assert.equal(
    (await dataOf("configmap", "open-connection"))["service"],
    "open-etcd.default.svc.cluster.local:2379",
  );
  assert.equal((await specOf("open-etcd")).auth, undefined);

  await install("closed", values(true));
  const { passwordSecret = "", passwordKey = "" } = await dataOf("configmap", "closed-connection");
  const { auth, image } = await specOf("closed-etcd");
  assert.deepEqual(auth?.credentialsSecretRef, { name: passwordSecret, passwordKey });
  assert.deepEqual(Object.keys(await dataOf("secret", passwordSecret)), [passwordKey]);
  assert.equal(image.repository, undefined);
});

test("with Milvus' values, the chart provides the per-member host names that the parent chart refers to", async () => {
  await install("vectors", {
    name: "etcd",
    replicaCount: 3,
    service: { port: 2379, peerPort: 2380 },
    pdb: { create: false },
    image: { repository: "vendor/etcd", tag: "3.5", pullPolicy: "IfNotPresent" },
    auth: { rbac: { enabled: false, create: false }, token: { enabled: false } },
    livenessProbe: { enabled: true, timeoutSeconds: 10 },
    readinessProbe: { periodSeconds: 20 },
  });
  const { replicas, services } = await specOf("vectors-etcd");
  const { name, ordinals } = services.aliases?.[1] ?? {};
  assert.deepEqual(
    (await dataOf("configmap", "vectors-connection"))["members"]?.trim().split(" "),
    Array.from(
      { length: replicas },
      (_, i) => `${ordinals?.prefix}-${i}.${name}.default.svc.cluster.local:2379`,
    ),
  );
});

test("the chart does not override the common.names.fullname template of another subchart's nested library", async () => {
  const copy = join(plane.dir, "with-library");
  cpSync(parent, copy, { recursive: true });
  const queue = join(copy, "charts", "queue");
  const coordinator = join(queue, "charts", "coordinator");
  const library = join(coordinator, "charts", "common");
  mkdirSync(join(library, "templates"), { recursive: true });
  for (const dir of [queue, coordinator, library])
    writeFileSync(
      join(dir, "Chart.yaml"),
      stringify({ apiVersion: "v2", name: basename(dir), version: "1.0.0" }),
    );
  writeFileSync(
    join(library, "templates", "_names.tpl"),
    '{{ define "common.names.fullname" }}theirs{{ end }}',
  );
  const rendered = await helm(
    "template",
    "shop",
    copy,
    "--set=etcd.requireOperator=false,etcd.auth.token.type=simple",
  );
  assert.match(rendered, /passwordSecret: theirs$/m);
  assert.match(rendered, /^kind: EtcdLikeCluster\nmetadata:\n {2}name: "shop-etcd"$/m);
});

test("dots in the name of a release become dashes", async () => {
  await install("my.app", { auth: { token: simple } });
  assert.equal((await dataOf("configmap", "my.app-connection"))["passwordSecret"], "my-app-etcd");
  const { services, auth } = await specOf("my-app-etcd");
  assert.deepEqual(
    [services.aliases?.map(({ name }) => name), auth?.credentialsSecretRef?.name],
    [["my-app-etcd", "my-app-etcd-headless"], "my-app-etcd"],
  );
});

test("the chart renders templates in the same values as Bitnami's chart, and applies commonLabels and commonAnnotations", async () => {
  const release = "{{ .Release.Name }}";
  const near = (name: string) => ({
    podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey: name }] },
  });
  await install(
    "tpl",
    {
      commonLabels: { team: release, tier: "common" },
      commonAnnotations: { owner: '{{ include "common.names.fullname" . }}', note: "common" },
      podLabels: { tier: `pod-${release}` },
      podAnnotations: { revision: "{{ .Release.Revision }}" },
      nodeSelector: `pool: ${release}`,
      tolerations: [{ key: release }],
      affinity: near(release),
      resources: { limits: { memory: "{{ .Values.global.memory }}" } },
      service: { annotations: { note: release }, headless: { annotations: { more: release } } },
      extraEnvVars: [{ name: "ETCD_SNAPSHOT_COUNT", value: "{{ mul 2 500 }}" }],
      auth: {
        rbac: { rootPassword: "{{ as it is }}" },
        token: simple,
        client: {
          secureTransport: true,
          existingSecret: `${release}-tls`,
          certFilename: "tls.crt",
          certKeyFilename: "tls.key",
        },
      },
    },
    { global: { memory: "1Gi" } },
  );
  const { template, services, options, tls, objectLabels } = await specOf("tpl-etcd");
  assert.deepEqual(template, {
    labels: { team: "tpl", tier: "pod-tpl" },
    annotations: { revision: "1" },
    affinity: near("tpl"),
    nodeSelector: { pool: "tpl" },
    tolerations: [{ key: "tpl" }],
    resources: { limits: { memory: "1Gi" } },
    terminationGracePeriodSeconds: 30,
  });
  assert.deepEqual(
    services.aliases?.map(({ annotations }) => annotations),
    [
      { owner: "tpl-etcd", note: "tpl" },
      { owner: "tpl-etcd", note: "common", more: "tpl" },
    ],
  );
  assert.deepEqual(
    [objectLabels, options.snapshotCount, tls.client.secretName],
    [{ team: "tpl", tier: "common" }, 1_000, "tpl-tls"],
  );
  const owners = "jsonpath={.items[*].metadata.annotations.owner}";
  assert.equal(await kubectl("get", "elc,secrets", "-l=team=tpl", "-o", owners), "tpl-etcd tpl-etcd");
  assert.equal(atob((await dataOf("secret", "tpl-etcd"))["etcd-root-password"] ?? ""), "{{ as it is }}");
});

test("the chart preserves Vault templates in Pod annotations, whether or not they are escaped", async () => {
  const inject = '{{ with secret "db" }}{{ .Data.password }}{{ end }}';
  for (const given of [inject, `{{ \`${inject}\` }}`]) {
    await install("vault", { podAnnotations: { inject: given }, auth: { token: simple } });
    assert.deepEqual((await specOf("vault-etcd")).template.annotations, { inject });
  }
});

test("the chart does not start an empty cluster when an etcd StatefulSet's PVCs exist", async () => {
  const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };
  const pvc = {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { name: "data-old-etcd-0" },
    spec,
  };
  assert.equal((await apply(kubectl, pvc)).code, 0);
  await assert.rejects(install("old"), /StatefulSet old-etcd or its PVCs exist.*Migrate it/);
});
