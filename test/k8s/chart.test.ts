// The chart with a real Helm and a real API server: lint, values, install, upgrade and uninstall. The operator also
// runs with only the chart's RBAC permissions, and its requests are read from the API server's audit log.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { KubeConfig } from "@kubernetes/client-node";
import { parseAllDocuments } from "yaml";
import { createTransport } from "../../node/common/kube/transport.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { freePort } from "../../node/lib/testing/scratch.ts";
import { observationOf } from "../../operator/clusters/decide/testing/situation.ts";
import { completed } from "../../operator/clusters/testing/migration-scenarios.ts";
import { Run } from "../../operator/clusters/testing/run.ts";
import { OldCluster } from "../../operator/clusters/testing/source.ts";
import type { ApiRequest } from "../../operator/kube/client.ts";
import { kinds } from "../../operator/kube/objects.ts";
import { silentLogger } from "../../operator/lib/testing/silent-logger.ts";
import { EventRecorder } from "../../operator/runtime/events.ts";
import { ManualClock } from "../../operator/runtime/testing/manual-clock.ts";
import { SnapshotSimulation } from "../../operator/snapshots/testing/simulation.ts";
import { startInBackground } from "../tools/background.ts";
import { bundledProgram } from "../tools/bundle.ts";
import { type ControlPlane, startControlPlane } from "./support/control-plane.ts";
import { apply, type Cli, helmFor, kubectlFor, waitForCrds } from "./support/kubectl.ts";

const root = join(import.meta.dirname, "..", "..");
const chart = join(root, "charts", "etcdlike");

let plane: ControlPlane;
let kubectl: Cli;
let helm: Cli;

before(async () => {
  plane = await startControlPlane({ withControllers: true, withAudit: true });
  kubectl = await kubectlFor(plane.adminKubeconfig);
  helm = await helmFor(plane.adminKubeconfig, plane.dir);
});
after(() => plane.stop());

interface Rule {
  readonly apiGroups: readonly string[];
  readonly resources: readonly string[];
  readonly resourceNames?: readonly string[];
  readonly verbs: readonly string[];
}

interface Rendered {
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    annotations?: Record<string, string>;
  };
  readonly rules?: readonly Rule[];
}

const renderings = new Map<string, readonly Rendered[]>();

async function rendered(...flags: readonly string[]): Promise<readonly Rendered[]> {
  const objects =
    renderings.get(flags.join(" ")) ??
    parseAllDocuments(await helm("template", "one", chart, "--namespace", "system", ...flags))
      .map((document) => document.toJS() as Rendered | null)
      .filter((object) => object !== null);
  renderings.set(flags.join(" "), objects);
  return objects;
}

const matrix: readonly (readonly string[])[] = [
  [],
  ["--set", "replicaCount=3"],
  ["--set", "scope.namespaces={a,b}"],
  ["--set", "crds.enabled=false,rbac.create=false,serviceAccount.create=false"],
  ["--set", `crds.keep=false,image.digest=sha256:${"0".repeat(64)}`],
  ["--set", "enabled=true,podIds=platform,memberImage.allowedRepositories={a,b},networkPolicy.enabled=false"],
  ["--set", "image.pullSecrets={secret},priorityClassName=high,nodeSelector.disk=fast"],
  [
    "--set",
    "monitoring.podMonitor.enabled=true,monitoring.prometheusRule.enabled=true,monitoring.dashboard.enabled=true",
  ],
];

test("the chart lints and renders with every set of values", async () => {
  for (const flags of matrix) {
    await helm("lint", "--strict", chart, ...flags);
    assert.ok((await rendered(...flags)).length >= 3);
  }
});

const rejectedValues: readonly (readonly [string, RegExp])[] = [
  ["replicas=3", /additional properties 'replicas' not allowed/],
  ["replicaCount=0", /replicaCount.*minimum/s],
  ["image.pullPolicy=Sometimes", /pullPolicy/],
  ["scope.namespaces={UPPER}", /namespaces/],
];

for (const [value, text] of rejectedValues) {
  test(`the value ${value} is rejected`, async () => {
    const outcome = await helm.attempt("template", "one", chart, "--set", value);
    assert.notEqual(outcome.code, 0);
    assert.match(outcome.stderr, text);
  });
}

test("CRDs are kept on uninstall unless crds.keep=false, and match the files in crds/", async () => {
  const crdsOf = (objects: readonly Rendered[]) =>
    objects.filter(({ kind }) => kind === "CustomResourceDefinition");
  const kept = crdsOf(await rendered());
  assert.equal(kept.length, 8);
  for (const { metadata } of kept) assert.equal(metadata.annotations?.["helm.sh/resource-policy"], "keep");
  const dropped = crdsOf(await rendered("--set", "crds.keep=false"));
  for (const { metadata } of dropped)
    assert.equal(metadata.annotations?.["helm.sh/resource-policy"], undefined);
  for (const crd of dropped) {
    const text = readFileSync(join(root, "crds", `${crd.metadata.name}.yaml`), "utf8");
    const [wanted] = parseAllDocuments(text).map((document) => document.toJS() as { spec: object });
    assert.deepEqual((crd as unknown as { spec: object }).spec, wanted?.spec);
  }
});

test("no RBAC rule has a wildcard, and the namespaced mode's only cluster-wide permissions are reading the CRDs, Nodes and its Namespaces", async () => {
  for (const flags of matrix) {
    for (const { rules = [] } of await rendered(...flags)) {
      assert.ok(!JSON.stringify(rules).includes('"*"'));
    }
  }
  const objects = await rendered("--set", "scope.namespaces={a,b}");
  const wide = objects.filter(({ kind }) => kind === "ClusterRole").flatMap(({ rules = [] }) => rules);
  assert.deepEqual(
    wide.map(({ resources, verbs }) => [resources, verbs]),
    [
      [["customresourcedefinitions"], ["get"]],
      [["nodes"], ["get"]],
      [["namespaces"], ["list", "watch"]],
    ],
  );
  assert.deepEqual(wide[2]?.resourceNames, ["a", "b"]);
  const withoutNodes = await rendered("--set", "scope.namespaces={a,b},rbac.readNodes=false");
  assert.ok(!withoutNodes.some(({ rules = [] }) => JSON.stringify(rules).includes('"nodes"')));
  const roles = objects.filter(({ kind }) => kind === "Role").map(({ metadata }) => metadata.namespace);
  assert.deepEqual(roles.toSorted(), ["a", "b", "system"]);
});

test("releases with the same name in two namespaces share no objects except the CRDs", async () => {
  for (const values of ["crds.keep=false", "crds.keep=false,scope.namespaces={apps}"]) {
    const objectNamesIn = async (own: string) =>
      (await rendered("--set", values, "--namespace", own))
        .filter(({ kind }) => kind !== "CustomResourceDefinition")
        .map(({ kind, metadata: { name, namespace = "" } }) => `${kind} ${namespace}/${name}`);
    const [one, other] = [await objectNamesIn("team-a"), await objectNamesIn("team-b")];
    assert.deepEqual(
      one.filter((object) => other.includes(object)),
      [],
    );
  }
});

test("with crds.keep=false, a pre-delete hook deletes the custom resources before the operator is removed", async () => {
  const isHook = ({ metadata }: Rendered) => metadata.annotations?.["helm.sh/hook"] === "pre-delete";
  assert.equal((await rendered()).filter(isHook).length, 0);
  const wide = (await rendered("--set", "crds.keep=false")).filter(isHook);
  assert.deepEqual(
    wide.map(({ kind }) => kind),
    ["ServiceAccount", "ClusterRole", "ClusterRoleBinding", "Job"],
  );
  const narrow = (await rendered("--set", "crds.keep=false,scope.namespaces={a,b}")).filter(isHook);
  const roles = narrow.filter(({ kind }) => kind === "Role").map(({ metadata }) => metadata.namespace);
  assert.deepEqual(roles, ["a", "b"]);
  assert.match(JSON.stringify(narrow), /"args":\["remove-all","--namespaces=a,b"\]/);
});

test("the chart installs, and its Pods satisfy the restricted Pod Security Standard", async () => {
  await kubectl("create", "namespace", "system");
  await kubectl("label", "namespace", "system", "pod-security.kubernetes.io/enforce=restricted");
  await kubectl("create", "namespace", "apps");
  await kubectl("label", "namespace", "apps", "pod-security.kubernetes.io/enforce=restricted");
  const notes = await helm(
    ...["install", "one", chart, "--namespace", "system", "--set", "scope.namespaces={apps}"],
  );
  assert.match(notes, /manages clusters in the namespaces apps/);
  await waitForCrds(kubectl);
  await eventually("the Deployment's Pod is created", async () => {
    const pods = await kubectl("get", "pods", "-n", "system", "-o", "name");
    return pods.includes("one-etcdlike-operator");
  });
});

/** VERB GROUP/RESOURCE[/SUBRESOURCE] of every rule. */
function granted(objects: readonly Rendered[]): string[] {
  const found = objects.flatMap(({ rules = [] }) =>
    rules.flatMap(({ apiGroups, resources, verbs }) =>
      apiGroups.flatMap((group) =>
        resources.flatMap((resource) => verbs.map((verb) => `${verb} ${group}/${resource}`)),
      ),
    ),
  );
  return [...new Set(found)].sort();
}

/** VERB GROUP/RESOURCE[/SUBRESOURCE] of a request. Server-side apply of a new object also needs create. */
function verbsOf({ path, method, contentType }: ApiRequest): readonly string[] {
  const found = /^\/(?:api|apis\/([^/]+))\/[^/]+\/namespaces\/[^/]+\/([^/]+)(\/[^/]+)?(?:\/([^/]+))?$/.exec(
    path,
  );
  const resource = `${found?.[1] ?? ""}/${found?.[2]}${found?.[4] === undefined ? "" : `/${found[4]}`}`;
  const read = found?.[3] === undefined ? "list" : "get";
  const verb = { GET: read, POST: "create", PUT: "update", PATCH: "patch", DELETE: "delete" }[method];
  return [`${verb} ${resource}`, ...(contentType?.includes("apply") === true ? [`create ${resource}`] : [])];
}

/** Returns the verbs that snapshot, restore and archive reconciles use. */
async function usedBySnapshots(): Promise<readonly string[]> {
  const used = new Set<string>();
  const sim = new SnapshotSimulation({ cluster: observationOf({}).cluster });
  sim.onRequest = (request) => {
    for (const one of verbsOf(request)) used.add(one);
  };
  const template = {
    destination: { pvc: { claimName: "backups" } },
    deletionPolicy: "Delete",
    activeDeadlineSeconds: 3_600,
  };
  const clusterRef = { name: "c" };
  await sim.create("etcdlikesnapshots", "one", { spec: { clusterRef, ...template } });
  await sim.until(() => sim.names("jobs").length === 1);
  sim.api.edit("etcdlikesnapshots", "one", { metadata: { deletionTimestamp: "2026-03-10T02:59:31Z" } });
  await sim.until(() => sim.names("etcdlikesnapshots").length === 0);
  const restore = { clusterRef, consent: "c", source: { pvc: { claimName: "backups", path: "a.db" } } };
  await sim.create("etcdlikerestores", "back", { spec: restore });
  await sim.until(() => sim.status("etcdlikerestores", "back")["revision"] === 7);
  const often = { schedule: "*/5 * * * *", timeZone: "Etc/UTC", suspend: false, concurrencyPolicy: "Forbid" };
  const spec = { clusterRef, ...often, template, retention: { keepLast: 1 } };
  await sim.create("etcdlikesnapshotschedules", "often", { spec });
  await sim.until(() => sim.names("etcdlikesnapshots").length === 2);
  await sim.until(() => sim.names("etcdlikesnapshots").length === 1);
  for (const window of ["7d", "1d", undefined]) {
    const continuous = window && {
      continuous: { destination: template.destination, window, baseInterval: "1d" },
    };
    sim.cluster = {
      ...sim.cluster,
      spec: { ...sim.cluster.spec, backup: continuous || {} },
    };
    await sim.reconcileArchive();
  }
  return [...used];
}

/** Returns the verbs that a migration from etcd uses, including the later removal of its aliases. */
async function usedByMigration(): Promise<readonly string[]> {
  const used = new Set<string>();
  const run = new Run({ spec: {} });
  const old = new OldCluster(run);
  const { api } = run.sim;
  const request = api.request.bind(api);
  api.request = (one) => {
    for (const verb of verbsOf(one)) used.add(verb);
    return request(one);
  };
  old.setGoal("Complete");
  await completed(run, old);
  run.set({ services: { aliases: [] } });
  await run.until(() => api.all("services").length === 2 && api.all("endpointslices").length === 0);
  return [...used];
}

/** Returns the verbs that all reconciles use over the life cycle of a simulated cluster. */
async function usedByReconciles(): Promise<Set<string>> {
  const used = new Set([...(await usedBySnapshots()), ...(await usedByMigration())]);
  const run = new Run({ spec: {} });
  const change = run.sim.api.beforeChange;
  run.sim.api.beforeChange = (request) => {
    for (const one of verbsOf(request)) used.add(one);
    change(request);
  };
  // The real API server has neither Nodes nor quotas here, so its audit log lacks these reads.
  const { nodes } = run.sim.pods;
  const read = nodes.read.bind(nodes);
  nodes.read = (path) => {
    if (path.startsWith("/api/v1/nodes/")) used.add("get /nodes");
    if (path.endsWith("/resourcequotas")) used.add("list /resourcequotas");
    return read(path);
  };
  nodes.quota.pods = 3;
  await run.until(() => run.isReady());
  const certificates = run.certificates();
  run.annotate({ "etcdlike.io/rotate-certificates": "1" });
  await run.until(() => [...run.certificates()].some(([name, text]) => certificates.get(name) !== text));
  run.set({ replicas: 1, options: { snapshotCount: 5_000 } });
  await run.until(() => run.isReady() && run.sim.entries.length === 1);
  run.set({ replicas: 3 });
  await run.until(() => run.isReady() && run.sim.entries.length === 3);
  run.sim.damage(run.sim.podNames()[0] ?? "");
  await run.until(() => run.isReady() && run.sim.entries.length === 3);
  run.set({ binding: { deliverTo: [{ namespace: "other" }] } });
  await run.reconcileUntilIdle();
  run.set({ auth: { enabled: true }, binding: null });
  for (const kind of ["user", "role"]) {
    await run.sim.api.request({
      method: "POST",
      path: `/apis/etcdlike.io/v1alpha1/namespaces/default/etcdlike${kind}s`,
      body: { metadata: { name: "shop" }, spec: { clusterRef: { name: "c" }, roles: [], permissions: [] } },
    });
    used.delete(`create etcdlike.io/etcdlike${kind}s`);
  }
  await run.until(() => run.isReady() && run.sim.accounts.users.has("shop"));
  const policy = { quotaUsageAbove: "80%", minReclaim: 1_000, minIntervalSeconds: 600 };
  run.set({ maintenance: { defrag: policy }, storage: { size: "2Gi" } });
  const runs = () => run.sim.api.all("etcdlikedefrags").length;
  await run.until(() => runs() === 1);
  await run.until(() => run.isReady());
  run.sim.nowMs += 86_400_000;
  await run.until(() => runs() === 0);
  run.set({ backup: { continuous: { destination: { pvc: { claimName: "backups" } } } } });
  await run.reconcileUntilIdle();
  return used;
}

test("the chart's RBAC rules grant exactly the permissions that the operator uses", async (t) => {
  const token = await kubectl("create", "token", "one-etcdlike-operator", "-n", "system");
  const kubeconfig = await plane.kubeconfig("operator", { token: token.trim() });
  const port = await freePort();
  const operator = startInBackground(
    process.execPath,
    [
      bundledProgram("operator/main.js"),
      ...["--namespaces=apps", "--lease-namespace=system", "--lease-name=one-etcdlike-operator"],
      `--listen=127.0.0.1:${port}`,
    ],
    { logFile: join(plane.dir, "operator.log"), env: { KUBECONFIG: kubeconfig } },
  );
  t.after(() => operator.stop());
  await apply(kubectl, {
    apiVersion: "etcdlike.io/v1alpha1",
    kind: "EtcdLikeCluster",
    metadata: { name: "first", namespace: "apps" },
    spec: { replicas: 3 },
  });
  await eventually("the operator has created the seed's Pod", async () => {
    if (!operator.isRunning()) throw new Error(`the operator exited:\n${operator.tail()}`);
    return (await kubectl("get", "pods", "-n", "apps", "-o", "name")).includes("pod/first-0-");
  });
  const live = await fetch(`http://127.0.0.1:${port}/readyz`);
  assert.equal(live.status, 200, await live.text());

  const config = new KubeConfig();
  config.loadFromFile(kubeconfig);
  const clock = new ManualClock();
  const recorder = new EventRecorder({
    client: createTransport(config, { userAgent: "etcdlike-test" }),
    clock,
    log: { ...silentLogger, warn: (message, fields) => assert.fail(`${message} ${JSON.stringify(fields)}`) },
    component: "etcdlike-operator",
    instance: "test",
  });
  const about = JSON.parse(await kubectl("get", "elc", "first", "-n", "apps", "-o", "json"));
  const event = { type: "Normal", reason: "Told", message: "twice" } as const;
  await recorder.recordEvent(kinds.cluster, about, event);
  await clock.advance(60_000);
  await recorder.recordEvent(kinds.cluster, about, event);
  assert.match(
    await kubectl("get", "events", "-n", "apps", "-o", "jsonpath={range .items[*]}{.reason}={.count};{end}"),
    /Told=2;/,
  );
  await operator.stop();
  assert.equal(await operator.exited, 0, operator.tail());
  const lease = ["get", "lease", "one-etcdlike-operator", "-n", "system", "-o"];
  assert.equal(await kubectl(...lease, "jsonpath={.spec.holderIdentity}"), "", "the Lease was released");

  const audited = plane.auditOf("system:serviceaccount:system:one-etcdlike-operator");
  assert.deepEqual(
    audited.filter(({ code }) => code === 403).map(({ request }) => request),
    [],
  );
  const used = await usedByReconciles();
  for (const { request } of audited) used.add(request);
  // Admission checks these, although no request has the verb. others.test.ts and aliases.test.ts fail without them.
  used.add("create discovery.k8s.io/endpointslices/restricted");
  used.add("delete policy/poddisruptionbudgets").add("delete networking.k8s.io/networkpolicies");
  assert.deepEqual([...used].sort(), granted(await rendered("--set", "scope.namespaces={apps}")));
});

test("a cluster gets its Services, a PodDisruptionBudget and a NetworkPolicy that restricts the peer port", async () => {
  const services = await kubectl("get", "services", "-n", "apps", "-o", "name");
  assert.deepEqual(services.trim().split("\n").sort(), ["service/first-client", "service/first-peer"]);
  const budget = await kubectl(
    "get",
    "pdb",
    "first-etcdlike",
    "-n",
    "apps",
    "-o",
    "jsonpath={.spec.minAvailable}",
  );
  assert.equal(budget, "2");
  const policy = JSON.parse(
    await kubectl("get", "networkpolicy", "first-etcdlike", "-n", "apps", "-o", "json"),
  ) as {
    spec: { ingress: { ports: { port: number }[]; from?: unknown }[] };
  };
  const peer = policy.spec.ingress.find(({ ports }) => ports[0]?.port === 2380);
  assert.ok(peer?.from, "the peer port is for members only");
});

test("helm upgrade, rollback and uninstall keep the CRDs and the clusters", async () => {
  await helm("upgrade", "one", chart, "--namespace", "system", "--set", "scope.namespaces={apps},workers=8");
  const args = await kubectl(
    ...["get", "deployment", "one-etcdlike-operator", "-n", "system"],
    ...["-o", "jsonpath={.spec.template.spec.containers[0].args}"],
  );
  assert.match(args, /--workers=8/);
  await helm("rollback", "one", "1", "--namespace", "system");
  await helm("uninstall", "one", "--namespace", "system");
  assert.match(await kubectl("get", "crd", "-o", "name"), /etcdlikeclusters.etcdlike.io/);
  assert.match(await kubectl("get", "elc", "-n", "apps", "-o", "name"), /first/);
  // No kubelet runs the members here, so the cluster has not formed and each PVC still has an owner. Remove the owner
  // reference, as the operator does once the cluster has formed.
  const volumes = (await kubectl("get", "pvc", "-n", "apps", "-o", "name")).trim().split("\n");
  assert.deepEqual(
    volumes.map((name) => /data-first-(\d)-\w+$/.exec(name)?.[1]),
    ["0", "1", "2"],
  );
  await kubectl(
    "patch",
    ...volumes,
    "-n",
    "apps",
    "--type=merge",
    "-p",
    '{"metadata":{"ownerReferences":null}}',
  );
  // No operator is left to remove the members' finalizers, so follow the manual steps in NOTES.
  await kubectl("delete", "elc", "first", "-n", "apps");
  await eventually("the members wait for their finalizers", async () => {
    const text = await kubectl(
      "get",
      "elm",
      "-n",
      "apps",
      "-o",
      "jsonpath={.items[*].metadata.deletionTimestamp}",
    );
    return text.split(" ").length === 3;
  });
  const members = (await kubectl("get", "elm", "-n", "apps", "-o", "name")).trim().split("\n");
  await kubectl("patch", ...members, "-n", "apps", "--type=merge", "-p", '{"metadata":{"finalizers":null}}');
  await eventually("nothing but the volumes is left", async () => {
    const left = await kubectl("get", "elm,pods,services,pdb,networkpolicies", "-n", "apps", "-o", "name");
    return left.trim() === "";
  });
  assert.equal((await kubectl("get", "pvc", "-n", "apps", "-o", "name")).trim(), volumes.join("\n"));
});

test("the firstCluster value creates a cluster once, and helm upgrade and uninstall do not change that cluster", async () => {
  const install = ["install", "one", chart, "--namespace", "system", "--set", "scope.namespaces={apps}"];
  const firstClusterFlags = ["--set", "firstCluster.enabled=true,firstCluster.name=mine"];
  const replicas = () => kubectl("get", "elc", "mine", "-n", "apps", "-o", "jsonpath={.spec.replicas}");
  await helm(...install, ...firstClusterFlags);
  assert.equal(await replicas(), "3");
  const resources = await kubectl(
    "get",
    "elc",
    "mine",
    "-n",
    "apps",
    "-o",
    "jsonpath={.spec.template.resources}",
  );
  assert.deepEqual(JSON.parse(resources), { requests: { memory: "128Mi" } });
  await kubectl("scale", "elc", "mine", "-n", "apps", "--replicas=5");
  await helm("upgrade", "one", chart, "--namespace", "system", "--reuse-values", ...firstClusterFlags);
  assert.equal(await replicas(), "5");
  await helm("uninstall", "one", "--namespace", "system");
  assert.equal(await replicas(), "5");
  await helm(...install, ...firstClusterFlags);
  assert.equal(await replicas(), "5", "an existing cluster is not recreated");
  await helm("uninstall", "one", "--namespace", "system");
});

test("with crds.keep=false, an uninstall deletes the CRDs and the clusters", async () => {
  const values = ["--namespace", "system", "--set", "crds.keep=false"];
  // The kept CRDs still belong to the release that created them.
  const rejected = await helm.attempt("install", "three", chart, ...values);
  assert.match(rejected.stderr, /invalid ownership metadata/);
  await helm("install", "three", chart, ...values, "--take-ownership");
  const notes = await helm("get", "notes", "three", "--namespace", "system");
  assert.match(notes, /DELETES the CRDs/);
  await kubectl("delete", "elc", "--all", "-A");
  // Skip the pre-delete hook, whose Job would wait for a kubelet.
  await helm("uninstall", "three", "--namespace", "system", "--no-hooks");
  await eventually("no CRD is left", async () => {
    return !(await kubectl("get", "crd", "-o", "name")).includes("etcdlike.io");
  });
});
