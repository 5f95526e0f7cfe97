// Members whose disk hangs until the test releases it. A request that completes meanwhile cannot have waited for the
// disk.
import assert from "node:assert/strict";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { must } from "../../../node/lib/assert.ts";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { loopback } from "../../tools/member.ts";
import { preloadLibrary } from "../../tools/preload.ts";
import { expectAgreement, TestCluster, type TestMember } from "../support/clusters.ts";
import { keyValue, put, succeed } from "../support/kv.ts";

const timeout = 300_000;
const responseTimeoutMs = 60_000;
const lease = { ID: 7n, TTL: 600n };

async function startCluster(t: TestContext, flags: readonly string[] = []) {
  const dir = scratchDir(t);
  const library = preloadLibrary(join(import.meta.dirname, "..", "support", "hung-disk.c"));
  const prefix = ["env", `LD_PRELOAD=${library}`, `HUNG_DISK_FOLDER=${dir}`, "UV_USE_IO_URING=0"];
  const host = { address: loopback, prefix };
  const report = join(dir, "main-thread");
  writeFileSync(report, "");
  const cluster = await TestCluster.start(t, {
    kinds: ["etcdlike", "etcdlike", "etcdlike"],
    hosts: [host, host, host],
    flags,
  });
  return {
    cluster,
    mainThreadCalls: (): string => readFileSync(report, "utf8"),
    /** Returns the function that ends the stall. */
    hang({ process }: TestMember): () => void {
      const trigger = join(dir, `hang-${process.pid}`);
      writeFileSync(trigger, "");
      return () => rmSync(trigger);
    },
  };
}

async function renew({ client }: TestMember): Promise<void> {
  const stream = client.keepAlive();
  stream.send({ ID: lease.ID });
  const isRenewed = await stream.until((received) => received[0]?.["TTL"] === lease.TTL, responseTimeoutMs);
  stream.cancel();
  assert.ok(isRenewed, "the lease was renewed");
}

test("leases are renewed through every member while the disk of a follower or of the leader hangs", {
  timeout,
}, async (t) => {
  const { cluster, hang } = await startCluster(t);
  await succeed((await cluster.leader()).client, "LeaseGrant", lease);
  for (const role of ["follower", "leader"]) {
    await expectAgreement(cluster);
    const [one, other] = (await cluster.followers()) as [TestMember, TestMember];
    const stalled = role === "leader" ? await cluster.leader() : one;
    const resume = hang(stalled);
    await put(other.client, "key", role);
    for (const member of cluster.members) await renew(member);
    assert.equal((await fetch(`${stalled.process.clientUrl}/metrics`)).status, 200);
    await eventually(
      "another member leads",
      async () => (await cluster.leader()) !== stalled,
      responseTimeoutMs,
    );
    for (const member of cluster.members) await renew(member);
    resume();
    assert.equal(await keyValue(stalled.client, "key"), role);
  }
});

test("no member writes or syncs on its main thread, also for snapshots and defragmentations", {
  timeout,
}, async (t) => {
  const { cluster, mainThreadCalls } = await startCluster(t, [
    "--snapshot-count",
    "10",
    "--snapshot-catchup-entries",
    "1",
  ]);
  const follower = must((await cluster.followers())[0], "two members follow");
  await follower.kill();
  const { client } = await cluster.leader();
  for (let i = 0; i < 40; i++) await put(client, `key/${i % 7}`, String(i));
  await eventually("the leader has compacted its log", async () =>
    /saved snapshot to disk/.test(await (await cluster.leader()).log()),
  );
  await follower.start();
  await eventually(
    "the snapshot is installed",
    async () => /applied snapshot/.test(await follower.log()),
    responseTimeoutMs,
  );
  for (const member of cluster.members) {
    await succeed(member.client, "Defragment", {});
    await put(member.client, "key", member.name);
  }
  await expectAgreement(cluster);
  await follower.stop();
  assert.equal(mainThreadCalls(), "");
});

test("libuv's threads and the store thread are running before a member serves requests", {
  timeout,
}, async (t) => {
  const cluster = await TestCluster.start(t, { kinds: ["etcdlike"] });
  const tasks = `/proc/${cluster.member(0).process.pid}/task`;
  const names = readdirSync(tasks).map((id) => readFileSync(`${tasks}/${id}/comm`, "utf8").trim());
  assert.ok(names.includes("libuv-worker") && names.includes("store"), names.join());
});
