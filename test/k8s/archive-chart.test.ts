// The archive chart with a real Helm and a real API server. test/nodes/kubeadm-recovery.test.ts runs its Pods.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { V1CronJob, V1DaemonSet, V1PodSpec } from "@kubernetes/client-node";
import { parseAllDocuments, stringify } from "yaml";
import { must } from "../../node/lib/assert.ts";
import { program } from "../../node/tools/commands.ts";
import { helpTexts } from "../docs/commands.ts";
import { checkout } from "../release/version.ts";
import { type ControlPlane, startControlPlane } from "./support/control-plane.ts";
import { type Cli, helmFor, kubectlFor } from "./support/kubectl.ts";

const chart = join(checkout, "charts", "etcdlike-archive");
const location = "s3://backups/control-plane";
const pki = "/etc/kubernetes/pki/etcd";
const rehearsal = { enabled: true };

/** Values that turn on every optional part of both Pods. */
const everything = {
  rehearsal,
  s3: {
    credentialsSecret: "bucket",
    endpoint: "https://s3.example",
    region: "eu",
    pathStyle: true,
    caSecret: "ca",
  },
  encryption: { recipients: ["age1one", "age1two"], identitySecret: "key" },
  extraArgs: ["--s3-sse=aws:kms"],
  extraEnv: [{ name: "HTTPS_PROXY", value: "http://proxy.example" }],
  etcd: { dataDir: "/data/etcd", walDir: "/wal", isOwnedByOtherUser: true },
  scratch: { hostPath: "/mnt/scratch" },
  image: { digest: `sha256:${"0".repeat(64)}`, pullSecrets: ["registry"] },
  priorityClassName: "system-node-critical",
  seLinuxOptions: { type: "spc_t" },
  podAnnotations: { a: "b" },
  monitoring: { port: 9999, listenOnNodeAddress: true },
};

let plane: ControlPlane;
let kubectl: Cli;
let helm: Cli;

before(async () => {
  plane = await startControlPlane();
  kubectl = await kubectlFor(plane.adminKubeconfig);
  helm = await helmFor(plane.adminKubeconfig, plane.dir);
});
after(() => plane.stop());

function helmWith(values: object, ...args: readonly string[]): Promise<string> {
  const file = join(plane.dir, "values.yaml");
  writeFileSync(file, stringify({ location, encryption: { allowUnencrypted: true }, ...values }));
  return helm(...args, chart, "--namespace=kube-system", `--values=${file}`);
}

/** Installs or upgrades the release. Returns the Pods of the archivers and of the rehearsal, as the API server has them. */
async function install(values: object): Promise<readonly [V1PodSpec, V1PodSpec]> {
  await helmWith({ rehearsal, ...values }, "upgrade", "--install", "etcdlike-archive");
  const names = ["daemonset/etcdlike-archive", "cronjob/etcdlike-archive-rehearsal"];
  const { items } = JSON.parse(await kubectl("get", ...names, "--namespace=kube-system", "-o=json"));
  const [daemonSet, cronJob] = items as [V1DaemonSet, V1CronJob];
  return [
    must(daemonSet.spec?.template.spec, "the DaemonSet has a Pod"),
    must(cronJob.spec?.jobTemplate.spec?.template.spec, "the CronJob has a Pod"),
  ];
}

const containerOf = (pod: V1PodSpec) => must(pod.containers[0], "a Pod has a container");

/** Returns the node's paths that the Pod mounts, each followed by "ro" or "rw". */
function hostPathsOf(pod: V1PodSpec): readonly string[] {
  return (containerOf(pod).volumeMounts ?? []).flatMap(({ name, readOnly }) => {
    const path = pod.volumes?.find((volume) => volume.name === name)?.hostPath?.path;
    return path === undefined ? [] : [`${path} ${readOnly ? "ro" : "rw"}`];
  });
}

/** Lists a Pod's settings for the storage. A variable that names a file is followed by the Secret that has the file. */
function storageAccessOf(pod: V1PodSpec): readonly string[] {
  const { args = [], env = [], envFrom = [], volumeMounts = [] } = containerOf(pod);
  const secretOf = (path: string) =>
    pod.volumes?.find(({ name, secret }) =>
      volumeMounts.some(
        (mount) => mount.name === name && `${mount.mountPath}/${secret?.items?.[0]?.path}` === path,
      ),
    )?.secret?.secretName;
  return [
    ...args.filter((arg) => arg.includes("-endpoint=")),
    ...envFrom.map(({ secretRef }) => `env ${secretRef?.name}`),
    ...env
      .filter(({ name }) => name !== "HOST_IP" && name !== "TMPDIR")
      .map(({ name, value = "" }) => `${name} ${secretOf(value) ?? value}`),
    ...(pod.serviceAccountName === undefined ? [] : [`account ${pod.serviceAccountName}`]),
  ];
}

test("the smallest release is one DaemonSet, and its notes say that nothing is rehearsed", async () => {
  await helmWith({}, "lint", "--strict");
  const objects = parseAllDocuments(await helmWith({}, "template", "one"));
  assert.deepEqual(
    objects.map((object) => object.get("kind")),
    ["DaemonSet"],
  );
  const notes = await helmWith({}, "install", "--dry-run=server", "one");
  assert.match(
    notes,
    /exec daemonset\/one-etcdlike-archive -- etcdlike archive status s3:\/\/backups\/control-plane\n/,
  );
  assert.match(notes, /No rehearsal/);
});

test("the chart needs a recipient, or the choice to archive without encryption", async () => {
  await assert.rejects(
    helmWith({ encryption: {} }, "template", "one"),
    /age-keygen .*encryption\.recipients.*encryption\.allowUnencrypted=true/,
  );
  const encryption = { recipients: ["age1one"] };
  assert.match(await helmWith({ encryption }, "template", "one"), /--age-recipient=age1one/);
});

test("the Pods have no privileges but root, and mount only the files that they need, read-only", async () => {
  const [archiver, rehearser] = await install({});
  const files = ["ca.crt", "healthcheck-client.crt", "healthcheck-client.key"].map(
    (name) => `${pki}/${name} ro`,
  );
  assert.deepEqual(hostPathsOf(archiver), ["/var/lib/etcd ro", ...files]);
  assert.deepEqual(hostPathsOf(rehearser), files);
  for (const pod of [archiver, rehearser]) {
    assert.equal(pod.automountServiceAccountToken, false);
    assert.deepEqual(containerOf(pod).securityContext, {
      allowPrivilegeEscalation: false,
      capabilities: { drop: ["ALL"] },
      readOnlyRootFilesystem: true,
    });
    const { requests = {}, limits = {} } = containerOf(pod).resources ?? {};
    const sizeLimit = must(
      pod.volumes?.find(({ emptyDir }) => emptyDir)?.emptyDir?.sizeLimit,
      "scratch space has a limit",
    );
    assert.deepEqual([requests["ephemeral-storage"], limits["ephemeral-storage"]], [sizeLimit, sizeLimit]);
    assert.ok(limits["memory"]);
  }
  assert.ok(containerOf(archiver).args?.includes("--listen=127.0.0.1:2389"));
});

test("with every option, the commands have every flag that they get, and only the rehearsal has the private key", async () => {
  await helmWith(everything, "lint", "--strict");
  const rendered = await helmWith(everything, "template", "one");
  const applied = await kubectl.withInput(
    rendered,
    "apply",
    "--dry-run=server",
    "--validate=strict",
    "-f",
    "-",
  );
  assert.deepEqual([applied.code, applied.stderr], [0, ""]);
  const pods = await install(everything);
  const helps = await helpTexts(program);
  for (const { command = [], args = [] } of pods.map(containerOf)) {
    const help = must(helps.get(command.join(" ")), "the command exists");
    const flags = args.slice(1).map((arg) => arg.replace(/=.*/, ""));
    assert.deepEqual(
      flags.filter((flag) => !help.includes(` ${flag} `)),
      [],
    );
  }
  const secrets = pods.map(({ volumes = [] }) => volumes.flatMap(({ secret }) => secret?.secretName ?? []));
  assert.deepEqual(secrets, [["ca"], ["ca", "key"]]);
  assert.deepEqual(hostPathsOf(pods[0]).slice(0, 3), ["/data/etcd ro", "/wal ro", "/mnt/scratch rw"]);
  assert.ok(containerOf(pods[0]).args?.includes("--listen=[$(HOST_IP)]:9999"));
});

test("each cloud gets its Secret, its endpoint and its CA, or else one explicit identity", async () => {
  const access = { credentialsSecret: "keys", endpoint: "https://storage.example", caSecret: "ca" };
  const onAzure = { location: "azure://account/backups/etcd" };
  const cases: readonly (readonly [object, readonly string[]])[] = [
    [
      { ...onAzure, azure: access },
      ["--azure-endpoint=https://storage.example", "env keys", "NODE_EXTRA_CA_CERTS ca"],
    ],
    [
      { location: "gs://backups/etcd", gcs: access },
      [
        "--gcs-endpoint=https://storage.example",
        "GOOGLE_APPLICATION_CREDENTIALS keys",
        "NODE_EXTRA_CA_CERTS ca",
      ],
    ],
    [onAzure, ["AZURE_TOKEN_CREDENTIALS ManagedIdentityCredential"]],
    [{ ...onAzure, serviceAccountName: "backups" }, ["account backups"]],
  ];
  for (const [values, expected] of cases) {
    for (const pod of await install(values)) assert.deepEqual(storageAccessOf(pod), expected);
  }
  const labelled = await helmWith(
    { ...onAzure, rehearsal, serviceAccountName: "backups" },
    "template",
    "one",
  );
  assert.equal(labelled.match(/^ +azure.workload.identity\/use: "true"$/gm)?.length, 2);
});

test("an etcd without TLS is archived to a shared volume", async () => {
  const nfs = { server: "nas", path: "/backups" };
  const etcd = { endpoint: "http://127.0.0.1:2379", caFile: "", certFile: "", keyFile: "" };
  const [archiver] = await install({ location: "/archive", volume: { nfs }, etcd });
  assert.deepEqual(hostPathsOf(archiver), ["/var/lib/etcd ro"]);
  assert.deepEqual(archiver.volumes?.at(-1), { name: "archive", nfs });
  assert.deepEqual(containerOf(archiver).volumeMounts?.at(-1), { name: "archive", mountPath: "/archive" });
});

test("wrong values are rejected with the name of the value", async () => {
  const cases: readonly (readonly [object, RegExp])[] = [
    [{ location: "" }, /set location to/],
    [{ location: "backups/etcd" }, /set location to/],
    [{ location: "/archive" }, /set volume/],
    [{ volume: { emptyDir: {} } }, /volume has no effect/],
    [{ location: "azure://account" }, /set location to/],
    [{ location: "gs://backups", s3: { credentialsSecret: "keys" } }, /values under s3 have no effect/],
    [{ etcd: { keyFile: "" } }, /both etcd.certFile and etcd.keyFile/],
    [{ etcd: { keyFile: `${pki}/ca.key` } }, /not the CA's/],
    [{ etcd: { endpoint: "https://a:2379,https://b:2379" } }, /etcd.endpoint/],
    [{ etcd: { datadir: "/data" } }, /datadir/],
    [{ scratch: { hostPath: "/var/lib/etcd/" } }, /outside etcd.dataDir/],
    [{ priorityClassName: "system-node-critical" }, /does not enforce scratch.sizeLimit/],
    [{ encryption: { recipients: ["AGE-SECRET-KEY-1"] } }, /encryption.recipients/],
    [{ encryption: { recipients: ["age1one"] }, rehearsal }, /needs encryption.identitySecret/],
    [{ monitoring: { prometheusRule: { enabled: true } } }, /set monitoring.podMonitor.enabled/],
  ];
  for (const [values, message] of cases) await assert.rejects(helmWith(values, "template", "one"), message);
});
