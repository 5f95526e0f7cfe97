// Tests `helm upgrade` and `helm rollback` from the last released chart (in the full form, from every release),
// with that release's real images and under continuous write load. The members are updated last. From 0.2.0 on, the
// cluster has a continuous archive and a snapshot.
import assert from "node:assert/strict";
import { join } from "node:path";
import { before, type TestContext, test } from "node:test";
import { isFull } from "../../node/lib/testing/mode.ts";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import { firstRelease, supports } from "../../operator/model/releases.ts";
import type { Snapshot } from "../../operator/model/snapshot-objects.ts";
import { checkout, packageVersion, releases } from "../release/version.ts";
import { startMinio } from "../tools/minio.ts";
import { gatewayOf } from "./addresses.ts";
import { read, select } from "./api.ts";
import { archiverPods, watchArchivers } from "./archiver.ts";
import { ClusterUnderTest } from "./cluster-under-test.ts";
import {
  applyObjects,
  condition,
  deleteCluster,
  firstCluster,
  get,
  kubectl,
  patchSpec,
  pods,
  startLoad,
  status,
  untilReady,
  verifyLoad,
} from "./first-cluster.ts";
import { importImage, nodes } from "./harness.ts";
import { releasedImages } from "./images.ts";
import { chart, createNamespaces, exemptFrom, helm, operatorPods } from "./install.ts";
import { namespace, operatorNamespace } from "./namespaces.ts";
import { poll } from "./poll.ts";
import { run } from "./shell.ts";

const first = new ClusterUnderTest(namespace, "first");

const values = [
  "--set",
  "image.repository=localhost/etcdlike-operator,memberImage.repository=localhost/etcdlike",
];

before(async () => {
  await createNamespaces();
  // The released operators break these rules, and the test watches the effect of the archiver's anti-affinity.
  await exemptFrom("numeric-ports", "anti-affinity", "scratch-space");
});

/**
 * Waits until the only operator Pod has this version, holds the Lease, and has written the cluster's status. `newField` is a
 * field of the status that no released operator writes.
 */
async function untilOperator(t: TestContext, version: string, newField: string): Promise<void> {
  const isCurrent = version === packageVersion();
  await untilReady(t, `operator ${version}`, performance.now(), async () => {
    const items = await operatorPods();
    const holder = select(await read(operatorNamespace, "leases"), ".items[*].spec.holderIdentity");
    const [pod] = items;
    return (
      items.length === 1 &&
      pod?.spec.containers[0]?.image === `localhost/etcdlike-operator:${version}` &&
      holder.startsWith(pod.metadata.name) &&
      ((await status(newField)) !== "") === isCurrent &&
      (!isCurrent || (await condition("VersionsCompatible")) === "True")
    );
  });
}

async function containers(): Promise<readonly (string | undefined)[]> {
  return (await pods()).map(({ status }) => status.containerStatuses?.[0]?.containerID).sort();
}

/** Waits until the only archiver Pod belongs to the named controller and has stored new writes. */
async function untilArchivedBy(controller: "first-archive-" | "first-archiver-"): Promise<void> {
  await first.until(`${controller} is the only archiver`, async () => {
    const [pod, another] = await archiverPods();
    return (
      pod?.metadata.name.startsWith(controller) === true &&
      pod.status.podIP !== undefined &&
      another === undefined
    );
  });
  const { header } = JSON.parse(await first.etcdctl(["put", "marker", "x", "-w", "json"]));
  await first.until(
    "new writes are archived",
    async () => Number(await status("archive.lastRecoverableRevision")) >= header.revision,
  );
}

async function takeSnapshot(name: string, destination: object): Promise<Snapshot> {
  await first.apply("EtcdLikeSnapshot", name, { clusterRef: { name: first.name }, destination });
  await first.waitFor(`els/${name}`, "Verified");
  return first.read(`els/${name}`);
}

for (const released of isFull ? releases : releases.slice(-1)) {
  const { commit, version } = released;
  test(`the release ${commit} is upgraded and rolled back under write load`, async (t) => {
    const later = releases.slice(releases.findLastIndex((one) => one.version === version) + 1);
    for (const each of [released, ...later]) {
      for (const archive of await releasedImages(each)) {
        for (const node of nodes) await importImage(node, archive);
      }
    }
    const directory = scratchDir(t);
    await run("git", "-C", checkout, "archive", "--output", join(directory, "chart.tar"), commit, "charts");
    await run("tar", "-xf", join(directory, "chart.tar"), "-C", directory);
    await helm("install", "one", join(directory, "charts", "etcdlike"), ...values);
    await applyObjects(firstCluster({ storage: { size: "1Gi", reclaimPolicy: "Delete" } }));
    const hasArchive = supports(version, "archive");
    const hasArchiveJob = version === "0.2.0";
    const until = (wanted: string) => untilOperator(t, wanted, "lineage[*]");
    await until(version);
    let destination: object = {};
    if (hasArchive) {
      const minio = await startMinio(gatewayOf("ipv4"));
      t.after(() => minio.stop());
      destination = { s3: await first.useBucket(minio) };
      await patchSpec({ backup: { continuous: { destination } } });
      await takeSnapshot("released", destination);
      await untilArchivedBy(hasArchiveJob ? "first-archive-" : "first-archiver-");
    }
    const scheduledCount = hasArchive ? await watchArchivers(t) : undefined;
    const load = await startLoad(t);
    const running = await containers();

    await helm("upgrade", "one", chart, "--reuse-values");
    await until(packageVersion());
    if (hasArchive) await untilArchivedBy("first-archiver-");
    await helm("rollback", "one", "1");
    await until(version);
    if (hasArchiveJob) {
      await first.until("the Job has a Pod too", async () => (await archiverPods()).length === 2);
      await first.kubectl("delete", "deployment", "first-archiver");
      await first.kubectl("delete", "pods", "-l", "etcdlike.io/snapshot=first.archive");
      await untilArchivedBy("first-archive-");
    }
    await helm("upgrade", "one", chart, ...values);
    await until(packageVersion());
    if (hasArchive) await untilArchivedBy("first-archiver-");
    await kubectl("wait", "-n", namespace, "--for=condition=BindingsReady", "elc/first", "--timeout=5m");
    await poll("the volumes have their records", async () => {
      const records = await get("pvc", ".items[*].metadata.annotations.etcdlike\\.io/record");
      return records.split('"isOpen"').length - 1 === 3;
    });
    await poll("the NetworkPolicy has port numbers", async () =>
      /^2379( \d+)+$/.test(
        await first.kubectl(
          "get",
          "networkpolicies",
          "-o=jsonpath={.items[*].spec.ingress[*].ports[*].port}",
        ),
      ),
    );
    assert.deepEqual(await containers(), running, "no member was restarted");
    assert.equal(await get("elc/first", ".spec.version"), version);
    const release = commit === "82b1ff0" ? firstRelease : version;
    assert.match(await kubectl("get", "elc", "-n", namespace), new RegExp(`RELEASE\\n.* ${release}\\n$`));

    if (release === firstRelease) {
      await patchSpec({ auth: { enabled: true } });
      await poll(
        "MemberTooOld is reported",
        async () => (await condition("Ready", "reason")) === "MemberTooOld",
      );
      await patchSpec({ auth: null });
    }
    // The API server rejects a version that skips a minor release.
    for (const next of [...later.map((one) => one.version), packageVersion()]) {
      await patchSpec({ version: next });
      await untilReady(t, `members updated to ${next}`, performance.now(), async () => {
        return (await status("currentRelease")) === next && (await status("settledVersion")) === next;
      });
    }
    assert.equal(await verifyLoad(t, load), 0);
    if (hasArchive) {
      await first.waitFor("elc/first", "ArchiveReady");
      const { ranges = [], lastGapAt } = (await first.cluster()).status?.archive ?? {};
      assert.deepEqual([ranges.length, lastGapAt], [1, undefined], "the archive has no gap");
      // Each update of spec.version replaces the Deployment's Pod. 0.2.0 adds two Jobs and a second Deployment.
      assert.equal(scheduledCount?.(), (hasArchiveJob ? 5 : 2) + later.length);
      assert.equal(await first.kubectl("get", "jobs", "-o", "name"), "");
      assert.equal(await status("lastBackup.name"), "released");
      const { status: upgraded } = await takeSnapshot("upgraded", destination);
      assert.deepEqual(upgraded?.otherHistories, [], "the released snapshot belongs to the same history");
      await first.waitFor("elc/first", "SingleHistory");
      await first.kubectl("delete", "els", "--all");
    }

    await deleteCluster();
    await helm("uninstall", "one");
    assert.match(await kubectl("get", "crd", "-o", "name"), /etcdlikeclusters\.etcdlike\.io/);
    await kubectl("delete", "-f", join(checkout, "crds"));
    await kubectl("delete", "leases", "--all", "-n", operatorNamespace);
  });
}
