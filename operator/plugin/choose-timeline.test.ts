// Tests what `restore --latest` and `status` do if a cluster's name has backups of several timelines.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Arguments, UsageError } from "../../node/common/cli/flags.ts";
import { decide } from "../clusters/decide/decide.ts";
import { nowMs, observationOf } from "../clusters/decide/testing/situation.ts";
import { conditionOf } from "../model/conditions.ts";
import { otherTimelineTextsOf } from "../model/other-timelines.ts";
import type { Snapshot } from "../model/snapshot-objects.ts";
import { snapshotTimelinesOf } from "../model/timelines.ts";
import { restore } from "./commands/restore.ts";
import { planOf, targetOf } from "./restore-plan.ts";
import { backupProblems } from "./status/backup-problems.ts";
import { clusterIn, snapshotNamed } from "./testing/objects.ts";

const ownId = clusterIn({}).status?.clusterId ?? "";

function takenFrom(
  name: string,
  ageMinutes: number,
  lineage: readonly string[],
  more: Snapshot["status"] = {},
): Snapshot {
  const snapshot = snapshotNamed(name, { ageMinutes, clusterId: lineage[0] ?? "" });
  return { ...snapshot, status: { ...snapshot.status, lineage, ...more } };
}

/** Returns the cluster with the status that the operator gives it beside these snapshots. */
function clusterWith(snapshots: readonly Snapshot[]) {
  const observation = { ...observationOf({}), snapshots };
  const { status, events } = decide(observation);
  return { cluster: { ...observation.cluster, status }, events };
}

function latestOf(snapshots: readonly Snapshot[], timeline?: string) {
  const { cluster } = clusterWith(snapshots);
  return planOf({ kind: "latest", timeline }, { nowMs, cluster, snapshots, revision: 1 });
}

const full = takenFrom("full", 60, ["aa"], { revision: 31, totalKeys: 30 });
const empty = takenFrom("empty", 1, [ownId], { revision: 1, totalKeys: 0, otherHistories: [] });
const listed = { id: "aa", snapshots: 9, takenAt: "2026-01-01T11:00:00Z", revision: 31, totalKeys: 30 };
const emptyBesideFiles = takenFrom("empty", 1, [ownId], { otherHistories: [listed] });

test("--latest lists the tips, and --timeline chooses one", () => {
  assert.throws(
    () => latestOf([full, empty]),
    /2 timelines, and any of them .*0 keys\), which is the cluster's own; timeline aa .*30 keys/,
  );
  assert.deepEqual(latestOf([full, empty], ownId).source, { snapshotRef: { name: "empty" } });
  const { source, loses } = latestOf([full, empty], "aa");
  assert.deepEqual(source, { snapshotRef: { name: "full" } });
  assert.match(loses, /all current data, .* an unrelated cluster with this name/);
  assert.throws(() => latestOf([full, empty], "bb"), /no timeline "bb"/);
  assert.deepEqual(latestOf([full]).source, { snapshotRef: { name: "full" } }, "there is only one tip");
});

test("--latest also knows of a timeline whose objects were lost with the namespace", () => {
  assert.throws(() => latestOf([emptyBesideFiles]), /timeline aa \(9 snapshots/);
  const latest = { pvc: { claimName: "empty" }, history: "aa" };
  assert.deepEqual(latestOf([emptyBesideFiles], "aa").source, { latest });
});

test("--latest leaves the choice to the restore if the destination has older files without a manifest", () => {
  const snapshots = [takenFrom("empty", 1, [ownId], { otherHistories: [], filesWithoutManifest: 2 })];
  const { source, restores } = latestOf(snapshots);
  assert.deepEqual(source, { latest: { pvc: { claimName: "empty" } } });
  assert.match(restores, /^snapshot empty, .* 2 older files of an unknown timeline/);
  assert.deepEqual(latestOf(snapshots, ownId).source, { snapshotRef: { name: "empty" } });
});

test("--timeline takes the timeline that has replaced the one that it names", () => {
  const child = takenFrom("child", 30, ["bb", "aa"], { timeline: "bb" });
  assert.deepEqual(latestOf([full, child, empty], "aa").source, { snapshotRef: { name: "child" } });
  const sibling = takenFrom("sibling", 20, ["cc", "aa"], { timeline: "cc" });
  assert.throws(() => latestOf([full, child, sibling], "aa"), /several timelines that continue "aa"/);
});

test("--latest asks the storage while a restored cluster has only the snapshots from before its restore", () => {
  const snapshots = [full, takenFrom("mistake", 30, ["aa"])];
  const cluster = clusterIn({ status: { lineage: [ownId, "aa"] } });
  const { source } = planOf(
    { kind: "latest", timeline: undefined },
    { nowMs, cluster, snapshots, revision: 1 },
  );
  assert.deepEqual(source, { latest: { pvc: { claimName: "mistake" } } });
});

test("--timeline and --history take a number of the archive, or with --latest the ID of a timeline of snapshots", () => {
  const timelineOf = (...args: string[]) =>
    Object(targetOf(new Arguments(args, restore.flags), nowMs)).timeline;
  for (const flag of ["--timeline", "--history"]) {
    const values = ["2", "1234567890123456", "a1"].map((id) => timelineOf("--latest", `${flag}=${id}`));
    assert.deepEqual(values, [2, "1234567890123456", "a1"]);
    assert.throws(() => timelineOf("--to-revision=5", `${flag}=a1`), UsageError);
  }
});

test("another timeline is reported in a condition, a Warning and the plugin, and is not the last backup", () => {
  for (const snapshots of [[full], [full, empty], [emptyBesideFiles]]) {
    const { cluster, events } = clusterWith(snapshots);
    assert.notEqual(cluster.status.lastBackup?.name, "full");
    assert.ok(events.some(({ type, reason }) => type === "Warning" && reason === "OtherHistory"));
    const facts = {
      cluster,
      snapshots,
      schedules: [],
      restores: [],
      nowMs,
      listErrors: new Map(),
      nodeProblems: new Map(),
    };
    const problem = [...backupProblems(facts)].find(({ code }) => code === "OtherHistory");
    assert.match(problem?.cause ?? "", /timeline aa .*revision 31, 30 keys/);
  }
});

test("SingleHistory is True only after a destination has been listed", () => {
  const statusOf = (snapshot: Snapshot) =>
    clusterWith([snapshot]).cluster.status.conditions?.find(({ type }) => type === "SingleHistory")?.status;
  assert.deepEqual([statusOf(empty), statusOf(takenFrom("unlisted", 1, [ownId]))], ["True", undefined]);
});

test("the backups of a namesake in another namespace are reported as its own, without advice to delete them", () => {
  const snapshots = [takenFrom("own", 1, [ownId], { otherHistories: [{ ...listed, cluster: "other/c" }] })];
  const { message = "" } = conditionOf(clusterWith(snapshots).cluster, "SingleHistory") ?? {};
  assert.match(message, /timeline aa of other\/c .* another prefix/);
  assert.doesNotMatch(message, /delete them/);
  assert.deepEqual(latestOf(snapshots).source, { snapshotRef: { name: "own" } });
  assert.deepEqual(latestOf(snapshots, "aa").source.latest?.history, "aa");
});

test("a timeline counts as related only if the archive has recorded that, because its restore knows nothing else", () => {
  const point = { time: "2026-01-01T11:00:00Z", revision: 5 };
  const rangeOf = (timeline: number, clusterId: string) => ({
    timeline,
    clusterId,
    first: point,
    last: point,
  });
  const textsOf = (parent: object, ...siblings: readonly object[]) => {
    const between = siblings.map((one) => ({ ...rangeOf(2, "bb"), parentTimeline: 1, ...one }));
    const ranges = [rangeOf(1, "aa"), ...between, { ...rangeOf(3, ownId), ...parent }];
    const cluster = {
      ...clusterIn({}),
      status: { clusterId: ownId, lineage: [ownId, "aa"], archive: { uri: "", enabledAt: "", ranges } },
    };
    return otherTimelineTextsOf(cluster, snapshotTimelinesOf(cluster, []));
  };
  assert.deepEqual(textsOf({ parentTimeline: 1 }), []);
  assert.match(textsOf({}).join(), /^timeline 1 of the archive/);
  assert.deepEqual(textsOf({ parentTimeline: 1 }, { isAbandoned: true }), []);
  assert.deepEqual(textsOf({ parentTimeline: 1 }, { isReplaced: true }), []);
  const wentOn = { timeline: 1, parentTimeline: undefined, isReplaced: false };
  assert.match(textsOf({ parentTimeline: 1 }, wentOn).join(), /^timeline 1 of the archive/);
  assert.match(textsOf({ parentTimeline: 1 }, {}).join(), /^timeline 2 of the archive/);
});
