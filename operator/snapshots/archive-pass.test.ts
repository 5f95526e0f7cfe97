// Reconciles of a continuous archive against a simulated API server: the upgrade from the Job of 0.2.0, consent, and health.
import assert from "node:assert/strict";
import { test } from "node:test";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import type { ArchiveStatus, ContinuousSpec } from "../api/backup-spec.ts";
import { decide } from "../clusters/decide/decide.ts";
import { observationOf } from "../clusters/decide/testing/situation.ts";
import { ApiError } from "../kube/client.ts";
import { secondTime } from "../lib/time.ts";
import { archiveMetricValues } from "../object-metrics.ts";
import { SnapshotWorld } from "./testing/world.ts";

const observation = observationOf({});
const label = { "etcdlike.io/snapshot": "c.archive" };
const [own, other] = ["a1", "b2"];

class ArchiveWorld extends SnapshotWorld {
  archive: ArchiveStatus | undefined;

  constructor() {
    super({ cluster: observation.cluster });
    this.set({});
    this.becomes(own);
  }

  set(change: Partial<ContinuousSpec>): void {
    const continuous = {
      destination: { pvc: { claimName: "backups" } },
      window: "7d",
      baseInterval: "24h",
      ...change,
    };
    this.cluster = {
      ...this.cluster,
      spec: { ...this.cluster.spec, version: "0.3.0", backup: { continuous } },
    };
  }

  becomes(clusterId: string): void {
    this.cluster = { ...this.cluster, status: { ...this.cluster.status, clusterId } };
  }

  /** Creates the Pod of the Deployment's current template. */
  async startPod(): Promise<void> {
    const { template } = Object(this.api.get("deployments", "c-archiver")?.["spec"]);
    if (this.api.get("pods", "archiver") !== undefined) this.api.erase("pods", "archiver");
    await this.add("pods", {
      ...template,
      metadata: { ...template.metadata, name: "archiver" },
      status: { podIP: "10.0.0.1" },
    });
  }

  async addJobOf020(name: string, command: string): Promise<void> {
    await this.add("jobs", { metadata: { name, labels: label } });
    const ownerReferences = [{ uid: this.api.get("jobs", name)?.metadata.uid, controller: true }];
    await this.add("pods", {
      metadata: { name, labels: label, ownerReferences },
      spec: { containers: [{ name: "agent", args: ["archive", command, "/artifacts/default.c.archive"] }] },
      status: { podIP: "10.0.0.2" },
    });
  }

  /** Reconciles every 15 s for so long, with the report that the function returns at that time. */
  async run(seconds: number, report: () => object | undefined = () => undefined): Promise<void> {
    for (let passed = 0; passed < seconds; passed += 15) {
      this.nowMs += 15_000;
      this.report = report();
      this.archive = await this.reconcileArchive();
    }
  }

  /** Returns a report of an intact archive that this cluster has written until `lastMs`. */
  written(clusterId: string, lastMs = this.nowMs) {
    const [first, last] = [Date.parse("2026-03-01T00:00:00Z"), lastMs].map((ms) => ({
      time: secondTime(ms),
      revision: 5,
    }));
    return {
      first,
      last,
      completeAt: last?.time,
      isRestorable: true,
      damage: [],
      ranges: [{ timeline: 1, clusterId, first, last }],
    };
  }

  rejecting(foreignCluster: string, owner: string, lastMs: number, ...problems: readonly string[]) {
    return { ...this.written(owner, lastMs), foreignCluster, problems: ["another cluster", ...problems] };
  }

  get consent(): string | undefined {
    return /"ETCDLIKE_ADOPT_CLUSTER","value":"(\w+)"/.exec(
      JSON.stringify(this.api.get("deployments", "c-archiver")),
    )?.[1];
  }

  /** Returns the status and the reason of ArchiveReady, and the metric. */
  health(crdRevision?: number): string {
    const { cluster, nowMs, archive } = this;
    const { status } = decide({ ...observation, cluster, nowMs, archive, crdRevision });
    const condition = status.conditions?.find(({ type }) => type === "ArchiveReady");
    return `${condition?.status} ${condition?.reason} ${archiveMetricValues({ ...cluster, status }, nowMs)?.isRestorable}`;
  }

  get reasons(): readonly string[] {
    return this.told.map((text) => text.split(/[ :]/)[1] ?? "");
  }
}

async function started(change: Partial<ContinuousSpec> = {}): Promise<ArchiveWorld> {
  const world = new ArchiveWorld();
  world.set(change);
  await world.run(15);
  await world.startPod();
  return world;
}

test("the Job of 0.2.0 runs and reports until the Deployment has a Pod, and goes after a running rehearsal", async () => {
  const world = new ArchiveWorld();
  await world.addJobOf020("c-archive-x", "run");
  await world.addJobOf020("c-rehearse-7", "rehearse");
  const old = () => ({ completeAt: secondTime(world.nowMs) });
  world.onRequest = () => {
    throw new ApiError({ status: 403, reason: "Forbidden", message: 'cannot create resource "deployments"' });
  };
  await world.run(30, old);
  assert.match(world.archive?.message ?? "", /cannot create resource "deployments"/);
  assert.equal(world.archive?.archivedUntil, secondTime(world.nowMs));
  world.onRequest = () => {};
  await world.run(15, old);
  const conditions = [{ type: "ReplicaFailure", status: "True", message: "exceeded quota" }];
  world.api.edit("deployments", "c-archiver", { status: { conditions } });
  await world.run(30, old);
  assert.equal(world.archive?.message, "the archiver's Pod is rejected: exceeded quota");
  assert.deepEqual(world.names("jobs"), ["c-archive-x", "c-rehearse-7"]);
  await world.startPod();
  await world.run(15, old);
  assert.deepEqual(world.names("jobs"), ["c-archive-x"]);
  world.api.erase("pods", "c-rehearse-7");
  await world.run(15, old);
  assert.deepEqual(world.names("jobs"), []);
  assert.equal(world.health(), "Unknown NoReport undefined");
});

test("somebody else's Deployment with the archiver's name is left alone", async () => {
  const world = new ArchiveWorld();
  await world.add("deployments", { metadata: { name: "c-archiver" }, spec: { replicas: 3 } });
  await world.run(15);
  assert.match(world.archive?.message ?? "", /Deployment c-archiver already exists/);
  world.cluster = { ...world.cluster, spec: { ...world.cluster.spec, backup: {} } };
  await world.run(15);
  assert.deepEqual(world.api.get("deployments", "c-archiver")?.["spec"], { replicas: 3 });
});

test("an archiver that writes to the previous destination is not asked", async () => {
  const world = await started();
  world.set({ destination: { pvc: { claimName: "backups", subPath: "new" } } });
  await world.run(30, () => world.written(own));
  assert.equal(world.archive?.archivedUntil, undefined);
});

test("a cluster that was restored in place gets consent at once, and only if the archiver rejects it", async () => {
  const world = await started();
  await world.run(15, () => world.written(own));
  world.becomes("c3");
  await world.run(30, () => world.written("c3"));
  assert.equal(world.consent, undefined);
  const lastMs = world.nowMs;
  // The new first member responds before the operator has recorded its cluster ID.
  await world.run(15, () => world.rejecting("d4", "c3", lastMs));
  assert.equal(world.consent, undefined);
  world.becomes("d4");
  const { changes } = world;
  await world.run(15, () => world.rejecting("d4", "c3", lastMs));
  assert.equal(world.consent, "d4");
  await world.run(30, () => world.rejecting("d4", "c3", lastMs));
  await world.run(30);
  await world.run(300, () => world.written("d4"));
  assert.equal(world.changes, changes + 1, "the Deployment is updated once");
  assert.deepEqual([world.reasons, world.archive?.otherCluster], [["ArchiveAdopted"], undefined]);
  world.set({ destination: { pvc: { claimName: "backups", subPath: "new" } } });
  await world.run(15);
  assert.equal(world.consent, undefined, "consent does not carry over to another location");
});

test("a cluster that was declared again gets consent after three minutes without a write or a failure", async () => {
  const world = await started();
  // The time is old, but the other cluster's clock may be behind.
  const lastMs = world.nowMs - 86_400_000;
  const silent = () => world.rejecting(own, other, lastMs);
  await world.run(165, silent);
  await world.run(15);
  await world.run(165, silent);
  await world.run(300, () => world.rejecting(own, other, lastMs, "the storage is unreachable"));
  await world.run(165, silent);
  assert.deepEqual([world.consent, world.health()], [undefined, "False LocationInUse false"]);
  assert.deepEqual(
    [world.archive?.archivedUntil, world.archive?.lastRecoverableTime],
    [undefined, undefined],
  );
  await world.run(15, silent);
  assert.equal(world.consent, own);
});

test("a location where another cluster was seen writing is not taken over, even after a restore or a silence", async () => {
  const world = await started();
  await world.run(600, () => world.rejecting(own, other, world.nowMs - (world.nowMs % 60_000)));
  const lastMs = world.nowMs;
  await world.run(60);
  await world.run(15, () => world.written(other, lastMs));
  world.becomes("c3");
  await world.run(600, () => world.rejecting("c3", other, lastMs));
  assert.deepEqual([world.consent, world.health()], [undefined, "False LocationInUse false"]);
  assert.deepEqual(world.reasons, ["ArchiveLocationInUse"]);
});

test("another cluster's history does not count as this one's before the archiver has reached a member", async () => {
  const world = await started();
  await world.run(15, () => world.written(other));
  assert.deepEqual([world.health(), world.archive?.archivedUntil], ["False NotRestorable false", undefined]);
  const ranges = [...world.written(own).ranges, { ...world.written(other).ranges[0], timeline: 2 }];
  await world.run(15, () => ({ ...world.written(own), ranges, timeline: 1 }));
  assert.equal(world.health(), "True Restorable true", "the timeline that is being written counts");
});

test("damage shows in the status, the condition, the metric and one Event, also after it is healed", async () => {
  const world = await started();
  await world.run(15, () => world.written(own));
  assert.equal(world.health(), "True Restorable true");
  assert.equal(world.health(16), "undefined undefined true", "the CRDs of 0.2.0 allow no further condition");
  const found = { damage: ["bases/1.db is missing"], lastDamageAt: secondTime(world.nowMs) };
  await world.run(30, () => ({ isRestorable: false, ranges: [], ...found }));
  assert.deepEqual(
    [world.health(), world.archive?.firstRecoverableTime],
    ["False NotRestorable false", undefined],
  );
  await world.run(30, () => ({ ...world.written(own), ...found }));
  assert.deepEqual([world.health(), world.archive?.damage], ["True Healed true", found.damage]);
  assert.deepEqual(world.told, [
    "c ArchiveDamaged: the archive has missing or damaged files: bases/1.db is missing",
  ]);
  await world.run(15);
  assert.equal(world.health(), "Unknown NoReport undefined");
  await world.run(15, () => world.written(own));
  assert.deepEqual([world.health(), world.archive?.lastDamageAt], ["True Healed true", found.lastDamageAt]);
  world.nowMs += 180_000;
  assert.equal(world.health(), "False Lagging true", "an old report does not keep the condition true");
});

test("a key that cannot decrypt the archive is reported, and never shown", async () => {
  const [key, oldKey] = [await generateX25519Identity(), await generateX25519Identity()];
  const [recipient, oldRecipient] = [await identityToRecipient(key), await identityToRecipient(oldKey)];
  const world = await started({
    encryption: { recipients: [recipient], identitySecretRef: { name: "age" } },
  });
  const report = () => ({ ...world.written(own), recipients: [[], [oldRecipient], [recipient]] });
  await world.run(15, report);
  assert.match(world.archive?.keyProblem ?? "", /Secret age is missing/);
  await world.add("secrets", { metadata: { name: "age" } });
  for (const [text, problem] of [
    ["", /is not an age identity file/],
    [key.slice(0, -1), /is not an age identity file/],
    [oldKey, /matches none of encryption.recipients/],
    [key, new RegExp(`cannot decrypt the base snapshots that are encrypted to ${oldRecipient}`)],
  ] as const) {
    world.api.edit("secrets", "age", { data: { identity: btoa(text) } });
    await world.run(30, report);
    assert.match(world.archive?.keyProblem ?? "", problem);
    assert.equal(world.health(), "False KeyUnfit false");
  }
  assert.deepEqual(world.reasons, Array(4).fill("ArchiveKeyUnfit"));
  assert.doesNotMatch(world.told.join(), /AGE-SECRET-KEY/i);
  world.api.edit("secrets", "age", { data: { identity: btoa(`# created today\r\n${oldKey}\r\n${key}\n`) } });
  await world.run(15, report);
  assert.equal(world.health(), "True Restorable true");
});
