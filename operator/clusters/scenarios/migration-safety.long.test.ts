// Tests interference with a migration: Helm hooks and upgrades, members with different data, and the deletion of the cluster.
import assert from "node:assert/strict";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { isFull } from "../../../node/lib/testing/mode.ts";
import { aborted, completed, deleteCluster } from "../testing/migration-scenarios.ts";
import { Run } from "../testing/run.ts";
import { addressOfOld, OldCluster } from "../testing/source.ts";

function begin(spec: object = {}): readonly [Run, OldCluster] {
  const run = new Run({ spec });
  return [run, new OldCluster(run)];
}

const checkOf = (old: OldCluster, name: string) => old.migration?.checks?.find((one) => one.name === name);
const isGone = (run: Run) => run.sim.api.get("etcdlikeclusters", "c") === undefined;
const protectedCount = (run: Run) =>
  JSON.stringify(run.sim.api.all("pods")).split("ETCD_MEMBERSHIP_MANAGER").length - 1;

const hook = { name: "old-pre-upgrade", kind: "Job", manifest: "", events: ["pre-upgrade"] };
const releaseOf = (hooks: unknown) => gzipSync(JSON.stringify({ hooks })).toString("base64");
const declared = { "etcdlike.io/pre-upgrade-hook": "disabled" };

for (const [title, chart, release, annotations, passed, text] of [
  [
    "a release with the hook",
    "etcd-12.0.18",
    releaseOf([hook]),
    {},
    false,
    /hook old-pre-upgrade of Helm release shop/,
  ],
  ["a release without it", "etcd-12.0.18", releaseOf(null), {}, true, /no known pre-upgrade hook/],
  ["another chart's hook", "etcd-12.0.18", releaseOf([{ ...hook, name: "schema" }]), {}, true, /no known/],
  ["an unreadable release", "etcd-12.0.18", "damaged", {}, false, /Argo CD runs it at every sync/],
  ["a recent chart without a release", "etcd-11.0.0", undefined, {}, false, /preUpgradeJob.enabled=false/],
  ["the annotation", "etcd-11.0.0", undefined, declared, true, /is annotated/],
  ["a chart from before the hook", "etcd-8.12.0", undefined, {}, true, /no known/],
] as const) {
  test(`the migration check UpgradeHook ${passed ? "passes" : "fails"} for ${title}, with or without takeOver.statefulSet`, async () => {
    const [run, old] = begin();
    const { api } = run.sim;
    const annotationSet = { "meta.helm.sh/release-name": "shop", ...annotations };
    api.edit("statefulsets", "old", {
      metadata: { labels: { "helm.sh/chart": chart }, annotations: annotationSet },
    });
    const body = {
      metadata: { name: "release", labels: { name: "shop", owner: "helm", status: "deployed" } },
      data: { release: btoa(release ?? "") },
    };
    if (release !== undefined)
      await api.request({ method: "POST", path: "/api/v1/namespaces/default/secrets", body });
    for (const statefulSet of ["old", null]) {
      if (statefulSet === null)
        api.edit("secrets", "release", { metadata: { labels: { status: "pending-upgrade" } } });
      run.set({ bootstrap: { migrateFrom: { goal: passed ? "Check" : "Join", takeOver: { statefulSet } } } });
      await run.runFor(5);
      assert.deepEqual(
        [checkOf(old, "UpgradeHook")?.passed, old.migration?.phase],
        [passed, passed ? "Checked" : "Checking"],
      );
      assert.match(checkOf(old, "UpgradeHook")?.message ?? "", text);
    }
  });
}

test("replaces an externally removed member with a warning, and does not count it toward maxReplacementsPerHour", async () => {
  const [run, old] = begin({
    healing: { replaceAfterSeconds: 60, maintenanceSeconds: 60, maxReplacementsPerHour: 0 },
  });
  await old.reach("Paused");
  const names = run.sim.podNames();
  for (const name of names) await old.remove(name);
  await run.until(() => run.sim.entries.length === 6 && old.migration?.phase === "Paused");
  const warned = run.warnings.flatMap((one) => /^MemberRemovedExternally: (\S+)/.exec(one)?.[1] ?? []);
  assert.deepEqual([warned.sort(), run.cluster().status?.replacedAt], [names, undefined]);
});

test("a learner that is removed externally while it joins is replaced before the deadline", async () => {
  const [run, old] = begin();
  await run.until(() => run.sim.entries.some(({ name, isLearner }) => isLearner && name !== ""));
  const [name = ""] = run.sim.podNames();
  await old.remove(name);
  await run.until(() => !run.sim.podNames().includes(name), 10);
  assert.match(run.warnings.join(), new RegExp(`MemberRemovedExternally: ${name}`));
  await old.reach("Paused");
});

test("adds another learner if a replacement learner is removed externally, even after the old member has left", async () => {
  const run = new Run({ spec: {} });
  const { sim } = run;
  await run.until(() => run.isReady());
  const [lost = "", healthy = ""] = sim.podNames();
  sim.isStrict = true;
  sim.wipe(lost);
  const started = () => sim.entries.find(({ name, isLearner }) => isLearner && name !== "");
  await run.until(() => started() !== undefined);
  const { id = "", name = "" } = started() ?? {};
  assert.ok(!sim.entries.some((one) => one.name === lost));
  const status = sim.api.get("pods", healthy)?.["status"] as { podIP: string };
  await sim.remove({ address: status.podIP }, id);
  await run.until(() => run.isReady(), 100);
  assert.match(run.warnings.join(), new RegExp(`MemberRemovedExternally: ${name}`));
});

test("warns when a source member is removed externally during a migration, but not when the operator removes it", async () => {
  const [run, old] = begin();
  await old.reach("Paused");
  await old.remove("old-2");
  await run.runFor(5);
  old.setGoal("Complete");
  await completed(run, old);
  assert.deepEqual(
    run.warnings.flatMap((one) => /^MemberRemovedExternally: (\S+)/.exec(one)?.[1] ?? []),
    ["old-2"],
  );
});

test("new and migrated clusters have membership protection, even after their status is lost", async () => {
  for (const isTakeover of [false, true]) {
    const run = new Run({ spec: {} });
    if (isTakeover) new OldCluster(run).setGoal("Complete");
    await run.until(() => run.isReady());
    const uids = () => run.sim.api.all("pods").map(({ metadata }) => metadata.uid);
    const before = uids();
    await run.recreateWithOrphans();
    await run.until(() => run.isReady());
    assert.deepEqual([protectedCount(run), uids()], [3, before]);
    run.set({ membershipProtection: false });
    await run.until(() => run.isReady());
    assert.equal(protectedCount(run), 0);
  }
});

test("an existing cluster only gets membership protection if its spec enables it", async () => {
  const run = new Run({ spec: {} });
  await run.until(() => run.isReady());
  run.sim.api.edit("etcdlikeclusters", "c", { status: { membershipProtection: null } });
  run.set({ version: "0.7.0" });
  await run.until(() => run.isReady());
  assert.equal(protectedCount(run), 0);
  run.set({ membershipProtection: true });
  await run.until(() => run.isReady());
  assert.equal(protectedCount(run), 3);
});

test("a migration stays in the Joining phase while KV hashes differ, and can still be aborted", async () => {
  const [run, old] = begin();
  const before = old.state;
  run.hashOf = (name) => ({ hash: name.startsWith("c-2") ? "other" : "right" });
  await run.until(() => checkOf(old, "Hashes") !== undefined);
  await run.runFor(30);
  assert.equal(old.migration?.phase, "Joining");
  assert.match(
    run.condition("Ready")?.message ?? "",
    /differ between \[old-0, old-1, old-2, c-0-\w+, c-1-\w+\] and \[c-2-\w+\]/,
  );
  assert.ok(await run.isStable());
  await aborted(run, old, before);
});

test("a migration compares the KV hashes again before it removes a source member, and waits if a hash cannot be read", async () => {
  const [run, old] = begin();
  await old.reach("Paused");
  assert.equal(checkOf(old, "Hashes")?.passed, true);
  const { hashOf } = run;
  run.hashOf = () => ({ error: "permission denied" });
  old.setGoal("Complete");
  await run.runFor(60);
  assert.deepEqual(
    [old.migration?.phase, old.names.length, checkOf(old, "Hashes")?.passed],
    ["Joining", 3, false],
  );
  run.hashOf = hashOf;
  await completed(run, old);
});

test("restores a Service's selector immediately after an upgrade of the source's Helm release resets it", async () => {
  const [run, old] = begin();
  old.setGoal("Complete");
  await completed(run, old);
  const specOf = () => JSON.stringify(run.sim.api.get("services", "old")?.["spec"]);
  const before = specOf();
  for (let upgrade = 0; upgrade < 2; upgrade++) {
    await run.runFor(2);
    run.sim.api.edit("services", "old", {
      spec: { selector: { app: "old" }, ports: [{ port: 2379 }, { port: 2380 }] },
    });
    await run.reconcileUntilIdle();
    assert.equal(specOf(), before);
  }
});

test("the source cluster is left unchanged if the EtcdLikeCluster is deleted before the user confirms the migration", async () => {
  for (let changes = 0, isOver = false; !isOver; changes += isFull ? 5 : 17) {
    const run: Run = new Run({
      spec: {},
      crash: () => {
        if (run.changes === changes + 2) void deleteCluster(run);
        return "no";
      },
    });
    const old = new OldCluster(run);
    const before = old.state;
    await run.until(() => isGone(run) || old.migration?.phase === "Paused");
    isOver = !isGone(run);
    if (isOver) await deleteCluster(run);
    await run.until(() => isGone(run));
    assert.equal(old.state, before);
    if (isOver) assert.ok(changes > 40);
  }
});

test("deleting the EtcdLikeCluster while a migration removes source members is blocked until the user forces the deletion", async () => {
  const [run, old] = begin();
  old.setGoal("Complete");
  await run.until(() => old.names.length === 2);
  await deleteCluster(run);
  const [name = ""] = run.sim.podNames();
  run.sim.api.erase("pods", name);
  await run.runFor(300);
  assert.deepEqual([old.names.length, run.sim.podNames().length], [2, 3]);
  assert.match(run.condition("Ready")?.message ?? "", /--cascade=orphan.*etcdlike.io\/force-delete=true/);
  run.annotate({ "etcdlike.io/force-delete": "true" });
  await run.until(() => isGone(run), 1);
});

test("deleting a migrating cluster with orphan propagation leaves the new members in etcd's member list", async () => {
  const [run, old] = begin();
  await old.reach("Paused");
  const { api } = run.sim;
  for (const { metadata } of api.all("etcdlikemembers"))
    api.edit("etcdlikemembers", metadata.name, { metadata: { ownerReferences: [] } });
  await deleteCluster(run);
  await run.until(() => isGone(run), 1);
  assert.deepEqual([run.sim.entries.length, run.sim.podNames().length], [6, 3]);
});

test("deleting a migrating cluster completes with a warning when all source members and new members are already gone", async () => {
  const [run, old] = begin();
  await old.reach("Paused");
  const { api } = run.sim;
  await deleteCluster(run);
  for (const i of [0, 1, 2]) run.sim.kill(addressOfOld(i));
  for (const name of run.sim.podNames()) {
    await api.request({
      method: "DELETE",
      path: `/apis/etcdlike.io/v1alpha1/namespaces/default/etcdlikemembers/${name}`,
    });
    api.erase("pods", name);
  }
  await run.until(() => isGone(run), 130);
  assert.match(run.warnings.join(), /MigrationNotAborted/);
});

test("after a migrating cluster is force-deleted and recreated, the status lists the leftover members to remove", async () => {
  const [run, old] = begin({ storage: { size: "1Gi", reclaimPolicy: "Retain" } });
  await old.reach("Paused");
  const ids = run.sim.entries.slice(3).map(({ id }) => `etcdctl member remove ${id}`);
  await run.recreate();
  await run.runFor(5);
  const { message = "" } = run.condition("Progressing") ?? {};
  assert.ok(message.includes(ids.join(" and ")), message);
  assert.doesNotMatch(message, /adopt/i);
});
