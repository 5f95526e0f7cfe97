// Reconciles a continuous archive against a simulated API server: its start, adoption, and health.
import assert from "node:assert/strict";
import { test } from "node:test";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import type { ArchiveStatus, ContinuousSpec } from "../api/backup-spec.ts";
import { decide } from "../clusters/decide/decide.ts";
import { observationOf } from "../clusters/decide/testing/situation.ts";
import { ApiError } from "../kube/client.ts";
import { secondTime } from "../lib/time.ts";
import { archiveMetricValues } from "../object-metrics.ts";
import { SnapshotSimulation } from "./testing/simulation.ts";

const observation = observationOf({});
const [own, other] = ["a1", "b2"];

class ArchiveSimulation extends SnapshotSimulation {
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
      spec: { ...this.cluster.spec, backup: { continuous } },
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

  /** Reconciles every 15 s for this long, with the report that the function returns each time. */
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

  get adoptableClusterId(): string | undefined {
    return /"ETCDLIKE_ADOPT_CLUSTER","value":"(\w+)"/.exec(
      JSON.stringify(this.api.get("deployments", "c-archiver")),
    )?.[1];
  }

  /** Returns the status and the reason of ArchiveReady, and the metric. */
  health(): string {
    const { cluster, nowMs, archive } = this;
    const { status } = decide({ ...observation, cluster, nowMs, archive });
    const condition = status.conditions?.find(({ type }) => type === "ArchiveReady");
    return `${condition?.status} ${condition?.reason} ${archiveMetricValues({ ...cluster, status }, nowMs)?.isRestorable}`;
  }

  get reasons(): readonly string[] {
    return this.events.map((text) => text.split(/[ :]/)[1] ?? "");
  }
}

async function started(change: Partial<ContinuousSpec> = {}): Promise<ArchiveSimulation> {
  const sim = new ArchiveSimulation();
  sim.set(change);
  await sim.run(15);
  await sim.startPod();
  return sim;
}

test("reports why the archiver's Deployment or its Pod is rejected", async () => {
  const sim = new ArchiveSimulation();
  sim.onRequest = () => {
    throw new ApiError({ status: 403, reason: "Forbidden", message: 'cannot create resource "deployments"' });
  };
  await sim.run(30);
  assert.match(sim.archive?.message ?? "", /cannot create resource "deployments"/);
  sim.onRequest = () => {};
  await sim.run(15);
  const conditions = [{ type: "ReplicaFailure", status: "True", message: "exceeded quota" }];
  sim.api.edit("deployments", "c-archiver", { status: { conditions } });
  await sim.run(30);
  assert.equal(sim.archive?.message, "the archiver's Pod is rejected: exceeded quota");
  assert.equal(sim.health(), "Unknown NoReport undefined");
});

test("does not modify or delete an unrelated Deployment that has the archiver's name", async () => {
  const sim = new ArchiveSimulation();
  await sim.add("deployments", { metadata: { name: "c-archiver" }, spec: { replicas: 3 } });
  await sim.run(15);
  assert.match(sim.archive?.message ?? "", /Deployment c-archiver already exists/);
  sim.cluster = { ...sim.cluster, spec: { ...sim.cluster.spec, backup: {} } };
  await sim.run(15);
  assert.deepEqual(sim.api.get("deployments", "c-archiver")?.["spec"], { replicas: 3 });
});

test("ignores the report of an archiver that still writes to the previous destination", async () => {
  const sim = await started();
  sim.set({ destination: { pvc: { claimName: "backups", subPath: "new" } } });
  await sim.run(30, () => sim.written(own));
  assert.equal(sim.archive?.archivedUntil, undefined);
});

test("after an in-place restore, lets the archiver adopt the new cluster ID as soon as the archiver reports the mismatch", async () => {
  const sim = await started();
  await sim.run(15, () => sim.written(own));
  sim.becomes("c3");
  await sim.run(30, () => sim.written("c3"));
  assert.equal(sim.adoptableClusterId, undefined);
  const lastMs = sim.nowMs;
  // The new first member responds before the operator has recorded its cluster ID.
  await sim.run(15, () => sim.rejecting("d4", "c3", lastMs));
  assert.equal(sim.adoptableClusterId, undefined);
  sim.becomes("d4");
  const { changes } = sim;
  await sim.run(15, () => sim.rejecting("d4", "c3", lastMs));
  assert.equal(sim.adoptableClusterId, "d4");
  await sim.run(30, () => sim.rejecting("d4", "c3", lastMs));
  await sim.run(30);
  await sim.run(300, () => sim.written("d4"));
  assert.equal(sim.changes, changes + 1, "the Deployment is updated once");
  assert.deepEqual([sim.reasons, sim.archive?.otherCluster], [["ArchiveAdopted"], undefined]);
  sim.set({ destination: { pvc: { claimName: "backups", subPath: "new" } } });
  await sim.run(15);
  assert.equal(sim.adoptableClusterId, undefined, "consent does not carry over to another location");
});

test("lets the archiver take over a previous cluster's archive after three minutes without a write to it or a storage error", async () => {
  const sim = await started();
  // The time is old, but the other cluster's clock may be behind.
  const lastMs = sim.nowMs - 86_400_000;
  const silent = () => sim.rejecting(own, other, lastMs);
  await sim.run(165, silent);
  await sim.run(15);
  await sim.run(165, silent);
  await sim.run(300, () => sim.rejecting(own, other, lastMs, "the storage is unreachable"));
  await sim.run(165, silent);
  assert.deepEqual([sim.adoptableClusterId, sim.health()], [undefined, "False LocationInUse false"]);
  assert.deepEqual([sim.archive?.archivedUntil, sim.archive?.lastRecoverableTime], [undefined, undefined]);
  await sim.run(15, silent);
  assert.equal(sim.adoptableClusterId, own);
});

test("never takes over an archive location where another cluster was seen writing, even after those writes stop", async () => {
  const sim = await started();
  await sim.run(600, () => sim.rejecting(own, other, sim.nowMs - (sim.nowMs % 60_000)));
  const lastMs = sim.nowMs;
  await sim.run(60);
  await sim.run(15, () => sim.written(other, lastMs));
  sim.becomes("c3");
  await sim.run(600, () => sim.rejecting("c3", other, lastMs));
  assert.deepEqual([sim.adoptableClusterId, sim.health()], [undefined, "False LocationInUse false"]);
  assert.deepEqual(sim.reasons, ["ArchiveLocationInUse"]);
});

test("does not report an archive as restorable while its current timeline belongs to another cluster", async () => {
  const sim = await started();
  await sim.run(15, () => sim.written(other));
  assert.deepEqual([sim.health(), sim.archive?.archivedUntil], ["False NotRestorable false", undefined]);
  const ranges = [...sim.written(own).ranges, { ...sim.written(other).ranges[0], timeline: 2 }];
  await sim.run(15, () => ({ ...sim.written(own), ranges, timeline: 1 }));
  assert.equal(sim.health(), "True Restorable true", "the timeline that is being written counts");
});

test("reports archive damage in the status, a metric and one Event, and keeps it in the status after the repair", async () => {
  const sim = await started();
  await sim.run(15, () => sim.written(own));
  assert.equal(sim.health(), "True Restorable true");
  const found = { damage: ["bases/1.db is missing"], lastDamageAt: secondTime(sim.nowMs) };
  await sim.run(30, () => ({ isRestorable: false, ranges: [], ...found }));
  assert.deepEqual(
    [sim.health(), sim.archive?.firstRecoverableTime],
    ["False NotRestorable false", undefined],
  );
  await sim.run(30, () => ({ ...sim.written(own), ...found }));
  assert.deepEqual([sim.health(), sim.archive?.damage], ["True Healed true", found.damage]);
  assert.deepEqual(sim.events, [
    "c ArchiveDamaged: the archive has missing or damaged files: bases/1.db is missing",
  ]);
  await sim.run(15);
  assert.equal(sim.health(), "Unknown NoReport undefined");
  await sim.run(15, () => sim.written(own));
  assert.deepEqual([sim.health(), sim.archive?.lastDamageAt], ["True Healed true", found.lastDamageAt]);
  sim.nowMs += 180_000;
  assert.equal(sim.health(), "False Lagging true", "an old report does not keep the condition true");
});

test("reports a key that cannot decrypt the archive, without revealing the key", async () => {
  const [key, oldKey] = [await generateX25519Identity(), await generateX25519Identity()];
  const [recipient, oldRecipient] = [await identityToRecipient(key), await identityToRecipient(oldKey)];
  const sim = await started({
    encryption: { recipients: [recipient], identitySecretRef: { name: "age" } },
  });
  const report = () => ({ ...sim.written(own), recipients: [[], [oldRecipient], [recipient]] });
  await sim.run(15, report);
  assert.match(sim.archive?.keyProblem ?? "", /Secret age is missing/);
  await sim.add("secrets", { metadata: { name: "age" } });
  for (const [text, problem] of [
    ["", /is not an age identity file/],
    [key.slice(0, -1), /is not an age identity file/],
    [oldKey, /matches none of encryption.recipients/],
    [key, new RegExp(`cannot decrypt the base snapshots that are encrypted to ${oldRecipient}`)],
  ] as const) {
    sim.api.edit("secrets", "age", { data: { identity: btoa(text) } });
    await sim.run(30, report);
    assert.match(sim.archive?.keyProblem ?? "", problem);
    assert.equal(sim.health(), "False KeyUnfit false");
  }
  assert.deepEqual(sim.reasons, Array(4).fill("ArchiveKeyUnfit"));
  assert.doesNotMatch(sim.events.join(), /AGE-SECRET-KEY/i);
  sim.api.edit("secrets", "age", { data: { identity: btoa(`# created today\r\n${oldKey}\r\n${key}\n`) } });
  await sim.run(15, report);
  assert.equal(sim.health(), "True Restorable true");
});

const archiverImageOf = ({ api }: ArchiveSimulation): string =>
  Object(api.get("deployments", "c-archiver")?.["spec"]).template.spec.containers[0].image;

/** Changes the spec, and sets the status that the cluster's reconcile writes for three members. */
function declare(
  sim: ArchiveSimulation,
  change: object,
  updatedReplicas: number,
  readyReplicas: number,
): void {
  const { metadata, spec, status } = sim.cluster;
  const generation = (metadata.generation ?? 0) + 1;
  sim.cluster = {
    metadata: { ...metadata, generation },
    spec: { ...spec, ...change },
    status: { ...status, observedGeneration: generation, replicas: 3, updatedReplicas, readyReplicas },
  };
}

const digest = `sha256:${"a".repeat(64)}`;
for (const [change, image] of [
  [{ version: "0.6.9" }, "etcdlike:0.6.9"],
  [{ image: { pullPolicy: "IfNotPresent", repository: "registry:5000/other" } }, "registry:5000/other:0.6.0"],
  [{ image: { pullPolicy: "IfNotPresent", digest } }, `etcdlike@${digest}`],
] as const) {
  test(`the archiver keeps running with its image until a member is healthy with ${image}`, async () => {
    const sim = new ArchiveSimulation();
    await sim.run(15);
    await sim.startPod();
    const { changes } = sim;
    declare(sim, change, 3, 3);
    sim.cluster = { ...sim.cluster, status: { ...sim.cluster.status, observedGeneration: 0 } };
    await sim.run(15, () => sim.written(own));
    declare(sim, change, 1, 2);
    await sim.run(300, () => sim.written(own));
    assert.deepEqual([sim.changes, sim.archive?.archivedUntil], [changes, secondTime(sim.nowMs)]);
    declare(sim, change, 1, 3);
    await sim.run(15);
    assert.equal(archiverImageOf(sim), image);
    declare(sim, { version: "0.6.10", image: { pullPolicy: "IfNotPresent" } }, 1, 2);
    await sim.run(15);
    assert.equal(archiverImageOf(sim), image);
  });
}

test("the archiver gets other changes while it keeps its image", async () => {
  const sim = new ArchiveSimulation();
  declare(sim, {}, 3, 3);
  await sim.run(15);
  const deployment = () => JSON.stringify(sim.api.get("deployments", "c-archiver"));
  sim.set({ window: "3d" });
  declare(sim, { version: "0.7.0" }, 1, 2);
  await sim.run(15);
  assert.deepEqual([archiverImageOf(sim), deployment().includes("--window=3d")], ["etcdlike:0.6.0", true]);
  declare(sim, {}, 1, 3);
  await sim.run(15);
  assert.equal(archiverImageOf(sim), "etcdlike:0.7.0");
});

test("the archiver runs without its anti-affinity only where a policy rejects that", async () => {
  const affinityOn = async (rejection: string | undefined) => {
    const sim = new ArchiveSimulation();
    sim.onRequest = ({ body }) => {
      if (rejection !== undefined && JSON.stringify(body).includes("podAntiAffinity"))
        throw new ApiError({ status: 400, reason: "BadRequest", message: rejection });
    };
    await sim.run(15);
    sim.set({ window: "1d" });
    await sim.run(15);
    const before = sim.changes;
    await sim.run(60);
    const deployment = JSON.stringify(sim.api.get("deployments", "c-archiver")) ?? "";
    if (!deployment.includes("--window=1d")) return "not deployed";
    assert.equal(sim.changes, before);
    const isWarned = sim.events.some((event) => event.startsWith("c ArchiverAffinityRejected"));
    return { hasAffinity: deployment.includes("podAntiAffinity"), isWarned };
  };
  assert.deepEqual(await affinityOn(undefined), { hasAffinity: true, isWarned: false });
  assert.deepEqual(await affinityOn('admission webhook "warden" denied the request'), {
    hasAffinity: false,
    isWarned: true,
  });
  assert.equal(await affinityOn("exceeded quota: count/deployments.apps"), "not deployed");
});

test("the archive reports a gated archiver Pod and a suspended rehearsal", async () => {
  const sim = new ArchiveSimulation();
  sim.set({ rehearsal: { schedule: "* * * * *", timeZone: "Etc/UTC" } });
  await sim.run(30);
  await sim.startPod();
  const conditions = [{ type: "PodScheduled", status: "False", reason: "SchedulingGated" }];
  sim.api.edit("pods", "archiver", { spec: { schedulingGates: [{ name: "a/b" }] }, status: { conditions } });
  await sim.run(30);
  assert.match(sim.archive?.message ?? "", /^the archiver does not respond: .*gate/);

  await sim.startPod();
  await sim.run(90, () => sim.written(own));
  const [job = ""] = sim.names("jobs");
  sim.api.edit("jobs", job, { spec: { suspend: true } });
  await sim.run(30, () => sim.written(own));
  assert.match(sim.archive?.message ?? "", /^the rehearsal does not run: Job \S+ is suspended/);
});
