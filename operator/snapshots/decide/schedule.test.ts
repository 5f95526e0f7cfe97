// Tests when a schedule starts a snapshot, when it skips one, and which snapshots it keeps.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { DamagedSnapshots } from "../../api/backup-records.ts";
import type { ClusterStatus } from "../../api/cluster-status.ts";
import type { ScheduleSpec, ScheduleStatus } from "../../api/snapshot-schedule.ts";
import { observationOf } from "../../clusters/decide/testing/situation.ts";
import type { Snapshot } from "../../model/snapshot-objects.ts";
import { decideSchedule, type ScheduleDecision } from "./decide-schedule.ts";

const at = (time: string) => Date.parse(`2026-03-10T${time}Z`);
const destination = { pvc: { claimName: "backups" } };

interface Given {
  readonly now?: string;
  readonly spec?: Partial<ScheduleSpec>;
  readonly status?: ScheduleStatus;
  readonly snapshots?: readonly Snapshot[];
  readonly lineage?: readonly string[];
  readonly cluster?: ClusterStatus;
  readonly damageReports?: readonly DamagedSnapshots[];
}

/** The condition of a schedule that an operator has seen before. */
const scheduled = {
  type: "Scheduled",
  status: "True",
  reason: "Scheduled",
  message: "",
  lastTransitionTime: "2026-03-09T12:00:00Z",
} as const;

function clusterOf({ lineage = ["a"], cluster }: Given) {
  const [clusterId] = lineage;
  const { metadata, spec } = observationOf({}).cluster;
  const status = { ...(clusterId && { clusterId, lineage }), ...cluster };
  return { metadata: { ...metadata, creationTimestamp: "2026-03-10T02:30:00Z" }, spec, status };
}

function decide(given: Given): ScheduleDecision {
  const { now = "03:00:20", spec, status = { conditions: [scheduled] }, snapshots = [] } = given;
  const template = { destination, deletionPolicy: "Delete", activeDeadlineSeconds: 3_600 } as const;
  return decideSchedule({
    nowMs: at(now),
    snapshots,
    cluster: clusterOf(given),
    damageReports: given.damageReports ?? [],
    schedule: {
      metadata: {
        name: "hourly",
        namespace: "default",
        uid: "uid-s",
        generation: 1,
        creationTimestamp: "2026-03-09T12:00:00Z",
      },
      spec: {
        clusterRef: { name: "c" },
        schedule: "0 * * * *",
        timeZone: "Etc/UTC",
        suspend: false,
        concurrencyPolicy: "Forbid",
        template,
        retention: {},
        ...spec,
      },
      status,
    },
  });
}

const nameAt = (time: string) => `hourly-${at(time) / 1000}`;

type Phase = NonNullable<Snapshot["status"]>["phase"];

function snapshot(time: string, phase: Phase = "Succeeded", verified = phase === "Succeeded"): Snapshot {
  const created = new Date(at(time)).toISOString();
  const condition = { type: "Verified", reason: "Restored", message: "", lastTransitionTime: created };
  return {
    metadata: { name: nameAt(time), namespace: "default", uid: `uid-${time}`, creationTimestamp: created },
    spec: { clusterRef: { name: "c" }, destination, deletionPolicy: "Delete", activeDeadlineSeconds: 3_600 },
    status: {
      ...(phase === undefined ? {} : { phase }),
      clusterId: "a",
      artifact: { uri: `pvc://backups/c/${nameAt(time)}.db`, sizeBytes: 1, sha256: "" },
      completedAt: created,
      verifiedAt: created,
      conditions: [{ ...condition, status: verified ? "True" : "False" }],
    },
  };
}

function conditionOf({ status }: ScheduleDecision): string | undefined {
  return status.conditions?.find(({ type }) => type === "Scheduled")?.reason;
}

test("creates a snapshot named after its scheduled time, and records the time once it exists", () => {
  const first = decide({});
  assert.deepEqual(first.action, { kind: "CreateSnapshot", name: nameAt("03:00:00") });
  assert.equal(first.status.lastScheduleTime, undefined);
  const after = decide({ snapshots: [snapshot("03:00:00", "Running")] });
  assert.equal(after.action, undefined);
  assert.equal(after.status.lastScheduleTime, "2026-03-10T03:00:00Z");
  assert.equal(after.status.nextScheduleTime, "2026-03-10T04:00:00Z");
  assert.deepEqual(after.status.active, [nameAt("03:00:00")]);
  assert.equal(decide({ now: "03:59:59", status: after.status }).action, undefined);
  assert.equal(decide({ now: "04:00:00", status: after.status }).action?.kind, "CreateSnapshot");
});

test("requeues for the time of the next run", () => {
  const status = { lastScheduleTime: "2026-03-10T03:00:00Z" };
  assert.equal(decide({ now: "03:58:00", status }).requeueAfterMs, 120_000);
});

test("catches up on only the last of several missed runs", () => {
  const status = { lastScheduleTime: "2026-03-09T20:00:00Z" };
  const created = decide({ now: "03:30:00", status });
  assert.deepEqual(created.action, { kind: "CreateSnapshot", name: nameAt("03:00:00") });
  const then = decide({ now: "03:30:00", status, snapshots: [snapshot("03:00:00", "Running")] });
  assert.equal(then.status.lastScheduleTime, "2026-03-10T03:00:00Z");
  assert.equal(then.action, undefined);
});

test("a lastScheduleTime in the future does not prevent snapshots", () => {
  const status = { lastScheduleTime: "2031-01-01T00:00:00Z" };
  const next = decide({ status });
  assert.deepEqual(next.action, { kind: "CreateSnapshot", name: nameAt("03:00:00") });
  const then = decide({ status, snapshots: [snapshot("03:00:00", "Running")] });
  assert.equal(then.status.lastScheduleTime, "2026-03-10T03:00:00Z");
});

test("skips a run that missed its starting deadline, and reports that until the next run", () => {
  const spec = { startingDeadlineSeconds: 60 };
  assert.equal(decide({ now: "03:01:00", spec }).action?.kind, "CreateSnapshot");
  const late = decide({ now: "03:01:01", spec });
  assert.deepEqual([late.action, conditionOf(late)], [undefined, "TooLate"]);
  assert.equal(late.status.lastScheduleTime, "2026-03-10T03:00:00Z");
  assert.equal(conditionOf(decide({ now: "03:20:00", spec, status: late.status })), "TooLate");
});

test("applies concurrencyPolicy while a snapshot is running", () => {
  const snapshots = [snapshot("02:00:00", "Running")];
  const forbid = decide({ snapshots });
  assert.deepEqual([forbid.action, conditionOf(forbid)], [undefined, "StillActive"]);
  assert.equal(forbid.status.lastScheduleTime, "2026-03-10T03:00:00Z");
  const replace = decide({ snapshots, spec: { concurrencyPolicy: "Replace" } });
  assert.equal(replace.action?.kind, "DeleteSnapshot");
  assert.equal(replace.action?.name, nameAt("02:00:00"));
  assert.equal(replace.status.lastScheduleTime, undefined, "its own is still to begin");
  const allow = decide({ snapshots, spec: { concurrencyPolicy: "Allow" } });
  assert.equal(allow.action?.kind, "CreateSnapshot");
});

test("a suspended schedule starts no snapshot, and does not catch up when it is resumed", () => {
  const status = { lastScheduleTime: "2026-03-10T02:00:00Z" };
  const suspended = decide({ spec: { suspend: true }, status });
  assert.deepEqual([suspended.action, conditionOf(suspended)], [undefined, "Suspended"]);
  assert.equal(suspended.status.nextScheduleTime, undefined);
  assert.equal(decide({ now: "03:30:00", status: suspended.status }).action, undefined);
});

test("reports an invalid schedule or time zone, and starts nothing", () => {
  for (const spec of [{ schedule: "61 * * * *" }, { timeZone: "Mars/Olympus" }]) {
    const wrong = decide({ spec });
    assert.deepEqual([wrong.action, conditionOf(wrong)], [undefined, "InvalidSchedule"]);
  }
});

const settled = { lastScheduleTime: "2026-03-10T03:00:00Z" };

function deletedBy(
  retention: ScheduleSpec["retention"],
  snapshots: readonly Snapshot[],
  given: Given = {},
): string[] {
  const deleted: string[] = [];
  let left = snapshots;
  for (;;) {
    const { action } = decide({
      ...given,
      status: settled,
      spec: { ...given.spec, retention },
      snapshots: left,
    });
    if (action?.kind !== "DeleteSnapshot") return deleted;
    deleted.push(action.name);
    left = left.filter(({ metadata }) => metadata.uid !== action.uid);
  }
}

test("keepLast keeps the newest verified snapshots, and deletes older snapshots whether they are verified or failed", () => {
  const hours = ["00:00:00", "01:00:00", "02:00:00", "03:00:00"];
  assert.deepEqual(
    deletedBy(
      { keepLast: 2 },
      hours.map((hour) => snapshot(hour)),
    ),
    [nameAt("00:00:00"), nameAt("01:00:00")],
  );
  const mixed = [
    snapshot("00:00:00"),
    snapshot("01:00:00", "Failed"),
    snapshot("02:00:00"),
    snapshot("02:30:00", "Failed"),
    snapshot("03:00:00", "Running"),
  ];
  assert.deepEqual(deletedBy({ keepLast: 1 }, mixed), [nameAt("00:00:00"), nameAt("01:00:00")]);
});

test("always keeps the newest verified snapshot", () => {
  const snapshots = [snapshot("00:00:00"), snapshot("01:00:00"), snapshot("02:00:00", "Succeeded", false)];
  assert.deepEqual(deletedBy({ maxAgeSeconds: 60 }, snapshots), [nameAt("00:00:00"), nameAt("02:00:00")]);
  assert.deepEqual(deletedBy({}, snapshots), []);
});

test("retention keeps a snapshot that is being reverified, and also keeps the previous verified snapshot meanwhile", () => {
  const asked = (time: string): Snapshot => {
    const { status = {}, ...rest } = snapshot(time);
    const conditions = status.conditions?.map((condition) => ({ ...condition, status: "Unknown" as const }));
    return { ...rest, status: { ...status, revision: 7, ...(conditions && { conditions }) } };
  };
  const failed = snapshot("02:00:00", "Failed");
  const maxAge = { maxAgeSeconds: 60 };
  assert.deepEqual(deletedBy(maxAge, [asked("01:00:00"), failed]), [nameAt("02:00:00")]);
  // The newer one may turn out to be damaged.
  assert.deepEqual(deletedBy(maxAge, [snapshot("00:00:00"), asked("01:00:00")]), []);
  assert.deepEqual(deletedBy(maxAge, [asked("00:00:00"), asked("01:00:00")]), []);
  assert.deepEqual(deletedBy({ keepLast: 1 }, [snapshot("00:00:00"), asked("01:00:00")]), []);
  assert.deepEqual(deletedBy(maxAge, [asked("00:00:00"), snapshot("01:00:00")]), [nameAt("00:00:00")]);
});

function takenFrom(lineage: readonly string[], time: string, more: Snapshot["status"] = {}): Snapshot {
  const { status, ...rest } = snapshot(time);
  return { ...rest, status: { ...status, clusterId: lineage[0] ?? "", lineage, ...more } };
}

test("retention counts and deletes only the snapshots of the running cluster's timeline and its ancestors", () => {
  const old = [snapshot("00:00:00"), snapshot("00:30:00")];
  const limits = { keepLast: 1, maxAgeSeconds: 60 };
  const recreated = [...old, takenFrom(["b"], "01:00:00"), takenFrom(["b"], "02:00:00")];
  assert.deepEqual(deletedBy(limits, recreated, { lineage: ["b"] }), [nameAt("01:00:00")]);
  assert.deepEqual(deletedBy(limits, recreated, { lineage: [] }), [], "the cluster is gone");
  assert.deepEqual(deletedBy(limits, recreated, { lineage: ["c", "a"], spec: { suspend: true } }), [
    nameAt("00:00:00"),
  ]);
  const restored = [...old, takenFrom(["b", "a"], "01:00:00")];
  assert.deepEqual(deletedBy(limits, restored, { lineage: ["b", "a"] }), [
    nameAt("00:00:00"),
    nameAt("00:30:00"),
  ]);
});

/** Returns a snapshot whose agent reports timelines. */
function onTimeline(lineage: readonly string[], time: string, more: Snapshot["status"] = {}): Snapshot {
  return takenFrom(lineage, time, { timeline: lineage[0] ?? "", revision: 5, otherHistories: [], ...more });
}

test("retention deletes from a sibling only if a restore has stopped it, or if 0.6.0 has taken its snapshots", () => {
  const lineage = ["c", "a"];
  const own = onTimeline(lineage, "02:00:00");
  const [sibling, legacy] = [onTimeline(["b", "a"], "01:00:00"), takenFrom(["b", "a"], "01:00:00")];
  const deleted = (other: Snapshot, cluster: ClusterStatus = {}) =>
    deletedBy({ keepLast: 1 }, [other, own], { lineage, cluster });
  assert.deepEqual(deleted(sibling), []);
  assert.deepEqual(deleted(sibling, { replaces: ["b"] }), [nameAt("01:00:00")]);
  assert.deepEqual(deleted(legacy), [nameAt("01:00:00")]);
});

test("retention keeps a parent that went on, and waits for the upload that can tell", () => {
  const lineage = ["b", "a"];
  const parent = [onTimeline(["a"], "00:00:00"), onTimeline(["a"], "01:00:00")];
  const tip = { id: "a", snapshots: 3, takenAt: "2026-03-10T02:40:00Z" };
  const deleted = (own: Snapshot) => deletedBy({ keepLast: 1 }, [...parent, own], { lineage });
  assert.deepEqual(deleted(onTimeline(lineage, "02:50:00", { otherHistories: [tip] })), []);
  assert.deepEqual(deleted(takenFrom(lineage, "02:50:00", { phase: "Running" })), []);
  assert.equal(deleted(onTimeline(lineage, "02:50:00")).length, 2);
});

test("within a timeline the revision decides what retention keeps, and the running timeline is newer than its parent", () => {
  const [ahead, behind] = [onTimeline(["a"], "02:00:00"), onTimeline(["a"], "01:00:00", { revision: 9 })];
  assert.deepEqual(deletedBy({ keepLast: 1 }, [ahead, behind]), [nameAt("02:00:00")]);
  const child = onTimeline(["b", "a"], "00:30:00");
  assert.deepEqual(deletedBy({ keepLast: 1 }, [ahead, child], { lineage: ["b", "a"] }), [nameAt("02:00:00")]);
});

test("after the revision has fallen, retention keeps the new snapshots, whether or not the agent has noticed", () => {
  const high = onTimeline(["a"], "00:00:00", { revision: 900 });
  const tip = { id: "a", snapshots: 1, takenAt: "2026-03-10T00:00:00Z" };
  const noticed = ["01:00:00", "02:00:00"].map((time) =>
    onTimeline(["a"], time, { timeline: "f", otherHistories: [tip] }),
  );
  assert.deepEqual(deletedBy({ keepLast: 1 }, [high, ...noticed]), [nameAt("01:00:00")]);
  const unlisted = takenFrom(["a"], "01:00:00", { timeline: "a", revision: 5 });
  assert.deepEqual(deletedBy({ keepLast: 1 }, [high, unlisted]), [nameAt("00:00:00")]);
});

test("a restored cluster gets one snapshot at once, even while one of the stopped cluster is active", () => {
  const given = { now: "03:10:00", status: settled, lineage: ["b", "a"] };
  const snapshots = [snapshot("02:00:00", "Running")];
  const { action, status } = decide({ ...given, snapshots });
  assert.deepEqual(action, { kind: "CreateSnapshot", name: nameAt("02:30:00") });
  assert.equal(status.lastScheduleTime, settled.lastScheduleTime);
  assert.equal(decide({ ...given, snapshots, status }).action, undefined);
  assert.equal(decide({ ...given, status, lineage: ["c", "a"] }).action?.kind, "CreateSnapshot");
  const fromFile = { lineage: ["b"], cluster: { restoredData: {} } };
  assert.equal(decide({ ...given, ...fromFile }).action?.kind, "CreateSnapshot");
});

test("a cluster whose restore was rolled back gets one snapshot at once", () => {
  const lastScheduleTime = "2026-03-10T03:00:00Z";
  const given = {
    now: "03:20:05",
    status: { conditions: [scheduled], lastScheduleTime },
    cluster: { rolledBackAt: "2026-03-10T03:20:00Z" },
  };
  assert.deepEqual(decide(given).action, { kind: "CreateSnapshot", name: nameAt("03:20:00") });
  const { status } = decide({ ...given, snapshots: [snapshot("03:20:00")] });
  assert.equal(decide({ ...given, status }).action, undefined);
});

test("a restored cluster's snapshot waits for the restore and for a suspension to end, and another of the new timeline replaces it", () => {
  const given = { now: "03:10:00", status: settled, lineage: ["b", "a"] };
  const operation = { type: "Restore", member: "m", startedAt: "", holder: "", reason: "" } as const;
  assert.equal(decide({ ...given, cluster: { operation } }).action, undefined);
  const suspended = decide({ ...given, spec: { suspend: true } });
  assert.equal(suspended.action, undefined);
  assert.equal(decide({ ...given, status: suspended.status }).action?.kind, "CreateSnapshot");
  assert.equal(decide({ ...given, snapshots: [takenFrom(["b", "a"], "03:00:00")] }).action, undefined);
});

test("a schedule that is created after a restore starts one snapshot, also beside those of its predecessor", () => {
  for (const snapshots of [[], [snapshot("01:00:00")]]) {
    const given = { spec: { schedule: "0 0 1 1 *" }, lineage: ["b", "a"], snapshots };
    const { action, status } = decide({ ...given, status: {} });
    assert.equal(action?.kind, "CreateSnapshot");
    assert.equal(decide({ ...given, status }).action, undefined);
  }
});

test("retention keeps a stored snapshot of an unknown cluster, and deletes one that has no file", () => {
  const { status: { clusterId: _, ...status } = {}, ...rest } = snapshot("00:00:00", "Failed");
  const { artifact: _artifact, ...withoutFile } = status;
  const newer = snapshot("01:00:00");
  assert.deepEqual(deletedBy({ keepLast: 1 }, [{ ...rest, status }, newer]), []);
  assert.deepEqual(deletedBy({ keepLast: 1 }, [{ ...rest, status: withoutFile }, newer]), [
    nameAt("00:00:00"),
  ]);
});

test("a snapshot that a restore has found damaged does not count for retention, until it is verified again", () => {
  const snapshots = [snapshot("00:00:00"), snapshot("01:00:00")];
  const reportAt = (time: string) => ({
    damageReports: [{ files: [`${nameAt("01:00:00")}.db`], foundAt: `2026-03-10T${time}Z` }],
  });
  assert.deepEqual(deletedBy({ keepLast: 1 }, snapshots, reportAt("02:00:00")), []);
  assert.deepEqual(deletedBy({ keepLast: 1 }, snapshots, reportAt("00:59:00")), [nameAt("00:00:00")]);
});
