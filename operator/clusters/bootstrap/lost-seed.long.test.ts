// Tests the loss of the node under the first member of a restore.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Run, snapshotFile } from "../testing/run.ts";

/** Loses the node of the first member as soon as its Pod exists; Kubernetes then evicts the Pod. */
async function loseFirstMember(run: Run): Promise<string> {
  const { api } = run.sim;
  const seed = () => run.cluster().status?.operation?.member ?? "";
  await run.until(() => api.get("pods", seed()) !== undefined);
  const name = seed();
  api.edit("pods", name, { spec: { nodeName: "gone" } });
  run.sim.loseNodeOf(name);
  await run.runFor(5);
  assert.match(run.condition("Progressing")?.message ?? "", new RegExp(`${name} on node gone`));
  api.edit("pods", name, { metadata: { deletionTimestamp: new Date(run.sim.nowMs).toISOString() } });
  return name;
}

test("an in-place restore starts over when its first member's node is lost, and the lost Pod does not block a later restore", async () => {
  const run = new Run({ spec: {} });
  await run.until(() => run.isReady());
  await run.restore("back");
  const lost = await loseFirstMember(run);
  await run.until(() => run.cluster().status?.lastRestore?.name === "back" && run.isReady());
  assert.equal(run.sim.restorations, 1);
  assert.equal(run.sim.api.get("etcdlikemembers", lost), undefined);
  await run.restore("again");
  await run.until(() => run.cluster().status?.lastRestore?.name === "again" && run.isReady());
});

test("a bootstrap from a snapshot starts over when its first member's node is lost", async () => {
  const run = new Run({ spec: { bootstrap: { restoreFrom: { source: snapshotFile, bumpRevision: 1 } } } });
  await loseFirstMember(run);
  await run.until(() => run.isReady());
  assert.deepEqual([run.sim.formations, run.sim.entries.length], [1, 3]);
});

test("deleting the EtcdLikeRestore restarts the old members, even while the Pod on the lost node remains", async () => {
  const run = new Run({ spec: {} });
  await run.until(() => run.isReady());
  await run.restore("back");
  await loseFirstMember(run);
  run.sim.api.erase("etcdlikerestores", "back");
  await run.until(() => run.isReady());
  assert.equal(run.sim.restorations, 0);
});

test("a restore does not start over if its first member is lost after serving clients, and the status says what to do", async () => {
  const run = new Run({ spec: {} });
  const { api } = run.sim;
  await run.until(() => run.isReady());
  await run.restore("back");
  await run.until(() => run.cluster().status?.lastRestore?.name === "back");
  const name = run.sim.leaderName() ?? "";
  run.sim.loseNodeOf(name);
  await run.runFor(200);
  assert.equal(run.sim.restorations, 1);
  assert.match(
    run.condition("Ready")?.message ?? "",
    new RegExp(`${name} on node node.*create an EtcdLikeRestore`),
  );
  await run.restore("again");
  await run.until(
    () => run.condition("Progressing")?.message.includes(`kubectl delete pod ${name} --force`) === true,
  );
  api.erase("pods", name);
  await run.until(() => run.cluster().status?.lastRestore?.name === "again" && run.isReady());
});

test("a cluster with authentication bootstraps from another cluster's snapshot with an unknown root password", async () => {
  const restoreFrom = { source: snapshotFile, bumpRevision: 1 };
  const run = new Run({ spec: { auth: { enabled: true }, bootstrap: { restoreFrom } } });
  const { accounts } = run.sim;
  accounts.isEnabled = true;
  for (const name of ["root", "etcdlike-operator"])
    accounts.users.set(name, { password: "lost", roles: ["root"] });
  await run.until(() => run.isReady());
  assert.deepEqual(
    [...accounts.users.values()].filter(({ password }) => password === "lost"),
    [],
  );
  assert.equal(run.sim.entries.length, 3);
});

/** Lets the first member of a restore acknowledge writes while the operator is down. */
async function restoreUnseen() {
  const run = new Run({ spec: {} });
  await run.until(() => run.isReady());
  await run.restore("back");
  const name = () => run.cluster().status?.operation?.member ?? "";
  await run.until(() => run.sim.api.get("pods", name()) !== undefined);
  while (!run.sim.hasQuorum) run.sim.tick();
  return { run, founder: name() };
}

test("a restore whose first member has served is finished, although its EtcdLikeRestore is deleted", async () => {
  const { run, founder } = await restoreUnseen();
  run.sim.api.erase("etcdlikerestores", "back");
  await run.until(() => run.isReady());
  assert.ok(run.sim.podNames().includes(founder));
});

test("a restore whose first member is lost after it may have served starts over only on request", async () => {
  const { run, founder } = await restoreUnseen();
  run.sim.loseNodeOf(founder);
  run.sim.api.delete("pods", founder);
  await run.runFor(400);
  assert.equal(run.sim.restorations, 1);
  assert.match(
    run.condition("Progressing")?.message ?? "",
    /may have acknowledged writes.*bring back their nodes/,
  );
  run.followAdvice();
  await run.until(() => run.isReady());
  assert.equal(run.sim.restorations, 2);
});
