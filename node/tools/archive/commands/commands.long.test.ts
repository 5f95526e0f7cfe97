// Runs the commands on a checked-in archive of format 1, which every later release must read. It has the key "base" in
// its base snapshot at revision 2, then 4 puts of app/N and a deletion of all 4, each in a separate segment.

import assert from "node:assert/strict";
import { cpSync, readdirSync, readFileSync, renameSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { startRevisionAt } from "../../../common/start-revision.ts";
import { isFull } from "../../../lib/testing/mode.ts";
import { scratchDir } from "../../../lib/testing/scratch.ts";
import { FileStore } from "../../object-store/file-store.ts";
import { runInProcess } from "../../testing/run.ts";
import { decodeSegment, encodeSegment, names } from "../format/format.ts";
import type { SegmentHeader } from "../format/records.ts";

const stored = join(import.meta.dirname, "..", "testing", "format-1");
const baseFile = "bases/000001-0000000000000005.db.zst";

const archive = (...argv: readonly string[]) => runInProcess(["archive", ...argv]);

async function rehearsed(location: string, ...flags: readonly string[]) {
  return JSON.parse((await archive("rehearse", location, ...flags)).stdout).verification;
}

function copy(t: TestContext): { readonly dir: string; readonly location: string } {
  const dir = scratchDir(t);
  cpSync(stored, join(dir, "archive"), { recursive: true });
  return { dir, location: join(dir, "archive") };
}

test("the archive fixture restores to the original cluster's KV hash, and each --to-* flag restores the expected revision", async () => {
  const { revision, hash, position } = await rehearsed(stored);
  assert.deepEqual([revision, hash, position], [7, 1676296272, "1:10"]);
  for (const [flag, wanted, keyCount] of [
    ["--to-revision=2", 2, 1],
    ["--to-revision=6", 6, 5],
    ["--to-time=2026-12-28 09:08:24.119 +01:00", 6, 5],
    ["--to-time=2026-12-28T08:08:24.120Z", 7, 1],
    ["--to-position=1:7", 4, 3],
  ] as const) {
    const found = await rehearsed(stored, flag);
    assert.deepEqual([found.revision, found.totalKeys], [wanted, keyCount], flag);
  }
  for (const flag of [
    "--to-revision=1",
    "--to-revision=8",
    "--to-time=2026-12-28T09:00:00Z",
    "--timeline=2",
  ]) {
    assert.match((await rehearsed(stored, flag)).message, /does not hold .* revisions 2 to 7\)$/, flag);
  }
});

test("archive log filters changes by prefix and time", async () => {
  const { stdout } = await archive("log", stored, "--prefix=app/4", "--since=2026-12-28T08:08:21Z");
  assert.deepEqual(
    stdout
      .trim()
      .split("\n")
      .map((line) => line.split(/ +/).join(" ")),
    [
      "TIME REVISION USER TYPE KEY",
      "2026-12-28T08:08:23.024Z 6 - put app/4",
      "2026-12-28T08:08:24.120Z 7 - delete app/4",
    ],
  );
  const early = await archive("log", stored, "--until=2026-12-28T08:08:21Z", "-w", "json");
  assert.deepEqual(
    early.stdout
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line).revision),
    [3, 4],
  );
});

type Path = (sequence: number) => string;

function rewrite(path: string, change: Partial<SegmentHeader>): void {
  const { header, body } = decodeSegment(readFileSync(path), path);
  writeFileSync(path, encodeSegment({ ...header, ...change }, [body]).bytes);
}

const faults: readonly (readonly [string, (segment: Path, location: string) => void, RegExp])[] = [
  ["a missing segment", (segment) => rmSync(segment(3)), /0003\.seg is missing/],
  ["a missing last segment", (segment) => rmSync(segment(5)), /0005\.seg is missing/],
  [
    "a repeated segment",
    (segment) => cpSync(segment(2), segment(3)),
    /0003\.seg is repeated or swapped: it holds segment 2/,
  ],
  ["a truncated segment", (segment) => truncateSync(segment(3), 400), /0003\.seg is truncated or damaged/],
  ["an empty segment", (segment) => truncateSync(segment(3), 0), /0003\.seg is truncated or damaged/],
  [
    "a swapped segment",
    (segment) => {
      for (const [from, to] of [
        [3, 9],
        [4, 3],
        [9, 4],
      ] as const)
        renameSync(segment(from), segment(to));
    },
    /0003\.seg is repeated or swapped: it holds segment 4/,
  ],
  [
    "a foreign segment",
    (segment) => rewrite(segment(3), { rangeId: "abc" }),
    /0003\.seg belongs to another archive/,
  ],
  ["a rewritten segment", (segment) => rewrite(segment(3), { totalBytes: 1 }), /0004\.seg does not follow/],
  ["a missing base", (_, location) => rmSync(join(location, baseFile)), /0005\.db\.zst is missing/],
  [
    "a truncated base",
    (_, location) => truncateSync(join(location, baseFile), 300),
    /0005\.db\.zst (is truncated|cannot be read)/,
  ],
  [
    "a damaged head record",
    (_, location) => writeFileSync(join(location, names.head(1)), ""),
    /000001\.head\.json is damaged/,
  ],
  [
    "a later format",
    (_, location) => writeFileSync(join(location, names.range(1)), '{"format":2}'),
    /has format 2, expected 1/,
  ],
];

for (const [index, [name, damage, message]] of faults.entries()) {
  test(`status, verify and restore fail on ${name}, name the file and write nothing`, async (t) => {
    const { dir, location } = copy(t);
    damage((sequence) => join(location, names.segment(1, sequence)), location);
    const restores = [
      ["restore", "--data-dir", join(dir, "data")],
      ["restore", "--out", join(dir, "s.db")],
    ];
    for (const command of [["status"], ["verify"], ...restores.filter((_, i) => isFull || i === index % 2)]) {
      const { exitCode, stderr } = await archive(...command, location);
      assert.equal(exitCode, 1);
      assert.match(stderr, message);
    }
    assert.deepEqual(readdirSync(dir), ["archive"]);
  });
}

test("an archive from release 0.2.0 can be restored without its ranges/ file, and status and verify report that file as missing or damaged", async (t) => {
  for (const damage of [rmSync, (path: string) => writeFileSync(path, "{")]) {
    const { location } = copy(t);
    damage(join(location, names.range(1)));
    assert.equal((await rehearsed(location, "--timeline=1")).hash, 1676296272);
    for (const command of ["status", "verify"]) {
      const { exitCode, stderr } = await archive(command, location);
      assert.deepEqual([exitCode, /ranges\/000001\.json is (missing|damaged)/.test(stderr)], [1, true]);
    }
  }
});

test("a failed rehearsal exits with 1, and so does a stale archive with --check or --max-lag", async () => {
  const stale = ["--check", "--max-lag=1s"];
  const recent = ["--check", "--max-lag=36500d"];
  for (const [argv, exitCode] of [
    [["status"], 0],
    [["status", ...recent], 0],
    [["status", ...stale], 1],
    [["rehearse", ...recent], 0],
    [["rehearse", ...stale], 1],
    [["status", "--max-lag=1s"], 1],
    [["rehearse"], 0],
    [["rehearse", "--to-revision=8"], 1],
    [["rehearse", "--to-revision=8", "--report-only"], 0],
    [["rehearse", "--to-revision=8", ...recent], 1],
  ] as const)
    assert.equal((await archive(...argv, stored)).exitCode, exitCode, argv.join(" "));
});

test("rehearse --check reports a missing segment even if the trial restore does not need that segment", async (t) => {
  const { location } = copy(t);
  rmSync(join(location, names.segment(1, 5)));
  assert.equal((await rehearsed(location, "--to-revision=3")).isSound, true);
  const { exitCode, stdout } = await archive("rehearse", location, "--to-revision=3", "--check");
  assert.equal(exitCode, 1);
  assert.match(JSON.parse(stdout).verification.message, /0005\.seg is missing/);
});

test("each restore and bootstrap starts above the one before, and a single member's restore needs no record", async (t) => {
  const { dir, location } = copy(t);
  const revisionOf = async (path: string) =>
    JSON.parse((await runInProcess(["snapshot", "status", path, "-w", "json"])).stdout).revision;
  const restore = async (name: string, ...flags: readonly string[]) => {
    await archive("restore", location, "--to-revision=4", "--out", join(dir, name), ...flags);
    return revisionOf(join(dir, name));
  };
  assert.equal(await restore("kept", "--bump-revision=0"), 4);
  const first = await restore("first");
  const beforeBootstrap = startRevisionAt(Date.now());
  await archive("bootstrap", location, "--data-dir", join(dir, "new"), "--name=m");
  const second = await revisionOf(join(dir, "new", "member", "snap", "db"));
  const third = await restore("third");
  assert.ok(7 < first && first <= beforeBootstrap && beforeBootstrap <= second && second < third);
  const before = readdirSync(join(stored, "ranges"));
  const added = readdirSync(join(location, "ranges")).filter((name) => !before.includes(name));
  assert.deepEqual(added, ["000001.bootstrap-1.json"]);
});

test("without a record, several members get no output but the flags that give them one revision", async (t) => {
  const { dir, location } = copy(t);
  const restore = (name: "a" | "b", ...flags: readonly string[]) =>
    archive(
      ...["restore", location, "--data-dir", join(dir, name), "--name", name, ...flags],
      ...[
        "--initial-cluster=a=http://a:2380,b=http://b:2380",
        `--initial-advertise-peer-urls=http://${name}:2380`,
      ],
    );
  const write = t.mock.method(FileStore.prototype, "write", () => Promise.reject(new Error("read-only")));
  const { exitCode, stderr } = await restore("a");
  assert.deepEqual([exitCode, readdirSync(dir)], [1, ["archive"]]);
  const [, position = "", amount = ""] =
    /read-only.* --to-position (\S+) and --bump-revision (\d+)/.exec(stderr) ?? [];
  for (const name of ["a", "b"] as const) {
    const { stdout } = await restore(name, "--to-position", position, "--bump-revision", amount);
    assert.match(stdout, new RegExp(`starts at revision ${7 + Number(amount)},`));
    rmSync(join(dir, name), { recursive: true });
  }
  write.mock.restore();
  assert.match((await restore("a")).stdout, /begins a new restore/);
  assert.match((await restore("b")).stdout, /joins the restore/);
  assert.equal((await archive("verify", location)).exitCode, 0);
});

test("archive delete rejects deleting the only restorable timeline", async (t) => {
  const { location } = copy(t);
  const { exitCode, stderr } = await archive("delete", location, "--timeline=1", "--yes");
  assert.deepEqual([exitCode, /no other timeline can be restored/.test(stderr)], [1, true]);
  assert.equal((await archive("verify", location)).exitCode, 0);
});

test("points in time before a missing segment can still be restored", async (t) => {
  for (const sequence of [3, 5]) {
    const { location } = copy(t);
    rmSync(join(location, names.segment(1, sequence)));
    for (const flag of ["--to-revision=3", "--to-time=2026-12-28T08:08:20Z"]) {
      assert.equal((await rehearsed(location, flag)).revision, 3, flag);
    }
  }
});

test("when head.json is damaged, intact segments can still be restored and verify still reports missing segments", async (t) => {
  const { location } = copy(t);
  writeFileSync(join(location, names.head(1)), "");
  assert.equal((await rehearsed(location, "--to-revision=7")).hash, 1676296272);
  rmSync(join(location, names.segment(1, 3)));
  assert.match((await archive("verify", location)).stderr, /head\.json is damaged.*0003\.seg is missing/s);
});

test("wrong arguments are rejected before anything is read", async () => {
  for (const [argv, message] of [
    [["restore", "--to-time", ""], /--to-time is empty/],
    [["restore", "--to-revision=0"], /whole number from 1 to/],
    [["restore", "--to-revision=3", "--to-time=1m ago"], /exclude each other/],
    [["restore", "--out=a", "--data-dir=b"], /exclude each other/],
    [
      [
        "restore",
        "--to-time=1m ago",
        "--data-dir=nowhere",
        "--initial-cluster=default=http://localhost:2380,b=http://localhost:2",
      ],
      /is relative/,
    ],
    [["restore", "--mark-compacted=false"], /needs --bump-revision 0/],
    [["run"], /--endpoints is required/],
    [["run", "--endpoints=localhost:1", "--age-recipient="], /invalid age recipient: got ""/],
    [["run", "--endpoints=localhost:1", "--age-recipient=AGE-SECRET-KEY-1X"], /got a private key, expected/],
    [["run", "--endpoints=localhost:1", "--window=7"], /--window must be a duration/],
  ] as const) {
    const { exitCode, stderr } = await archive(...argv, "nowhere");
    assert.equal(exitCode, 2, stderr);
    assert.match(stderr, message);
  }
});
