import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import { SeededRandom } from "../../lib/random.ts";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { humanBytes } from "../../lib/text/human-bytes.ts";
import { nodeDisk } from "../../storage/disk.ts";
import { openLog } from "../../storage/wal/open-log.ts";
import type { CommandResult } from "../command.ts";
import { runInProcess } from "../testing/run.ts";
import { type Content, kv, small, snapshotFile } from "./testing/snapshots.ts";

function snapshot(...argv: readonly string[]): Promise<CommandResult> {
  return runInProcess(["snapshot", ...argv]);
}

test("sizes are formatted as etcd formats them", () => {
  const cases: [number, string][] = [
    [0, "0 B"],
    [9, "9 B"],
    [10, "10 B"],
    [999, "999 B"],
    [1000, "1.0 kB"],
    [20_480, "20 kB"],
    [21_500, "22 kB"],
    [1_392_640, "1.4 MB"],
    [9_950_000, "10 MB"],
    [2_147_483_648, "2.1 GB"],
  ];
  for (const [bytes, text] of cases) assert.equal(humanBytes(bytes), text);
});

test("snapshot status counts live keys, and reports no storage version for an etcd 3.5 file", async (t) => {
  const dir = scratchDir(t);
  const path = join(dir, "s.db");
  writeFileSync(path, snapshotFile({ ...small, meta: [] }));
  const { exitCode, stdout } = await snapshot("status", path, "-w", "json");
  assert.deepEqual(await snapshot("status", path, "-wjson"), { exitCode, stdout, stderr: "" });
  assert.equal(exitCode, 0);
  const { revision, totalKey, totalSize, version } = JSON.parse(stdout);
  assert.deepEqual(
    { revision, totalKey, totalSize, version },
    { revision: 4, totalKey: 1, totalSize: 20_480, version: "" },
  );
});

test("snapshot status escapes control characters and newlines from the snapshot file", async (t) => {
  const path = join(scratchDir(t), "s.db");
  const version = "3\x1b]0;title\x07\x1b[2J\x9b31m\n| 1 | 2 |";
  writeFileSync(path, snapshotFile({ ...small, meta: [[utf8("storageVersion"), utf8(version)]] }));
  for (const [format, lines] of Object.entries({ simple: 1, table: 5, fields: 5 })) {
    const { stdout } = await snapshot("status", path, "-w", format);
    assert.doesNotMatch(stdout, /(?!\n)\p{Cc}/u, format);
    assert.match(stdout, /3\\u001b\]0;title\\u0007/);
    assert.equal(stdout.trimEnd().split("\n").length, lines, format);
  }
});

test("invalid arguments fail with etcdutl's messages and exit codes", async (t) => {
  const dir = scratchDir(t);
  const file = join(dir, "s.db");
  writeFileSync(file, snapshotFile(small));
  const other = "--initial-cluster=other=http://localhost:2380";
  const cases: [readonly string[], number, RegExp][] = [
    [["status"], 128, /snapshot status requires exactly one argument/],
    [["restore", "a", "b"], 128, /snapshot restore requires exactly one argument/],
    [["restore", file, "--bump-revision", "1"], 128, /--mark-compacted required if --revision-bump > 0/],
    [["restore", file, "--mark-compacted"], 128, /--mark-compacted required if --revision-bump > 0/],
    [["restore", file, "--bump-revision", "x"], 1, /invalid argument "x" for "--bump-revision" flag/],
    [["restore", file, "--nothing"], 1, /unknown flag: --nothing/],
    [["restore", file, "--name"], 1, /flag needs an argument: --name/],
    [["restore", file, other], 1, /couldn't find local name "default" in the initial cluster/],
    [["status", file, "-w", "xml"], 1, /xml not supported as output format/],
    [["status", join(dir, "none")], 1, /stat .*none: no such file or directory/],
    [["status", dir], 1, /is a directory/],
    [["defrag"], 1, /unknown command "defrag"/],
  ];
  for (const [argv, code, text] of cases) {
    const { exitCode, stdout, stderr } = await snapshot(...argv);
    assert.equal(exitCode, code, argv.join(" "));
    assert.match(stderr, text);
    assert.equal(stdout, "");
  }
});

test("a usage error is printed after the usage line", async () => {
  const { stderr } = await snapshot("status", "f", "--nothing");
  assert.ok(stderr.startsWith("Usage:") && stderr.endsWith("\nError: unknown flag: --nothing\n"), stderr);
});

test("a restore writes the WAL of a new cluster, and rejects a directory that is not empty", async (t) => {
  const dir = scratchDir(t);
  const path = join(dir, "s.db");
  writeFileSync(path, snapshotFile(small));
  const dataDir = join(dir, "data");
  const walDir = join(dir, "wal");
  const cluster = "m1=http://a:2380,m2=http://b:2380,m3=http://c:2380";
  const options = ["--name", "m2", "--initial-cluster", cluster];
  const urls = ["--initial-advertise-peer-urls", "http://b:2380", "--wal-dir", walDir];
  const args = ["restore", path, "--data-dir", dataDir, ...options, ...urls];
  const done = await snapshot(...args);
  assert.equal(done.exitCode, 0, done.stderr);
  const { contents } = openLog({ disk: nodeDisk, memberDir: join(dataDir, "member"), walDir });
  assert.deepEqual(contents.hardState.commit, 3);
  assert.equal(contents.snapshot.index, 3);
  assert.equal(contents.snapshot.confState.voters.length, 3);
  assert.ok(contents.snapshot.confState.voters.includes(contents.nodeId));
  assert.ok(existsSync(join(dataDir, "member", "CURRENT")));
  assert.match((await snapshot(...args)).stderr, /data-dir ".*" not empty or could not be read/);
  mkdirSync(join(dataDir, "member.restoring"));
  assert.match(
    (await snapshot(...args)).stderr,
    /remove \S+member.restoring, which is from a restore that did not finish/,
  );
});

test("a failed restore leaves no files, so it can be retried", async (t) => {
  const dir = scratchDir(t);
  const path = join(dir, "s.db");
  const dataDir = join(dir, "data");
  mkdirSync(dataDir);
  const cases: [Content, RegExp][] = [
    [{ key: small["key"] ?? [] }, /not a snapshot of etcd: no bucket "meta"/],
    [
      { key: [], meta: [[utf8("storageVersion"), utf8("3.8.0")]] },
      /storage version 3\.8\.0, .* up to 3\.7\.0/,
    ],
    [{ ...small, key: [[utf8("no revision"), utf8("")]] }, /which is not a revision/],
  ];
  for (const [content, text] of cases) {
    const sorted = Object.fromEntries(Object.entries(content).sort(([a], [b]) => (a < b ? -1 : 1)));
    writeFileSync(path, snapshotFile(sorted));
    const { exitCode, stderr } = await snapshot("restore", path, "--data-dir", dataDir);
    assert.equal(exitCode, 1);
    assert.match(stderr, text);
  }
  writeFileSync(path, snapshotFile(small));
  assert.equal((await snapshot("restore", path, "--data-dir", dataDir)).exitCode, 0);
});

test("after a bit flip in a snapshot file, restore reports a checksum mismatch, and status either succeeds or prints a one-line error", async (t) => {
  const dir = scratchDir(t);
  const path = join(dir, "s.db");
  const many = Array.from({ length: 300 }, (_, i) => kv(`key${i}`, "v".repeat(50), i + 2));
  writeFileSync(path, snapshotFile({ key: many, meta: [] }));
  const sound = readFileSync(path);
  const random = new SeededRandom(5);
  let rejected = 0;
  for (let round = 0; round < 150; round++) {
    const bytes = Uint8Array.from(sound);
    const at = random.below(bytes.length);
    bytes[at] = (bytes[at] as number) ^ (1 << random.below(8));
    writeFileSync(path, bytes);
    const restored = await snapshot("restore", path, "--data-dir", join(dir, "data"));
    assert.equal(restored.exitCode, 1);
    assert.match(restored.stderr, /expected sha256/);
    const { exitCode, stderr } = await snapshot("status", path);
    if (exitCode === 1) rejected++;
    assert.match(stderr, exitCode === 1 ? /^Error: [^\n]+\n$/ : /^$/);
  }
  assert.ok(rejected > 0);
});
