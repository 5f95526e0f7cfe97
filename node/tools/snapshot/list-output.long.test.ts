// Tests snapshot manifests: the output of `snapshot list`, and the file that `--latest` chooses.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { runInProcess } from "../testing/run.ts";
import { small, snapshotFile } from "./testing/snapshots.ts";

const run = (...argv: readonly string[]) => runInProcess(["snapshot", ...argv]);

/** Returns a directory, and a function that stores a snapshot dated on a given day in March and verifies it. */
function bucketOf(t: TestContext) {
  const scratch = scratchDir(t);
  const dir = join(scratch, "bucket");
  const record = (name: string, ...flags: readonly string[]) =>
    run("verify", join(dir, name), "--scratch-dir", scratch, "--record", ...flags);
  const store = async (name: string, day: number, cluster?: string) => {
    const path = join(dir, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, snapshotFile(small));
    const time = new Date(Date.UTC(2026, 2, day));
    utimesSync(path, time, time);
    if (cluster !== undefined) await record(name, "--cluster", cluster);
  };
  let fetches = 0;
  const latest = async (...flags: readonly string[]) => {
    const { stdout, stderr } = await run(
      "fetch",
      dir,
      "--latest",
      "--out",
      join(scratch, `${fetches++}`),
      ...flags,
    );
    const { artifact, error } = JSON.parse(stdout || "{}");
    return String(error ?? artifact?.name ?? stderr);
  };
  return { dir, store, latest };
}

test("list prints files with and without a manifest, oldest first, and escapes their names", async (t) => {
  const { dir, store } = bucketOf(t);
  await store("c/new.db", 3, "db/c");
  await store("old\x1b[2J.db", 1);
  await store("broken.db", 2);
  writeFileSync(join(dir, "broken.db.manifest.json"), '{"format":2}');
  const cellsOf = async (...flags: readonly string[]) => {
    const rows = (await run("list", dir, ...flags)).stdout.trimEnd().split("\n");
    return rows.map((row) => row.split(/ {2,}/).toSpliced(6, 1));
  };
  assert.deepEqual(await cellsOf(), [
    ["TAKEN", "CLUSTER", "REVISION", "BYTES", "VERSION", "VERIFIED", "FILE"],
    ["2026-03-01T00:00:00Z", "-", "-", "20512", "-", "-", "old\\u001b[2J.db"],
    [
      "2026-03-02T00:00:00Z",
      "-",
      "-",
      "20512",
      "-",
      "-",
      "broken.db (the manifest has format 2, expected 1)",
    ],
    ["2026-03-03T00:00:00Z", "db/c", "4", "20512", "3.6.0", "yes", "c/new.db"],
  ]);
  const wide = (await cellsOf("--wide")).map((cells) => cells.slice(6));
  assert.deepEqual(wide[0], ["KEYS", "TIMELINE", "FILE"]);
  assert.deepEqual(wide[3], ["1", "741f3b2593104197", "c/new.db"]);
  const [, , last] = JSON.parse((await run("list", dir, "-w", "json")).stdout);
  assert.deepEqual([last.name, last.verified, last.sha256.length], ["c/new.db", true, 64]);
  const missing = await run("list", join(dir, "none"));
  assert.deepEqual([missing.exitCode, missing.stdout], [1, ""]);
});

test("--latest chooses one cluster's newest verified snapshot, optionally before a given time", async (t) => {
  const { dir, store, latest } = bucketOf(t);
  await store("unknown.db", 9);
  assert.match(await latest(), /no verified snapshot among 1 files; 1 have no manifest/);
  await store("z.db", 1, "db/c");
  await store("a.db", 2, "db/c");
  assert.equal(await latest(), "a.db");
  assert.equal(await latest("--before", "2026-03-02 00:30+01:00"), "z.db");
  assert.match(await latest("--before", "2026-03-02T00:00:00"), /must be a time with a zone/);

  await store("other.db", 3, "test/c");
  assert.match(await latest("--cluster", "c"), /several clusters, so name one: db\/c, test\/c/);
  assert.equal(await latest("--cluster", "db/c"), "a.db");

  const bytes = readFileSync(join(dir, "a.db"));
  bytes[9_000] = (bytes[9_000] ?? 0) ^ 1;
  writeFileSync(join(dir, "a.db"), bytes);
  assert.match(
    await latest("--cluster", "db/c"),
    /its SHA-256 is/,
    "damage is an error, not a reason to use an older snapshot",
  );
  assert.match((await run("list", dir)).stdout, /FAILED .* a\.db/);
  assert.equal(await latest("--cluster", "db/c"), "z.db");
});

test("--latest names the newer files that it skips, whichever part of them is lost", async (t) => {
  const { dir, store } = bucketOf(t);
  const names = ["old-gone", "chosen", "gone", "no-manifest", "empty-manifest", "cut"];
  for (const [i, name] of names.entries()) await store(name, i + 1, "db/c");
  await store("foreign-gone", 7, "test/c");
  for (const name of ["old-gone", "gone", "foreign-gone", "no-manifest.manifest.json"])
    rmSync(join(dir, name));
  for (const name of ["empty-manifest.manifest.json", "cut"]) writeFileSync(join(dir, name), "");
  const skipped = async (...argv: readonly string[]) => {
    const { stdout } = await run(...argv, dir, "--latest", "--cluster=db/c");
    const { artifact, damaged, unverified } = JSON.parse(stdout);
    return [artifact.name, damaged, unverified];
  };
  const member = ["--name=a", "--initial-advertise-peer-urls=http://localhost:2380"];
  for (const argv of [
    ["fetch", `--out=${join(scratchDir(t), "out")}`],
    ["verify", `--scratch-dir=${scratchDir(t)}`],
    ["bootstrap", `--data-dir=${scratchDir(t)}`, ...member],
  ])
    assert.deepEqual(await skipped(...argv), ["chosen", ["gone", "cut"], ["no-manifest", "empty-manifest"]]);
  // The restore has left the skipped files behind, as long as its record exists.
  assert.deepEqual((await skipped("verify", `--scratch-dir=${scratchDir(t)}`))[1], undefined);
  const listed = (await run("list", dir, "--wide")).stdout;
  const [, timeline] =
    /^\S+ +db\/c(?: +-){6} +(\w+) +\S+ \(the record of a restore\)$/m.exec(listed) ?? assert.fail(listed);
  const deleted = await run("delete", dir, `--timeline=${timeline}`);
  assert.deepEqual(JSON.parse(deleted.stdout), { timeline, deleted: 0, deletedRecord: true });
  const earlier = await skipped("verify", `--scratch-dir=${scratchDir(t)}`, "--before=2026-03-04T00:00:00Z");
  assert.deepEqual(earlier, ["chosen", ["gone"], undefined]);
  writeFileSync(join(dir, "gone.manifest.json"), "");
  assert.deepEqual((await skipped("verify", `--scratch-dir=${scratchDir(t)}`))[1], ["cut", "gone"]);
});

test("fetch fails if a named file differs from its manifest, and --latest then skips it", async (t) => {
  const { dir, store, latest } = bucketOf(t);
  await store("good.db", 1, "db/c");
  await store("bad.db", 2, "db/c");
  const bytes = readFileSync(join(dir, "bad.db"));
  bytes[9_000] = (bytes[9_000] ?? 0) ^ 1;
  writeFileSync(join(dir, "bad.db"), bytes);
  const out = join(scratchDir(t), "out");
  const { exitCode, stdout } = await run("fetch", join(dir, "bad.db"), "--out", out);
  assert.deepEqual([exitCode, JSON.parse(stdout).damaged], [1, ["bad.db"]]);
  assert.deepEqual(readFileSync(`${out}.damaged`), bytes);
  assert.equal(await latest(), "good.db");
});

test("a snapshot whose file is missing is listed only with --wide, and is deleted with its timeline", async (t) => {
  const { dir, store } = bucketOf(t);
  await store("gone.db", 1, "db/c");
  rmSync(join(dir, "gone.db"));
  assert.equal((await run("list", dir, "-w", "json")).stdout, "[]\n");
  assert.doesNotMatch((await run("list", dir)).stdout, /gone/);
  const [{ history, problem }] = JSON.parse((await run("list", dir, "--wide", "-w", "json")).stdout);
  assert.equal(problem, "the file is missing");
  await run("delete", dir, "--history", history);
  assert.deepEqual(readdirSync(dir), []);
});

test("a command warns if an intact snapshot has replaced the file of a manifest, and --latest skips it", async (t) => {
  const member = ["--name=a", "--initial-advertise-peer-urls=http://localhost:2380"];
  for (const [command = "", ...flags] of [
    ["fetch", `--out=${join(scratchDir(t), "out")}`],
    ["verify", `--scratch-dir=${scratchDir(t)}`, "--check"],
    ["bootstrap", `--data-dir=${scratchDir(t)}`, ...member],
  ]) {
    const { dir, store } = bucketOf(t);
    await store("a.db", 1, "db/c");
    const path = join(dir, "a.db.manifest.json");
    writeFileSync(
      path,
      JSON.stringify({ ...JSON.parse(readFileSync(path, "utf8")), sha256: "0".repeat(64) }),
    );
    const { exitCode, stdout } = await run(command, join(dir, "a.db"), ...flags);
    assert.equal(exitCode, 0, command);
    assert.match(JSON.parse(stdout).warning, /is not the snapshot from 2026-03-01/);
    assert.match((await run("list", dir)).stdout, /FAILED/);
  }
});

test("a manifest that was never verified does not stand in for a file's own checksum", async (t) => {
  const { dir, store } = bucketOf(t);
  await store("a.db", 1, "db/c");
  const path = join(dir, "a.db");
  const bytes = readFileSync(path).subarray(0, -32);
  const manifest = JSON.parse(readFileSync(`${path}.manifest.json`, "utf8"));
  const sha256 = createHash("sha256").update(bytes).digest("hex");
  writeFileSync(path, bytes);
  writeFileSync(
    `${path}.manifest.json`,
    JSON.stringify({ ...manifest, sha256, sizeBytes: bytes.length, verified: false }),
  );
  assert.match((await run("verify", path, `--scratch-dir=${scratchDir(t)}`)).stdout, /snapshot missing hash/);
});

test("verify --record with a wrong --sha256 leaves a snapshot verified", async (t) => {
  const { dir, store, latest } = bucketOf(t);
  await store("a.db", 1, "db/c");
  await run(
    "verify",
    join(dir, "a.db"),
    `--scratch-dir=${scratchDir(t)}`,
    "--record",
    `--sha256=${"0".repeat(64)}`,
  );
  assert.equal(await latest(), "a.db");
});

test("upload --reuse-before reuses only a snapshot of the same name taken before that time, and delete also removes the manifest", async (t) => {
  const { dir, store } = bucketOf(t);
  const named = (name: string, digit: string) =>
    `${name}-${"00000000-0000-0000-0000-000000000000".replaceAll("0", digit)}.db`;
  await store(named("monday", "1"), 1);
  await store(named("monday-2", "2"), 2, "db/c");
  await store(named("monday", "3"), 3, "test/c");
  await store(named("monday", "4"), 9, "db/c");
  const flags = ["--endpoints=http://127.0.0.1:1", "--cluster=db/c", "--reuse-before=2026-03-05T00:00:00Z"];
  const { reused } = JSON.parse((await run("upload", join(dir, named("monday", "5")), ...flags)).stdout);
  assert.deepEqual(reused, { name: named("monday", "1"), takenAt: "2026-03-01T00:00:00.000Z" });
  for (const name of readdirSync(dir).filter((one) => one.endsWith(".db")))
    await run("delete", join(dir, name));
  assert.deepEqual(readdirSync(dir), []);
});
