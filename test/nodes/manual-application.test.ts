// Follows applications.md to connect an application and rotate its password. Also tests enabling TLS, changing the
// storage class, and fencing.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { ClusterUnderTest } from "./cluster-under-test.ts";
import { applyObjects, endpoints, firstCluster, kubectl, startLoad, verifyLoad } from "./first-cluster.ts";
import { grantAllNamespaces, installOperator } from "./install.ts";
import { applyAndWait, type Manifest, manifestsOf } from "./manual.ts";
import { namespace } from "./namespaces.ts";

before(async () => {
  await installOperator(["db", "shop"]);
  await grantAllNamespaces();
});

test("an application in another namespace connects with one Secret, and changes its password without an error", async (t) => {
  const [db, shop] = [new ClusterUnderTest("db", "example"), new ClusterUnderTest("shop", "none")];
  const manifests = manifestsOf("applications.md", "db");
  const isApplication = ({ kind }: Manifest) => kind === "Deployment";
  await applyAndWait(
    db,
    manifests.filter((one) => !isApplication(one)),
  );
  await applyAndWait(shop, manifestsOf("applications.md", "shop").filter(isApplication));
  const logs = () => shop.kubectl("logs", "-l", "app=shop", "--tail=-1");
  await shop.until("the application writes", async () => (await logs()).includes("OK"));

  await db.apply("EtcdLikeUser", "shop-2", { clusterRef: { name: "example" }, roles: ["orders"] });
  await db.patch({ binding: { deliverTo: ["shop", "shop-2"].map((user) => ({ namespace: "shop", user })) } });
  await db.waitFor("elc/example", "BindingsReady");
  const oldLog = await logs();
  const deployment = await shop.kubectl("get", "deployment/shop", "-o", "json");
  await applyObjects(JSON.parse(deployment.replaceAll("db.shop-user-binding", "db.shop-2-user-binding")));
  await shop.kubectl("rollout", "status", "deployment/shop", "--timeout=5m");
  await shop.until(
    "the old Pod is gone",
    async () => (await shop.kubectl("get", "pods", "-o", "name")).trim().split("\n").length === 1,
  );
  await db.kubectl("delete", "elu", "shop");
  await db.patch({ binding: { deliverTo: [{ namespace: "shop", user: "shop-2" }] } });
  const secrets = () => shop.kubectl("get", "secrets", "-o", "name");
  await shop.until(
    "the old copy is gone",
    async () => (await secrets()) === "secret/db.shop-2-user-binding\n",
  );
  const count = (await logs()).length;
  await shop.until("the application keeps writing", async () => (await logs()).length > count);
  const lines = `${oldLog}${await logs()}`.trim().split("\n");
  t.diagnostic(`${lines.length} writes`);
  assert.deepEqual([...new Set(lines)], ["OK"]);
  await kubectl("delete", "namespace", "db", "--wait=false");
  await shop.until("the copy goes with its cluster", async () => (await secrets()) === "");
  await kubectl("delete", "namespace", "shop", "--wait=false");
});

test("changes the storage class, enables client TLS and fences the leader without a failed write", async (t) => {
  const first = new ClusterUnderTest(namespace, "first");
  await applyObjects(firstCluster(), {
    ...{ apiVersion: "storage.k8s.io/v1", kind: "StorageClass", metadata: { name: "fast" } },
    provisioner: "kubernetes.io/host-path",
  });
  await first.ready();
  const load = await startLoad(t);
  await first.patch({
    storage: { storageClassName: "fast" },
    tls: { client: { mode: "Mutual", allowPlaintext: true } },
  });
  await first.ready();
  const inUse = [
    "get",
    "pvc",
    "-l",
    "!etcdlike.io/quarantined",
    "-o",
    "jsonpath={.items[*].spec.storageClassName}",
  ];
  assert.equal(await first.kubectl(...inUse), "fast fast fast");
  await first.until(
    "the binding has TLS",
    async () => (await first.entriesOf("first-binding"))["uri"]?.startsWith("https:") === true,
  );
  await first.put("over TLS");

  const { leader = "" } = (await first.cluster()).status ?? {};
  await first.patch({ fencedMembers: [leader] });
  await first.until("the leader is fenced", async () => (await endpoints()).length === 2);
  assert.match(await first.condition("Ready"), /^False .* is Fenced/);
  await first.patch({ fencedMembers: null });
  await first.ready();
  assert.ok((await first.pods()).some(({ metadata }) => metadata.name === leader));
  assert.equal(await verifyLoad(t, load), 0);

  await first.patch({ tls: { client: { allowPlaintext: false } } });
  await first.ready();
  await first.put("TLS only");
  const [endpoint] = await endpoints();
  await assert.rejects(
    fetch(`http://${endpoint}/version`, { signal: AbortSignal.timeout(10_000) }).then((one) =>
      assert.ok(one.ok),
    ),
  );
  assert.match(await first.condition("HistoryCompacted"), /^True Automatic/);
});
