// Follows docs/operations/etcd-does-not-start.md for the messages that only a member with peers prints. The other two
// members have a quorum, so the remedy is to replace the member.

import assert from "node:assert/strict";
import { cpSync, globSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { Cluster, type ClusterMember } from "../../tools/cluster.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { type Member, startMember } from "../../tools/member.ts";
import { clientOf, put, putEach, succeed } from "../support/kv.ts";
import {
  type AnyRelease,
  allReleases,
  assertFails,
  etcdTools,
  keysIn,
  messages,
  rescue,
} from "./failed-etcd.ts";

/** A follower that misses this many receives a snapshot: etcd keeps 5,000 entries for it, and has 512 requests in flight. */
const missedWriteCount = 7000;

async function startCluster(t: TestContext, release: AnyRelease) {
  const cluster = await Cluster.start({
    kinds: ["etcd", "etcd", "etcd"],
    tool: etcdTools[release],
    // The leader must stay, because it remembers what the follower had.
    flags: ["--snapshot-count=200", "--pre-vote", "--election-timeout=3000"],
    isVerified: false,
  });
  t.after(() => cluster.stop());
  const statuses = await Promise.all(cluster.processes.map(statusOf));
  const leaderAt = statuses.findIndex(({ isLeader }) => isLeader);
  const followerAt = (leaderAt + 1) % 3;
  const leader = cluster.processes[leaderAt] as Member;
  await putEach(leader, 20, (i) => ({ key: `k${i}`, value: `v${i}` }));
  const follower = cluster.member(followerAt);
  await keysIn(follower.process as Member);

  /** Follows "Replace a member", and checks the keys of the new member. */
  const replace = async () => {
    // etcd rejects a change of membership until its members have been connected for 5 s.
    const change = (...args: string[]) =>
      eventually(`member ${args[0]}`, () =>
        etcdctl(leader, "member", ...args).catch((error: Error) => {
          assert.match(error.message, /unhealthy cluster/);
          return false as const;
        }),
      );
    await change("remove", statuses[followerAt]?.id as string);
    renameSync(follower.dataDir, `${follower.dataDir}-damaged`);
    await change("add", follower.name, `--peer-urls=${follower.peerUrl}`);
    const starting = cluster.run(follower, "existing");
    // After a snapshot, etcd can reject its own first request with "too many requests" until it applies an entry.
    const client = clientOf(t, leader);
    do await put(client, "meanwhile", "write");
    while ((await Promise.race([starting, delay(200)])) === undefined);
    assert.deepEqual(await keysIn(await starting), await keysIn(leader));
  };
  return { cluster, leader, follower, replace };
}

async function statusOf(etcd: Member) {
  const fields = await etcdctl(etcd, "endpoint", "status", "--write-out=fields");
  const [id, leader] = ["MemberID", "Leader"].map(
    (name) => new RegExp(`"${name}" : (\\d+)`).exec(fields)?.[1],
  );
  return { id: BigInt(id as string).toString(16), isLeader: id === leader };
}

function flagsOf(cluster: Cluster, { name, ports, peerUrl }: ClusterMember): string[] {
  const clientUrl = `http://127.0.0.1:${ports.client}`;
  return [
    ...[`--name=${name}`, `--listen-client-urls=${clientUrl}`, `--advertise-client-urls=${clientUrl}`],
    ...[`--listen-peer-urls=${peerUrl}`, `--initial-advertise-peer-urls=${peerUrl}`],
    `--initial-cluster=${cluster.members.map((member) => `${member.name}=${member.peerUrl}`).join(",")}`,
    "--initial-cluster-state=existing",
  ];
}

for (const release of allReleases) {
  test(`a member of etcd ${release} that has lost its data panics, and gets all keys when it is replaced`, async (t) => {
    const { cluster, follower, replace } = await startCluster(t, release);
    await cluster.kill(follower);
    rmSync(follower.dataDir, { recursive: true });
    const flags = flagsOf(cluster, follower);
    await assertFails({ release, dataDir: follower.dataDir, flags }, messages.lostData);
    await replace();
  });
}

// etcd 3.7 does not need `.snap` files.
for (const release of ["3.4", "3.5", "3.6"] as const) {
  test(`a member of etcd ${release} has lost the .snap file of a snapshot from its leader`, async (t) => {
    const { cluster, leader, follower, replace } = await startCluster(t, release);
    // The follower is paused, because a restart would append an entry after the snapshot.
    const paused = follower.process as Member;
    process.kill(paused.pid, "SIGSTOP");
    const client = clientOf(t, leader);
    for (let count = 0; count < missedWriteCount; count += 100)
      await Promise.all(Array.from({ length: 100 }, (_, i) => put(client, `k${i}`, `v${count}`)));
    process.kill(paused.pid, "SIGCONT");

    const assertRescued = async (t: TestContext, message: string) => {
      const keys = await keysIn(paused);
      const dataDir = join(scratchDir(t), "data");
      // A hash commits the backend, so nothing changes during the copy.
      await succeed(clientOf(t, paused), "Hash", {});
      cpSync(follower.dataDir, dataDir, { recursive: true });
      rmSync(globSync(`${dataDir}/member/snap/*.snap`).sort().at(-1) as string);
      await assertFails({ release, dataDir }, message);
      const restored = await rescue(release, dataDir);
      const etcd = await startMember(t, { kind: "etcd", tool: etcdTools[release], dataDir: restored });
      assert.deepEqual(await keysIn(etcd), keys);
    };
    await t.test("a salvage returns all keys if the WAL ends with the snapshot", (t) =>
      assertRescued(t, messages.commitAfterWal),
    );
    await put(client, "last", "write");
    await t.test("a salvage returns all keys if entries follow the snapshot", (t) =>
      assertRescued(t, messages.gapInWal),
    );
    await cluster.kill(follower);
    await t.test("its replacement gets all keys", replace);
  });
}
