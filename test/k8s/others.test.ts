// The operator among objects that it does not own, on a real API server with the real garbage collector. It must not
// adopt foreign objects, block deletions, or share a cluster with another operator.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { toolPath } from "../tools/toolchain.ts";
import { type ControlPlane, policyApiVersion, startControlPlane } from "./support/control-plane.ts";
import { apply, type Cli, cliOf, kubectlFor } from "./support/kubectl.ts";
import { startFirstMember } from "./support/kubelet.ts";
import { type RunningOperator, startOperator } from "./support/operator.ts";

let plane: ControlPlane;
let kubectl: Cli;
let operator: RunningOperator;

before(async () => {
  plane = await startControlPlane({ withCrds: true, withControllers: true });
  kubectl = await kubectlFor(plane.adminKubeconfig);
  operator = await startOperator(plane);
});
after(async () => {
  await operator?.stop();
  await plane.stop();
});

const cluster = (name: string, namespace = "default") => ({
  apiVersion: "etcdlike.io/v1alpha1",
  kind: "EtcdLikeCluster",
  metadata: { name, namespace },
  spec: { replicas: 1, storage: { size: "1Gi", reclaimPolicy: "Delete" } },
});

async function conditionOf(name: string, type: string): Promise<string> {
  const path = `jsonpath={.status.conditions[?(@.type=="${type}")].message}`;
  return kubectl("get", "elc", name, "-o", path);
}

test("existing objects with conflicting names are not modified, and outlive the cluster", async () => {
  const meta = (name: string) => ({ name, namespace: "default" });
  const web = { app: "web" };
  const theirs = [
    {
      apiVersion: "v1",
      kind: "Service",
      metadata: meta("shop-client"),
      spec: { selector: web, ports: [{ name: "http", port: 80 }] },
    },
    {
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata: meta("shop"),
      spec: { podSelector: { matchLabels: web }, policyTypes: ["Ingress"] },
    },
    {
      apiVersion: "policy/v1",
      kind: "PodDisruptionBudget",
      metadata: meta("shop"),
      spec: { minAvailable: 1, selector: { matchLabels: web } },
    },
  ];
  assert.equal((await apply(kubectl, ...theirs)).code, 0);
  const names = ["service/shop-client", "networkpolicy/shop", "pdb/shop"];
  const specs = () => kubectl("get", ...names, "-o", "jsonpath={range .items[*]}{.metadata.uid}{.spec}{end}");
  const before = await specs();
  await apply(kubectl, cluster("shop"));
  await eventually("the conflicting object is named", async () =>
    (await conditionOf("shop", "ObjectsReady")).includes(
      "Service/shop-client already exists and does not belong",
    ),
  );
  await eventually("the member's Pod is created anyway", async () =>
    (await kubectl("get", "pods", "-l", "etcdlike.io/cluster=shop", "-o", "name")).includes("pod/shop-0-"),
  );
  assert.equal(await specs(), before);
  await kubectl("delete", "elc", "shop");
  await eventually("the operator's objects are deleted", async () => {
    const left = await kubectl("get", "elm,pods,pdb,networkpolicies", "-o", "name");
    return !left.includes("shop-");
  });
  assert.equal(await specs(), before);
});

test("the status names a mistyped field in spec.access, and correcting the field unblocks the cluster", async () => {
  const listed = (selector: object) => {
    const access = { from: "Listed", peers: [{ namespaceSelector: selector }] };
    return { ...cluster("typo"), spec: { ...cluster("typo").spec, access } };
  };
  await apply(kubectl, listed({ matchLabel: { team: "shop" } }));
  await eventually("the field is named", async () =>
    (await conditionOf("typo", "ObjectsReady")).includes("namespaceSelector.matchLabel: field not declared"),
  );
  await apply(kubectl, listed({ matchLabels: { team: "shop" } }));
  await eventually("the member's Pod is created", async () =>
    (await kubectl("get", "pods", "-l", "etcdlike.io/cluster=typo", "-o", "name")).includes("pod/typo-0-"),
  );
  await kubectl("delete", "elc", "typo");
});

test("spec.objectLabels satisfies an admission policy that requires a label on every object", async () => {
  const apiVersion = policyApiVersion();
  const kinds: readonly (readonly [string, string])[] = [
    ["", "services"],
    ["", "persistentvolumeclaims"],
    ["", "secrets"],
    ["policy", "poddisruptionbudgets"],
    ["networking.k8s.io", "networkpolicies"],
  ];
  const resourceRules = kinds.map(([of, plural]) => ({
    apiGroups: [of],
    apiVersions: ["v1"],
    operations: ["CREATE"],
    resources: [plural],
  }));
  const expression = "has(object.metadata.labels) && 'team' in object.metadata.labels";
  const policy = {
    apiVersion,
    kind: "ValidatingAdmissionPolicy",
    metadata: { name: "team" },
    spec: { matchConstraints: { resourceRules }, validations: [{ expression }] },
  };
  const binding = {
    apiVersion,
    kind: "ValidatingAdmissionPolicyBinding",
    metadata: { name: "team" },
    spec: {
      policyName: "team",
      validationActions: ["Deny"],
      matchResources: { namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": "strict" } } },
    },
  };
  await kubectl("create", "namespace", "strict");
  assert.equal((await apply(kubectl, policy, binding)).code, 0);
  await eventually("the policy is in force", async () => {
    const trial = kubectl("create", "secret", "generic", "trial", "-n", "strict", "--dry-run=server");
    return (await trial.catch(String)).includes("ValidatingAdmissionPolicy");
  });
  const declared = cluster("labelled", "strict");
  await apply(kubectl, declared);
  const progressing = ["-o", 'jsonpath={.status.conditions[?(@.type=="Progressing")].reason}'];
  await eventually("the policy is named", async () => {
    const reason = await kubectl("get", "elc", "labelled", "-n", "strict", ...progressing);
    return reason === "PolicyRefused";
  });
  await apply(kubectl, { ...declared, spec: { ...declared.spec, objectLabels: { team: "shop" } } });
  await eventually("the member's Pod is created", async () =>
    (await kubectl("get", "pods", "-n", "strict", "-o", "name")).includes("pod/labelled-0-"),
  );
});

test("StorageReady reports why a PVC is unbound, and is updated when the reason changes", async () => {
  const of = (storage: object) => {
    const { spec, ...rest } = cluster("claims");
    return { ...rest, spec: { ...spec, storage: { ...spec.storage, ...storage } } };
  };
  const reports = (text: string) => async () => (await conditionOf("claims", "StorageReady")).includes(text);
  await apply(kubectl, of({ storageClassName: "missing" }));
  await eventually("the class is named", reports('"missing" not found'));
  await apply(kubectl, of({}));
  await eventually("there is no default class", reports("no storage class is set"));
  await kubectl("delete", "elc", "claims");
});

test("a cluster that is deleted and immediately recreated starts without its old members", async () => {
  await apply(kubectl, cluster("again"));
  const members = () => kubectl("get", "elm", "-l", "etcdlike.io/cluster=again", "-o", "name");
  await eventually("there is a member", async () => (await members()) !== "");
  const before = (await members()).trim();
  const text = JSON.stringify(cluster("again"));
  const replaced = await kubectl.withInput(text, "replace", "--force", "-f", "-");
  assert.equal(replaced.code, 0, replaced.stderr);
  await eventually("another member takes its place", async () => {
    const now = (await members()).trim();
    return now !== "" && !now.includes(before);
  });
  const uid = await kubectl("get", "elc", "again", "-o", "jsonpath={.metadata.uid}");
  const selector = ["get", "service", "again-client", "-o", "jsonpath={.spec.selector}"];
  await eventually("its Service is the new cluster's", async () =>
    (await kubectl(...selector).catch(() => "")).includes(uid),
  );
});

test("a cluster that is deleted with --cascade=orphan adopts its members when it is recreated", async (t) => {
  const declared = { ...cluster("back"), spec: { ...cluster("back").spec, tls: { peer: { mode: "None" } } } };
  await apply(kubectl, declared);
  const member = await startFirstMember(kubectl, "back");
  t.after(() => member.stop());
  const ready = () =>
    kubectl("wait", "--for=condition=Ready", "--timeout=120s", "elc/back").then(() => podOf("back"));
  const before = await ready();
  await kubectl("delete", "elc", "back", "--cascade=orphan");
  await apply(kubectl, declared);
  assert.equal(await ready(), before);
  assert.equal(
    await kubectl("get", "elc/back", "-o", `jsonpath={.status.conditions[?(@.type=="ObjectsReady")].status}`),
    "True",
  );
  const ofBack = ["-l", "etcdlike.io/cluster=back"];
  await kubectl("label", "pod,pvc,elm,secret", ...ofBack, "etcdlike.io/cluster-");
  await eventually("the operator restores the removed labels", async () => {
    const names = await kubectl("get", "pod,pvc", ...ofBack, "-o", "name");
    return names.trim().split("\n").length === 2;
  });
  assert.equal(await ready(), before);
  await kubectl("delete", "elc", "back");
  await eventually("all objects are deleted with the recreated cluster", async () => {
    const left = await kubectl("get", "elm,pods,pvc,services,pdb,networkpolicies", ...ofBack, "-o", "name");
    return left === "";
  });
});

function podOf(name: string): Promise<string> {
  return kubectl(
    "get",
    "pods",
    "-l",
    `etcdlike.io/cluster=${name}`,
    "-o",
    "jsonpath={.items[*].metadata.uid}",
  );
}

test("a namespace with an EtcdLikeSnapshot can be deleted, and an Event names the snapshot file that is left behind", async () => {
  await kubectl("create", "namespace", "gone");
  const destination = { pvc: { claimName: "backups" } };
  const snapshot = {
    apiVersion: "etcdlike.io/v1alpha1",
    kind: "EtcdLikeSnapshot",
    metadata: { name: "kept", namespace: "gone", finalizers: ["etcdlike.io/snapshot"] },
    spec: { clusterRef: { name: "c" }, destination, deletionPolicy: "Delete" },
  };
  assert.equal((await apply(kubectl, snapshot, cluster("c", "gone"))).code, 0);
  const artifact = { uri: "pvc://backups/c/kept.db", sizeBytes: 5, sha256: "a".repeat(64) };
  const status = { phase: "Succeeded", startedAt: "2026-01-01T00:00:00Z", artifact };
  await kubectl(
    ...["patch", "els", "kept", "-n", "gone", "--subresource=status", "--type=merge"],
    ...["-p", JSON.stringify({ status })],
  );
  await eventually("the cluster has a member", async () =>
    (await kubectl("get", "elm", "-n", "gone", "-o", "name")).includes("/c-0-"),
  );
  await kubectl("delete", "namespace", "gone", "--wait=false");
  await eventually(
    "the namespace is deleted",
    async () => !(await kubectl("get", "namespaces", "-o", "name")).includes("gone"),
  );
  const events = await kubectl("get", "events", "-o", "jsonpath={range .items[*]}{.reason} {.message}{end}");
  assert.match(events, /SnapshotLeftBehind .* kept is kept .*pvc:\/\/backups\/c\/kept-/);
});

test("a second operator ignores the first operator's clusters, and reports that in an Event", async (t) => {
  await apply(kubectl, cluster("held"));
  const operatorOf = () => kubectl("get", "elc", "held", "-o", "jsonpath={.status.operator}");
  await eventually(
    "the first operator manages the cluster",
    async () => (await operatorOf()) === "default/etcdlike-operator",
  );
  const pods = () => podOf("held");
  await eventually("the cluster has a Pod", async () => (await pods()) !== "");
  const before = await pods();
  const flags = ["--lease-name=second", "--member-image-repository=registry.example/etcdlike"];
  const second = await startOperator(plane, flags);
  t.after(() => second.stop());
  await eventually("the second operator records an Event", async () => {
    const messages = await kubectl("get", "events", "-o", "jsonpath={.items[*].message}");
    return messages.includes(
      "this cluster is managed by default/etcdlike-operator, so default/second ignores it",
    );
  });
  assert.deepEqual([await operatorOf(), await pods()], ["default/etcdlike-operator", before]);
});

test("Argo CD applies a cluster, and prunes none of the operator's objects, including PVCs without an owner", async () => {
  const argo = cliOf(await toolPath("gitops-sync"), plane.adminKubeconfig);
  const declared = { ...cluster("kept"), spec: { replicas: 1, storage: { size: "1Gi" } } };
  const sync = async (...manifests: readonly object[]) => {
    const text = manifests.map((one) => JSON.stringify(one)).join("\n---\n");
    const outcome = await argo.withInput(text, plane.adminKubeconfig, "kept", "default");
    assert.equal(outcome.code, 0, outcome.stderr);
    return outcome.stdout.trim().split("\n").sort();
  };
  assert.deepEqual(await sync(declared), ["EtcdLikeCluster kept: etcdlikecluster.etcdlike.io/kept created"]);
  const ownedObjects = () =>
    kubectl("get", "elm,pods,pvc,services,pdb,secrets", "-l", "etcdlike.io/cluster=kept", "-o", "name");
  await eventually("the operator creates a Pod with a PVC", async () => {
    const names = await ownedObjects();
    return names.includes("pod/kept-0-") && names.includes("persistentvolumeclaim/");
  });
  // The operator removes the owner like this once the PVC holds data that must outlive the cluster.
  const volume =
    (await ownedObjects()).split("\n").find((name) => name.startsWith("persistentvolumeclaim/")) ?? "";
  await kubectl("patch", volume, "--type=merge", "-p", '{"metadata":{"ownerReferences":null}}');
  const before = await ownedObjects();
  assert.deepEqual(await sync(declared), [
    "EtcdLikeCluster kept: etcdlikecluster.etcdlike.io/kept unchanged",
  ]);
  assert.equal(await ownedObjects(), before);
  assert.deepEqual(await sync(), ["EtcdLikeCluster kept: pruned"]);
  await eventually(
    "the cluster is gone",
    async () => !(await kubectl("get", "elc", "-o", "name")).includes("kept"),
  );
  assert.equal((await kubectl("get", volume, "-o", "name")).trim(), volume);
});

test("a cluster created with server-side apply, as Flux does, shows no drift after the operator reconciles it", async () => {
  const text = JSON.stringify({ ...cluster("flux"), spec: { storage: { size: "1Gi" } } });
  const flags = ["--server-side", "--field-manager=kustomize-controller", "-f", "-"];
  const applied = await kubectl.withInput(text, "apply", ...flags);
  assert.equal(applied.code, 0, applied.stderr);
  const path = "jsonpath={.metadata.generation} {.status.observedGeneration}";
  await eventually("the operator has observed the generation", async () => {
    const [declared, seen] = (await kubectl("get", "elc", "flux", "-o", path)).split(" ");
    return declared === seen;
  });
  // kubectl reads the object twice, and also shows a status that the operator wrote in between.
  const drift = await eventually("the object does not change during the diff", async () => {
    const version = () => kubectl("get", "elc", "flux", "-o", "jsonpath={.metadata.resourceVersion}");
    const before = await version();
    const found = await kubectl.withInput(text, "diff", ...flags);
    return before === (await version()) && found;
  });
  assert.deepEqual([drift.code, drift.stdout], [0, ""]);
});
