// Archives and snapshots on a real S3 server: compressed and encrypted, through an outage, and with retention.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, globSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { debianTool } from "../../tools/debian.ts";
import { tool } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { startMinio } from "../../tools/minio.ts";
import { freePort } from "../../tools/ports.ts";
import { runCommand } from "../support/command.ts";
import {
  connect,
  mustRun,
  put,
  startArchiver,
  statusWhen,
  stopArchiver,
  untilArchived,
  valuesOf,
} from "./support.ts";

async function newKey(path: string): Promise<string> {
  const keygen = `${await debianTool("age")}-keygen`;
  execFileSync(keygen, ["-o", path], { stdio: "ignore" });
  return execFileSync(keygen, ["-y", path], { encoding: "utf8" }).trim();
}

/** Unpacks the snapshot with the age and zstd commands, and returns the revision that etcdutl reports. */
async function revisionByPublicTools(input: Uint8Array, identity: string): Promise<number> {
  const compressed = execFileSync(await debianTool("age"), ["--decrypt", "-i", identity], { input });
  const path = `${identity}.db`;
  writeFileSync(
    path,
    execFileSync(await debianTool("zstd"), ["--decompress"], { input: compressed, maxBuffer: 1 << 28 }),
  );
  return JSON.parse(await tool("etcdutl", "snapshot", "status", path, "-w", "json")).revision;
}

test("an encrypted archive in a bucket survives an outage, and can only be read with the right key", async (t) => {
  const dir = scratchDir(t);
  const minio = await startMinio();
  t.after(() => minio.stop());
  const env = { AWS_ACCESS_KEY_ID: minio.accessKey, AWS_SECRET_ACCESS_KEY: minio.secretKey };
  const s3 = ["--s3-endpoint", minio.endpoint, "--s3-path-style"];
  const locationArgs = [`s3://${minio.bucket}/archive`, ...s3];
  const [right, second, wrong] = ["right", "second", "wrong"].map((name) => join(dir, name)) as [
    string,
    string,
    string,
  ];
  const packing = [
    "--compression=zstd",
    "--age-recipient",
    await newKey(right),
    "--age-recipient",
    await newKey(second),
  ];
  await newKey(wrong);
  const member = await startMember(t, { kind: "etcdlike" });
  const client = connect(t, member.clientUrl);
  const endpoints = ["--endpoints", member.clientUrl];
  const baseRevision = await put(client, "a", "in the base");
  const port = await freePort();
  const archiver = startArchiver(
    t,
    [...locationArgs, ...endpoints, ...packing, `--listen=127.0.0.1:${port}`],
    env,
  );
  await untilArchived(locationArgs, baseRevision, env);

  minio.pause();
  let revision = 0;
  const lagSeconds = async () => {
    const page = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
    return Number(/^etcdlike_archive_lag_seconds (.+)$/m.exec(page)?.[1]);
  };
  try {
    for (let i = 0; i < 300 && (await lagSeconds()) < 3; i++, await sleep(50))
      revision = await put(client, "b", "a secret value");
    assert.ok((await lagSeconds()) >= 3, "the lag shows the outage");
  } finally {
    minio.resume();
  }
  assert.equal((await untilArchived(locationArgs, revision, env)).ranges.length, 1);
  await stopArchiver(archiver);

  assert.ok(
    !Buffer.from(await minio.get("archive/segments/000001/0000000/0000000001.seg")).includes("secret"),
  );
  assert.match(await mustRun(["archive", "verify", ...locationArgs], env), /intact/);
  await mustRun(["archive", "status", ...locationArgs, "--age-identity", second], env);
  const wrongKey = await runCommand(["archive", "status", ...locationArgs, "--age-identity", wrong], { env });
  assert.deepEqual([wrongKey.code, /cannot be read: wrong key/.test(wrongKey.stderr)], [1, true]);
  const dataDir = join(dir, "data");
  const restore = (...more: string[]) =>
    runCommand(["archive", "restore", ...locationArgs, "--data-dir", dataDir, ...more], { env });
  assert.match((await restore()).stderr, /bases\/000001-\d+\.db\.zst\.age cannot be read: it is encrypted/);
  const wrongKeyError = (await restore("--age-identity", wrong)).stderr;
  assert.match(wrongKeyError, /bases\/000001-\d+\.db\.zst\.age cannot be read: wrong key/);
  assert.ok(!existsSync(dataDir) && globSync(`${dir}/etcdlike-*`).length === 0, "nothing is written");
  assert.match(
    (await restore("--age-identity", second)).stdout,
    new RegExp(`^Restored revision ${revision} of timeline 1`),
  );
  const restored = await startMember(t, { kind: "etcdlike", dataDir });
  assert.deepEqual(await valuesOf(connect(t, restored.clientUrl)), { a: "in the base", b: "a secret value" });
  const base = await minio.get(`archive/${/bases\/\S+/.exec(wrongKeyError)?.[0]}`);
  assert.equal(await revisionByPublicTools(base, right), baseRevision);

  const snapshot = [`s3://${minio.bucket}/one.db.zst.age`, ...s3, "--scratch-dir", join(dir, "scratch")];
  const uploaded = JSON.parse(
    await mustRun(["snapshot", "upload", ...snapshot, ...endpoints, ...packing], env),
  );
  assert.equal(uploaded.verification.isSound, true, "the upload is verified without the private key");
  const bytes = await minio.get("one.db.zst.age");
  assert.equal(await revisionByPublicTools(bytes, right), revision);
  const unverified = await runCommand(
    ["snapshot", "verify", ...snapshot, "--record", "--age-identity", wrong],
    { env },
  );
  assert.match(JSON.parse(unverified.stdout).error, /wrong key/);
  assert.match(Buffer.from(await minio.get("one.db.zst.age.manifest.json")).toString(), /"verified": true/);
  writeFileSync(join(dir, "one"), bytes);
  await mustRun([
    "snapshot",
    "restore",
    join(dir, "one"),
    "--age-identity",
    right,
    "--data-dir",
    join(dir, "d2"),
  ]);
});

test("the archiver deletes old base snapshots and segments, and the start of the recovery window can still be restored", async (t) => {
  const location = join(scratchDir(t), "archive");
  const member = await startMember(t, { kind: "etcdlike" });
  const client = connect(t, member.clientUrl);
  const archiver = startArchiver(t, [
    location,
    "--endpoints",
    member.clientUrl,
    "--window=3s",
    "--base-interval=1s",
  ]);
  await untilArchived([location], 1);
  const firstSegment = `${location}/segments/000001/0000000/0000000001.seg`;
  for (let i = 0; i < 20 || existsSync(firstSegment); i++, await sleep(50)) {
    assert.ok(i < 2_000, "the first segment is never deleted");
    await put(client, "n", String(i));
  }
  await stopArchiver(archiver);
  const [range] = (await statusWhen([location], () => true)).ranges;
  assert.ok(range !== undefined && range.first.revision > 1);
  assert.match(await mustRun(["archive", "verify", location]), /intact/);
  const start = new Date(Date.parse(range.last.time) - 3_000).toISOString();
  assert.match(await mustRun(["archive", "rehearse", location, "--to-time", start]), /"isSound":true/);
});
