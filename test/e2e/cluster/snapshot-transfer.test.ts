// A follower receives a snapshot in many chunks while clients write, and the transfer is interrupted halfway.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { SeededRandom } from "../../../node/lib/random.ts";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { loopback } from "../../tools/member.ts";
import { freePorts } from "../../tools/ports.ts";
import { ClusterLoad } from "../support/cluster-load.ts";
import { expectAgreement, TestCluster, type TestMember } from "../support/clusters.ts";
import { put, succeed } from "../support/kv.ts";

const timeout = 300_000;
const flags = ["--snapshot-count=50", "--snapshot-catchup-entries=10"];
const valueCount = 120;
const valueBytes = 250_000;
const storeBytes = valueCount * valueBytes;

/**
 * Starts a member behind a proxy at its peer URL. After half of the snapshot, the proxy closes all connections and
 * accepts no new ones until `onHalf` has finished. Resolves at that point.
 */
async function startInterrupted(t: TestContext, member: TestMember, onHalf: () => Promise<unknown>) {
  const { peer } = await freePorts();
  const sockets = new Set<Socket>();
  const half = Promise.withResolvers<void>();
  let isDown = false;
  const proxy = { flags: [`--listen-peer-urls=http://${loopback}:${peer}`], bytes: 0 };
  const server = createServer((inbound) => {
    if (isDown) return void inbound.destroy();
    const outbound = connect(peer, loopback);
    inbound.pipe(outbound).pipe(inbound);
    for (const socket of [inbound, outbound]) {
      sockets.add(socket);
      socket.on("error", () => {});
      socket.on("close", () => [inbound, outbound].map((one) => one.destroy()));
    }
    inbound.on("data", ({ length }) => {
      proxy.bytes += length;
      if (proxy.bytes < storeBytes / 2 || proxy.bytes - length >= storeBytes / 2) return;
      isDown = true;
      for (const socket of sockets) socket.destroy();
      half.resolve();
    });
  });
  await new Promise<void>((resolve) =>
    server.listen(Number(new URL(member.peerUrl).port), loopback, resolve),
  );
  t.after(() => server.close());
  // The member is ready for clients only when it has the snapshot.
  await member.start("new", { flags: proxy.flags, readyText: "serving peer traffic" });
  await half.promise;
  await onHalf();
  isDown = false;
  return proxy;
}

function hasApplied(follower: TestMember): Promise<unknown> {
  return eventually(
    "the snapshot is applied, and the member is ready only after that",
    async () => /"applied snapshot".*"ready to serve client requests"/s.test(await follower.log()),
    120_000,
  );
}

/** Starts a cluster in which one stopped follower has missed so many writes that it needs a snapshot. */
async function withLaggingFollower(t: TestContext) {
  const cluster = await TestCluster.start(t, { kinds: ["etcdlike", "etcdlike", "etcdlike"], flags });
  const [leader, follower] = [cluster.member(0), cluster.member(1)];
  await cluster.moveLeader(leader);
  await follower.kill();
  await succeed(leader.client, "LeaseGrant", { ID: 77, TTL: 10_000 });
  await succeed(leader.client, "Put", { key: "leased", value: "1", lease: 77 });
  for (let i = 0; i < valueCount; i++)
    await put(leader.client, `large ${i % 50}`, `${i}`.padEnd(valueBytes, "v"));
  return { cluster, leader, follower };
}

async function expectCaughtUp(cluster: TestCluster, follower: TestMember): Promise<void> {
  await expectAgreement(cluster);
  await cluster.moveLeader(follower);
  const lease = await succeed(follower.client, "LeaseTimeToLive", { ID: 77, keys: true });
  assert.equal((lease["keys"] as readonly unknown[]).length, 1);
  const stores = (): string[] =>
    readdirSync(`${follower.dataDir}/member`).filter((name) => name.startsWith("store-"));
  await eventually("no partial store is left", () => stores().length === 1);
}

test("a snapshot transfer resumes where the connection broke, while clients write", {
  timeout,
}, async (t) => {
  const { cluster, leader, follower } = await withLaggingFollower(t);
  const load = new ClusterLoad(cluster);
  load.start();
  const proxy = await startInterrupted(t, follower, () =>
    eventually("the leader resumes", async () => (await leader.log()).includes("resuming an interrupted")),
  );
  await hasApplied(follower);
  await load.waitForWrites();
  await load.stop();
  await load.expectNoLostWrites();
  assert.equal((await follower.log()).match(/receiving database snapshot/g)?.length, 1);
  assert.ok(proxy.bytes < 1.3 * storeBytes, `${proxy.bytes} bytes were sent`);
  // The load has dialed the follower before it listened, so that client may still be waiting to reconnect.
  follower.closeClient();
  await expectCaughtUp(cluster, follower);
});

test("a new leader's snapshot transfer replaces the transfer of a killed leader", { timeout }, async (t) => {
  const { cluster, leader, follower } = await withLaggingFollower(t);
  await startInterrupted(t, follower, () => leader.kill());
  await hasApplied(follower);
  const log = await follower.log();
  assert.equal(log.match(/receiving database snapshot/g)?.length, 2);
  assert.doesNotMatch(log, /failed to save incoming database snapshot/);
  await expectCaughtUp(cluster, follower);
});

for (const signal of ["SIGKILL", "SIGTERM"] as const)
  test(`a follower that gets ${signal} during a transfer receives the snapshot again`, {
    timeout,
  }, async (t) => {
    const { cluster, follower } = await withLaggingFollower(t);
    const proxy = await startInterrupted(t, follower, async () => {
      process.kill(follower.process.pid, signal);
      assert.equal((await follower.ended()).code, signal === "SIGKILL" ? null : 0);
    });
    await follower.start("new", { flags: proxy.flags });
    await hasApplied(follower);
    await expectCaughtUp(cluster, follower);
  });

test("a follower catches up from a snapshot with unmerged key index updates, despite a compaction and a SIGKILL", {
  timeout,
}, async (t) => {
  const { cluster, leader, follower } = await withLaggingFollower(t);
  const format = (member: TestMember): string => {
    const memberDir = `${member.dataDir}/member`;
    return readFileSync(`${memberDir}/${readFileSync(`${memberDir}/CURRENT`, "utf8").trim()}/FORMAT`, "utf8");
  };
  const random = new SeededRandom(1);
  const key = (): string => `${random.below(2 ** 30)}`.padEnd(400, "k");
  let isStopped = false;
  const write = async (): Promise<void> => {
    for (let round = 0; !isStopped && round < 2_000; round++) {
      const success = Array.from({ length: 120 }, () => ({ request_put: { key: key(), value: "v" } }));
      await succeed(leader.client, "Txn", { success });
    }
  };
  const writers = Promise.all(Array.from({ length: 16 }, write));
  try {
    await eventually(
      "the leader postpones changes of its index",
      () => format(leader).includes("2.0"),
      120_000,
    );
    const proxy = await startInterrupted(t, follower, () =>
      succeed(leader.client, "Compact", { revision: 100, physical: true }),
    );
    await hasApplied(follower);
    await follower.kill();
    await follower.start("new", { flags: proxy.flags });
  } finally {
    isStopped = true;
    await writers;
  }
  await expectCaughtUp(cluster, follower);
  const count = async ({ client }: TestMember): Promise<unknown> =>
    (await succeed(client, "Range", { key: "0", range_end: "a", count_only: true }))["count"];
  assert.equal(await count(follower), await count(leader));
});
