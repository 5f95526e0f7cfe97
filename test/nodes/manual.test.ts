// Applies every manifest of the documentation, each page in a namespace of its own, and waits until it works.
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { isFull } from "../../node/lib/testing/mode.ts";
import { checkout } from "../release/version.ts";
import { startMinio } from "../tools/minio.ts";
import { gatewayOf } from "./addresses.ts";
import { kubectl, make } from "./first-cluster.ts";
import { grantAllNamespaces, installOperator } from "./install.ts";
import { follow, type Manifest, manifestsOf } from "./manual.ts";
import { namespace } from "./namespaces.ts";
import { Subject } from "./subject.ts";

const minio = await startMinio(gatewayOf("ipv4"));
after(() => minio.stop());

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
    await make({
      apiVersion: "scheduling.k8s.io/v1",
      kind: "PriorityClass",
      metadata: { name: "etcd-critical" },
      value: 1_000_000,
    });
  }
  if (page !== "backup-and-restore.md") return;
  const destination = { s3: await subject.useBucket(minio) };
  await subject.apply("EtcdLikeCluster", "example", { replicas: 1 });
  await subject.apply("EtcdLikeSnapshot", "nightly-1773111600", {
    clusterRef: { name: "example" },
    destination,
  });
}

/** The first two need a lost cluster or a running etcd, and have test files of their own. The next test and manual-application.test.ts follow the others. */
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

/** In the short form, clusters have one member, except on the page about where members run. */
function sizedManifestsOf(page: string, within: string): readonly Manifest[] {
  const isWhole = isFull || page === "scheduling-and-storage.md";
  return manifestsOf(page, within, minio).map((manifest) =>
    isWhole || manifest.kind !== "EtcdLikeCluster"
      ? manifest
      : { ...manifest, spec: { ...manifest.spec, replicas: 1 } },
  );
}

test("every manifest of the documentation works", { concurrency: 2 }, async (t) => {
  assert.ok(pages.length >= 6);
  const follows = pages.map((page) =>
    t.test(page, async (each) => {
      const subject = new Subject(namespaceOf(page), "example");
      each.after(() => kubectl("delete", "namespace", subject.namespace, "--wait=false"));
      await prepare(subject, page);
      await follow(subject, sizedManifestsOf(page, subject.namespace));
    }),
  );
  await Promise.all(follows);
});

test("an archived cluster is restored to a time, in place and as a new cluster", async () => {
  const subject = new Subject(namespace, "example");
  await subject.useBucket(minio);
  const [cluster, ...restores] = sizedManifestsOf("point-in-time-recovery.md", namespace);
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
});
