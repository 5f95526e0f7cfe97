// A new schedule takes one snapshot without waiting for its first scheduled time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { observationOf } from "../clusters/decide/testing/situation.ts";
import { SnapshotSimulation } from "./testing/simulation.ts";

const { cluster } = observationOf({});
const [snapshots, schedules] = ["etcdlikesnapshots", "etcdlikesnapshotschedules"];
const templateOf = (claimName: string) => ({
  destination: { pvc: { claimName } },
  deletionPolicy: "Retain",
  activeDeadlineSeconds: 3_600,
});
const spec = {
  clusterRef: { name: "c" },
  schedule: "0 12 * * *",
  timeZone: "Etc/UTC",
  suspend: false,
  concurrencyPolicy: "Forbid",
  template: templateOf("backups"),
  retention: {},
};
const dayMs = 86_400_000;

/** Lets two minutes pass, and returns the phases of all snapshots. */
async function phasesLater(sim: SnapshotSimulation): Promise<readonly unknown[]> {
  const endMs = sim.nowMs + 120_000;
  await sim.until(() => sim.nowMs >= endMs);
  return sim.names(snapshots).map((name) => sim.status(snapshots, name)["phase"]);
}

async function withSchedule(changes: object = {}): Promise<SnapshotSimulation> {
  const sim = new SnapshotSimulation({ cluster });
  await sim.create(schedules, "daily", { spec: { ...spec, ...changes } });
  return sim;
}

test("a new schedule takes one snapshot at once, and the next at its scheduled time", async () => {
  const sim = await withSchedule();
  assert.deepEqual(await phasesLater(sim), ["Succeeded"]);
  assert.equal(sim.status(schedules, "daily")["lastScheduleTime"], "2026-03-10T02:59:30Z");
  sim.nowMs = Date.parse("2026-03-10T12:00:00Z");
  assert.deepEqual(await phasesLater(sim), ["Succeeded", "Succeeded"]);
});

test("the first snapshot waits for its cluster, even beyond startingDeadlineSeconds", async () => {
  const sim = await withSchedule({ startingDeadlineSeconds: 10 });
  sim.cluster = { ...cluster, status: {} };
  sim.nowMs += 60_000;
  assert.deepEqual(await phasesLater(sim), ["Pending"]);
  sim.cluster = cluster;
  assert.deepEqual(await phasesLater(sim), ["Succeeded"]);
});

test("exactly one snapshot is taken, at whichever write the operator crashes", async () => {
  for (let crashAt = 0; crashAt < 6; crashAt++) {
    const sim = await withSchedule();
    let count = 0;
    sim.onRequest = () => assert.notEqual(count++, crashAt, "crash");
    await assert.rejects(phasesLater(sim), /crash/);
    sim.nowMs += 600_000;
    assert.deepEqual(await phasesLater(sim), ["Succeeded"], `write ${crashAt}`);
    assert.equal(sim.status(schedules, "daily")["lastScheduleTime"], "2026-03-10T02:59:30Z");
  }
});

test("an upgrade starts no snapshot for a schedule that still waits for its first time", async () => {
  const sim = await withSchedule();
  const condition = { type: "Scheduled", status: "True", reason: "Scheduled", message: "" };
  const conditions = [{ ...condition, lastTransitionTime: "2026-03-10T02:59:30Z" }];
  sim.api.edit(schedules, "daily", { status: { observedGeneration: 1, conditions } });
  assert.deepEqual(await phasesLater(sim), []);
});

for (const [what, before] of [
  ["suspended", { suspend: true }],
  ["invalid", { timeZone: "Mars/Olympus" }],
] as const) {
  test(`a schedule that was ${what} from the start takes one snapshot when that ends`, async () => {
    for (const waitMs of [0, 3 * dayMs]) {
      const sim = await withSchedule(before);
      assert.deepEqual(await phasesLater(sim), []);
      sim.nowMs += waitMs;
      sim.api.edit(schedules, "daily", { spec });
      assert.deepEqual(await phasesLater(sim), ["Succeeded"]);
      // Only the first run is special.
      sim.api.edit(schedules, "daily", { spec: before });
      await phasesLater(sim);
      sim.api.edit(schedules, "daily", { spec });
      assert.deepEqual(await phasesLater(sim), ["Succeeded"]);
    }
  });
}

test("a schedule that is recreated from a backup together with its snapshots takes none", async () => {
  const sim = await withSchedule({ retention: { keepLast: 1 } });
  await phasesLater(sim);
  const [name = ""] = sim.names(snapshots);
  const saved = sim.api.get(snapshots, name);
  const { labels, annotations } = saved?.metadata ?? {};
  sim.api.drop(snapshots, name);
  sim.api.drop(schedules, "daily");
  await sim.create(snapshots, name, { metadata: { name, labels, annotations }, spec: saved?.["spec"] });
  await sim.create(schedules, "daily", { spec: { ...spec, retention: { keepLast: 1 } } });
  await phasesLater(sim);
  assert.deepEqual(sim.names(snapshots), [name]);
});

test("a schedule that is created again tries a new destination, or one that has failed", async () => {
  for (const [claimName, phase] of [
    ["backupz", "Succeeded"],
    ["backups", "Failed"],
  ] as const) {
    const sim = await withSchedule({ template: templateOf(claimName) });
    await phasesLater(sim);
    sim.api.edit(snapshots, sim.names(snapshots)[0] ?? "", { status: { phase } });
    sim.api.drop(schedules, "daily");
    await sim.create(schedules, "daily", { spec });
    assert.deepEqual(await phasesLater(sim), [phase, "Succeeded"]);
  }
});
