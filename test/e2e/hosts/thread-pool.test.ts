// A member whose libuv pool is blocked by all of its other users at once. Needs root, for a mount namespace and port 53.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { lookupThreadsMax, readAheadThreadsMax } from "../../../node/lib/thread-pool.ts";
import { TestClient } from "../../conformance/client.ts";
import { loopback, startMember } from "../../tools/member.ts";
import { preloadLibrary } from "../../tools/preload.ts";
import { bulkValue, fill, wholeBulk } from "../support/bulk.ts";
import { TestCluster } from "../support/clusters.ts";
import { keyValue, put, succeed } from "../support/kv.ts";
import { startPrivateDns } from "../support/private-dns.ts";

const waitMs = 60_000;
const floodCount = 40;

/** Returns the command prefix for a member whose cold reads hang while the file `reads` exists. */
function hangingReads(reads: string): string[] {
  const library = preloadLibrary(join(import.meta.dirname, "..", "support", "hung-reads.c"));
  return ["env", `LD_PRELOAD=${library}`, `HUNG_READS=${reads}`];
}

async function fillReadShare(reads: string, count: number, startRange: () => void): Promise<void> {
  writeFileSync(reads, "");
  await eventually(
    "the reads fill their share",
    () => {
      startRange();
      return readFileSync(reads).length === count;
    },
    waitMs,
  );
}

test("the WAL rotates and saves snapshots while password hashes, dead names, cold reads and a settings file all hang", async (t) => {
  const dir = scratchDir(t);
  const [reads, settings, fifo] = ["reads", "priority", "fifo"].map((name) => join(dir, name)) as [
    string,
    string,
    string,
  ];
  writeFileSync(settings, "0\n");
  const dns = await startPrivateDns(t);
  dns.write("resolv.conf", "options timeout:30 attempts:5");
  dns.server.faults.set("*", "silent");
  const member = await startMember(t, {
    kind: "etcdlike",
    prefix: [...dns.prefix, ...hangingReads(reads)],
    // One hash of this cost takes days.
    flags: [
      "--bcrypt-cost=31",
      "--snapshot-count=10",
      `--max-learners=${floodCount}`,
      `--leader-priority-file=${settings}`,
    ],
  });
  try {
    const [client, patient] = [
      new TestClient(member.endpoint, waitMs),
      new TestClient(member.endpoint, 10 * waitMs),
    ];
    t.after(() => [client, patient].map((one) => one.close()));
    await fill(client, 5_000, 4_000);
    for (let i = 0; i < floodCount; i++)
      await succeed(client, "MemberAdd", { peerURLs: [`http://dead${i}.test:2380`], isLearner: true });
    const deadCount = () => new Set(dns.server.queried.filter((name) => /^dead\d+\.test$/.test(name))).size;
    await eventually("the lookups fill their share", () => deadCount() === lookupThreadsMax);
    await succeed(client, "Defragment", {});

    let endedCount = 0;
    const flood = (request: Promise<unknown>): void =>
      void request.finally(() => endedCount++).catch(() => {});
    execFileSync("mkfifo", [fifo]);
    renameSync(fifo, settings);
    for (let i = 0; i < floodCount; i++)
      flood(succeed(patient, "UserAdd", { name: `user${i}`, password: "secret" }));
    const readCount = readAheadThreadsMax - lookupThreadsMax;
    await fillReadShare(reads, readCount, () => flood(succeed(patient, "Range", wholeBulk)));
    const endedBefore = endedCount;

    const watch = client.watch();
    watch.send({ create_request: { key: "k" } });
    await watch.until((received) => received.length === 1, waitMs);
    for (let i = 0; i < 70; i++)
      await succeed(client, "Put", { key: "large", value: bulkValue(i, 1_000_000) });
    await put(client, "k", "v");
    assert.equal(await keyValue(client, "k"), "v");
    assert.ok(await watch.until((received) => received.length === 2, waitMs));
    watch.cancel();
    await succeed(client, "LeaseGrant", { ID: 1, TTL: 600 });
    const renewals = client.keepAlive();
    renewals.send({ ID: 1 });
    assert.ok(await renewals.until((received) => received.length === 1, waitMs));
    renewals.cancel();
    for (const path of ["/livez", "/readyz", "/metrics"])
      assert.equal((await fetch(member.clientUrl + path)).status, 200, path);

    assert.equal(readFileSync(reads).length, readCount);
    assert.equal(endedCount, endedBefore);
    assert.equal(deadCount(), lookupThreadsMax);
  } finally {
    rmSync(reads, { force: true });
    await member.kill();
  }
});

test("three members elect a new leader and commit while their cold reads hang", async (t) => {
  const dir = scratchDir(t);
  const readsOf = (i: number) => join(dir, `reads-${i}`);
  const cluster = await TestCluster.start(t, {
    kinds: ["etcdlike", "etcdlike", "etcdlike"],
    hosts: [0, 1, 2].map((i) => ({ address: loopback, prefix: hangingReads(readsOf(i)) })),
  });
  try {
    await fill(cluster.member(0).client, 5_000, 4_000);
    for (const [i, { client, endpoint }] of cluster.members.entries()) {
      await succeed(client, "Range", { key: "k" });
      await succeed(client, "Defragment", {});
      const patient = new TestClient(endpoint, 10 * waitMs);
      t.after(() => patient.close());
      await fillReadShare(
        readsOf(i),
        readAheadThreadsMax,
        () => void patient.call("Range", wholeBulk).catch(() => {}),
      );
    }
    await (await cluster.leader()).kill();
    const [follower] = await cluster.followers();
    assert.ok(follower !== undefined);
    await put(follower.client, "k", "v");
    assert.equal(await keyValue(follower.client, "k"), "v");
  } finally {
    for (const i of cluster.members.keys()) rmSync(readsOf(i), { force: true });
  }
});
