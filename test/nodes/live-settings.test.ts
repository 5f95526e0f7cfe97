// Prefix quotas, preferred zones and compaction near the quota on real nodes. No member may restart.
import assert from "node:assert/strict";
import { before, test } from "node:test";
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

  for (let i = 0; i < 40; i++) await etcdctl(["put", "history"], { input: "v".repeat(1_000_000) });
  await poll("the Event", async () =>
    (await kubectl("get", "events", "-n", namespace)).includes("CompactedNearQuota"),
  );
  await poll("the preferred zone leads", async () => (await status("leader")) === follower.metadata.name);
  await etcdctl(["put", "/t/a/small", "v"]);
  for (let i = 0; i < 6; i++)
    await assert.rejects(etcdctl(["put", "/t/a/large", "v".repeat(2_000)]), /prefix quota exceeded/);
  assert.deepEqual(await runs(), first);
  for (const prefix of ["/*/*/", "/a*", "\\x"])
    await assert.rejects(patchSpec({ prefixQuotas: [{ prefix, keys: 1 }] }), /should match/);
});
