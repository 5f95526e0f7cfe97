// Tests how manifests are grouped into histories, and which snapshot `--latest` then chooses.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { joinLineages, lineageMax } from "../../common/lineage.ts";
import type { DescribedSnapshot, ListedSnapshot } from "./catalog.ts";
import { historiesOf } from "./histories.ts";
import { type LatestFilter, latestVerified } from "./latest.ts";
import type { Manifest } from "./manifest.ts";
import { skippedFilesOf, surveyOf } from "./survey.ts";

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
const from = (members: string, revision: number) => ({
  restoredFrom: { members: members.split(" "), revision, index: revision + 4 },
});

const cases: readonly (readonly [what: string, groups: string, ...manifests: Partial<Manifest>[]])[] = [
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
  ["an old copy of a data directory", "ab", host("1:d1", 9), host("1:d1", 5)],
  [
    "a restore with its manifest",
    "ac b",
    host("1:d1", 5),
    host("1:d2", 5),
    host("1:d3", 5, { lineage: ["d1"] }),
  ],
  ["a restore without its manifest", "ac b", host("1:d1", 5), host("1:d2", 1), host("1:d3", 5, from("1", 5))],
  [
    "a restore of a state between snapshots",
    "abc",
    host("1:d1", 5),
    host("1:d1", 9),
    host("1:d3", 7, from("1", 7)),
  ],
  [
    "a restore that two histories could explain",
    "a b c",
    host("1:d1", 5),
    host("1:d2", 5),
    host("1:d3", 5, from("1", 5)),
  ],
  ["a restore of other members' data", "a b", host("1:d1", 5), host("1:d3", 5, from("9", 5))],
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
  ["restores whose middle cluster has no snapshot", "ab", operated("a1"), operated("c1", "b1", "a1")],
  ["two restores of a snapshot that was deleted", "ab", operated("b1", "a1"), operated("c1", "a1")],
  ["a cluster that was upgraded on Kubernetes", "ab", legacy("a1", 5), operated("a1")],
  ["a cluster that was upgraded on hosts", "ab", legacy("c1", 5), host("1:d1", 9)],
  ["a cluster that was recreated after an upgrade", "a b", legacy("c1", 5), host("1:d1", 1)],
  ["a restore of an old snapshot", "ab", legacy("a1", 5), operated("b1", "a1")],
  [
    "a restore by an old release",
    "abc",
    legacy("a1", 5),
    legacy("b1", 8),
    { ...operated("b1"), revision: 9, ...from("1", 5) },
  ],
  ["an empty cluster of an old release", "a bc", legacy("a1", 5), legacy("b1", 1), operated("b1")],
  ["an old manifest without a cluster ID", "abc", legacy("c1", 5), { revision: 6 }, host("1:d1", 9)],
];

for (const [what, groups, ...manifests] of cases) {
  test(`groups the snapshots of ${what}`, () => {
    const histories = historiesOf(snapshotsOf(...manifests));
    assert.equal(
      histories.map(({ snapshots }) => snapshots.map(({ name }) => name).join("")).join(" "),
      groups,
    );
    assert.equal(new Set(histories.map(({ id }) => id)).size, histories.length, "each has an ID of its own");
  });
}

function latestOf(listed: readonly ListedSnapshot[], filter: Partial<LatestFilter> = {}): string {
  return latestVerified(listed, { cluster: undefined, beforeMs: undefined, ...filter }).name;
}

const full = { ...operated("a1"), revision: 31, totalKeys: 30 };
const empty = { ...operated("b1"), totalKeys: 0 };

test("latest lists unrelated histories instead of choosing, and takes the one that the user names", () => {
  const listed = snapshotsOf(full, full, empty);
  assert.throws(() => latestOf(listed), {
    message:
      /history a1 \(2 snapshots, the newest from 2026-03-02T.*, revision 31, 30 keys\); history b1 \(1 snapshot, the newest from 2026-03-03T.*, revision 1, 0 keys\)$/,
  });
  assert.equal(latestOf(listed, { history: "a1" }), "b");
  assert.equal(latestOf(listed, { history: "b1" }), "c");
  assert.equal(latestOf(listed, { beforeMs: Date.UTC(2026, 2, 3) }), "b");
  assert.equal(latestOf(listed, { history: "a1", skipped: ["b"] }), "a");
  assert.throws(() => latestOf(listed, { history: "f" }), /no history "f".*history a1 /);
});

test("latest does not take an empty cluster's snapshot because the other history is damaged", () => {
  assert.throws(
    () => latestOf(snapshotsOf({ ...full, verified: false }, empty)),
    /of which none is verified/,
  );
  const [first, second] = snapshotsOf(full, empty);
  assert.ok(first !== undefined && second !== undefined);
  const { manifest: mismatchedManifest, ...file } = first;
  const truncated = [{ ...file, mismatchedManifest }, second];
  assert.throws(() => latestOf(truncated), /2 unrelated histories/);
  assert.deepEqual(surveyOf(truncated, "b").damaged, ["a"]);
});

test("latest does not take an empty cluster's snapshot because the other history's manifest is unreadable", () => {
  const unreadable = {
    name: "old",
    sizeBytes: 1,
    modifiedMs: Date.UTC(2026, 1, 1),
    problem: "it is not JSON",
  };
  const listed = [unreadable, ...snapshotsOf(empty)];
  assert.throws(() => latestOf(listed), /history of old is unknown.*it is not JSON.*--history.*history b1 /);
  assert.equal(latestOf(listed, { history: "b1" }), "a");
  assert.equal(latestOf([...snapshotsOf(full), { ...unreadable, modifiedMs: Date.UTC(2026, 3, 1) }]), "a");
  assert.equal(latestOf([unreadable, ...snapshotsOf(legacy("a1", 5))]), "a");
});

test("latest takes the newest snapshot if all manifests are from earlier releases", () => {
  assert.equal(latestOf(snapshotsOf(legacy("a1", 5), legacy("b1", 1))), "b");
  assert.throws(() => latestOf(snapshotsOf(legacy("a1", 5), empty)), /2 unrelated histories/);
});

test("a survey names the other histories only if it knows the new snapshot's own", () => {
  const listed = snapshotsOf(full, empty);
  assert.deepEqual(
    surveyOf(listed, "b").histories?.map(({ id, totalKeys }) => [id, totalKeys]),
    [["a1", 30]],
  );
  assert.deepEqual(surveyOf(listed.slice(0, 1), "a"), { histories: [] });
  assert.deepEqual(surveyOf(listed, "c"), {});
  const namesakes = snapshotsOf({ ...full, cluster: "prod/db" }, { ...empty, cluster: "test/db" });
  assert.equal(surveyOf(namesakes, "b").histories?.[0]?.cluster, "prod/db");
});

test("latest does not take an empty cluster's snapshot because the other history has lost its files", () => {
  const [real, newer] = snapshotsOf(full, empty) as [DescribedSnapshot, DescribedSnapshot];
  const { manifest, ...file } = real;
  const withoutFile = [
    { ...file, isMissing: true, problem: "missing", mismatchedManifest: manifest } as const,
    newer,
  ];
  assert.throws(() => latestOf(withoutFile), /2 unrelated histories/);
  const { histories, damaged } = surveyOf(withoutFile, "b");
  assert.deepEqual([histories?.map(({ id }) => id), damaged], [["a1"], ["a"]]);

  assert.equal(surveyOf([file, newer], "b").filesWithoutManifest, 1);
  const withKeys = { ...newer, manifest: { ...newer.manifest, totalKeys: 1 } };
  const filter = { cluster: undefined, beforeMs: undefined };
  assert.deepEqual(skippedFilesOf([file, withKeys], "b", filter), {
    skipped: { unverified: ["a"] },
    skipsNewer: false,
  });
});

test("the files of another history do not count as skipped", () => {
  const listed = snapshotsOf(full, { ...empty, verified: false, verifiedAt: "2026-03-10T00:00:00Z" });
  assert.deepEqual(
    skippedFilesOf(listed, "a", { cluster: undefined, beforeMs: undefined, history: "a1" }).skipped,
    {},
  );
});

test("a lineage keeps its first cluster through any number of restores", () => {
  let lineage = joinLineages(["a"]);
  for (let count = 0; count < 100; count++) lineage = joinLineages([`b${count}`], lineage);
  assert.deepEqual([lineage.length, lineage[0], lineage.at(-1)], [lineageMax, "b99", "a"]);
});
