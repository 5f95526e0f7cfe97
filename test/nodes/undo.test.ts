// A namespace with a Helm release and a cluster of our own operator is deleted and undone, while all controllers run.
import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { runCommand } from "../e2e/support/command.ts";
import { helmFor } from "../k8s/support/kubectl.ts";
import { restricted } from "../k8s/support/strictness.ts";
import { etcdctl } from "../tools/etcdctl.ts";
import { ClusterUnderTest } from "./cluster-under-test.ts";
import { kubectl } from "./first-cluster.ts";
import { adminKubeconfig, controlPlaneEtcdUrl, harnessDir, memberUser } from "./harness.ts";
import { images } from "./images.ts";
import { grantAllNamespaces, installOperator } from "./install.ts";
import { namespace } from "./namespaces.ts";

const store = new ClusterUnderTest(namespace, "store");
const [chart, snapshot] = [join(harnessDir, "undo-chart"), join(harnessDir, "undo.db")];
const labels = { app: "db" };
/** The first Pod records the password on its volume. A Pod with another password never becomes ready. */
const script = `[ -e /data/password ] || echo "$PASSWORD $RANDOM" >/data/password; /bin/busybox grep -q "^$PASSWORD " /data/password || exit 1; trap exit TERM; /bin/busybox sleep 9999 & wait`;
const container = {
  name: "db",
  image: images.pause,
  command: ["/bin/busybox", "sh", "-c", script],
  env: [{ name: "VERSION", value: "{{ .Values.version }}" }],
  envFrom: [{ secretRef: { name: "db" } }],
  volumeMounts: [{ name: "data", mountPath: "/data" }],
  securityContext: { ...restricted, runAsUser: memberUser },
  readinessProbe: { exec: { command: ["/bin/busybox", "test", "-s", "/data/password"] }, periodSeconds: 2 },
};
const claim = {
  metadata: { name: "data" },
  spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } },
};
const statefulSet = {
  apiVersion: "apps/v1",
  kind: "StatefulSet",
  metadata: { name: "db" },
  spec: {
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: { containers: [container] } },
    volumeClaimTemplates: [claim],
  },
};
/** As in many charts, the password is generated unless the Secret exists. */
const secret = `apiVersion: v1
kind: Secret
metadata: { name: db }
data:
  PASSWORD: {{ dig "data" "PASSWORD" (randAlphaNum 16 | b64enc) (lookup "v1" "Secret" .Release.Namespace "db") }}
`;
let revoke: () => Promise<unknown>;

before(async () => {
  await installOperator();
  revoke = await grantAllNamespaces();
  await mkdir(join(chart, "templates"), { recursive: true });
  await writeFile(join(chart, "Chart.yaml"), "{ apiVersion: v2, name: db, version: 1.0.0 }");
  await writeFile(join(chart, "templates", "secret.yaml"), secret);
  await writeFile(join(chart, "templates", "db.yaml"), JSON.stringify(statefulSet));
});
after(() => revoke?.());

test("a Helm release and a cluster serve their old data with their old passwords, and both can be changed", async (t) => {
  const helm = await helmFor(adminKubeconfig, harnessDir);
  const upgrade = (version: string) =>
    helm(
      "upgrade",
      "--install",
      "db",
      chart,
      "-n",
      namespace,
      `--set=version=${version}`,
      "--wait",
      "--timeout=10m",
    );
  const recorded = () => store.kubectl("exec", "db-0", "--", "/bin/busybox", "cat", "/data/password");
  await store.apply("EtcdLikeCluster", store.name, {
    replicas: 3,
    storage: { size: "1Gi" },
    auth: { enabled: true },
  });
  await upgrade("one");
  await store.ready();
  await store.put("order");
  for (const volume of (await store.kubectl("get", "pvc", "-o=jsonpath={.items[*].spec.volumeName}")).split(
    " ",
  ))
    await kubectl("patch", "pv", volume, "-p", '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}');
  const stateOf = async () => [
    await recorded(),
    await store.entriesOf("store-binding"),
    (await store.cluster()).status?.clusterId,
  ];
  const [state, etcd] = [await stateOf(), await controlPlaneEtcdUrl()];
  await etcdctl(etcd, "snapshot", "save", snapshot);
  await kubectl("delete", "namespace", namespace, "--timeout=10m");

  const flags = [`--snapshot=${snapshot}`, `--endpoints=${etcd}`, `--kubeconfig=${adminKubeconfig}`, "--yes"];
  const { code, stdout, stderr } = await runCommand(["undo", "-n", namespace, ...flags], {
    timeoutMs: 600_000,
  });
  t.diagnostic(stdout);
  assert.equal(code, 0, stdout + stderr);
  await store.kubectl("rollout", "status", "statefulset/db", "--timeout=10m");
  await store.until("the operator has seen the restored object", async () => {
    const { metadata, status } = await store.cluster();
    return status?.observedGeneration === metadata.generation && (await store.pods()).length === 3;
  });
  await store.ready();
  assert.deepEqual(await stateOf(), state);
  assert.deepEqual(await store.keys(), ["order"]);

  await upgrade("two");
  assert.equal(await recorded(), state[0]);
  await store.patch({ replicas: 1 });
  await store.until("one member is left", async () => (await store.pods()).length === 1);
  assert.deepEqual(await store.keys(), ["order"]);
});
