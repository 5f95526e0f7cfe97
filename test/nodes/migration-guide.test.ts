// Follows the steps of migration.md word for word, from a Helm release with a pre-upgrade hook to the last step, while an
// application writes. Each run has its own namespace in place of the page's.
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";
import { isFull } from "../../node/lib/testing/mode.ts";
import { clusterChart, grantAllNamespaces, importEtcdImage, installOperator } from "./install.ts";
import { installPhaseHold, Takeover } from "./takeover.ts";

before(async () => {
  await importEtcdImage();
  await installOperator(["uninstall-3", "uninstall-4", "replaced", "unprepared"]);
  await grantAllNamespaces();
  await installPhaseHold();
});

/** Skips step 1 at first, and then follows steps 1 to 5 with an upgrade of the old release in every phase. */
async function takeOver(takeover: Takeover): Promise<void> {
  await takeover.install();
  const source = await takeover.sourceState();
  await takeover.follow(2);
  await takeover.until("the hook check fails", ({ migration }) =>
    (migration?.checks ?? []).some(({ name, passed }) => name === "UpgradeHook" && !passed),
  );
  const { migration } = (await takeover.target.cluster()).status ?? {};
  assert.equal(migration?.phase, "Checking");
  const check = migration.checks?.find(({ name }) => name === "UpgradeHook");
  assert.match(check?.message ?? "", /preUpgradeJob\.enabled=false/);
  assert.equal(await takeover.sourceState(), source);

  const oldPods = () =>
    takeover.target.kubectl(
      "get",
      "pods",
      "-l",
      "app.kubernetes.io/name=etcd",
      "-o",
      "jsonpath={.items[*].metadata.uid}",
    );
  const podsBefore = await oldPods();
  for (const step of [1, 2, 3]) await takeover.follow(step);
  await takeover.upgradeIn("Checked");
  await takeover.holdFrom("Snapshotting");
  const whileJoining = async () => {
    await takeover.upgradeIn("Snapshotting");
    await takeover.upgradeIn("Joining", ({ votingMembers = 0 }) => votingMembers > 3);
  };
  await Promise.all([takeover.follow(4), whileJoining()]);
  await takeover.upgradeIn("Paused");
  assert.equal(await oldPods(), podsBefore);
  assert.match(await takeover.target.condition("Degraded"), /^False /);
  const whileRemoving = async () => {
    await takeover.upgradeIn("Removing", ({ migration }) =>
      (migration?.members ?? []).some(({ leftAt }) => leftAt),
    );
    await takeover.until("phase Securing", ({ migration }) => migration?.phase === "Securing");
    const replicas = await takeover.target.kubectl(
      "get",
      "statefulset/shop-etcd",
      "-o",
      "jsonpath={.spec.replicas}",
    );
    assert.equal(replicas, "0");
    await takeover.upgradeIn("Securing");
  };
  await Promise.all([takeover.follow(5), whileRemoving()]);
  await takeover.upgradeIn("Completed");
  await takeover.target.until("an old Pod is rejected", async () =>
    /--blocked-peer-urls lists it|membership is managed by/.test(
      await takeover.target.kubectl("logs", "-l", "app.kubernetes.io/name=etcd", "--tail=20").catch(() => ""),
    ),
  );
  await takeover.expectServing();
}

/**
 * Enables the pre-upgrade hook again. The old Service names resolve to the new members, which reject its member
 * removals.
 */
async function expectHookRejected(takeover: Takeover): Promise<void> {
  const members = await takeover.chart.etcdctl("member", "list");
  await assert.rejects(
    takeover.upgrade("--set=preUpgradeJob.enabled=true"),
    /BackoffLimitExceeded|Job Failed/,
  );
  assert.match(
    await takeover.target.kubectl("logs", "job/shop-etcd-pre-upgrade"),
    /membership is managed by/,
  );
  assert.equal(await takeover.chart.etcdctl("member", "list"), members);
}

/** Follows step 7, and then shows that the cluster needs nothing of the old release. */
async function cleanUp(takeover: Takeover): Promise<void> {
  const { target } = takeover;
  await takeover.follow(7);
  const kinds = "all,secrets,pvc,configmaps,serviceaccounts,poddisruptionbudgets,networkpolicies";
  const left = () => target.kubectl("get", kinds, "-l", "app.kubernetes.io/name=etcd", "-o", "name");
  await target.until("only Services, Secrets and PVCs of the old chart are left", async () =>
    /^((service|secret|persistentvolumeclaim)\/.*\n)+$/.test(await left()),
  );
  for (const i of [0, 1, 2]) await target.read(`pvc/data-shop-etcd-${i}`);
  await takeover.expectSameSecrets();
  await takeover.expectServing();
  assert.deepEqual((await target.cluster()).status?.replacedAt ?? [], []);

  // The file's last test runs the same final checks, so the short form skips them here.
  if (!isFull) return;
  await target.kubectl("delete", "secrets", "shop-etcd", "shop-etcd-jwt-token");
  await takeover.deleteEachPod();
  await takeover.backUpAndRestore();
}

// The tests run sequentially: on two cores, concurrent runs starve the source cluster until the application's leases
// expire.
describe("the steps of migration.md", () => {
  for (const version of isFull ? [3, 4] : [4]) {
    const helm = version === 3 ? "helm-3" : "helm";
    test(`Helm ${version} upgrades the old release in every phase and uninstalls it`, async (t) => {
      const takeover = new Takeover(t, { namespace: `uninstall-${version}`, helm });
      await takeOver(takeover);
      await expectHookRejected(takeover);
      await takeover.follow(6);
      await cleanUp(takeover);
      assert.deepEqual(takeover.guide.remaining, []);
    });
  }

  if (isFull)
    test("Helm 3 upgrades the old release in every phase and replaces its chart", async (t) => {
      const takeover = new Takeover(t, { namespace: "replaced", helm: "helm-3" });
      await takeOver(takeover);
      await expectHookRejected(takeover);
      const section = { page: "cluster-chart.md", heading: "Replace Bitnami's chart in an existing release" };
      const replacement = takeover.guideTo(section, clusterChart);
      for (const step of replacement.remaining) await takeover.follow(step, replacement);
      assert.equal((await takeover.target.cluster()).spec.auth?.enabled, true);
      // With that setting the operator adds its own user, and any change of users invalidates the JWTs.
      takeover.token = "new";
      await cleanUp(takeover);
    });

  test("deleting the cluster while Paused aborts, and an uninstall without the resource policy loses nothing", async (t) => {
    const takeover = new Takeover(t, { namespace: "unprepared", helm: isFull ? "helm" : "helm-3" });
    const { target, chart } = takeover;
    await takeover.install("--set=preUpgradeJob.enabled=false");
    const source = await takeover.sourceState();
    for (const step of [2, 3, 4]) await takeover.follow(step);
    await target.withDiagnostics("the deletion", () =>
      target.kubectl("delete", "elc/shop-etcd", "--timeout=12m"),
    );
    assert.equal(await takeover.sourceState(), source);
    await takeover.expectSameSecrets();
    await takeover.expectNoLoss();

    for (const step of [2, 3, 4, 5]) await takeover.follow(step);
    await chart.helm("uninstall");
    await assert.rejects(target.read("secret/shop-etcd"), /NotFound/);
    await assert.rejects(target.read("secret/shop-etcd-jwt-token"), /NotFound/);
    await target.until("Events report both Services", async () => {
      const selector = "--field-selector=reason=ServiceRecreated,type=Warning";
      const messages = await target.kubectl("get", "events", selector, "-o", "jsonpath={.items[*].message}");
      return /shop-etcd(?!-)/.test(messages) && messages.includes("shop-etcd-headless");
    });
    await takeover.expectServing();
    await takeover.deleteEachPod();
    await takeover.backUpAndRestore();
  });
});
