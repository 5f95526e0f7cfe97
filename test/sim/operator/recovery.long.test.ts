// Recoveries from one manifest, with the real reconcilers of clusters, schedules, snapshots and restores on simulated storage.
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../../node/lib/assert.ts";
import { SeededRandom } from "../../../node/lib/random.ts";
import { defaultVersion } from "../../../operator/api/cluster-spec.ts";
import { containerOf, variableOf } from "../../../operator/clusters/testing/kubelet.ts";
import { Run } from "../../../operator/clusters/testing/run.ts";
import { kinds } from "../../../operator/kube/objects.ts";
import { conditionOf } from "../../../operator/model/conditions.ts";
import type { Snapshot } from "../../../operator/model/snapshot-objects.ts";
import { JobController } from "./backup-jobs.ts";
import { JobKubelet } from "./backup-kubelet.ts";
import { BackupOperator } from "./backup-operator.ts";
import { BackupState, type BackupWorld } from "./backup-world.ts";

const destination = { pvc: { claimName: "backups" } };
const restoreFrom = { ifNoBackup: "StartEmpty", latest: destination, bumpRevision: 1_000 };
const clusterRef = { name: "c" };
const template = { destination, deletionPolicy: "Retain", activeDeadlineSeconds: 1_800 };
const plaintext = { mode: "None", source: "Auto" };

class Site {
  readonly run: Run;
  readonly state: BackupState;
  readonly events: string[] = [];
  readonly #step: () => Promise<void>;
  #count = 0;

  constructor(version = defaultVersion) {
    const tls = { peer: plaintext, client: plaintext, rotation: {} };
    const storage = { size: "1Gi", reclaimPolicy: "Delete" };
    const run = new Run({ spec: { version, replicas: 1, tls, storage, bootstrap: { restoreFrom } } });
    const { sim } = run;
    const world: BackupWorld = {
      api: sim.api,
      client: run.ports().client,
      random: new SeededRandom(1),
      nowMs: () => sim.nowMs,
      clusterId: () => sim.clusterId,
      isServing: () => sim.hasQuorum,
      recordEvent() {},
      trace() {},
    };
    const state = new BackupState(world);
    const kubelet = new JobKubelet(state);
    const jobs = new JobController(state, kubelet);
    const operator = new BackupOperator(world, { client: world.client, recordEvent() {} });
    [this.run, this.state] = [run, state];
    sim.pods.restore = (container) => state.timelines.restore(container);
    run.onEvent = (_, { reason, message }) => this.events.push(`${reason}: ${message}`);
    state.create(kinds.pvc, { name: "backups" }, { spec: {}, status: { phase: "Bound" } });
    this.#step = async () => {
      await run.runFor(1);
      await operator.reconcile();
      kubelet.tick();
      jobs.tick();
    };
  }

  async until(isDone: () => boolean): Promise<void> {
    for (let second = 0; second < 300 && !isDone(); second++) await this.#step();
    assert.ok(isDone(), JSON.stringify(this.run.cluster().status?.conditions));
  }

  async runFor(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second++) await this.#step();
  }

  /** Creates a schedule that is not due during a test. */
  schedule(more: object = {}): void {
    const when = { schedule: "0 0 1 7 *", timeZone: "", suspend: false, concurrencyPolicy: "Forbid" };
    const spec = { clusterRef, ...when, template, retention: {}, ...more };
    this.state.create(kinds.schedule, { name: "nightly" }, { spec });
  }

  /** Waits until the running cluster is Ready and has a verified snapshot, and returns that. */
  async backedUp(): Promise<Snapshot> {
    const find = () =>
      this.state
        .snapshots()
        .find(({ status }) => status?.phase === "Succeeded" && status.clusterId === this.run.sim.clusterId);
    await this.until(() => this.run.isReady() && find() !== undefined);
    await this.runFor(2);
    return must(find(), "it exists");
  }

  async takeSnapshot(name: string): Promise<void> {
    this.state.create(kinds.snapshot, { name }, { spec: { clusterRef, ...template } });
    await this.until(() => this.run.cluster().status?.lastBackup?.name === name);
  }

  async restore({ metadata }: Snapshot) {
    const name = `back-${++this.#count}`;
    const source = {
      snapshotRef: { name: metadata.name },
      bumpRevision: 1_000,
      activeDeadlineSeconds: 1_800,
    };
    this.state.create(kinds.restore, { name }, { spec: { clusterRef, consent: "c", ...source } });
    const read = () => this.state.restores().find((one) => one.metadata.name === name);
    await this.until(() => read()?.status?.phase === "Succeeded" && this.run.isReady());
    return must(read(), "it exists");
  }

  /** Loses the cluster, its volumes and the other objects of these kinds, and applies the cluster's manifest again. */
  async recover(lost = [kinds.schedule, kinds.snapshot, kinds.restore]): Promise<void> {
    const { api } = this.run.sim;
    for (const { plural } of lost)
      for (const { metadata } of api.all(plural)) api.erase(plural, metadata.name);
    for (const { metadata } of api.all(kinds.pvc.plural))
      if (metadata.name !== destination.pvc.claimName) api.erase(kinds.pvc.plural, metadata.name);
    this.run.sim.forgetCluster();
    await this.run.recreate();
  }

  get restoredRevision(): number | undefined {
    return this.run.cluster().status?.restoredData?.revision;
  }
}

for (const restoreCount of [0, 1, 2]) {
  for (const keepsObjects of [false, true]) {
    test(`two recoveries ${keepsObjects ? "beside" : "without"} the old objects need no person after ${restoreCount} restores in place`, async () => {
      const site = new Site();
      site.schedule();
      const first = await site.backedUp();
      let newest = first;
      for (let count = 0; count < restoreCount; count++) {
        await site.takeSnapshot(`mistake-${count}`);
        await site.restore(first);
        newest = await site.backedUp();
      }
      for (let count = 0; count < 2; count++) {
        await site.recover(keepsObjects ? [] : undefined);
        site.schedule();
        const expected = newest.status?.revision;
        newest = await site.backedUp();
        assert.equal(site.restoredRevision, expected);
        assert.equal(site.run.condition("SingleHistory")?.status, "True");
      }
      const own = site.state.snapshots().filter(({ status }) => status?.clusterId === site.run.sim.clusterId);
      assert.equal(own.length, 1);
      assert.deepEqual(
        site.events.filter((one) => /^(OtherHistory|RecordMissing)/.test(one)),
        [],
      );
    });
  }
}

test("without a snapshot after two restores in place, a recovery still does not bring back what they have discarded", async () => {
  const site = new Site();
  await site.until(() => site.run.isReady());
  await site.takeSnapshot("good");
  const good = await site.backedUp();
  for (const name of ["mistake-1", "mistake-2"]) {
    await site.takeSnapshot(name);
    await site.restore(good);
  }
  await site.recover();
  await site.until(() => site.run.isReady());
  assert.equal(site.restoredRevision, good.status?.revision);
});

for (const version of [defaultVersion, "0.6.0"]) {
  test(`with members of ${version}, one Event, the cluster and the restore say what was restored, and a snapshot follows`, async () => {
    const site = new Site(version);
    site.schedule();
    const snapshot = await site.backedUp();
    assert.equal(site.run.cluster().status?.restoredData, undefined, "the cluster has started empty");
    const restore = await site.restore(snapshot);
    await site.backedUp();
    const { takenAt, revision, totalKeys } = restore.status ?? {};
    assert.deepEqual([typeof takenAt, revision, totalKeys], ["string", snapshot.status?.revision, 3]);
    assert.deepEqual(site.run.cluster().status?.restoredData, { takenAt, revision, totalKeys });
    const message = `the cluster was restored to the data of ${takenAt}, revision ${revision}, 3 keys`;
    assert.equal(conditionOf(restore, "Complete")?.message, message);
    assert.deepEqual(
      site.events.filter((one) => one.startsWith("DataRestored")),
      [`DataRestored: ${message}`],
    );
  });
}

test("a cluster serves without the record of its restore, and says so until a snapshot beside the source has repaired that", async () => {
  const site = new Site();
  await site.until(() => site.run.isReady());
  await site.takeSnapshot("good");
  site.state.faultEndsMs.set("a restore cannot write its record", Number.POSITIVE_INFINITY);
  await site.restore(await site.backedUp());
  site.run.set({ restartedAt: "2026-01-01T00:00:00Z" });
  await site.runFor(30);
  assert.match(
    site.run.condition("RestoreRecorded")?.message ?? "",
    /pvc:\/\/backups\/c\/good.*Access Denied$/,
  );
  assert.equal(site.events.filter((one) => one.startsWith("RecordMissing")).length, 1);

  const elsewhere = { pvc: { ...destination.pvc, subPath: "elsewhere" } };
  site.state.faultEndsMs.set("the members are unreachable", Number.POSITIVE_INFINITY);
  site.schedule();
  await site.until(() => site.state.snapshots().some(({ status }) => status?.phase === "Failed"));
  site.state.faultEndsMs.clear();
  const spec = { clusterRef, ...template, destination: elsewhere };
  site.state.create(kinds.snapshot, { name: "elsewhere" }, { spec });
  await site.backedUp();
  assert.equal(site.run.condition("RestoreRecorded")?.status, "False");
  await site.takeSnapshot("beside");
  assert.equal(site.run.condition("RestoreRecorded"), undefined);
});

for (const maxAgeSeconds of [7_200, null]) {
  test(`a cluster waits with a backup that is too old, until maxAgeSeconds is ${maxAgeSeconds ?? "removed"}`, async () => {
    const site = new Site();
    site.schedule();
    const { status } = await site.backedUp();
    site.run.set({ bootstrap: { restoreFrom: { maxAgeSeconds: 600 } } });
    await site.recover();
    site.run.sim.tick(3_600);
    await site.runFor(30);
    const { reason, message = "" } = site.run.condition("Progressing") ?? {};
    assert.deepEqual([reason, site.run.cluster().status?.clusterId], ["Blocked", undefined]);
    assert.match(
      message,
      new RegExp(`revision ${status?.revision}, 3 keys.*raise or remove .*maxAgeSeconds`),
    );
    site.run.set({ bootstrap: { restoreFrom: { maxAgeSeconds } } });
    await site.until(() => site.run.isReady());
    assert.equal(site.restoredRevision, status?.revision);
  });
}

test("members that would ignore maxAgeSeconds do not start", async () => {
  const site = new Site("0.6.0");
  site.run.set({ bootstrap: { restoreFrom: { maxAgeSeconds: 600 } } });
  await site.runFor(10);
  assert.match(site.run.condition("Progressing")?.message ?? "", /0\.6\.0 cannot check .*maxAgeSeconds/);
  assert.deepEqual(site.run.sim.podNames(), []);
});

test("a restore writes its record only into an archive that the new cluster continues", async () => {
  const drill = { pvc: { claimName: "backups", subPath: "drill" } };
  for (const [own, expected] of [
    [destination, undefined],
    [drill, "false"],
    [undefined, "false"],
  ] as const) {
    const backup = own && { continuous: { destination: own } };
    const bootstrap = { restoreFrom: { archive: destination, bumpRevision: 1_000 } };
    const run = new Run({ spec: { bootstrap, ...(backup && { backup }) } });
    await run.until(() => run.sim.pods.all.length > 0);
    const container = containerOf(must(run.sim.pods.all[0], "it exists"), "initContainers");
    assert.equal(variableOf(run.sim.api, container, "ETCDLIKE_RECORD_RESTORE"), expected);
    assert.doesNotMatch(JSON.stringify(container), /"readOnly":true/);
  }
});
