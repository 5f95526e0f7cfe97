// The CRDs on a real API server: it accepts them within its CEL cost limits, and their defaults, validation rules,
// subresources and printer columns work as documented.
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { example, exampleNames } from "../docs/examples.ts";
import { packageVersion } from "../release/version.ts";
import { type ControlPlane, startControlPlane } from "./support/control-plane.ts";
import { apply, type Cli, installCrds, kubectlFor } from "./support/kubectl.ts";

const root = join(import.meta.dirname, "..", "..");

let plane: ControlPlane;
let kubectl: Cli;

before(async () => {
  plane = await startControlPlane();
  kubectl = await kubectlFor(plane.adminKubeconfig);
  await installCrds(kubectl);
});
after(() => plane.stop());

const cluster = (name: string, spec: object = {}) => ({
  apiVersion: "etcdlike.io/v1alpha1",
  kind: "EtcdLikeCluster",
  metadata: { name, namespace: "default" },
  spec,
});

async function get(
  name: string,
): Promise<{ spec: Record<string, unknown>; status?: Record<string, unknown> }> {
  return JSON.parse(await kubectl("get", "elc", name, "-o", "json"));
}

test("the CRD schemas are structural and their names are accepted", async () => {
  const kinds = ["clusters", "members", "snapshots", "snapshotschedules", "restores", "users", "roles"];
  for (const name of kinds.map((kind) => `etcdlike${kind}.etcdlike.io`)) {
    const crd = JSON.parse(await kubectl("get", "crd", name, "-o", "json")) as {
      status: { conditions: { type: string; status: string; message: string }[] };
    };
    const problems = crd.status.conditions.filter(
      ({ type, status }) => type === "NonStructuralSchema" || (type === "NamesAccepted" && status !== "True"),
    );
    assert.deepEqual(problems, []);
  }
});

test("an empty spec gets the documented defaults", async () => {
  assert.equal((await apply(kubectl, cluster("defaults"))).code, 0);
  assert.deepEqual((await get("defaults")).spec, {
    replicas: 3,
    version: packageVersion(),
    image: { pullPolicy: "IfNotPresent" },
    storage: { size: "8Gi", accessMode: "ReadWriteOnce", reclaimPolicy: "Retain" },
    template: { terminationGracePeriodSeconds: 30 },
    spread: { mode: "Preferred", topologyKeys: ["kubernetes.io/hostname", "topology.kubernetes.io/zone"] },
    services: { client: { type: "ClusterIP" } },
    tls: {
      peer: { mode: "Mutual", source: "Auto" },
      client: { mode: "None", source: "Auto" },
      rotation: { renewBeforeSeconds: 2_592_000, caOverlapSeconds: 604_800 },
    },
    options: {},
    updateStrategy: { type: "RollingMember" },
    healing: { replaceAfterSeconds: 900, maintenanceSeconds: 14_400, maxReplacementsPerHour: 2 },
    maintenance: {},
    monitoring: { scrape: "PodMonitor" },
    paused: false,
    progressDeadlineSeconds: 600,
  });
});

const rejectedAtCreation: readonly { readonly what: string; readonly spec: object; readonly text: string }[] =
  [
    { what: "an even size", spec: { replicas: 2 }, text: "replicas must be odd, or 0 to hibernate" },
    { what: "too many members", spec: { replicas: 11 }, text: "should be less than or equal to 9" },
    { what: "a version without a patch number", spec: { version: "1.2" }, text: "spec.version" },
    {
      what: "a size that is not a quantity",
      spec: { storage: { size: "8 gigabytes" } },
      text: "spec.storage.size",
    },
    {
      what: "a label that is reserved for the operator",
      spec: { template: { labels: { "etcdlike.io/role": "voter" } } },
      text: "labels with the prefix etcdlike.io/ are reserved for the operator",
    },
    {
      what: "the label of a quarantined PVC",
      spec: { objectLabels: { "etcdlike.io/quarantined": "true" } },
      text: `spec.objectLabels: Invalid value: labels with the prefix etcdlike.io/ are reserved for the operator`,
    },
    {
      what: "an election timeout too close to the heartbeat",
      spec: { options: { heartbeatIntervalMs: 100, electionTimeoutMs: 400 } },
      text: "electionTimeoutMs must be at least five times heartbeatIntervalMs",
    },
    {
      what: "a duration as the retention in revision mode",
      spec: { options: { autoCompaction: { mode: "revision", retention: "1h" } } },
      text: "retention must be a number of revisions",
    },
    {
      what: "an unknown policy",
      spec: { storage: { reclaimPolicy: "Recycle" } },
      text: "spec.storage.reclaimPolicy",
    },
    {
      what: "source Secret but no secretName",
      spec: { tls: { peer: { source: "Secret" } } },
      text: "secretName must be set when source is Secret, and only then",
    },
    {
      what: "a secretName but source Auto",
      spec: { tls: { client: { mode: "Server", secretName: "certificates" } } },
      text: "secretName must be set when source is Secret, and only then",
    },
    {
      what: "a certificate Secret but no TLS",
      spec: { tls: { client: { source: "Secret", secretName: "certificates" } } },
      text: "source must be unset or Auto when mode is None",
    },
    {
      what: "hosts for user-provided certificates",
      spec: {
        tls: { client: { mode: "Server", source: "Secret", secretName: "given", hosts: ["a.example.com"] } },
      },
      text: "hosts requires mode Server or Mutual and source Auto",
    },
    {
      what: "a host that is invalid in a certificate",
      spec: { tls: { client: { mode: "Server", hosts: ["https://etcd.example.com"] } } },
      text: "spec.tls.client.hosts[0]",
    },
  ];

for (const { what, spec, text } of rejectedAtCreation) {
  test(`a new cluster with ${what} is rejected`, async () => {
    const outcome = await apply(kubectl, cluster("refused", spec));
    assert.notEqual(outcome.code, 0);
    // Older API servers name the type of the value.
    assert.ok(
      outcome.stderr.replace('Invalid value: "object":', "Invalid value:").includes(text),
      outcome.stderr,
    );
  });
}

test("every value of the enum fields is accepted", async () => {
  for (const mode of ["Preferred", "Required", "None"]) {
    const outcome = await apply(kubectl, cluster("choices", { spread: { mode } }));
    assert.equal(outcome.code, 0, outcome.stderr);
  }
  for (const scrape of ["Annotations", "None", "PodMonitor"]) {
    const outcome = await apply(kubectl, cluster("choices", { monitoring: { scrape } }));
    assert.equal(outcome.code, 0, outcome.stderr);
  }
  for (const accessMode of ["ReadWriteOncePod", "ReadWriteOnce"]) {
    const outcome = await apply(kubectl, cluster("choices", { storage: { accessMode } }));
    assert.equal(outcome.code, 0, outcome.stderr);
  }
  for (const type of ["RollingMember", "OnDelete"]) {
    const outcome = await apply(kubectl, cluster("choices", { updateStrategy: { type } }));
    assert.equal(outcome.code, 0, outcome.stderr);
  }
});

test("every TLS mode and certificate source is accepted", async () => {
  const kinds: readonly object[] = [
    { peer: { mode: "None" } },
    { peer: { source: "Secret", secretName: "peer-certificates" } },
    { client: { mode: "Server", hosts: ["etcd.example.com", "*.example.com", "10.0.0.1", "fd00::1"] } },
    { client: { mode: "Mutual", source: "Secret", secretName: "client.certificates" } },
  ];
  for (const [i, tls] of kinds.entries()) {
    const outcome = await apply(kubectl, cluster(`tls-${i}`, { tls }));
    assert.equal(outcome.code, 0, outcome.stderr);
  }
});

test("an unknown field is rejected with an error that names the field", async () => {
  const outcome = await apply(kubectl, cluster("refused", { replicaz: 3 }));
  assert.notEqual(outcome.code, 0);
  assert.match(outcome.stderr, /unknown field "(spec\.)?replicaz"/);
});

for (const name of ["a".repeat(44), "1st", "a.b"]) {
  test(`the name ${name} is rejected`, async () => {
    const outcome = await apply(kubectl, cluster(name));
    assert.notEqual(outcome.code, 0);
    assert.match(outcome.stderr, /DNS label of at most 43 characters/);
  });
}

const rejectedUpdates: readonly { readonly what: string; readonly patch: object; readonly text: string }[] = [
  {
    what: "smaller volumes",
    patch: { storage: { size: "8000Mi" } },
    text: "size cannot be decreased",
  },
  {
    what: "a minor version two steps up",
    patch: { version: "1.4.0" },
    text: "can only increase by one at a time, and cannot decrease",
  },
  {
    what: "a minor version one step down",
    patch: { version: "1.1.9" },
    text: "can only increase by one at a time, and cannot decrease",
  },
  { what: "another major version", patch: { version: "2.2.0" }, text: "the major version cannot change" },
  {
    what: "another peer TLS mode",
    patch: { tls: { peer: { mode: "None" } } },
    text: "tls.peer cannot change once the cluster exists",
  },
  {
    what: "a Secret for the members' certificates",
    patch: { tls: { peer: { source: "Secret", secretName: "given" } } },
    text: "tls.peer cannot change once the cluster exists",
  },
  {
    what: "plaintext for clients",
    patch: { tls: { client: { mode: "None" } } },
    text: "tls.client.mode cannot change to None once members serve TLS",
  },
  {
    what: "a Secret in place of operator-issued client certificates",
    patch: { tls: { client: { source: "Secret", secretName: "given" } } },
    text: "source and secretName of tls.client cannot change once members serve TLS",
  },
];

test("a wrong version, storage size or storage class can be corrected until the cluster is formed", async () => {
  const wrong = { storage: { size: "100Ti", storageClassName: "fast" } };
  assert.equal((await apply(kubectl, cluster("unformed", wrong))).code, 0);
  const patch = (body: object, ...more: readonly string[]) =>
    kubectl("patch", "elc", "unformed", "--type=merge", "-p", JSON.stringify(body), ...more);
  await patch({ status: { replicas: 0 } }, "--subresource=status");
  await patch({ spec: { storage: { size: "1Gi", storageClassName: null } } });
  for (const version of ["1.5.0", "0.9.0", "0.1.0"]) await patch({ spec: { version } });
  // A size increase that no PVC received can be reverted too.
  await patch({ status: { clusterId: "c1", storageSize: "1073741824" } }, "--subresource=status");
  await patch({ spec: { storage: { size: "2Gi" } } });
  await patch({ spec: { storage: { size: "1Gi" } } });
  await assert.rejects(patch({ spec: { storage: { size: "512Mi" } } }), /size cannot be decreased/);
  // So can a version that was never rolled out to a member.
  await patch({ status: { settledVersion: "0.1.0" } }, "--subresource=status");
  await patch({ spec: { version: "0.2.0" } });
  await patch({ spec: { version: "0.1.0" } });
  await patch({ spec: { version: "0.2.0" } });
  await patch({ status: { settledVersion: "0.2.0" } }, "--subresource=status");
  await assert.rejects(patch({ spec: { version: "0.1.0" } }), /one at a time, and cannot decrease/);
});

test("a running cluster rejects changes to its immutable fields", async (t) => {
  const fixed = cluster("fixed", { version: "1.2.3", tls: { client: { mode: "Server" } } });
  assert.equal((await apply(kubectl, fixed)).code, 0);
  for (const { what, patch, text } of rejectedUpdates) {
    await t.test(`a change to ${what} is rejected`, async () => {
      const outcome = await kubectl.attempt(
        ...["patch", "elc", "fixed", "--type=merge", "-p", JSON.stringify({ spec: patch })],
      );
      assert.notEqual(outcome.code, 0);
      assert.ok(outcome.stderr.includes(text), outcome.stderr);
    });
  }
  await t.test(
    "an upgrade by one minor version and a downgrade of the patch version are accepted",
    async () => {
      for (const version of ["1.3.0", "1.3.7", "1.3.5"]) {
        await kubectl("patch", "elc", "fixed", "--type=merge", "-p", JSON.stringify({ spec: { version } }));
      }
    },
  );
  await t.test("client TLS can switch between Server and Mutual, and hosts can be added", async () => {
    for (const client of [{ mode: "Mutual" }, { mode: "Server" }, { hosts: ["etcd.example.com"] }]) {
      const patch = JSON.stringify({ spec: { tls: { client } } });
      await kubectl("patch", "elc", "fixed", "--type=merge", "-p", patch);
    }
  });
  await t.test("server-side apply without an immutable field keeps it", async () => {
    const outcome = await kubectl.withInput(
      JSON.stringify(cluster("fixed", { replicas: 5, tls: { client: { mode: "Server" } } })),
      ...["apply", "--server-side", "--force-conflicts", "-f", "-"],
    );
    assert.equal(outcome.code, 0, outcome.stderr);
    assert.equal((await get("fixed")).spec["replicas"], 5);
  });
});

test("a formed cluster can change its storage class and enable client TLS, but cannot disable TLS once a member serves it", async () => {
  assert.equal((await apply(kubectl, cluster("later"))).code, 0);
  const patch = (body: object, ...more: readonly string[]) =>
    kubectl("patch", "elc", "later", "--type=merge", "-p", JSON.stringify(body), ...more);
  const setClient = (client: object) => patch({ spec: { tls: { client } } });
  await patch(
    { status: { clusterId: "c1", replicas: 3, plaintextMembers: ["a", "b", "c"] } },
    "--subresource=status",
  );
  await patch({ spec: { storage: { storageClassName: "fast" } } });
  await setClient({ mode: "Server", source: "Secret", secretName: "wrong" });
  await setClient({ source: "Auto", secretName: null });
  await patch({ status: { plaintextMembers: ["a", "b"] } }, "--subresource=status");
  await assert.rejects(setClient({ mode: "None" }), /cannot change to None/);
});

test("kubectl scale changes spec.replicas, and rejects an even number of replicas", async () => {
  await apply(kubectl, cluster("scaled"));
  await kubectl("scale", "elc", "scaled", "--replicas=5");
  assert.equal((await get("scaled")).spec["replicas"], 5);
  const outcome = await kubectl.attempt("scale", "elc", "scaled", "--replicas=4");
  assert.notEqual(outcome.code, 0);
  assert.match(outcome.stderr, /replicas must be odd/);
});

test("a cluster's status can be written only through the status subresource", async () => {
  await apply(kubectl, cluster("reported"));
  const patch = JSON.stringify({ status: { replicas: 3, readyReplicas: 2, quorum: "2/2 (+0)" } });
  await kubectl("patch", "elc", "reported", "--type=merge", "-p", patch);
  assert.equal((await get("reported")).status, undefined);
  await kubectl("patch", "elc", "reported", "--subresource=status", "--type=merge", "-p", patch);
  assert.deepEqual((await get("reported")).status, { replicas: 3, readyReplicas: 2, quorum: "2/2 (+0)" });
  const line = await kubectl("get", "elc", "reported");
  assert.match(line, /NAME\s+READY\s+MEMBERS\s+DESIRED\s+VERSION\s+LEADER\s+QUORUM\s+AGE\s+RELEASE/);
  assert.match(line, /reported\s+2\s+3\s+2\/2 \(\+0\)/);
});

test("a member's identity cannot change, and its cluster ID can be set only once", async () => {
  const member = {
    apiVersion: "etcdlike.io/v1alpha1",
    kind: "EtcdLikeMember",
    metadata: { name: "one-0-abcd", namespace: "default" },
    spec: {
      clusterName: "one",
      clusterToken: "default-one-uid",
      slot: 0,
      role: "Seed",
      volumeName: "data-one-0-abcd",
      storage: { size: "1Gi" },
    },
  };
  assert.equal((await apply(kubectl, member)).code, 0);
  const patch = (spec: object) =>
    kubectl.attempt("patch", "elm", "one-0-abcd", "--type=merge", "-p", JSON.stringify({ spec }));
  assert.match((await patch({ slot: 1 })).stderr, /identity cannot change/);
  assert.match((await patch({ role: "Joiner" })).stderr, /identity cannot change/);
  assert.equal((await patch({ clusterId: "cdf818194e3a8c32" })).code, 0);
  assert.match((await patch({ clusterId: "1" })).stderr, /clusterId cannot change/);
  assert.match((await patch({ clusterId: null })).stderr, /clusterId cannot change/);
});

const defrag = (name: string, spec: object) => ({
  apiVersion: "etcdlike.io/v1alpha1",
  kind: "EtcdLikeDefrag",
  metadata: { name, namespace: "default" },
  spec: { clusterRef: { name: "defaults" }, ...spec },
});

test("an EtcdLikeDefrag needs exactly one kind of rule, and its spec is immutable", async () => {
  const rejected: readonly (readonly [object, RegExp])[] = [
    [{}, /missing required field "rule"/],
    [{ rule: {} }, /set either all, or at least one of freeSpaceAbove and quotaUsageAbove/],
    [{ rule: { all: true, freeSpaceAbove: "1Gi" } }, /set either all/],
    [{ rule: { quotaUsageAbove: "101%" } }, /spec.rule.quotaUsageAbove/],
    [{ rule: { freeSpaceAbove: "-1Gi" } }, /the quantity must not be negative/],
  ];
  for (const [spec, text] of rejected) {
    const outcome = await apply(kubectl, defrag("refused", spec));
    assert.notEqual(outcome.code, 0, JSON.stringify(spec));
    assert.match(outcome.stderr, text);
  }
  const outcome = await apply(kubectl, defrag("fine", { rule: { quotaUsageAbove: "80%" } }));
  assert.equal(outcome.code, 0, outcome.stderr);
  const { spec } = JSON.parse(await kubectl("get", "eld", "fine", "-o", "json")) as { spec: object };
  assert.deepEqual(spec, {
    clusterRef: { name: "defaults" },
    rule: { all: false, quotaUsageAbove: "80%", minReclaim: "32Mi" },
    memberTimeoutSeconds: 3_600,
  });
  const patch = JSON.stringify({ spec: { memberTimeoutSeconds: 60 } });
  const changed = await kubectl.attempt("patch", "eld", "fine", "--type=merge", "-p", patch);
  assert.match(changed.stderr, /spec is immutable; create another EtcdLikeDefrag/);
});

test("users and roles cannot use reserved names, and a permission has exactly one of key, prefix and range", async () => {
  const account = (kind: string, name: string, spec: object) => ({
    apiVersion: "etcdlike.io/v1alpha1",
    kind,
    metadata: { name, namespace: "default" },
    spec: { clusterRef: { name: "c" }, ...spec },
  });
  const roleOf = (permission: object) => account("EtcdLikeRole", "r", { permissions: [permission] });
  const rejected: readonly (readonly [object, string])[] = [
    [account("EtcdLikeUser", "root", {}), "are reserved: see spec.auth"],
    [account("EtcdLikeUser", "a", { name: "etcdlike-operator" }), "are reserved: see spec.auth"],
    [account("EtcdLikeRole", "root", {}), "the root role is built in"],
    [
      account("EtcdLikeUser", "a", { authentication: "Certificate", passwordSecretRef: { name: "s" } }),
      "passwordSecretRef must not be set",
    ],
    [roleOf({ access: "Read" }), "exactly one of key, prefix and range"],
    [roleOf({ access: "Read", key: "a", prefix: "b" }), "exactly one of key, prefix and range"],
    [roleOf({ access: "Read", key: "" }), "key must not be empty"],
    [roleOf({ access: "Read", range: { from: "b", to: "a" } }), "range.from must be less than range.to"],
    [roleOf({ access: "Admin", key: "a" }), "Unsupported value"],
  ];
  for (const [object, text] of rejected) {
    const outcome = await apply(kubectl, object);
    assert.ok(outcome.code !== 0 && outcome.stderr.includes(text), outcome.stderr);
  }
  assert.equal((await apply(kubectl, account("EtcdLikeUser", "a", {}))).code, 0);
  const changed = await apply(kubectl, account("EtcdLikeUser", "a", { authentication: "Certificate" }));
  assert.match(changed.stderr, /authentication is immutable/);
});

test("a defragmentation policy needs at least one threshold", async () => {
  const outcome = await apply(kubectl, cluster("refused", { maintenance: { defrag: {} } }));
  assert.notEqual(outcome.code, 0);
  assert.match(outcome.stderr, /at least one of freeSpaceAbove and quotaUsageAbove must be set/);
  const fine = cluster("policy", { maintenance: { defrag: { quotaUsageAbove: "80%" } } });
  assert.equal((await apply(kubectl, fine)).code, 0);
});

test("spec.bootstrap can change only until the cluster is formed", async () => {
  const set = (clusterId: string | null) =>
    kubectl.attempt(
      ...["patch", "elc", "adopting", "--type=merge", "-p"],
      JSON.stringify({ spec: { bootstrap: clusterId === null ? null : { adoptFrom: { clusterId } } } }),
    );
  assert.equal((await apply(kubectl, cluster("adopting"))).code, 0);
  assert.equal((await set("c9")).code, 0);
  assert.equal((await set("c8")).code, 0);
  assert.match((await set("C8")).stderr, /spec.bootstrap.adoptFrom.clusterId/);
  const formed = JSON.stringify({ status: { clusterId: "c8" } });
  await kubectl("patch", "elc", "adopting", "--subresource=status", "--type=merge", "-p", formed);
  for (const other of ["c7", null]) {
    assert.match((await set(other)).stderr, /bootstrap cannot change once the cluster is formed/);
  }
  await kubectl("scale", "elc", "adopting", "--replicas=5");
});

test("the storage size can be increased", async () => {
  assert.equal((await apply(kubectl, cluster("larger", { storage: { size: "1024Mi" } }))).code, 0);
  for (const size of ["1Gi", "2Gi", 4_294_967_296]) {
    const patch = JSON.stringify({ spec: { storage: { size } } });
    await kubectl("patch", "elc", "larger", "--type=merge", "-p", patch);
  }
});

test("kubectl get etcdlike lists both clusters and members", async () => {
  const names = await kubectl("get", "etcdlike", "-o", "name");
  assert.match(names, /etcdlikemember.etcdlike.io\/one-0-abcd/);
  assert.match(names, /etcdlikecluster.etcdlike.io\/scaled/);
});

test("the manifests in the documentation pass strict validation", async () => {
  const blocks = globSync("{README.md,docs/**/*.md}", { cwd: root }).flatMap((page) => {
    const text = readFileSync(join(root, page), "utf8");
    // A block that begins with "services:" is a Compose file, and one in group_vars has Ansible's variables.
    return [...text.matchAll(/^```yaml\n(?!services:|# group_vars)([\s\S]*?)^```$/gm)].map(
      ([, yaml = ""]) => ({
        page,
        yaml,
      }),
    );
  });
  assert.ok(blocks.length > 5);
  const namespaces = new Set(blocks.flatMap(({ yaml }) => yaml.match(/(?<=^ {2}namespace: )\S+/gm) ?? []));
  for (const namespace of namespaces) await kubectl("create", "namespace", namespace);
  for (const { page, yaml } of blocks) {
    const { code, stderr } = await kubectl.withInput(
      yaml,
      ...["apply", "--dry-run=server", "--validate=strict", "--filename=-"],
    );
    assert.equal(code, 0, `${page}: ${stderr}`);
  }
});

test("every example can be applied, with strict validation and without a warning", async () => {
  assert.ok(exampleNames.length >= 6);
  for (const name of exampleNames) {
    const namespace = `example-${name.replace(".yaml", "")}`;
    await kubectl("create", "namespace", namespace);
    const { code, stderr } = await kubectl.withInput(
      example(name),
      "apply",
      "-n",
      namespace,
      "--validate=strict",
      "--filename=-",
    );
    assert.deepEqual([code, stderr], [0, ""], name);
  }
});
