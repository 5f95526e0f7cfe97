// A member whose data differs from the majority's exits, and no other member does, also beside etcd and the last release.

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { exitCodes } from "../../../node/lib/fatal.ts";
import { SeededRandom } from "../../../node/lib/random.ts";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { runInProcess } from "../../../node/tools/testing/run.ts";
import { damageStore } from "../../tools/damage.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { releasedProgram } from "../../tools/released.ts";
import { expectAgreement, TestCluster, type TestMember } from "../support/clusters.ts";
import { keyValue, put, revisionOf, succeed } from "../support/kv.ts";

type Kind = "etcdlike" | "etcd" | "released";

const timeout = 300_000;
const original = "a sound value";
const often = "--compact-hash-check-time=300ms";
const alarmFlags = [often, "--feature-gates=CompactHashCheck=true", "--corrupt-check-time=1s"];

/** Starts a cluster that has the key "a". */
async function startCluster(t: TestContext, kinds: readonly Kind[], flags: readonly string[]) {
  const released = kinds.includes("released") ? await releasedProgram() : undefined;
  let count = 0;
  const cluster = await TestCluster.start(t, {
    kinds: kinds.map((kind) => (kind === "etcd" ? kind : "etcdlike")),
    flags,
    async onReserved(member) {
      if (kinds[count++] === "released") member.program = released;
    },
  });
  await put(cluster.member(0).client, "a", original);
  await expectAgreement(cluster);
  return cluster;
}

async function damage(member: TestMember, damaged = "a wrong value", flags: readonly string[] = []) {
  await member.stop();
  await damageStore(member, { original, damaged });
  await member.start("new", { flags });
}

/** Retries, because the leader may exit meanwhile. */
async function compact({ client }: TestMember): Promise<void> {
  await eventually("a compaction", async () => {
    const written = await client.call("Put", { key: "b" });
    return written.ok && (await client.call("Compact", { revision: revisionOf(written.response) })).ok;
  });
}

/** Compacts repeatedly, because a follower checks each compaction only once, and another member may be slower. */
async function expectExit(victim: TestMember, via: TestMember, evidence = "its KV hash at revision") {
  let hasExited = false;
  void victim.process.exited.then(() => (hasExited = true));
  for (let i = 0; i < 20 && !hasExited; i++) {
    await compact(via);
    await Promise.race([victim.process.exited, delay(3_000)]);
  }
  assert.ok(hasExited, `${victim.name} exits`);
  const { code, log } = await victim.ended();
  assert.equal(code, exitCodes.STORE_DAMAGED);
  assert.match(
    log,
    new RegExp(`differs from that of a majority.*${evidence}.*Next step: replace the member`),
  );
}

async function expectWrites(cluster: TestCluster): Promise<void> {
  for (const { client, name } of cluster.running) {
    await eventually(`${name} takes a write`, async () => (await client.call("Put", { key: "c" })).ok);
    assert.equal((await succeed(client, "Alarm", {}))["alarms"], undefined);
  }
}

test("a damaged follower exits when the leader finds it, never serves again, and can be replaced", {
  timeout,
}, async (t) => {
  const cluster = await startCluster(t, ["etcdlike", "etcdlike", "etcdlike"], [often]);
  const [leader, victim] = [cluster.member(0), cluster.member(1)];
  await damage(victim, undefined, ["--compact-hash-check-time=1h"]);
  await cluster.moveLeader(leader);
  await expectExit(victim, leader);
  await expectWrites(cluster);

  await assert.rejects(victim.start(), /member\/diverged records that the data of this member differs/);
  const restore = [
    "snapshot",
    "restore",
    victim.dataDir,
    "--skip-hash-check",
    `--data-dir=${scratchDir(t)}/new`,
  ];
  assert.match((await runInProcess(restore)).stderr, /member\/diverged records/);

  await cluster.remove(victim, leader);
  const successor = await cluster.join("etcdlike", leader);
  assert.equal(await keyValue(successor.client, "a"), original);
});

for (const [kinds, leaderIndex, flags] of [
  [["etcdlike", "etcd", "released"], 0, [often]],
  [["etcdlike", "etcd", "etcd"], 1, [often]],
  [["etcdlike", "released", "released"], 1, [often]],
] as const) {
  const role = leaderIndex === 0 ? "leader" : "follower";
  test(`a damaged ${role} exits beside ${kinds[1]} and ${kinds[2]}, which go on`, { timeout }, async (t) => {
    const cluster = await startCluster(t, kinds, flags);
    await damage(cluster.member(0));
    await cluster.moveLeader(cluster.member(leaderIndex));
    await expectExit(cluster.member(0), cluster.member(1));
    await expectWrites(cluster);
  });
}

for (const leaderIndex of [0, 1]) {
  const role = leaderIndex === 0 ? "leader" : "follower";
  test(`a ${role} that alone was restored with --bump-revision exits`, { timeout }, async (t) => {
    const cluster = await startCluster(t, ["etcdlike", "etcdlike", "etcdlike"], [often]);
    const [victim, file] = [cluster.member(0), `${scratchDir(t)}/snapshot.db`];
    await etcdctl(victim.process, "snapshot", "save", file);
    for (const member of cluster.members) await member.stop();
    for (const member of cluster.members) {
      rmSync(member.dataDir, { recursive: true });
      const { exitCode, stderr } = await runInProcess([
        ...["snapshot", "restore", file, `--data-dir=${member.dataDir}`, `--name=${member.name}`],
        `--initial-cluster=${cluster.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join()}`,
        `--initial-advertise-peer-urls=${member.peerUrl}`,
        ...(member === victim ? ["--bump-revision=1000000", "--mark-compacted"] : []),
      ]);
      assert.equal(exitCode, 0, stderr);
    }
    await Promise.all(cluster.members.map((member) => member.start()));
    await cluster.moveLeader(cluster.member(leaderIndex));
    await expectExit(victim, cluster.member(1), "it is compacted at revision 1000002");
    await expectWrites(cluster);
  });
}

test("with the flags for alarms, the periodic check makes a damaged member exit, and writes go on", {
  timeout,
}, async (t) => {
  const cluster = await startCluster(t, ["etcdlike", "etcdlike", "etcdlike"], alarmFlags);
  const victim = cluster.member(1);
  await victim.stop();
  await damageStore(victim, { original, damaged: "a wrong value" });
  assert.match(await victim.logOfFailedStart(), /differs from that of a majority/);
  await expectWrites(cluster);
});

test("a damaged learner exits, and learners with a damaged leader's data do not outvote the voters", {
  timeout,
}, async (t) => {
  const cluster = await startCluster(t, ["etcdlike", "etcdlike", "etcdlike"], [often, "--max-learners=2"]);
  const [victim, sound] = [cluster.member(0), cluster.member(1)];
  const learners = [
    await cluster.join("etcdlike", sound, { isLearner: true }),
    await cluster.join("etcdlike", sound, { isLearner: true }),
  ];
  for (const member of [victim, ...learners]) await damage(member);
  await cluster.moveLeader(victim);
  await expectExit(victim, sound);
  for (const learner of learners) await expectExit(learner, sound);
  await expectWrites(cluster);
});

test("without a majority for one hash, no member exits", { timeout }, async (t) => {
  const cluster = await startCluster(t, ["etcdlike", "etcdlike", "etcdlike"], [often]);
  await damage(cluster.member(0), "a wrong value");
  await damage(cluster.member(1), "another value");
  const leader = await cluster.leader();
  const countMismatches = async () => (await leader.log()).split("cannot identify the corrupted").length - 1;
  await eventually("three checks", async () => {
    await compact(leader);
    await delay(1_000);
    return (await countMismatches()) >= 3;
  });
  await expectWrites(cluster);
});

for (const kind of ["etcd", "released"] as const) {
  test(`a sound member goes on when a damaged ${kind} leader raises the alarm for it`, {
    timeout,
  }, async (t) => {
    const cluster = await startCluster(t, [kind, "etcdlike", "etcdlike"], [often]);
    const leader = cluster.member(0);
    await damage(leader, undefined, ["--corrupt-check-time=1s"]);
    await cluster.moveLeader(leader);
    const hashCount = async (member: TestMember) => {
      const metrics = await (await fetch(`${member.process.clientUrl}/metrics`)).text();
      return Number(/^etcd_mvcc_hash_rev_duration_seconds_count (\d+)/m.exec(metrics)?.[1]);
    };
    await eventually(
      "the alarm",
      async () => (await succeed(leader.client, "Alarm", {}))["alarms"] !== undefined,
    );
    for (const member of cluster.members.slice(1)) {
      const before = await hashCount(member);
      await eventually("further checks", async () => (await hashCount(member)) >= before + 4);
      assert.equal(await keyValue(member.client, "a"), original);
    }
  });
}

test("no member exits through deletions of all keys, compactions, restarts and leader changes", {
  timeout,
}, async (t) => {
  const cluster = await startCluster(t, ["etcdlike", "etcd", "released", "etcd", "etcdlike"], [often]);
  const random = new SeededRandom(1);
  const pick = () => cluster.member(random.below(cluster.members.length));
  for (let round = 1; round <= 40; round++) {
    const { client } = pick();
    for (let i = random.below(20); i >= 0; i--) await put(client, `k${random.below(5)}`, `${round}`);
    const range = random.below(2) === 0 ? { key: "\0", range_end: "\0" } : { key: "k0" };
    await succeed(client, "Compact", { revision: revisionOf(await succeed(client, "DeleteRange", range)) });
    await delay(random.below(400));
    if (round % 8 === 0) {
      const member = pick();
      await member.kill();
      await member.start();
    }
    if (round % 4 === 0) await cluster.moveLeader(pick());
  }
  await expectWrites(cluster);
  await expectAgreement(cluster);
});
