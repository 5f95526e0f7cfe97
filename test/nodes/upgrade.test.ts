// `helm upgrade` from every released chart, and `helm rollback`, with that release's real images and a client that
// writes all the time. The members are updated last.
import assert from "node:assert/strict";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { scratchFolder } from "../../node/lib/testing/scratch.ts";
import { firstRelease } from "../../operator/model/releases.ts";
import { checkout, packageVersion, releases } from "../release/version.ts";
import { importImage, nodes } from "./bed.ts";
import {
  condition,
  deleteCluster,
  firstCluster,
  get,
  kubectl,
  make,
  type Pod,
  patchSpec,
  pods,
  startLoad,
  status,
  untilReady,
  useBed,
  verifiedLoad,
} from "./first-cluster.ts";
import { releasedImages } from "./images.ts";
import { chart, helm } from "./install.ts";
import { run } from "./shell.ts";

const values = [
  "--set",
  "image.repository=localhost/etcdlike-operator,memberImage.repository=localhost/etcdlike",
];

useBed(async () => {
  for (const namespace of ["system", "apps"]) await kubectl("create", "namespace", namespace);
});

/** Waits until the only operator Pod has this version, holds the Lease, and has written the cluster's status. */
async function untilOperator(t: TestContext, version: string): Promise<void> {
  const isCurrent = version === packageVersion();
  await untilReady(t, `operator ${version}`, performance.now(), async () => {
    const { items } = JSON.parse(await kubectl("get", "pods", "-n", "system", "-o", "json")) as {
      items: Pod[];
    };
    const holder = await kubectl(
      "get",
      "leases",
      "-n",
      "system",
      "-o",
      "jsonpath={.items[*].spec.holderIdentity}",
    );
    const [pod] = items;
    return (
      items.length === 1 &&
      pod?.spec.containers[0]?.image === `localhost/etcdlike-operator:${version}` &&
      holder.startsWith(pod.metadata.name) &&
      ((await condition("VersionsCompatible")) === "True") === isCurrent
    );
  });
}

async function containers(): Promise<readonly (string | undefined)[]> {
  return (await pods()).map(({ status }) => status.containerStatuses?.[0]?.containerID).sort();
}

for (const released of releases) {
  const { commit, version } = released;
  test(`the release ${commit} is upgraded and rolled back under a writer`, async (t) => {
    for (const archive of await releasedImages(released)) {
      for (const node of nodes) await importImage(node, archive);
    }
    const folder = scratchFolder(t);
    await run("git", "-C", checkout, "archive", "--output", join(folder, "chart.tar"), commit, "charts");
    await run("tar", "-xf", join(folder, "chart.tar"), "-C", folder);
    await helm("install", "one", join(folder, "charts", "etcdlike"), ...values);
    await make(firstCluster({ storage: { size: "1Gi", reclaimPolicy: "Delete" } }));
    await untilOperator(t, version);
    const load = await startLoad();
    const running = await containers();

    await helm("upgrade", "one", chart, "--reuse-values");
    await untilOperator(t, packageVersion());
    await helm("rollback", "one", "1");
    await untilOperator(t, version);
    await helm("upgrade", "one", chart, ...values);
    await untilOperator(t, packageVersion());
    await kubectl("wait", "-n", "apps", "--for=condition=BindingsReady", "elc/first", "--timeout=5m");
    await eventually("the volumes have their records", async () => {
      const records = await get("pvc", ".items[*].metadata.annotations.etcdlike\\.io/record");
      return records.split('"isOpen"').length - 1 === 3;
    });
    assert.deepEqual(await containers(), running, "no member was restarted");
    assert.equal(await get("elc/first", ".spec.version"), version);
    const release = commit === "82b1ff0" ? firstRelease : version;
    assert.match(await kubectl("get", "elc", "-n", "apps"), new RegExp(`RELEASE\\n.* ${release}\\n$`));

    if (release === firstRelease) {
      await patchSpec({ auth: { enabled: true } });
      await eventually("it is reported", async () => (await condition("Ready", "reason")) === "MemberTooOld");
      await patchSpec({ auth: null });
    }
    await patchSpec({ version: packageVersion() });
    await untilReady(t, "members updated", performance.now(), async () => {
      return (await status("currentRelease")) === packageVersion();
    });
    assert.equal(await verifiedLoad(t, load), 0);

    await deleteCluster();
    await helm("uninstall", "one");
    await kubectl("delete", "-f", join(checkout, "crds"));
    await kubectl("delete", "leases", "--all", "-n", "system");
  });
}
