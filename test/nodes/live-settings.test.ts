// Prefix quotas, preferred zones and compaction near the quota on real nodes. No member may restart.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { isFull } from "../../node/lib/testing/mode.ts";
import {
  applyObjects,
  etcdctl,
  firstCluster,
  kubectl,
  nodeOf,
  patchSpec,
  pods,
  status,
  untilReady,
} from "./first-cluster.ts";
import { installOperator } from "./install.ts";
import { namespace } from "./namespaces.ts";
import { installPlugin, plugin } from "./plugin-user.ts";
import { poll } from "./poll.ts";

before(() => installOperator());

test("quotas and zones apply to running members, and compactions near the quota are Events", async (t) => {
  await applyObjects(
    firstCluster({
      options: { quotaBackendBytes: 16 << 20 },
      services: { client: { trafficDistribution: "PreferClose" } },
    }),
  );
  await untilReady(t, "three members", performance.now());
  const runs = async () =>
    (await pods()).map((pod) => `${pod.metadata.uid} ${pod.status.containerStatuses?.[0]?.restartCount}`);
  const [first, leader] = [await runs(), await status("leader")];
  const follower = (await pods()).find(({ metadata }) => metadata.name !== leader) ?? assert.fail();
  const preferredZones = [`zone-${nodeOf(follower).index}`];
  await patchSpec({ prefixQuotas: [{ prefix: "/t/*/", bytes: "1Ki" }], leadership: { preferredZones } });
  // As in etcd, a write that a follower forwards during the transfer times out, so the writes come after it.
  await poll("the preferred zone leads", async () => (await status("leader")) === follower.metadata.name);

  for (let i = 0; i < 40; i++) await etcdctl(["put", "history"], { input: "v".repeat(1_000_000) });
  await poll("the Event", async () =>
    (await kubectl("get", "events", "-n", namespace)).includes("CompactedNearQuota"),
  );
  await etcdctl(["put", "/t/a/small", "v"]);
  for (let i = 0; i < 6; i++)
    await assert.rejects(etcdctl(["put", "/t/a/large", "v".repeat(2_000)]), /prefix quota exceeded/);
  await installPlugin();
  assert.match(await plugin("usage first"), /Prefix quotas:\n.*\n *\d+ B +1\.0 kB +1 +- +\/t\/a\/\n$/);
  assert.deepEqual(await runs(), first);
  for (const prefix of ["/*/*/", "/a*", "\\x"])
    await assert.rejects(patchSpec({ prefixQuotas: [{ prefix, keys: 1 }] }), /should match/);
});

const skip = !isFull && "it waits for a minute";

test("NOSPACE from live data clears after deletes, and each step is an Event", { skip }, async () => {
  await assert.rejects(async () => {
    for (let i = 0; i < 100; i++) await etcdctl(["put", `live/${i}`], { input: "v".repeat(1_000_000) });
  }, /database space exceeded/);
  await etcdctl(["del", "--prefix", "live/"]);
  for (const reason of ["DefragmentedNearQuota", "DisarmedNoSpace"])
    await poll(reason, async () => (await kubectl("get", "events", "-n", namespace)).includes(reason));
  await etcdctl(["put", "after", "v"]);
});
