// An acknowledged removal survives a kill of the remaining member, whichever member has acknowledged it. It needs root.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { TestCluster, type TestMember } from "../support/clusters.ts";
import { put, succeed } from "../support/kv.ts";
import { injectDiskFault } from "../support/traced-disk.ts";

/** Without its strict check, a member need not have been connected to its peer for 5 s. */
const flags = ["--strict-reconfig-check=false"];

for (const role of ["leader", "follower"])
  for (const asked of ["removed", "remaining"] as const)
    test(`the ${asked} member acknowledges the removal of the ${role} of two only when a slow disk has it`, {
      timeout: 300_000,
    }, async (t) => {
      const cluster = await TestCluster.start(t, { kinds: ["etcdlike", "etcdlike"], flags });
      const pair = [await cluster.leader(), ...(await cluster.followers())];
      const [removed, remaining] = (role === "leader" ? pair : pair.toReversed()) as [TestMember, TestMember];
      const { header } = await succeed(removed.client, "Status", {});
      const ID = (header as { member_id: bigint }).member_id;
      {
        await using faults = new AsyncDisposableStack();
        await injectDiskFault(faults, remaining.process, { part: "wal", delayMs: 300 });
        await succeed({ removed, remaining }[asked].client, "MemberRemove", { ID });
        process.kill(remaining.process.pid, "SIGKILL");
      }
      await remaining.kill();
      assert.match((await removed.ended()).log, /permanently removed/);
      await remaining.start("existing");
      await eventually("the remaining member serves", () => put(remaining.client, "key", "value"));
    });
