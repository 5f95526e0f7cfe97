// One archiver runs beside each member of an etcd cluster, and any one of them is enough.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { newIdentity } from "../../../../node/lib/age.ts";
import { eventually } from "../../../../node/lib/testing/eventually.ts";
import type { ClusterMember } from "../../../tools/cluster.ts";
import { etcdctl } from "../../../tools/etcdctl.ts";
import { startMinio } from "../../../tools/minio.ts";
import { freePort } from "../../../tools/ports.ts";
import { runCommand } from "../../support/command.ts";
import { connect, mustRun, put, startArchiver, statusWhen, stopArchiver, untilArchived } from "../support.ts";
import {
  archiveBeside,
  archiveMistake,
  expectRevision,
  gaugeOf,
  startEtcd,
  urlOf,
  write,
} from "./support.ts";

/** Writes until `stop` is called, which returns the last revision, and rejects if a write has failed. */
function keepWriting(t: TestContext, member: ClusterMember, valueBytes = 100) {
  const client = connect(t, urlOf(member), { timeoutMs: 60_000 });
  let isStopped = false;
  const writing = (async () => {
    for (let count = 0; ; count++) {
      const revision = await put(client, `key-${count % 50}`, randomBytes(valueBytes / 2).toString("hex"));
      if (isStopped) return revision;
      await sleep(20);
    }
  })();
  writing.catch(() => {});
  t.after(() => {
    isStopped = true;
  });
  return {
    stop() {
      isStopped = true;
      return writing;
    },
  };
}

async function followersOf(t: TestContext, members: readonly ClusterMember[]) {
  const statuses = await Promise.all(members.map((one) => connect(t, urlOf(one)).status()));
  const leader = members[statuses.findIndex(({ isLeader }) => isLeader)] as ClusterMember;
  return { leader, followers: members.filter((one) => one !== leader) as [ClusterMember, ClusterMember] };
}

test("three archivers take one base snapshot, and leave no gap while they are killed and started in turn", async (t) => {
  const setup = await startEtcd(t, { count: 3 });
  const { cluster, first, location } = setup;
  const writing = keepWriting(t, first);
  const archivers = cluster.members.map((member) => archiveBeside(t, member, location));
  for (const archiver of archivers) await archiver.printed('"msg":"archiving"');
  for (const [i, member] of cluster.members.entries()) {
    await untilArchived([location], await write(urlOf(first), "round", String(i)));
    archivers[i]?.child.kill("SIGKILL");
    await untilArchived([location], await write(urlOf(first), "without", String(i)));
    archivers[i] = archiveBeside(t, member, location);
    await archivers[i].printed('"msg":"archiving"');
  }
  const revision = await writing.stop();
  const { ranges, gaps } = await untilArchived([location], revision);
  assert.deepEqual(gaps, []);
  assert.deepEqual(
    ranges.map(({ bases }) => bases.length),
    [1],
  );
  await expectRevision(t, setup, urlOf(first), revision);
  await mustRun(["archive", "verify", location]);
});

test("a member that lags, receives a snapshot or is replaced starts neither a range nor a timeline", async (t) => {
  const setup = await startEtcd(t, {
    count: 3,
    flags: ["--snapshot-count=10", "--snapshot-catchup-entries=5"],
  });
  const { cluster, location } = setup;
  const {
    leader,
    followers: [lagging, replaced],
  } = await followersOf(t, cluster.members);
  const writing = keepWriting(t, leader);
  const main = archiveBeside(t, leader, location);
  await untilArchived([location], 2);
  const advance = async () => untilArchived([location], (await write(urlOf(leader), "now", "1")) + 40);

  // The archiver starts while its member is behind the archive.
  await cluster.kill(lagging);
  await advance();
  const beside = archiveBeside(t, lagging, location);
  const { logFile } = await cluster.run(lagging, "new");
  assert.match(readFileSync(logFile, "utf8"), /applied incoming Raft snapshot/);
  await beside.printed('"msg":"archiving"');

  const { memberId } = await connect(t, urlOf(replaced)).status();
  const change = (...args: string[]) =>
    eventually("the members are healthy", () => etcdctl(urlOf(leader), "member", ...args).catch(() => ""));
  await change("remove", memberId);
  await cluster.kill(replaced);
  cluster.forget(replaced);
  const added = await cluster.reserve("etcd");
  await change("add", added.name, "--peer-urls", added.peerUrl);
  const last = archiveBeside(t, added, location);
  await cluster.run(added, "existing");
  await last.printed('"msg":"archiving"');
  await Promise.all([main, beside].map((one) => stopArchiver(one)));
  await advance();

  const revision = await writing.stop();
  const { ranges, gaps } = await untilArchived([location], revision);
  assert.deepEqual({ count: ranges.length, gaps }, { count: 1, gaps: [] });
  await expectRevision(t, setup, urlOf(leader), revision);
});

test("after a rolling change of the age key, the latest state comes to need only the new key, despite a restart", async (t) => {
  const { cluster, first, location } = await startEtcd(t, { count: 2 });
  const [oldKey, newKey] = [await newIdentity(), await newIdentity()];
  const startWith = ({ recipient }: typeof oldKey, member: ClusterMember) =>
    archiveBeside(t, member, location, [`--age-recipient=${recipient}`]);
  const old = startWith(oldKey, cluster.member(1));
  await untilArchived([location], 1);
  const updated = startWith(newKey, first);
  await updated.printed("stored a base snapshot");
  await stopArchiver(updated);
  await untilArchived([location], await write(urlOf(first), "old", "1"));
  await stopArchiver(old);
  startWith(newKey, first);
  const rehearse = () =>
    runCommand(["archive", "rehearse", location, "--check"], {
      env: { ETCDLIKE_AGE_IDENTITY: newKey.identity },
    });
  assert.match((await rehearse()).stdout, /wrong key/);
  await statusWhen([location], ({ ranges }) => ranges.at(-1)?.bases.length === 3);
  assert.equal((await rehearse()).code, 0);
});

test("the archiver uses a renewed client certificate when it reconnects", async (t) => {
  const setup = await startEtcd(t, { isSecure: true });
  const { cluster, first, location } = setup;
  const { ca, clientFlags } = cluster.tls;
  const { certFile, keyFile, serial } = await ca.issue({ name: "archiver" });
  const archiver = archiveBeside(t, first, location, [
    `--cacert=${ca.caFile}`,
    `--cert=${certFile}`,
    `--key=${keyFile}`,
  ]);
  await untilArchived([location], await write(urlOf(first), "a", "1", ...clientFlags));
  await cluster.end(first);
  await ca.revoke(`${setup.dir}/crl`, [serial], "der");
  await cluster.run(first, "new", [`--client-crl-file=${setup.dir}/crl`]);
  const revision = await write(urlOf(first), "b", "1", ...clientFlags);
  await eventually("etcd rejects the old certificate", () =>
    readFileSync(first.process?.logFile ?? "", "utf8").includes("revoked"),
  );
  await ca.issue({ name: "archiver" });
  await untilArchived([location], revision);
  await stopArchiver(archiver);
});

test("etcd's clients see no error while the bucket stalls and the archiver is killed", async (t) => {
  const minio = await startMinio();
  t.after(() => minio.stop());
  // The store is at half of its quota, so it would exceed that if a snapshot kept its pages from being reused.
  const flags = ["--quota-backend-bytes=90000000"];
  const { first, dir } = await startEtcd(t, { flags, isVerified: false });
  const url = urlOf(first);
  const client = connect(t, url);
  const rewrite = async () => {
    for (let i = 0; i < 45; i++) {
      const revision = await put(client, `large-${i}`, randomBytes(750_000).toString("base64"));
      await etcdctl(url, "compact", "--physical", String(revision));
    }
  };
  await rewrite();
  const port = await freePort();
  const env = { AWS_ACCESS_KEY_ID: minio.accessKey, AWS_SECRET_ACCESS_KEY: minio.secretKey };
  const location = [`s3://${minio.bucket}/etcd`, `--s3-endpoint=${minio.endpoint}`, "--s3-path-style"];
  const args = [...location, "--etcd-data-dir", first.dataDir, "--endpoints", url, "--scratch-dir", dir];
  const archiver = startArchiver(t, [...args, `--listen=127.0.0.1:${port}`], env);
  const logOfEtcd = () => readFileSync(first.process?.logFile ?? "", "utf8");
  await eventually("etcd sends a snapshot", () => logOfEtcd().includes("sending database snapshot"));
  minio.pause();
  await eventually("etcd completes the snapshot", () => logOfEtcd().includes("successfully sent database"));
  await rewrite();
  await etcdctl(url, "defrag");
  assert.equal(await gaugeOf(port, "restorable"), 0);

  const fdDir = `/proc/${archiver.child.pid}/fd`;
  const open = readdirSync(fdDir).flatMap((fd) => {
    try {
      return [readlinkSync(`${fdDir}/${fd}`)];
    } catch {
      return [];
    }
  });
  assert.ok(
    open.some((path) => path.startsWith(dir)),
    "the snapshot waits in the scratch directory",
  );
  assert.ok(!open.some((path) => path.includes("/member/snap")));
  archiver.child.kill("SIGKILL");
  await archiver.finished;
  const revision = await write(url, "after", "1");
  assert.deepEqual(readdirSync(dir), []);
  assert.equal(await etcdctl(url, "alarm", "list"), "");

  minio.resume();
  startArchiver(t, args, env);
  await untilArchived(location, revision, env);
  await mustRun(["archive", "rehearse", ...location, "--endpoints", url, "--check"], env);
});

test("with a full scratch disk, etcd is asked for no snapshot, and the archive catches up once there is space", async (t) => {
  const setup = await startEtcd(t);
  const { first, location } = setup;
  const scratch = mkdtempSync(join(tmpdir(), "etcdlike-scratch-"));
  execFileSync("mount", ["-t", "tmpfs", "-o", "size=512m", "tmpfs", scratch]);
  t.after(() => {
    execFileSync("umount", ["--lazy", scratch]);
    rmdirSync(scratch);
  });
  assert.throws(() => writeFileSync(join(scratch, "filler"), Buffer.alloc(513 << 20)), /ENOSPC/);
  const writing = keepWriting(t, first);
  const port = await freePort();
  const archiver = archiveBeside(t, first, location, [
    "--scratch-dir",
    scratch,
    `--listen=127.0.0.1:${port}`,
  ]);
  await archiver.printed("enough free space in --scratch-dir");
  assert.equal(await gaugeOf(port, "restorable"), 0);
  assert.doesNotMatch(readFileSync(first.process?.logFile ?? "", "utf8"), /sending database snapshot/);
  rmSync(join(scratch, "filler"));
  await archiver.printed("stored a base snapshot");
  const revision = await writing.stop();
  await untilArchived([location], revision);
  await expectRevision(t, setup, urlOf(first), revision);

  writeFileSync(join(scratch, "filler"), Buffer.alloc(400 << 20));
  const { code, stderr } = await runCommand(["archive", "log", location, "--scratch-dir", scratch]);
  assert.equal(code, 1);
  assert.match(stderr, /cannot replay the archive in .* a reserve of/);
});

test("a rehearsal does not pass on the old state of a member that has lost its quorum", async (t) => {
  const setup = await startEtcd(t, { count: 2 });
  const { cluster, first, location } = setup;
  await stopArchiver(await archiveMistake(t, setup));
  await cluster.kill(cluster.member(1));
  const { code, stdout, stderr } = await runCommand([
    ...["archive", "rehearse", location, "--check"],
    ...["--endpoints", urlOf(first)],
  ]);
  assert.equal(code, 1, stdout);
  assert.match(stdout + stderr, /no member with a quorum has reported its KV hash/);
});

test("the rehearsal of a quiet cluster uses the newest base snapshot, and notices a stale archive", async (t) => {
  const setup = await startEtcd(t);
  const { first, location } = setup;
  await stopArchiver(await archiveMistake(t, setup));
  // Other settings make an archiver take a base snapshot.
  const archiver = archiveBeside(t, first, location, ["--window=1h"]);
  await archiver.printed("stored a base snapshot");
  await stopArchiver(archiver);
  const rehearse = (...flags: readonly string[]) =>
    runCommand(["archive", "rehearse", location, "--check", "--endpoints", urlOf(first), ...flags]);
  assert.equal((await rehearse()).code, 0);
  const stale = await eventually("the archive is a second old", async () => {
    const { code, stdout } = await rehearse("--max-lag=1s");
    return code === 1 && stdout;
  });
  assert.match(stale, /the archive is stale/);

  const snapshots = readdirSync(join(location, "bases")).filter((name) => !name.endsWith(".json"));
  const newest = join(location, "bases", snapshots.sort().at(-1) ?? "");
  writeFileSync(newest, readFileSync(newest).fill(1, 300, 310));
  const damaged = await rehearse();
  assert.deepEqual([damaged.code, /checksum does not match/.test(damaged.stdout)], [1, true], damaged.stdout);
});
