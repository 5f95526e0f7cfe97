// Tests `helm upgrade` and `helm rollback` from the last released chart, with that release's real images and under continuous
// write load. The cluster has a continuous archive and a snapshot. Its members are updated last.
import assert from "node:assert/strict";
import { join } from "node:path";
import { before, type TestContext, test } from "node:test";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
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
  // The test watches the effect of the archiver's anti-affinity.
  await exemptFrom("anti-affinity");
});

/** Waits until the only operator Pod has this version and holds the Lease, and until it has found the cluster Ready. */
async function untilOperator(t: TestContext, version: string): Promise<void> {
  const startedMs = performance.now();
  await poll(`only operator ${version} runs, and leads`, async () => {
    const [pod, another] = await operatorPods();
    const holder = select(await read(operatorNamespace, "leases"), ".items[*].spec.holderIdentity");
    return (
      another === undefined &&
      pod?.spec.containers[0]?.image === `localhost/etcdlike-operator:${version}` &&
      holder.startsWith(pod.metadata.name)
    );
  });
  // Both operators write the same status, so only a new generation shows which of them has written it. This field restarts nothing.
  await patchSpec({ progressDeadlineSeconds: (await first.cluster()).spec.progressDeadlineSeconds + 1 });
  await untilReady(t, `operator ${version}`, startedMs, async () => {
    const { metadata, status } = await first.cluster();
    return (
      status?.observedGeneration === metadata.generation && (await condition("VersionsCompatible")) === "True"
    );
  });
}

async function containers(): Promise<readonly (string | undefined)[]> {
  return (await pods()).map(({ status }) => status.containerStatuses?.[0]?.containerID).sort();
}

/** Waits until there is one archiver Pod, which has this version and has stored new writes. */
async function untilArchivedBy(version: string): Promise<void> {
  await first.until(`the only archiver has version ${version}`, async () => {
    const [pod, another] = await archiverPods();
    return (
      pod?.spec.containers[0]?.image === `localhost/etcdlike:${version}` &&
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

const released = releases.at(-1) ?? assert.fail();

test(`the operator and the members of ${released.version} are upgraded under write load`, async (t) => {
  const { commit, version } = released;
  const current = packageVersion();
  for (const archive of await releasedImages(released)) {
    for (const node of nodes) await importImage(node, archive);
  }
  const directory = scratchDir(t);
  await run("git", "-C", checkout, "archive", "--output", join(directory, "chart.tar"), commit, "charts");
  await run("tar", "-xf", join(directory, "chart.tar"), "-C", directory);
  await helm("install", "one", join(directory, "charts", "etcdlike"), ...values);
  await applyObjects(firstCluster({ storage: { size: "1Gi", reclaimPolicy: "Delete" } }));
  await untilOperator(t, version);
  const minio = await startMinio(gatewayOf("ipv4"));
  t.after(() => minio.stop());
  const destination = { s3: await first.useBucket(minio) };
  await patchSpec({ backup: { continuous: { destination } } });
  await takeSnapshot("released", destination);
  await untilArchivedBy(version);
  const scheduledCount = await watchArchivers(t);
  const load = await startLoad(t);
  const running = await containers();

  await helm("upgrade", "one", chart, "--reuse-values");
  await untilOperator(t, current);
  await untilArchivedBy(version);
  await helm("rollback", "one", "1");
  await untilOperator(t, version);
  await helm("upgrade", "one", chart, ...values);
  await untilOperator(t, current);
  await untilArchivedBy(version);
  await first.waitFor("elc/first", "BindingsReady");
  assert.deepEqual(await containers(), running, "no member was restarted");
  assert.deepEqual(
    [await get("elc/first", ".spec.version"), await status("currentRelease")],
    [version, version],
  );

  await patchSpec({ version: current });
  await untilReady(t, `members updated to ${current}`, performance.now(), async () => {
    return (await status("currentRelease")) === current && (await status("settledVersion")) === current;
  });
  const { members = [], createdByRelease } = (await first.cluster()).status ?? {};
  assert.deepEqual(
    [members.map(({ release }) => release), createdByRelease],
    [[current, current, current], version],
  );
  await untilArchivedBy(current);
  assert.equal(await verifyLoad(t, load), 0);

  await first.waitFor("elc/first", "ArchiveReady");
  const { ranges = [], lastGapAt } = (await first.cluster()).status?.archive ?? {};
  assert.deepEqual([ranges.length, lastGapAt], [1, undefined], "the archive has no gap");
  assert.equal(scheduledCount(), 2, "only the update of spec.version has replaced the archiver's Pod");
  assert.equal(await first.kubectl("get", "jobs", "-o", "name"), "");
  assert.equal(await status("lastBackup.name"), "released");
  const { status: upgraded } = await takeSnapshot("upgraded", destination);
  assert.deepEqual(upgraded?.otherHistories, [], "the released snapshot belongs to the same timeline");
  await first.waitFor("elc/first", "SingleHistory");
  await first.kubectl("delete", "els", "--all");

  await deleteCluster();
  await helm("uninstall", "one");
  assert.match(await kubectl("get", "crd", "-o", "name"), /etcdlikeclusters\.etcdlike\.io/);
  await kubectl("delete", "-f", join(checkout, "crds"));
  await kubectl("delete", "leases", "--all", "-n", operatorNamespace);
});
