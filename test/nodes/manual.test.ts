// Applies every manifest of the documentation, each page in a namespace of its own, and waits until it works. Then it goes
// through the first day of an application: its Secret, a new password, TLS, another storage class, a fence.
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { checkout } from "../release/version.ts";
import { type Minio, startMinio } from "../tools/minio.ts";
import { gatewayOf } from "./addresses.ts";
import { endpoints, firstCluster, kubectl, make, startLoad, useBed, verifiedLoad } from "./first-cluster.ts";
import { installOperator, setValues } from "./install.ts";
import { type Manifest, manifestsOf } from "./manual.ts";
import { Subject, subjectIn } from "./subject.ts";

let minio: Minio;

useBed(async () => {
  await installOperator();
  await setValues("--set-json=scope.namespaces=[]", "--set=allowPodTemplates=true");
  minio = await startMinio(gatewayOf("ipv4"));
});
after(() => minio?.stop());

const awaited: Readonly<Record<string, string>> = {
  EtcdLikeCluster: "Ready",
  EtcdLikeUser: "Ready",
  EtcdLikeRole: "Ready",
  EtcdLikeSnapshotSchedule: "Scheduled",
  EtcdLikeRestore: "Complete",
  EtcdLikeDefrag: "Complete",
  Deployment: "Available",
};

async function follow(subject: Subject, manifests: readonly Manifest[]): Promise<void> {
  for (const manifest of manifests) {
    await make(manifest);
    const condition = awaited[manifest.kind];
    assert.ok(condition, `what to wait for is known for a ${manifest.kind}`);
    await subject.waitFor(`${manifest.kind}/${manifest.metadata.name}`, condition);
  }
}

/** Creates what the text of a page tells the reader to have. */
async function prepare(subject: Subject, page: string): Promise<void> {
  await subject.applySecret("example-login", { username: "root", password: "by hand" });
  await subject.kubectl("create", "serviceaccount", "db");
  if (page === "scheduling-and-storage.md") {
    await make({
      ...{ apiVersion: "storage.k8s.io/v1", kind: "StorageClass", metadata: { name: "fast-ssd" } },
      provisioner: "kubernetes.io/host-path",
    });
    // The page also taints the nodes. That would keep the other pages' Pods off them.
    await kubectl("label", "nodes", "--all", "example.com/pool=etcd");
    await kubectl("create", "priorityclass", "etcd-critical", "--value=1000000");
  }
  if (page !== "backup-and-restore.md") return;
  const destination = { s3: await subject.useBucket(minio) };
  await subject.apply("EtcdLikeCluster", "example", { replicas: 1 });
  await subject.apply("EtcdLikeSnapshot", "nightly-1773111600", {
    clusterRef: { name: "example" },
    destination,
  });
}

/** The first two need a lost cluster or a running etcd, and have test files of their own. The next tests follow the others. */
const followedElsewhere = [
  "disaster-recovery.md",
  "migration.md",
  "point-in-time-recovery.md",
  "applications.md",
];

test("every manifest of the documentation works", { concurrency: 2 }, async (t) => {
  const pages = readdirSync(join(checkout, "docs", "kubernetes"))
    .filter((page) => !followedElsewhere.includes(page))
    .filter((page) => manifestsOf(page, "", minio).length > 0);
  assert.ok(pages.length >= 6);
  const follows = pages.map((page) =>
    t.test(page, async () => {
      const subject = await subjectIn(page.replace(".md", ""), "example");
      await prepare(subject, page);
      await follow(subject, manifestsOf(page, subject.namespace, minio));
      await kubectl("delete", "namespace", subject.namespace, "--wait=false");
    }),
  );
  await Promise.all(follows);
});

test("an archived cluster is restored to a time, in place and as a new cluster", async () => {
  const subject = await subjectIn("archived", "example");
  await subject.useBucket(minio);
  const [cluster, ...restores] = manifestsOf("point-in-time-recovery.md", subject.namespace, minio);
  assert.ok(cluster);
  await follow(subject, [cluster]);
  const first = async () => (await subject.cluster()).status?.archive?.firstRecoverableTime;
  await subject.until("there is a base snapshot", async () => (await first()) !== undefined);
  await subject.put("after the base");
  await subject.until("its first second can be restored", async () => {
    const { firstRecoverableTime = "", lastRecoverableTime = "" } =
      (await subject.cluster()).status?.archive ?? {};
    return lastRecoverableTime >= firstRecoverableTime;
  });
  const text = JSON.stringify(restores)
    .replaceAll("2026-03-10T14:29:00Z", (await first()) ?? "")
    .replaceAll("default/example", `${subject.namespace}/example`);
  await follow(subject, JSON.parse(text));
  await kubectl("delete", "namespace", subject.namespace, "--wait=false");
});

test("an application in another namespace connects with one Secret, and changes its password without an error", async (t) => {
  const [db, shop] = [await subjectIn("db", "example"), await subjectIn("shop", "none")];
  const manifests = manifestsOf("applications.md", "db", minio);
  const isApplication = ({ kind }: Manifest) => kind === "Deployment";
  await follow(
    db,
    manifests.filter((one) => !isApplication(one)),
  );
  await follow(shop, manifestsOf("applications.md", "shop", minio).filter(isApplication));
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
  const first = new Subject("apps", "first");
  await make(firstCluster(), {
    ...{ apiVersion: "storage.k8s.io/v1", kind: "StorageClass", metadata: { name: "fast" } },
    provisioner: "kubernetes.io/host-path",
  });
  await first.ready();
  const load = await startLoad();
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
