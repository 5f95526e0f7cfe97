// Snapshots of real members on a real S3 server. They are taken from a follower, verified, rejected if one byte
// changed, and used to bootstrap a new cluster. etcdutl reads the stored files.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { promisify } from "node:util";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { Cluster } from "../../tools/cluster.ts";
import { etcdctl, etcdctlLines, tool } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { type Minio, startMinio } from "../../tools/minio.ts";
import { allKeys, hashKv, writeHistory } from "../snapshot/support.ts";
import { binPath } from "../support/command.ts";

interface Result {
  readonly error?: string;
  readonly artifact?: { readonly uri: string; readonly sizeBytes: number; readonly sha256: string };
  readonly endpoint?: string;
  readonly verification?: Readonly<Record<string, unknown>>;
  readonly restored?: boolean;
}

let minio: Minio;

before(async () => {
  minio = await startMinio();
});
after(() => minio.stop());

const uri = (key: string) => `s3://${minio.bucket}/${key}`;

/** Runs `etcdlike snapshot` against MinIO. A non-zero exit code is returned, not thrown. */
async function agent(...args: readonly string[]): Promise<Result & { readonly code: number }> {
  const s3 = args[0] === "salvage" ? [] : ["--s3-endpoint", minio.endpoint, "--s3-path-style"];
  const env = { ...process.env, AWS_ACCESS_KEY_ID: minio.accessKey, AWS_SECRET_ACCESS_KEY: minio.secretKey };
  return new Promise((resolve, reject) => {
    execFile(
      process.execPath,
      [binPath, "snapshot", ...args, ...s3],
      { env, timeout: 120_000 },
      (error, stdout, stderr) => {
        const line = stdout.trim().split("\n").at(-1) ?? "";
        if (!line.startsWith("{")) reject(new Error(`no result: ${stderr}`, { cause: error }));
        else resolve({ ...(JSON.parse(line) as Result), code: error === null ? 0 : Number(error.code) });
      },
    );
  });
}

test("a follower's snapshot is uploaded, verified, and read by etcdutl", async (t) => {
  const dir = scratchDir(t);
  const cluster = await Cluster.start({ kinds: ["etcdlike", "etcdlike", "etcdlike"] });
  t.after(() => cluster.stop());
  const members = cluster.members.flatMap(({ process }) => (process === undefined ? [] : [process]));
  const [first] = members;
  assert.ok(first);
  await writeHistory(first);
  const endpoints = ["--endpoints", members.map(({ clientUrl }) => clientUrl).join(",")];
  const scratchFlags = ["--scratch-dir", join(dir, "scratch")];
  const uploaded = await agent("upload", uri("first.db"), ...endpoints, ...scratchFlags);
  assert.equal(uploaded.code, 0, uploaded.error);
  const statuses = JSON.parse(
    await etcdctl(
      first,
      "endpoint",
      "status",
      "--endpoints",
      members.map(({ endpoint }) => endpoint).join(),
      "-w",
      "json",
    ),
  ) as { Endpoint: string; Status: { header: { member_id: number }; leader: number } }[];
  const source = statuses.find(({ Endpoint }) => uploaded.endpoint?.endsWith(Endpoint));
  assert.ok(source && source.Status.leader !== source.Status.header.member_id, "the leader is left alone");

  const file = join(dir, "first.db");
  const fetched = await agent(
    "fetch",
    uri("first.db"),
    "--out",
    file,
    "--sha256",
    uploaded.artifact?.sha256 ?? "",
  );
  assert.equal(fetched.code, 0, fetched.error);
  const status = JSON.parse(await tool("etcdutl", "snapshot", "status", file, "-w", "json"));
  const { revision, hash, totalKeys, isSound } = uploaded.verification ?? {};
  assert.deepEqual([isSound, revision, totalKeys], [true, status.revision, status.totalKey]);
  assert.equal((await hashKv(first, Number(revision))).split(",")[0], String(hash));

  // A repeated upload replaces nothing. It fails, unless it is declared as a retry.
  await etcdctl(first, "put", "later", "x");
  const upload = ["upload", uri("first.db"), ...endpoints, ...scratchFlags];
  assert.match((await agent(...upload)).error ?? "", /the file exists/);
  const again = await agent(...upload, "--reuse-existing");
  assert.deepEqual(again.artifact, uploaded.artifact);
  assert.equal(again.endpoint, undefined);
});

test("verify detects one changed byte in object storage, and bootstrap rejects the snapshot", async (t) => {
  const dir = scratchDir(t);
  const member = await startMember(t, { kind: "etcdlike" });
  await writeHistory(member);
  const scratchFlags = ["--scratch-dir", join(dir, "scratch")];
  const uploaded = await agent("upload", uri("changed.db"), "--endpoints", member.clientUrl, ...scratchFlags);
  const sha256 = ["--sha256", uploaded.artifact?.sha256 ?? ""];
  assert.equal(
    (await agent("verify", uri("changed.db"), ...scratchFlags, ...sha256)).verification?.["isSound"],
    true,
  );
  const bytes = await minio.get("changed.db");
  const at = bytes.indexOf("value".charCodeAt(0), bytes.length >> 1);
  bytes[at] = (bytes[at] as number) ^ 1;
  await minio.put("changed.db", bytes);
  const found = await agent("verify", uri("changed.db"), ...scratchFlags, ...sha256);
  assert.equal(found.verification?.["reason"], "DigestDiffers");
  const url = ["--initial-advertise-peer-urls", "http://m:2380"];
  const bootstrap = ["bootstrap", uri("changed.db"), "--data-dir", join(dir, "data"), "--name", "m", ...url];
  for (const known of [sha256, []]) {
    const rejected = await agent(...bootstrap, ...known);
    assert.equal(rejected.code, 1);
    assert.match(rejected.error ?? "", /SHA-256|sha256/);
  }
});

test("a snapshot in a multipart upload arrives intact", async (t) => {
  const dir = scratchDir(t);
  const member = await startMember(t, { kind: "etcdlike" });
  await tool(
    "benchmark",
    ...["--endpoints", member.endpoint, "--conns", "2", "--clients", "8"],
    ...["put", "--total", "400", "--key-space-size", "400", "--sequential-keys", "--val-size", "100000"],
  );
  const scratchFlags = ["--scratch-dir", join(dir, "scratch")];
  const uploaded = await agent("upload", uri("parts.db"), "--endpoints", member.clientUrl, ...scratchFlags);
  assert.equal(uploaded.verification?.["isSound"], true, JSON.stringify(uploaded));
  assert.ok((uploaded.artifact?.sizeBytes ?? 0) > 33_000_000, "three parts");
});

test("a new member bootstraps from the snapshot of a real etcd", async (t) => {
  const dir = scratchDir(t);
  const etcd = await startMember(t, { kind: "etcd" });
  await writeHistory(etcd);
  const expected = [await hashKv(etcd), await allKeys(etcd)];
  const uploaded = await agent("upload", uri("of-etcd.db"), "--endpoints", etcd.clientUrl);
  assert.equal(uploaded.code, 0, uploaded.error);
  const dataDir = join(dir, "data");
  const args = [
    "--data-dir",
    dataDir,
    "--name",
    "default",
    "--initial-advertise-peer-urls",
    "http://127.0.0.1:2380",
  ];
  const bootstrapped = await agent("bootstrap", uri("of-etcd.db"), ...args, "--bump-revision=0");
  assert.equal(bootstrapped.restored, true, bootstrapped.error);
  const ours = await startMember(t, { kind: "etcdlike", dataDir });
  assert.deepEqual([await hashKv(ours), await allKeys(ours)], expected);
  assert.equal((await agent("delete", uri("of-etcd.db"))).code, 0);
  assert.match(
    (await agent("fetch", uri("of-etcd.db"), "--out", join(dir, "none"))).error ?? "",
    /no artifact/,
  );
});

test("the latest snapshot in a bucket is restored offline with a new root password, and other users keep their passwords", async (t) => {
  const dir = scratchDir(t);
  const etcd = await startMember(t, { kind: "etcd" });
  await etcdctlLines(etcd, [
    "user add root:lost",
    "user grant-role root root",
    "user add shop:kept",
    "auth enable",
  ]);
  const from = ["--endpoints", etcd.clientUrl, "--user", "root:lost", "--scratch-dir", join(dir, "scratch")];
  for (const name of ["z", "a"]) {
    await etcdctl(etcd, "--user=root:lost", "put", "last", name);
    assert.equal((await agent("upload", uri(`latest/${name}.db`), ...from)).code, 0);
  }
  const [file, passwordFile, dataDir] = [join(dir, "s.db"), join(dir, "password"), join(dir, "data")];
  assert.equal(
    (await agent("fetch", uri("latest"), "--latest", "--out", file)).artifact?.uri,
    uri("latest/a.db"),
  );
  await writeFile(passwordFile, "new one\r\n");
  const restore = ["snapshot", "restore", file, "--data-dir", dataDir, "--root-password-file", passwordFile];
  await promisify(execFile)(process.execPath, [binPath, ...restore]);
  const ours = await startMember(t, { kind: "etcdlike", dataDir });
  assert.equal((await etcdctl(ours, "--user=root:new one", "get", "last", "--print-value-only")).trim(), "a");
  await assert.rejects(etcdctl(ours, "--user=root:lost", "get", "last"), /authentication failed/);
  assert.match(await etcdctl(ours, "--user=shop:kept", "user", "get", "shop"), /User: shop/);
});

test("salvage recovers the acknowledged writes from one member's data directory without modifying it", async (t) => {
  const dir = scratchDir(t);
  const cluster = await Cluster.start({ kinds: ["etcdlike", "etcdlike", "etcdlike"] });
  t.after(() => cluster.stop());
  const [first, second, third] = cluster.members;
  assert.ok(first?.process && second?.process && third?.process);
  await writeHistory(first.process);
  // Every member must have committed these writes before it is killed.
  const expected = [await hashKv(first.process), await allKeys(first.process)];
  for (const member of [second, third]) {
    assert.ok(member.process);
    assert.equal(await hashKv(member.process), expected[0]);
  }
  await Promise.all([first, second, third].map((member) => member.process?.kill()));
  const before = await filesOf(second.dataDir);
  const dataDir = join(dir, "data");
  const url = [
    "--initial-advertise-peer-urls",
    "http://127.0.0.1:2380",
    "--initial-cluster-token",
    "another",
  ];
  const args = [second.dataDir, "--data-dir", dataDir, "--name", "default", ...url];
  // A bump would compact the history that the hash covers.
  args.push("--bump-revision=0");
  const salvaged = await agent("salvage", ...args);
  assert.equal(salvaged.restored, true, salvaged.error);
  assert.deepEqual(await filesOf(second.dataDir), before);
  const ours = await startMember(t, { kind: "etcdlike", dataDir });
  assert.deepEqual([await hashKv(ours), await allKeys(ours)], expected);
  const members = (await etcdctl(ours, "member", "list")).trim().split("\n");
  assert.equal(members.length, 1);
  const none = await agent("salvage", join(dir, "none"), ...args.slice(1).with(1, join(dir, "other")));
  assert.equal(none.code, 1);
});

/** Returns the path and SHA-256 of every file. */
async function filesOf(directory: string): Promise<readonly string[]> {
  const entries = await readdir(directory, { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile()).map((entry) => join(entry.parentPath, entry.name));
  return Promise.all(
    files.sort().map(
      async (file) =>
        `${file} ${createHash("sha256")
          .update(await readFile(file))
          .digest("hex")}`,
    ),
  );
}
