// A restore from an archive matches the cluster exactly, despite leader changes, killed archivers and two concurrent
// archivers.

import assert from "node:assert/strict";
import { createWriteStream, globSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isFull } from "../../../node/lib/testing/mode.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { Archive } from "../../../node/tools/archive/format/archive.ts";
import { findPoint } from "../../../node/tools/archive/read/points.ts";
import { restoreToSnapshot } from "../../../node/tools/archive/restore/restore.ts";
import { hashOfFile } from "../../../node/tools/datadir/file-hash.ts";
import { withSnapshot } from "../../../node/tools/datadir/open-snapshot.ts";
import { FileStore } from "../../../node/tools/object-store/file-store.ts";
import { services } from "../../../node/wire/services.ts";
import { etcdctlLines } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { TestCluster } from "../support/clusters.ts";
import { runCommand } from "../support/command.ts";
import {
  bucketsOf,
  connect,
  mustRun,
  put,
  startArchiver,
  statusWhen,
  stopArchiver,
  untilArchived,
  valuesOf,
} from "./support.ts";
import { workload } from "./workload.ts";

const { auth } = services;
const login = { name: "root", password: "secret" };

test("restores at random revisions match the cluster's keys, leases, users and KV hash despite failures", async (t) => {
  const sampleCount = isFull ? 100 : 10;
  const dir = scratchDir(t);
  const location = join(dir, "archive");
  const cluster = await TestCluster.start(t, {
    kinds: ["etcdlike", "etcdlike", "etcdlike"],
    flags: ["--bcrypt-cost=4"],
  });
  await etcdctlLines(cluster.member(0), ["user add root:secret", "user grant-role root root", "auth enable"]);
  const endpoints = `--endpoints=${cluster.members.map(({ endpoint }) => endpoint).join()}`;
  const args = [location, endpoints, "--user=root:secret", "--base-interval=5s"];
  const archivers = [startArchiver(t, args), startArchiver(t, args)];
  await untilArchived([location], 1);

  const leaderOf = async () => {
    for (let attempt = 0; attempt < 100; attempt++, await sleep(200)) {
      for (const member of cluster.members) {
        const status = await connect(t, member.process.clientUrl, { login })
          .status()
          .catch(() => undefined);
        if (status?.isLeader === true) return member;
      }
    }
    return assert.fail("there is no leader");
  };
  const change = workload(29);
  const samples = [];
  const tokens: string[] = [];
  let client = connect(t, (await leaderOf()).process.clientUrl, { login });
  for (let i = 0; i < sampleCount; i++) {
    for (let j = 0; j <= (i * 7) % 10; j++) await change(client);
    tokens.push((await client.call(auth.authenticate, login)).token);
    const revision = await put(client, "sample", String(i));
    const path = join(dir, "live.db");
    await pipeline(client.snapshot(), createWriteStream(path));
    samples.push({ revision, buckets: await bucketsOf(path), hash: (await client.hashKv(revision)).hash });
    if (i % (sampleCount / 2) === 4) {
      const leader = await leaderOf();
      await leader.kill();
      await leader.start("existing");
      client = connect(t, (await leaderOf()).process.clientUrl, { login });
    }
    if (i % 10 === 7) {
      archivers.shift()?.child.kill("SIGKILL");
      archivers.push(startArchiver(t, args));
    }
  }
  const { ranges } = await untilArchived([location], samples.at(-1)?.revision ?? 0);
  assert.equal(ranges.length, 1, "there is no gap");
  const rehearsal = JSON.parse(
    await mustRun(["archive", "rehearse", location, endpoints, "--user=root:secret"]),
  );
  assert.deepEqual(
    [rehearsal.verification.isSound, rehearsal.verification.hash],
    [true, samples.at(-1)?.hash],
  );
  await Promise.all(archivers.map((one) => stopArchiver(one)));
  assert.match(await mustRun(["archive", "verify", location]), /the archive is intact/);

  const archive = new Archive(new FileStore(`${location}/`));
  for (const { revision, buckets, hash } of samples) {
    const directory = join(dir, "work");
    mkdirSync(directory);
    const point = await findPoint(archive, { kind: "revision", revision });
    const { path } = await restoreToSnapshot({
      archive,
      point,
      workspace: { directory, identities: [], onProgress() {} },
    });
    assert.deepEqual(await bucketsOf(path), buckets, `at revision ${revision}`);
    assert.equal(
      await withSnapshot({ path, scratchDir: directory }, (file) => hashOfFile(file, 0).hash),
      hash,
    );
    rmSync(directory, { recursive: true });
  }
  t.diagnostic(
    `${samples.length} revisions up to ${samples.at(-1)?.revision}, from ${ranges[0]?.bases.length} bases`,
  );

  const stored = Buffer.concat(globSync(`${location}/**/*.{seg,db,json}`).map((path) => readFileSync(path)));
  assert.ok(stored.includes("leased"), "the archive is not compressed, so a token would be found");
  for (const token of tokens) assert.ok(!stored.includes(token.split(".")[0] as string), "a token is stored");
  const log = await mustRun(["archive", "log", location, "--prefix=sample", "-w", "json"]);
  assert.deepEqual(
    log
      .trim()
      .split("\n")
      .map((line) => `${JSON.parse(line).revision} ${JSON.parse(line).user}`),
    samples.map(({ revision }) => `${revision} root`),
  );
});

test("missed log entries start a new range in the archive, and a restore with the same cluster ID starts a new timeline", async (t) => {
  const dir = scratchDir(t);
  const location = join(dir, "archive");
  const flags = ["--snapshot-count=20", "--snapshot-catchup-entries=5", "--wal-segment-bytes=65536"];
  const member = await startMember(t, { kind: "etcdlike", flags });
  const client = connect(t, member.clientUrl);
  const args = [location, "--endpoints", member.clientUrl];
  const archived = async (revision: number) => {
    const archiver = startArchiver(t, args);
    const status = await untilArchived([location], revision);
    await stopArchiver(archiver);
    return status;
  };
  const early = await put(client, "a", "early");
  await archived(early);

  let revision = 0;
  for (let i = 0; i < 60; i++) revision = await put(client, "small", String(i));
  await sleep(300);
  assert.equal((await archived(revision)).ranges.length, 1, "entries that left the memory come from the WAL");

  const beforeGap = revision;
  for (let i = 0; i < 90; i++) revision = await put(client, "large", "x".repeat(10_000));
  await sleep(300);
  const { ranges, gaps } = await archived(revision);
  assert.deepEqual(
    ranges.map(({ timeline }) => timeline),
    [1, 1],
  );
  assert.deepEqual(
    gaps.map(({ after, before }) => [after.revision, before.revision]),
    [[beforeGap, revision]],
  );
  const inGap = await runCommand([
    "archive",
    "restore",
    location,
    `--to-revision=${beforeGap + 1}`,
    "--out",
    join(dir, "no"),
  ]);
  assert.match(inGap.stderr, /does not hold revision \d+\. It has .*timeline 1, revisions/);

  const archiver = startArchiver(t, args);
  await archiver.printed("archiving");
  const { clusterId } = await client.status();
  await member.kill();
  const dataDir = join(dir, "restored");
  const peerUrl = `http://127.0.0.1:${member.ports.peer}`;
  const identity = [`--initial-cluster=default=${peerUrl}`, `--initial-advertise-peer-urls=${peerUrl}`];
  await mustRun([
    "archive",
    "restore",
    location,
    `--to-revision=${early}`,
    "--bump-revision=0",
    "--data-dir",
    dataDir,
    ...identity,
  ]);
  const restored = await startMember(t, { kind: "etcdlike", dataDir, ports: member.ports });
  const again = connect(t, restored.clientUrl);
  assert.equal((await again.status()).clusterId, clusterId);
  assert.deepEqual(await valuesOf(again), { a: "early" });
  await statusWhen([location], (status) => status.ranges.at(-1)?.timeline === 2);
  const both = await put(again, "a", "second history");
  await statusWhen([location], (status) => status.ranges.at(-1)?.last.revision === both);

  const restore = (...more: string[]) =>
    runCommand(["archive", "rehearse", location, `--to-revision=${both}`, ...more]);
  assert.match((await restore()).stdout, /is on several timelines/);
  const keyCounts = [];
  for (const timeline of [1, 2])
    keyCounts.push(JSON.parse((await restore(`--timeline=${timeline}`)).stdout).verification.totalKeys);
  assert.deepEqual(keyCounts, [2, 1]);
});
