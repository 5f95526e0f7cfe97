// Members under a cgroup CPU limit, which needs root. `npm run bench -- cpu-limit` compares more situations with etcd.

import assert from "node:assert/strict";
import { test } from "node:test";
import { contenderOf } from "../../bench/contenders.ts";
import { holdWithGoClient } from "../../bench/cpu-observers.ts";
import { LimitedCluster } from "../../bench/limited-cluster.ts";

test("three overloaded members with 100m of CPU keep the 100 leases of one Go client alive", async (t) => {
  const cluster = new LimitedCluster(contenderOf("built"));
  t.after(() => cluster.remove());
  await cluster.prepare({ size: 3, millicores: 1000 });
  await Promise.all(cluster.pods.map((pod) => cluster.run(pod)));
  const { pod: leader } = await cluster.leader();
  const countLost = await holdWithGoClient(cluster, [leader], { ttl: 15, leases: 100 });
  for (const { container } of cluster.pods) container.setLimit(100);

  // The load lasts for two TTLs.
  const endMs = performance.now() + 30_000;
  const writers = Array.from({ length: 150 }, async (_, i) => {
    const put = { key: `k${i}`, value: "v".repeat(1000) };
    while (performance.now() < endMs) await cluster.call(cluster.pods[i % 3] ?? leader, "Put", put);
  });
  await Promise.all(writers);

  assert.equal(await countLost(), 0);
  assert.equal(((await cluster.call(leader, "LeaseLeases"))["leases"] as unknown[]).length, 100);
});
