// A client leaks leases through a member that has more memory than another, on which a second client leaks watches.
// The cgroup needs root.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { must } from "../../../node/lib/assert.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import type { TestClient } from "../../conformance/client.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { loopback } from "../../tools/member.ts";
import { MemoryGroup } from "../../tools/memory-group.ts";
import { TestCluster } from "../support/clusters.ts";
import { put, succeed } from "../support/kv.ts";

/** The limit of a member with 128 MiB, as in the manual. */
const leaseCountMax = 40_960;

/** Creates watches on several streams, each until the member cancels one. */
async function leakWatches(client: TestClient): Promise<void> {
  for (let i = 0; i < 4; i++) {
    const stream = client.watch();
    for (let count = 1000; !stream.received.some(({ canceled }) => canceled); count += 1000) {
      assert.ok(count < 100_000, "the member accepts too many watches");
      for (let j = 0; j < 1000; j++) stream.send({ create_request: { key: `watched/${count + j}` } });
      assert.ok(await stream.until(({ length }) => length === count, 60_000));
    }
  }
}

test("all members reject the grants that the smallest cannot hold, and it sends snapshots, restarts and lists its leases", {
  timeout: 600_000,
}, async (t) => {
  const group = new MemoryGroup(128 * 1024 * 1024);
  const cluster = await TestCluster.start(t, {
    kinds: ["etcdlike", "etcdlike"],
    hosts: [group.prefix, []].map((prefix) => ({ address: loopback, prefix })),
    flags: ["--election-timeout=5000"],
  });
  t.after(() => group.remove());
  const [small, large] = [
    must(cluster.running[0], "a member runs"),
    must(cluster.running[1], "another runs"),
  ];
  await leakWatches(small.client);
  let grantedCount = 0;
  const leak = async (): Promise<string> => {
    while (grantedCount <= leaseCountMax) {
      const outcome = await large.client.call("LeaseGrant", { TTL: 86_400 });
      if (!outcome.ok) return outcome.text;
      grantedCount++;
    }
    return "no rejection";
  };
  const rejections = new Set(await Promise.all(Array.from({ length: 500 }, leak)));
  assert.deepEqual([...rejections], ["etcdlike: too many leases for a member's memory"]);
  assert.equal(grantedCount, leaseCountMax);

  const directory = scratchDir(t);
  await Promise.all(
    ["a", "b", "c", "d"].map((name) => etcdctl(small, "snapshot", "save", join(directory, name))),
  );

  await small.stop();
  await small.start("existing");
  await put(small.client, "key", "value");
  const { leases } = await succeed(small.client, "LeaseLeases", {});
  assert.equal((leases as readonly unknown[]).length, leaseCountMax);
});
