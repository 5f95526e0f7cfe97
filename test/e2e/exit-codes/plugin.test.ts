// Runs every command of the plugin in each situation of docs/reference/exit-codes.md. No operator runs, so a command that would
// wait for it succeeds only with --wait=false. test/nodes/plugin.test.ts has those commands with an operator.

import assert from "node:assert/strict";
import { existsSync, globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after } from "node:test";
import { exitCodeRows } from "../../docs/exit-codes.ts";
import { apply } from "../../k8s/support/kubectl.ts";
import { patchStatus } from "../../k8s/support/plugin-cluster.ts";
import { startPluginUser } from "../../k8s/support/plugin-user.ts";
import { restricted } from "../../k8s/support/strictness.ts";
import { startMinio } from "../../tools/minio.ts";
import { checkout } from "../support/command.ts";
import { type Arguments, type Scenario, testExitCodes } from "../support/exit-codes.ts";

const user = await startPluginUser();
const { admin } = user;
const minio = await startMinio();
after(() => Promise.all([user.stop(), minio.stop()]));
const variables = {
  KUBECONFIG: await user.write("config", user.configOf()),
  PATH: `${user.home}/bin:/usr/bin:/bin`,
  AWS_EC2_METADATA_DISABLED: "true",
};

const atConnect = { syscalls: "connect" };
const unknownCluster = (...args: readonly string[]) => [() => ["other", ...args], /"other"/] as const;

/** Writes the status of an operator that has just found three healthy members. */
async function reportHealthy(): Promise<void> {
  const now = new Date().toISOString().replace(/\.\d+/, "");
  const member = (index: number) => ({
    ...{ name: `first-${index}`, role: index === 0 ? "Leader" : "Follower" },
    ...{ health: "Healthy", since: now },
  });
  await patchStatus(admin, "elc/first", {
    operator: "default/operator",
    lastProbeTime: now,
    members: [0, 1, 2].map(member),
  });
}

function whenHealthy(...args: readonly string[]): Arguments {
  return async () => {
    await reportHealthy();
    return ["first", ...args];
  };
}

function readerScenario(...args: readonly string[]): Scenario {
  return { works: whenHealthy(...args), fails: [unknownCluster(...args)], interruptAt: atConnect };
}

function requestScenario(...args: readonly string[]): Scenario {
  return {
    works: whenHealthy(...args, "--wait=false"),
    waits: whenHealthy(...args),
    fails: [unknownCluster(...args), [whenHealthy(...args, "--timeout=1s"), /stopped waiting/]],
    interruptAt: { text: "operator" },
  };
}

/** A user who may read the cluster and its Pods, and nothing else. */
await admin("create", "role", "viewer", "--verb=get,list", "--resource=etcdlikeclusters,pods");
await admin("delete", "clusterrolebinding", "all");
await admin("create", "rolebinding", "viewer", "--role=viewer", "--user=viewer");

/** Adds a member's Pod on a node that does not exist, so that its log cannot be read. */
async function withLostPod(): Promise<readonly string[]> {
  const labels = { "etcdlike.io/cluster": "first", "etcdlike.io/member": "first-1" };
  const containers = [{ name: "etcdlike", image: "etcdlike", securityContext: restricted }];
  await apply(admin, {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "first-1", labels },
    spec: { nodeName: "gone", containers },
  });
  return ["first"];
}

/** Gives the cluster the checked-in archive, in a bucket. */
async function archived(): Promise<readonly string[]> {
  const dir = join(checkout, "node/tools/archive/testing/format-1");
  for (const name of globSync("**/*.*", { cwd: dir }))
    await minio.put(`default.first.archive/${name}`, readFileSync(join(dir, name)));
  const stringData = { AWS_ACCESS_KEY_ID: minio.accessKey, AWS_SECRET_ACCESS_KEY: minio.secretKey };
  await apply(admin, { apiVersion: "v1", kind: "Secret", metadata: { name: "keys" }, stringData });
  const s3 = {
    bucket: minio.bucket,
    endpoint: minio.endpoint,
    forcePathStyle: true,
    credentialsSecretRef: { name: "keys" },
  };
  const spec = { backup: { continuous: { destination: { s3 } } } };
  await admin("patch", "elc/first", "--type=merge", "-p", JSON.stringify({ spec }));
  return ["status", "first"];
}

/** Adds a running Pod of the chart etcdlike-archive for that archive. */
async function withArchiverPod(): Promise<readonly string[]> {
  await archived();
  const stringData = { AWS_ACCESS_KEY_ID: minio.accessKey, AWS_SECRET_ACCESS_KEY: minio.secretKey };
  const labels = { name: "etcdlike-archive", instance: "archive", component: "archiver" };
  const metadata = { name: "archiver", namespace: "kube-system" };
  const args = [
    `s3://${minio.bucket}/default.first.archive`,
    `--s3-endpoint=${minio.endpoint}`,
    "--s3-path-style",
  ];
  const spec = {
    hostNetwork: true,
    containers: [
      { name: "archiver", image: "etcdlike", args, envFrom: [{ secretRef: { name: "archiver" } }] },
    ],
    volumes: [{ name: "etcd-data", hostPath: { path: "/var/lib/etcd" } }],
  };
  const podLabels = Object.fromEntries(
    Object.entries(labels).map(([name, value]) => [`app.kubernetes.io/${name}`, value]),
  );
  const { code, stderr } = await apply(
    admin,
    { apiVersion: "v1", kind: "ServiceAccount", metadata: { ...metadata, name: "default" } },
    { apiVersion: "v1", kind: "Secret", metadata, stringData },
    { apiVersion: "v1", kind: "Pod", metadata: { ...metadata, labels: podLabels }, spec },
  );
  assert.equal(code, 0, stderr);
  await admin(
    "patch",
    "pod/archiver",
    "-n",
    "kube-system",
    "--subresource=status",
    "-p",
    '{"status":{"phase":"Running"}}',
  );
  return [];
}

const reportIn = (dir: string) => join(dir, "report.tar.gz");

const scenarios: Readonly<Record<string, Scenario>> = {
  status: {
    ...readerScenario(),
    fails: [
      [
        async () => {
          await patchStatus(admin, "elc/first", { lastProbeTime: "2020-01-01T00:00:00Z" });
          return ["first"];
        },
        /Warning: The operator last probed/,
      ],
    ],
    partial: [[whenHealthy("--as=viewer"), /etcdlikesnapshots/]],
  },
  logs: {
    ...readerScenario("--member=first-0"),
    partial: [[withLostPod, /cannot read the log of first-1/]],
  },
  report: {
    works: async (dir) => {
      await admin("delete", "pod", "first-1", "--force", "--ignore-not-found");
      // The API server rejects the first listing of a new CRD while it fills its cache.
      await admin("get", "etcdlikemembers,etcdlikedefrags,etcdlikeusers,etcdlikeroles");
      await user.write("package/package.json", readFileSync(join(checkout, "package.json"), "utf8"));
      return whenHealthy(`--file=${reportIn(dir)}`)(dir);
    },
    fails: [unknownCluster()],
    partial: [[(dir) => ["first", `--file=${reportIn(dir)}`, "--as=viewer"], /could not be read/]],
    interruptAt: { text: "Reading the Kubernetes objects" },
    needsSpace: true,
    spareBytes: 4_096,
    checkLeft: (dir) => assert.equal(existsSync(reportIn(dir)), false),
  },
  backups: readerScenario(),
  backup: requestScenario("--pvc=backups"),
  restore: requestScenario("--survivor", "--yes"),
  restart: requestScenario(),
  fence: requestScenario("first-2"),
  unfence: requestScenario("first-2"),
  etcdctl: readerScenario("--member=first-0", "--", "put", "key", "value"),
  console: { ...readerScenario("--port=0"), isEndless: true },
  usage: readerScenario(),
  archive: {
    works: archived,
    fails: [[() => ["status", "other"], /"other"/]],
    interruptAt: atConnect,
  },
  deletions: {
    works: withArchiverPod,
    fails: [[() => ["--archiver=a/b"], /etcdlike-archive/]],
    interruptAt: atConnect,
  },
  undo: readerScenario("--key=key", "--to-revision=1", "--dry-run"),
};

testExitCodes(
  exitCodeRows().filter(({ command }) => command.startsWith("kubectl ")),
  Object.fromEntries(
    Object.entries(scenarios).map(([name, scenario]) => [`kubectl etcdlike ${name}`, scenario]),
  ),
  (prefix, command, args) =>
    user.start([...prefix, "kubectl-etcdlike", ...command.split(" ").slice(2), ...args], variables),
);
