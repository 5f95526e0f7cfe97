// Tests how manifests are grouped into timelines, and which snapshot `--latest` then chooses. These manifests
// record no timeline, like those of released versions. test/sim/history/sites.ts has those that do.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { joinLineages, lineageMax } from "../../common/lineage.ts";
import type { DescribedSnapshot, ListedSnapshot } from "./catalog.ts";
import { type LatestFilter, latestVerified } from "./latest.ts";
import type { Manifest } from "./manifest.ts";
import { skippedFilesOf, surveyOf } from "./survey.ts";
import { timelinesOf } from "./timelines.ts";

/** Returns snapshots with the names a, b, c and so on, which were taken on consecutive days. */
function snapshotsOf(...manifests: readonly Partial<Manifest>[]): readonly DescribedSnapshot[] {
  return manifests.map((fields, i) => {
    const name = String.fromCharCode(97 + i);
    const takenAt = new Date(Date.UTC(2026, 2, 1 + i)).toISOString();
    const sha256 = createHash("sha256").update(name).digest("hex");
    const manifest = { takenAt, sizeBytes: 1, sha256, release: "0.6.0", verified: true, ...fields };
    return { name, sizeBytes: 1, modifiedMs: 0, manifest };
  });
}

/** A snapshot of a cluster on hosts. Clusters with the same flags all have the ID c1. */
const host = (members: string, revision: number, more: Partial<Manifest> = {}) => ({
  clusterId: "c1",
  members: members.split(" "),
  revision,
  index: revision + 4,
  ...more,
});
const operated = (...lineage: string[]) => ({
  clusterId: lineage[0] ?? "",
  members: [],
  lineage,
  revision: 1,
});
const legacy = (clusterId: string, revision: number) => ({ clusterId, revision, release: "0.5.0" });
const restoredFrom = { members: ["1"], revision: 5, index: 9 };
const folderOf = (snapshots: readonly ListedSnapshot[]) => ({ snapshots, restores: [] });

/** The timelines are separated by spaces. One that is replaced is in parentheses. */
const cases: readonly (readonly [what: string, timelines: string, ...manifests: Partial<Manifest>[]])[] = [
  ["one cluster", "ab", host("1:d1", 5), host("1:d1", 9)],
  ["a cluster whose members were all replaced", "ab", host("1:d1", 5), host("7:d7", 9)],
  ["a cluster that was recreated with the same flags", "a b", host("1:d1", 5), host("1:d2", 9)],
  ["a recreated cluster whose founders had left", "ab c", host("1:d1", 5), host("7:d7", 6), host("1:d2", 9)],
  [
    "two clusters with the same flags, in turn",
    "ac bd",
    host("1:d1", 5),
    host("1:d2", 6),
    host("1:d1", 7),
    host("1:d2", 8),
  ],
  ["an old copy of a data directory", "a b", host("1:d1", 9), host("1:d1", 5)],
  [
    "two schedules at the same moment",
    "ba",
    host("1:d1", 9),
    host("1:d1", 8, { takenAt: "2026-03-01T00:00:01Z" }),
  ],
  [
    "a restore with its manifest",
    "(a) b c",
    host("1:d1", 5),
    host("1:d2", 5),
    host("1:d3", 5, { lineage: ["d1"] }),
  ],
  [
    "a drill beside its cluster",
    "ac b",
    host("1:d1", 5),
    host("1:d3", 5, { lineage: ["d1"] }),
    host("1:d1", 5),
  ],
  [
    "a restore that cannot list the folder, although its parent's clock is ahead",
    "(ac) b",
    host("1:d1", 5),
    host("1:d3", 5, { lineage: ["d1"], parentRevision: 7 }),
    host("1:d1", 7),
  ],
  [
    "a drill that cannot list the folder, although its parent's clock is behind",
    "ab c",
    host("1:d1", 5),
    host("1:d1", 7),
    host("1:d3", 5, { lineage: ["d1"], parentRevision: 5 }),
  ],
  ["a restore that only fits a timeline", "a b", host("1:d1", 5), host("1:d3", 5, { restoredFrom })],
  ["an etcd", "ab", host("1", 5), host("1", 9)],
  ["an etcd that was recreated", "a b", host("1", 5), host("1", 1)],
  [
    "an etcd that etcdutl has restored after it was recreated",
    "a b c",
    host("1", 11),
    host("1", 1),
    host("1", 13, { index: 6 }),
  ],
  ["an etcd that etcdlike has taken over", "ab", host("1", 5), host("1:d1", 9)],
  [
    "an etcd that etcdlike has restored with the same flags",
    "a b",
    host("1", 5),
    host("1:d1", 9, { restoredFrom }),
  ],
  [
    "files from etcdctl of one cluster",
    "ab",
    { members: ["1"], revision: 5 },
    { members: ["1", "2"], revision: 9 },
  ],
  [
    "files from etcdctl of two clusters",
    "a b",
    { members: ["1"], revision: 5 },
    { members: ["2"], revision: 9 },
  ],
  ["a cluster that the operator started empty", "a b", operated("a1"), operated("b1")],
  ["restores whose middle cluster has no snapshot", "(a) b", operated("a1"), operated("c1", "b1", "a1")],
  ["two restores of a snapshot that was deleted", "a b", operated("b1", "a1"), operated("c1", "a1")],
  ["a cluster that was upgraded on Kubernetes", "ab", legacy("a1", 1), operated("a1")],
  ["a cluster that was upgraded on hosts", "ab", legacy("c1", 5), host("1:d1", 9)],
  ["a cluster that was recreated after an upgrade", "a b", legacy("c1", 5), host("1:d1", 1)],
  ["a restore of an old snapshot", "(a) b", legacy("a1", 5), operated("b1", "a1")],
  [
    "a restore by an old release",
    "(a) bc",
    legacy("a1", 5),
    legacy("b1", 8),
    { ...operated("b1", "a1"), revision: 9 },
  ],
  ["an empty cluster of an old release", "a bc", legacy("a1", 5), legacy("b1", 1), operated("b1")],
  ["an old manifest without a cluster ID", "abc", legacy("c1", 5), { revision: 6 }, host("1:d1", 9)],
];

for (const [what, expected, ...manifests] of cases) {
  test(`finds the timelines of ${what}`, () => {
    const tree = timelinesOf(folderOf(snapshotsOf(...manifests)));
    const texts = tree.timelines.map((timeline) => {
      const names = timeline.snapshots.map(({ name }) => name).join("");
      return tree.tips().includes(timeline) ? names : `(${names})`;
    });
    assert.equal(texts.join(" "), expected);
    for (const timeline of tree.timelines) assert.equal(tree.find(timeline.id), timeline);
  });
}

function latestOf(listed: readonly ListedSnapshot[], filter: LatestFilter = {}): string {
  return latestVerified(folderOf(listed), filter).chosen.name;
}

function skippedOf(listed: readonly ListedSnapshot[], filter: LatestFilter = {}) {
  return skippedFilesOf(folderOf(listed), latestVerified(folderOf(listed), filter), filter);
}

const full = { ...operated("a1"), revision: 31, totalKeys: 30 };
const empty = { ...operated("b1"), totalKeys: 0 };

test("latest lists unrelated timelines instead of choosing, and takes the one that the user names", () => {
  const listed = snapshotsOf(full, full, empty);
  assert.throws(() => latestOf(listed), {
    message:
      /timeline a1 \(2 snapshots, the newest from 2026-03-02T.*, revision 31, 30 keys\); timeline b1 \(1 snapshot, the newest from 2026-03-03T.*, revision 1, 0 keys\)$/,
  });
  assert.equal(latestOf(listed, { timeline: "a1" }), "b");
  assert.equal(latestOf(listed, { timeline: "b1" }), "c");
  assert.equal(latestOf(listed, { beforeMs: Date.UTC(2026, 2, 3) }), "b");
  assert.equal(latestOf(listed, { timeline: "a1", skipped: ["b"] }), "a");
  assert.throws(() => latestOf(listed, { timeline: "f" }), /no timeline "f".*timeline a1 /);
});

test("latest does not take an empty cluster's snapshot because the other timeline is damaged", () => {
  assert.throws(
    () => latestOf(snapshotsOf({ ...full, verified: false }, empty)),
    /of which none is verified/,
  );
  const [first, second] = snapshotsOf(full, empty);
  assert.ok(first !== undefined && second !== undefined);
  const { manifest: mismatchedManifest, ...file } = first;
  const truncated = [{ ...file, mismatchedManifest }, second];
  assert.throws(() => latestOf(truncated), /any of 2 timelines/);
  assert.deepEqual(surveyOf(folderOf(truncated), "b").damaged, ["a"]);
});

test("latest does not take an empty cluster's snapshot because the other timeline's manifest is unreadable", () => {
  const unreadable = {
    name: "old",
    sizeBytes: 1,
    modifiedMs: Date.UTC(2026, 1, 1),
    problem: "it is not JSON",
  };
  const listed = [unreadable, ...snapshotsOf(empty)];
  assert.throws(
    () => latestOf(listed),
    /timeline of old is unknown.*it is not JSON.*--timeline.*timeline b1 /,
  );
  assert.equal(latestOf(listed, { timeline: "b1" }), "a");
  assert.equal(latestOf([...snapshotsOf(full), { ...unreadable, modifiedMs: Date.UTC(2026, 3, 1) }]), "a");
  assert.equal(latestOf([unreadable, ...snapshotsOf(legacy("a1", 5))]), "a");
});

test("latest takes the newest snapshot if all manifests are from earlier releases", () => {
  assert.equal(latestOf(snapshotsOf(legacy("a1", 5), legacy("b1", 1))), "b");
  assert.throws(() => latestOf(snapshotsOf(legacy("a1", 5), empty)), /any of 2 timelines/);
});

test("a survey names the other timelines only if it knows the new snapshot's own", () => {
  const listed = snapshotsOf(full, empty);
  assert.deepEqual(
    surveyOf(folderOf(listed), "b").timelines?.map(({ id, totalKeys }) => [id, totalKeys]),
    [["a1", 30]],
  );
  assert.deepEqual(surveyOf(folderOf(listed.slice(0, 1)), "a"), { timeline: "a1", timelines: [] });
  assert.deepEqual(surveyOf(folderOf(listed), "c"), {});
  const namesakes = snapshotsOf({ ...full, cluster: "prod/db" }, { ...empty, cluster: "test/db" });
  assert.equal(surveyOf(folderOf(namesakes), "b").timelines?.[0]?.cluster, "prod/db");
});

test("latest does not take an empty cluster's snapshot because the other timeline has lost its files", () => {
  const [real, newer] = snapshotsOf(full, empty) as [DescribedSnapshot, DescribedSnapshot];
  const { manifest, ...file } = real;
  const withoutFile = [
    { ...file, isMissing: true, problem: "missing", mismatchedManifest: manifest } as const,
    newer,
  ];
  assert.throws(() => latestOf(withoutFile), /any of 2 timelines/);
  const { timelines, damaged } = surveyOf(folderOf(withoutFile), "b");
  assert.deepEqual([timelines?.map(({ id }) => id), damaged], [["a1"], ["a"]]);
});

test("latest asks about an older file without a manifest, unless it is too small or the cluster was restored", () => {
  const file = { name: "old.db", sizeBytes: 9_000, modifiedMs: 0 };
  const listed = [file, ...snapshotsOf(full)];
  assert.throws(() => latestOf(listed), /timeline of old\.db is unknown.*verify --record.*timeline a1 /);
  assert.equal(surveyOf(folderOf(listed), "a").filesWithoutManifest, 1);
  assert.deepEqual(skippedOf(listed, { timeline: "a1" }), {
    skipped: { unverified: ["old.db"] },
    skipsNewer: false,
  });
  assert.equal(latestOf([{ ...file, sizeBytes: 64 }, ...snapshotsOf(full)]), "a");
  const restored = operated("b1", "a1");
  assert.equal(latestOf([file, ...snapshotsOf({ ...restored, totalKeys: 1 })]), "a");
  assert.throws(() => latestOf([file, ...snapshotsOf({ ...restored, totalKeys: 0 })]), /is unknown/);
});

test("the files of another timeline do not count as skipped", () => {
  const listed = snapshotsOf(full, { ...empty, verified: false, verifiedAt: "2026-03-10T00:00:00Z" });
  assert.deepEqual(skippedOf(listed, { timeline: "a1" }).skipped, {});
});

test("an ID from 0.6.0 leads to the timeline that has replaced it, also after its snapshots have expired", () => {
  const listed = snapshotsOf(full, operated("b1", "a1"), operated("c1", "b1", "a1"));
  for (const first of [0, 1, 2]) assert.equal(latestOf(listed.slice(first), { timeline: "a1" }), "c");
});

test("a lineage keeps its first cluster through any number of restores", () => {
  let lineage = joinLineages(["a"]);
  for (let count = 0; count < 100; count++) lineage = joinLineages([`b${count}`], lineage);
  assert.deepEqual([lineage.length, lineage[0], lineage.at(-1)], [lineageMax, "b99", "a"]);
});
