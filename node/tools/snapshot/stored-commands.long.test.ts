// Tests uploading, verifying and restoring snapshots in local files. test/e2e/artifact does the same with a real S3
// server and real members.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { MemberStatus } from "../../common/etcd-client/member-client.ts";
import { recordKey } from "../../core/mvcc/revision.ts";
import { newIdentity } from "../../lib/age.ts";
import { concatBytes, utf8 } from "../../lib/bytes.ts";
import { silentLogger } from "../../lib/log.ts";
import { freePort, scratchDir } from "../../lib/testing/scratch.ts";
import { BoltWriter } from "../../storage/bbolt/writer.ts";
import { codecs } from "../../wire/codecs.ts";
import { FileStore } from "../object-store/file-store.ts";
import { startMock } from "../object-store/testing/mock-server.ts";
import { runInProcess } from "../testing/run.ts";
import { chooseMember } from "./choose-member.ts";

/** Revisions 2 to 4: put a, put b, delete a. */
function snapshotFile(): Uint8Array {
  const pages: Uint8Array[] = [];
  const writer = new BoltWriter((page) => pages.push(page.slice()));
  writer.beginBucket("key");
  for (const [key, revision] of [
    ["a", 2],
    ["b", 3],
  ] as const) {
    const message = codecs.KeyValue.create({
      ...{ key: utf8(key), value: utf8("a value"), createRevision: revision },
      ...{ modRevision: revision, version: 1 },
    });
    writer.add(recordKey(revision, 0, false), codecs.KeyValue.encode(message));
  }
  const gone = codecs.KeyValue.encode(codecs.KeyValue.create({ key: utf8("a") }));
  writer.add(recordKey(4, 0, true), gone);
  writer.beginBucket("meta");
  writer.add(utf8("storageVersion"), utf8("3.6.0"));
  const file = concatBytes([writer.finish(), ...pages]);
  return concatBytes([file, createHash("sha256").update(file).digest()]);
}

function sha256(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("hex");
}

interface Outcome {
  readonly exitCode: number;
  readonly stderr: string;
  readonly result: { readonly error?: string; readonly verification?: Record<string, unknown> } & Record<
    string,
    unknown
  >;
}

async function run(...argv: readonly string[]): Promise<Outcome> {
  const { exitCode, stdout, stderr } = await runInProcess(["snapshot", ...argv]);
  return { exitCode, stderr, result: JSON.parse(stdout || "{}") };
}

test("a snapshot is taken from an up-to-date follower, or from the leader if no follower is up to date", () => {
  const member = (endpoint: string, given: Partial<MemberStatus> = {}): MemberStatus => ({
    ...{ endpoint, memberId: "1", clusterId: "c", isLeader: false, hasLeader: true, isLearner: false },
    ...{ raftIndex: 50_000, revision: 1, ...given },
  });
  const leader = member("a", { isLeader: true });
  assert.equal(chooseMember([leader, member("b", { raftIndex: 49_990 }), member("c")])?.endpoint, "c");
  assert.equal(chooseMember([leader, member("b", { raftIndex: 30_000 })])?.endpoint, "a");
  assert.equal(chooseMember([leader, member("b", { isLearner: true })])?.endpoint, "a");
  assert.equal(chooseMember([member("b", { hasLeader: false })]), undefined);
});

test("a file is written atomically and never overwritten, and partial files of interrupted writes are removed", async (t) => {
  const path = join(scratchDir(t), "below", "a.db");
  const store = new FileStore(path);
  const chunks = async function* (...texts: readonly string[]) {
    for (const one of texts) {
      yield utf8(one);
      if (one === "cut") throw new Error("the stream broke off");
    }
  };
  assert.equal(await store.exists(), false);
  await assert.rejects(store.write(chunks("one", "cut")), /broke off/);
  assert.deepEqual(readdirSync(join(path, "..")), []);
  writeFileSync(`${path}.0123456789abcdef.part`, "left");
  assert.equal(await store.write(chunks("one", "two")), true);
  assert.equal(await store.write(chunks("three")), false);
  assert.equal(readFileSync(path, "utf8"), "onetwo");
  assert.deepEqual(readdirSync(join(path, "..")), ["a.db"]);
  await store.remove();
  await store.remove();
  assert.deepEqual(readdirSync(join(path, "..")), []);
});

test("verify reports the revision, key count and checksum of an intact snapshot", async (t) => {
  const dir = scratchDir(t);
  const path = join(dir, "a.db");
  const bytes = snapshotFile();
  writeFileSync(path, bytes);
  const result = join(dir, "result");
  const options = ["--scratch-dir", join(dir, "scratch"), "--result-file", result];
  // A directory of the user, which must survive.
  mkdirSync(join(dir, "scratch", "verify"), { recursive: true });
  const first = await run("verify", path, ...options, "--sha256", sha256(bytes));
  assert.equal(first.exitCode, 0, first.stderr);
  const environment = { ETCDCTL_ENDPOINTS: "invalid://" };
  const uncompared = await runInProcess(["snapshot", "verify", path, ...options], { environment });
  assert.match(uncompared.stderr, /^Warning: the snapshot is compared with a cluster only if --endpoints/);
  const { hash, ...rest } = first.result.verification ?? {};
  assert.deepEqual(rest, {
    isSound: true,
    sizeBytes: bytes.length,
    sha256: sha256(bytes),
    revision: 4,
    compactRevision: -1,
    totalKeys: 1,
    storageVersion: "3.6.0",
  });
  assert.deepEqual(JSON.parse(readFileSync(result, "utf8")), first.result);
  const known = ["--revision", "4", "--hash", String(hash)];
  assert.equal((await run("verify", path, ...options, ...known)).result.verification?.["isSound"], true);
  assert.deepEqual(readdirSync(join(dir, "scratch")), ["verify"]);
});

test("verify distinguishes a wrong checksum, unexpected content and an unrestorable file", async (t) => {
  const dir = scratchDir(t);
  const path = join(dir, "a.db");
  const bytes = snapshotFile();
  const changed = Uint8Array.from(bytes);
  const at = Buffer.from(bytes).indexOf("a value");
  changed[at] = "b".charCodeAt(0);
  const cases: [Uint8Array, readonly string[], string][] = [
    [changed, ["--sha256", sha256(bytes)], "DigestDiffers"],
    [changed, [], "NotRestorable"],
    [utf8("no snapshot at all"), [], "NotRestorable"],
    [bytes, ["--revision", "5"], "ContentDiffers"],
    [bytes, ["--hash", "5"], "ContentDiffers"],
    // Without etcd's trailing checksum, nothing shows that the file is complete.
    [bytes.subarray(0, bytes.length - 32), [], "NotRestorable"],
  ];
  for (const [content, known, reason] of cases) {
    writeFileSync(path, content);
    const { result, exitCode } = await run("verify", path, "--scratch-dir", dir, ...known);
    assert.equal(result.verification?.["reason"], reason, JSON.stringify([known, result]));
    assert.equal(exitCode, 1);
    const reported = await run("verify", path, "--scratch-dir", dir, ...known, "--report-only");
    assert.deepEqual([reported.exitCode, reported.result], [0, result]);
  }
  const bare = bytes.subarray(0, bytes.length - 32);
  writeFileSync(path, bare);
  const { result } = await run("verify", path, "--scratch-dir", dir, "--sha256", sha256(bare));
  assert.equal(result.verification?.["isSound"], true);
  assert.equal(
    (await run("verify", path, "--scratch-dir", dir, "--sha256", sha256(bare), "--check")).exitCode,
    0,
  );
  const missing = await run("verify", join(dir, "none"), "--scratch-dir", dir);
  assert.equal(missing.exitCode, 1);
  assert.match(missing.result.error ?? "", /there is no artifact at/);
});

test("bootstrap restores a snapshot only if the data directory has no data and the cluster is new", async (t) => {
  const dir = scratchDir(t);
  const path = join(dir, "a.db");
  const bytes = snapshotFile();
  writeFileSync(path, bytes);
  const dataDir = join(dir, "volume", "data");
  const url = ["--initial-advertise-peer-urls", "http://m:2380"];
  const options = [path, "--data-dir", dataDir, "--name", "m", ...url];
  const formed = await run("bootstrap", ...options, "--initial-cluster-state", "existing");
  assert.deepEqual(formed.result, { restored: false, reason: "ClusterExists" });
  assert.equal(existsSync(dataDir), false);

  const rejected = await run("bootstrap", ...options, "--sha256", "0".repeat(64));
  assert.equal(rejected.exitCode, 1);
  assert.match(rejected.result.error ?? "", /the artifact is rejected: its SHA-256 is/);
  assert.deepEqual(readdirSync(dataDir), []);

  // The leftovers of an attempt that was killed halfway.
  mkdirSync(join(dataDir, "member.restoring"));
  mkdirSync(join(dataDir, "member.fetching"));
  writeFileSync(join(dataDir, "member.fetching", "artifact.db"), "half");
  mkdirSync(join(dataDir, "..", "first-member"));
  const done = await run("bootstrap", ...options, "--sha256", sha256(bytes));
  const { backup, ...restored } = done.result;
  assert.deepEqual(restored, { restored: true, sizeBytes: bytes.length, sha256: sha256(bytes) });
  assert.deepEqual({ ...Object(backup), takenAt: "" }, { takenAt: "", revision: 4, totalKeys: 1 });
  assert.deepEqual(readdirSync(dataDir), ["member"]);
  assert.deepEqual(readdirSync(join(dir, "volume")), ["data", "first-member"]);

  const again = await run("bootstrap", ...options);
  assert.deepEqual(again.result, { restored: false, reason: "DataExists" });
});

test("control characters in file names are escaped in the JSON result and in the result file", async (t) => {
  const resultFile = join(scratchDir(t), "result");
  const { stdout } = await runInProcess([
    "snapshot",
    "verify",
    "/nowhere/\x9b2J\u202e.db",
    "--scratch-dir",
    scratchDir(t),
    "--result-file",
    resultFile,
  ]);
  assert.match(stdout, /\\u009b2J\\u202e\.db/);
  assert.equal(readFileSync(resultFile, "utf8"), stdout);
});

test("invalid arguments are rejected with a specific error", async () => {
  for (const [argv, message] of [
    [["verify"], /snapshot verify requires exactly one argument, got none/],
    [
      ["verify", "/a", "--revision", "x", "--scratch-dir", "/s"],
      /--revision must be a whole number from 0 to 9{15}, not "x"/,
    ],
    [["upload", "/nowhere/a.db"], /--endpoints is required/],
    [
      ["upload", "/nowhere/a.db", "--endpoints", "http://m:2379", "--user", "root"],
      /--user needs a password/,
    ],
    [["fetch", "/a", "--check"], /unknown flag: --check/],
    [["delete", "/a", "--latest"], /unknown flag: --latest/],
    [["fetch", "/a", "--before", "1h ago"], /--before needs --latest/],
    [["fetch", "/a", "--s3-sse", "aes"], /--s3-sse must be AES256 or aws:kms, not "aes"/],
    [["fetch", "/a", "--s3-sse-kms-key-id", "k"], /--s3-sse-kms-key-id needs --s3-sse aws:kms/],
    [["fetch", "/a", "--nothing"], /unknown flag: --nothing/],
  ] as const) {
    const { exitCode, stderr } = await run(...argv);
    assert.equal(exitCode, 2);
    assert.match(stderr, message);
  }
});

test("each command reads the environment variables that its help lists", async (t) => {
  const dir = scratchDir(t);
  const path = join(dir, "a.db");
  writeFileSync(path, snapshotFile());
  const closed = `http://127.0.0.1:${await freePort()}`;
  const member = ["--data-dir", join(dir, "data"), "--name", "m", "--initial-advertise-peer-urls", closed];
  const commands: Readonly<Record<string, readonly string[]>> = {
    upload: [path, "--scratch-dir", dir],
    verify: [path, "--scratch-dir", dir, "--endpoints", closed],
    fetch: [dir, "--latest", "--out", join(dir, "out")],
    bootstrap: [dir, "--latest", ...member],
    salvage: [join(dir, "none"), ...member],
  };
  const named: string[] = [];
  for (const word of Object.keys(commands)) {
    const { stdout } = await runInProcess(["snapshot", word, "--help"]);
    named.push(...(stdout.match(/(?<=env: )\w+/g) ?? []).map((variable) => `${word} ${variable}`));
  }
  assert.ok(named.includes("salvage ETCDLIKE_ROOT_PASSWORD"), named.join());
  const read = new Set<string>();
  for (const [word, argv] of Object.entries(commands)) {
    const values: Record<string, string> = {
      ETCDCTL_USER: "root:password",
      ETCDCTL_ENDPOINTS: closed,
      ETCDLIKE_RECORD: "true",
      ETCDLIKE_REUSE_EXISTING: "true",
    };
    const environment = new Proxy(values, {
      get(_values, name: string) {
        read.add(`${word} ${name}`);
        return values[name];
      },
    });
    await runInProcess(["snapshot", word, ...argv], { environment });
  }
  assert.deepEqual(
    // --endpoints overrides this variable, and only upload reads the variable without the flag.
    named.filter((one) => !read.has(one) && one !== "verify ETCDCTL_ENDPOINTS"),
    [],
  );
});

test("upload logs a warning for a mix of classic and post-quantum recipients, and continues", async (t) => {
  const path = join(scratchDir(t), "a.db");
  writeFileSync(path, snapshotFile());
  const keys = [await newIdentity(), await newIdentity(["age1pq1"])];
  const argv = ["upload", path, "--reuse-existing", "--endpoints", `http://127.0.0.1:${await freePort()}`];
  const warnings: string[] = [];
  const log = { ...silentLogger, warn: (message: string) => void warnings.push(message) };
  const recipients = keys.flatMap(({ recipient }) => ["--age-recipient", recipient]);
  assert.equal((await runInProcess(["snapshot", ...argv, ...recipients], { log })).exitCode, 0);
  assert.match(warnings.join(), /not post-quantum secure/);
});

test("a download that breaks off leaves no file, and an existing --out is kept", async (t) => {
  const headers = { "x-goog-generation": "1", "content-length": "10" };
  const { url } = await startMock(t, (request) =>
    request.url.searchParams.has("alt")
      ? { status: 200, headers, body: "half", isCutOff: true }
      : { status: 404, body: { error: { message: "No such object" } } },
  );
  const dir = scratchDir(t);
  const fetchTo = (name: string) =>
    run("fetch", "gs://backups/a.db", `--gcs-endpoint=${url}`, `--out=${join(dir, name)}`);
  writeFileSync(join(dir, "kept"), "");
  assert.match((await fetchTo("kept")).result.error ?? "", /--out \S+ exists/);
  assert.match((await fetchTo("new")).result.error ?? "", /reading gs:\/\/backups\/a.db failed/);
  assert.deepEqual(readdirSync(dir), ["kept"]);
});
