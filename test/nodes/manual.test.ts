// Applies every manifest of the documentation, with a separate namespace for each page, and waits until the objects are
// ready.
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { isFull } from "../../node/lib/testing/mode.ts";
import { checkout } from "../release/version.ts";
import { startMinio } from "../tools/minio.ts";
import { gatewayOf } from "./addresses.ts";
import { ClusterUnderTest } from "./cluster-under-test.ts";
import { applyObjects, kubectl } from "./first-cluster.ts";
import { grantAllNamespaces, installOperator } from "./install.ts";
import { applyAndWait, type Manifest, manifestsOf } from "./manual.ts";
import { namespace } from "./namespaces.ts";

const minio = await startMinio(gatewayOf("ipv4"));
/** The cluster of gitops.md starts empty only if no cluster of another page has stored snapshots under its name. */
const emptyMinio = await startMinio(gatewayOf("ipv4"));
after(() => Promise.all([minio.stop(), emptyMinio.stop()]));
const minioOf = (page: string) => (page === "gitops.md" ? emptyMinio : minio);

/** Creates the prerequisites that a page's text lists. */
async function prepare(target: ClusterUnderTest, page: string): Promise<void> {
  await target.applySecret("example-login", { username: "root", password: "by hand" });
  await target.kubectl("create", "serviceaccount", "db");
  if (page === "scheduling-and-storage.md") {
    await applyObjects({
      ...{ apiVersion: "storage.k8s.io/v1", kind: "StorageClass", metadata: { name: "fast-ssd" } },
      provisioner: "kubernetes.io/host-path",
    });
    // The page also taints the nodes. That would keep the other pages' Pods off them.
    await kubectl("label", "nodes", "--all", "example.com/pool=etcd");
    await applyObjects({
      apiVersion: "scheduling.k8s.io/v1",
      kind: "PriorityClass",
      metadata: { name: "etcd-critical" },
      value: 1_000_000,
    });
  }
  if (page === "gitops.md") await target.useBucket(emptyMinio);
  if (page !== "backup-and-restore.md") return;
  const destination = { s3: await target.useBucket(minio) };
  await target.apply("EtcdLikeCluster", "example", { replicas: 1 });
  await target.apply("EtcdLikeSnapshot", "nightly-1773111600", {
    clusterRef: { name: "example" },
    destination,
  });
}

/**
 * The first two pages need a lost cluster or a running etcd, and have separate test files. The last test below and
 * manual-application.test.ts cover the other two.
 */
const followedElsewhere = [
  "disaster-recovery.md",
  "migration.md",
  "point-in-time-recovery.md",
  "applications.md",
];

const pages = readdirSync(join(checkout, "docs", "kubernetes"))
  .filter((page) => !followedElsewhere.includes(page))
  .filter((page) => manifestsOf(page, "", minio).length > 0);
const namespaceOf = (page: string) => `manual-${page.replace(".md", "")}`;

before(async () => {
  await installOperator(pages.map(namespaceOf), "--set=allowPodTemplates=true");
  await grantAllNamespaces();
});

/** In the short form, clusters have one member, except on the page about scheduling. */
function sizedManifestsOf(page: string, inNamespace: string): readonly Manifest[] {
  const isFullSize = isFull || page === "scheduling-and-storage.md";
  return manifestsOf(page, inNamespace, minioOf(page)).map((manifest) =>
    isFullSize || manifest.kind !== "EtcdLikeCluster"
      ? manifest
      : { ...manifest, spec: { ...manifest.spec, replicas: 1 } },
  );
}

test("every manifest of the documentation works", { concurrency: 2 }, async (t) => {
  assert.ok(pages.length >= 6);
  const subtests = pages.map((page) =>
    t.test(page, async (each) => {
      const target = new ClusterUnderTest(namespaceOf(page), "example");
      each.after(() => kubectl("delete", "namespace", target.namespace, "--wait=false"));
      await prepare(target, page);
      await applyAndWait(target, sizedManifestsOf(page, target.namespace));
    }),
  );
  await Promise.all(subtests);
});

test("an archived cluster is restored to a time, in place and as a new cluster", async () => {
  const target = new ClusterUnderTest(namespace, "example");
  await target.useBucket(minio);
  const [cluster, ...restores] = sizedManifestsOf("point-in-time-recovery.md", namespace);
  assert.ok(cluster);
  await applyAndWait(target, [cluster]);
  const first = async () => (await target.cluster()).status?.archive?.firstRecoverableTime;
  await target.until("there is a base snapshot", async () => (await first()) !== undefined);
  await target.put("after the base");
  await target.until("its first second can be restored", async () => {
    const { firstRecoverableTime = "", lastRecoverableTime = "" } =
      (await target.cluster()).status?.archive ?? {};
    return lastRecoverableTime >= firstRecoverableTime;
  });
  const text = JSON.stringify(restores)
    .replaceAll("2026-03-10T14:29:00Z", (await first()) ?? "")
    .replaceAll("default/example", `${target.namespace}/example`);
  await applyAndWait(target, JSON.parse(text));
});
