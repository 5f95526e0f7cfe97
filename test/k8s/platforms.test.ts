// The operator on differently configured platforms, on a real API server: quotas, platform-assigned user IDs, a slow
// webhook that injects a sidecar, Pod templates and drains.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { type ControlPlane, policyApiVersion, startControlPlane } from "./support/control-plane.ts";
import { apply, type Cli, kubectlFor } from "./support/kubectl.ts";
import { startFirstMember } from "./support/kubelet.ts";
import { type RunningOperator, startOperator } from "./support/operator.ts";
import { restricted } from "./support/strictness.ts";

const admission = "admissionregistration.k8s.io/v1";
const podCreations = [{ apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: ["pods"] }];

let plane: ControlPlane;
let kubectl: Cli;
let operator: RunningOperator;

before(async () => {
  plane = await startControlPlane({ withCrds: true, withControllers: true });
  kubectl = await kubectlFor(plane.adminKubeconfig);
  operator = await startOperator(plane, ["--pod-ids=platform", "--allow-pod-templates"]);
});
after(async () => {
  await operator?.stop();
  await plane.stop();
});

async function create(apiVersion: string, kind: string, name: string, fields: object): Promise<void> {
  const { code, stderr } = await apply(kubectl, { apiVersion, kind, metadata: { name }, ...fields });
  assert.equal(code, 0, stderr);
}

/**
 * Creates a cluster and a volume for it. Otherwise the status would report the unbound PVC instead of the Pod's
 * problem.
 */
async function declare(name: string, spec: object = {}): Promise<void> {
  await create("v1", "PersistentVolume", name, {
    spec: {
      capacity: { storage: "1Gi" },
      accessModes: ["ReadWriteOnce"],
      hostPath: { path: `/unused/${name}` },
    },
  });
  await create("etcdlike.io/v1alpha1", "EtcdLikeCluster", name, {
    spec: { replicas: 1, storage: { size: "1Gi" }, tls: { peer: { mode: "None" } }, ...spec },
  });
}

/** Waits until the cluster has a Pod with the field, and returns the field. */
function ofPod(cluster: string, path: string): Promise<string> {
  return eventually(`a Pod of ${cluster} has ${path}`, () =>
    kubectl("get", "pods", `-l=etcdlike.io/cluster=${cluster}`, "-o", `jsonpath={.items[*]${path}}`),
  );
}

async function setPodStatus(cluster: string, status: object): Promise<void> {
  const name = await ofPod(cluster, ".metadata.name");
  await kubectl(
    "patch",
    "pod",
    name,
    "--subresource=status",
    "--type=merge",
    "-p",
    JSON.stringify({ status }),
  );
}

function containerStatus(name: string, state: object): object {
  return { name, state, image: name, imageID: "", restartCount: 0, ready: false };
}

async function waitForStatusText(cluster: string, text: string): Promise<void> {
  await eventually(`the status of ${cluster} says ${text}`, async () =>
    (await kubectl("get", "elc", cluster, "-o", "jsonpath={.status}")).includes(text),
  );
}

/** New admission rules take effect with a delay. Waits until the response to a dry-run Pod contains `text`. */
async function waitForAdmission(text: string, { labels = {}, securityContext = {} } = {}): Promise<void> {
  const spec = {
    securityContext,
    containers: [{ name: "trial", image: "trial", securityContext: restricted }],
  };
  const pod = JSON.stringify({ apiVersion: "v1", kind: "Pod", metadata: { name: "trial", labels }, spec });
  await eventually(`a trial Pod meets ${text}`, async () => {
    const { stdout, stderr } = await kubectl.withInput(
      pod,
      "create",
      "--dry-run=server",
      "-o=json",
      "-f",
      "-",
    );
    return (stdout + stderr).includes(text);
  });
}

test("a new cluster whose version has no image reports the pull error, and correcting the version replaces the Pod", async () => {
  await declare("typo", { version: "0.6.9" });
  const waiting = { reason: "ImagePullBackOff", message: 'Back-off pulling image "etcdlike:0.6.9"' };
  await setPodStatus("typo", { containerStatuses: [containerStatus("etcdlike", { waiting })] });
  await waitForStatusText("typo", "ImagePullBackOff");
  await declare("typo", { version: "0.6.0" });
  await eventually(async () => (await ofPod("typo", ".spec.containers[0].image")) === "etcdlike:0.6.0");
});

test("Pods are admitted on a platform that rejects explicit user and group IDs", async () => {
  const namesNoIds = (of: string) =>
    `!has(${of}.securityContext) || !(has(${of}.securityContext.runAsUser) || has(${of}.securityContext.runAsGroup))`;
  const validations = [
    namesNoIds("object.spec"),
    "!has(object.spec.securityContext.fsGroup)",
    `object.spec.containers.all(one, ${namesNoIds("one")})`,
  ].map((expression) => ({ expression, message: "the platform gives the ids" }));
  await create(policyApiVersion(), "ValidatingAdmissionPolicy", "ids", {
    spec: { matchConstraints: { resourceRules: podCreations }, validations },
  });
  await create(policyApiVersion(), "ValidatingAdmissionPolicyBinding", "ids", {
    spec: { policyName: "ids", validationActions: ["Deny"] },
  });
  await waitForAdmission("the platform gives the ids", { securityContext: { runAsUser: 65_532 } });
  await declare("ids");
  assert.equal(await ofPod("ids", ".spec.securityContext.runAsNonRoot"), "true");
});

test("spec.template.pod adds a ServiceAccount, an environment variable and a native sidecar to member Pods", async () => {
  await kubectl("create", "serviceaccount", "db");
  const pod = {
    serviceAccountName: "db",
    containers: [{ name: "etcdlike", env: [{ name: "ETCD_LOG_LEVEL", value: "warn" }] }],
    initContainers: [{ name: "agent", image: "agent", securityContext: restricted, restartPolicy: "Always" }],
  };
  await declare("template", { template: { pod } });
  assert.equal(await ofPod("template", ".spec.serviceAccountName"), "db");
  assert.equal(await ofPod("template", ".spec.initContainers[0].name"), "agent");
  assert.equal(await ofPod("template", '.spec.containers[0].env[?(@.name=="ETCD_LOG_LEVEL")].value'), "warn");
});

test("a member's Pod is created and its termination reason is reported even if a slow webhook injects a sidecar", async (t) => {
  const key = readFileSync(join(plane.dir, "certs", "apiserver.key"));
  const patch = [
    {
      op: "add",
      path: "/spec/containers/0",
      value: { name: "injected", image: "proxy", securityContext: restricted },
    },
  ];
  const webhook = createServer({ cert: plane.ca, key }, async (incoming, reply) => {
    const { request, ...review } = (await json(incoming)) as { request: { uid: string; name: string } };
    if (request.name !== "trial") await delay(6_000);
    const response = {
      uid: request.uid,
      allowed: true,
      patchType: "JSONPatch",
      patch: btoa(JSON.stringify(patch)),
    };
    reply.setHeader("content-type", "application/json").end(JSON.stringify({ ...review, response }));
  });
  await once(webhook.listen(0, "127.0.0.1"), "listening");
  t.after(() => webhook.close().closeAllConnections());
  const url = `https://127.0.0.1:${(webhook.address() as AddressInfo).port}`;
  await create(admission, "MutatingWebhookConfiguration", "mesh", {
    webhooks: [
      {
        name: "inject.mesh.example",
        admissionReviewVersions: ["v1"],
        sideEffects: "None",
        clientConfig: { url, caBundle: btoa(plane.ca) },
        rules: podCreations,
        objectSelector: { matchLabels: { mesh: "on" } },
      },
    ],
  });
  await waitForAdmission('"injected"', { labels: { mesh: "on" } });
  await declare("mesh", { template: { labels: { mesh: "on" } } });
  assert.equal(await ofPod("mesh", ".spec.containers[*].name"), "injected etcdlike");
  const terminated = { exitCode: 137, reason: "OOMKilled" };
  const containerStatuses = [
    containerStatus("injected", { running: {} }),
    containerStatus("etcdlike", { terminated }),
  ];
  await setPodStatus("mesh", { phase: "Running", containerStatuses });
  await waitForStatusText("mesh", "OOMKilled");
});

test("reports that a ResourceQuota rejects Pods without resource limits, and runs the member and its Jobs once limits are set", async (t) => {
  const hard = {
    "limits.cpu": "100",
    "limits.memory": "100Gi",
    "requests.cpu": "100",
    "requests.memory": "100Gi",
  };
  await create("v1", "ResourceQuota", "compute", { spec: { hard } });
  await waitForAdmission("failed quota");
  await declare("one");
  await waitForStatusText("one", "failed quota: compute");
  await declare("one", { template: { resources: { limits: { cpu: "1", memory: "512Mi" } } } });
  const member = await startFirstMember(kubectl, "one");
  t.after(() => member.stop());
  await kubectl("wait", "--for=condition=Available", "--timeout=120s", "elc/one");
  await create("v1", "PersistentVolumeClaim", "backups", {
    spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } },
  });
  await create("etcdlike.io/v1alpha1", "EtcdLikeSnapshot", "now", {
    spec: { clusterRef: { name: "one" }, destination: { pvc: { claimName: "backups" } } },
  });
  await eventually("the Job has a Pod", () =>
    kubectl("get", "pods", "-l=etcdlike.io/snapshot=now", "-o=name"),
  );

  await t.test(
    "the only member of a cluster can be evicted, and the SurvivesDrain condition is False",
    async () => {
      await kubectl("wait", "--for=condition=SurvivesDrain=False", "--timeout=120s", "elc/one");
      const name = await ofPod("one", ".metadata.name");
      const file = join(plane.dir, "eviction.json");
      writeFileSync(file, JSON.stringify({ apiVersion: "policy/v1", kind: "Eviction", metadata: { name } }));
      const evict = ["create", "--raw", `/api/v1/namespaces/default/pods/${name}/eviction`, "-f", file];
      await eventually("the eviction is accepted", () => kubectl(...evict).catch(() => ""));
    },
  );
});
