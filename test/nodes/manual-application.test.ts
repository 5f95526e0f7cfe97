// The first day of an application: its Secret as in applications.md, a new password, TLS, another storage class, a fence.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { endpoints, firstCluster, kubectl, make, startLoad, verifiedLoad } from "./first-cluster.ts";
import { grantAllNamespaces, installOperator } from "./install.ts";
import { follow, type Manifest, manifestsOf } from "./manual.ts";
import { namespace } from "./namespaces.ts";
import { Subject } from "./subject.ts";

before(async () => {
  await installOperator(["db", "shop"]);
  await grantAllNamespaces();
});

test("an application in another namespace connects with one Secret, and changes its password without an error", async (t) => {
  const [db, shop] = [new Subject("db", "example"), new Subject("shop", "none")];
  const manifests = manifestsOf("applications.md", "db");
  const isApplication = ({ kind }: Manifest) => kind === "Deployment";
  await follow(
    db,
    manifests.filter((one) => !isApplication(one)),
  );
  await follow(shop, manifestsOf("applications.md", "shop").filter(isApplication));
  const logs = () => shop.kubectl("logs", "-l", "app=shop", "--tail=-1");
  await shop.until("it writes", async () => (await logs()).includes("OK"));

  await db.apply("EtcdLikeUser", "shop-2", { clusterRef: { name: "example" }, roles: ["orders"] });
  await db.patch({ binding: { deliverTo: ["shop", "shop-2"].map((user) => ({ namespace: "shop", user })) } });
  await db.waitFor("elc/example", "BindingsReady");
  const oldLog = await logs();
  const deployment = await shop.kubectl("get", "deployment/shop", "-o", "json");
  await make(JSON.parse(deployment.replaceAll("db.shop-user-binding", "db.shop-2-user-binding")));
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
  await shop.until("it goes on writing", async () => (await logs()).length > count);
  const lines = `${oldLog}${await logs()}`.trim().split("\n");
  t.diagnostic(`${lines.length} writes`);
  assert.deepEqual([...new Set(lines)], ["OK"]);
  await kubectl("delete", "namespace", "db", "--wait=false");
  await shop.until("the copy goes with its cluster", async () => (await secrets()) === "");
  await kubectl("delete", "namespace", "shop", "--wait=false");
});

test("under a writer: another storage class, client TLS, a fence", async (t) => {
  const first = new Subject(namespace, "first");
  await make(firstCluster(), {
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
  assert.equal(await verifiedLoad(t, load), 0);

  await first.patch({ tls: { client: { allowPlaintext: false } } });
  await first.ready();
  await first.put("TLS only");
  const [endpoint] = await endpoints();
  await assert.rejects(
    fetch(`http://${endpoint}/version`, { signal: AbortSignal.timeout(10_000) }).then((one) =>
      assert.ok(one.ok),
    ),
  );
  assert.match(await first.condition("HistoryCompacted"), /^True Small/);
});
