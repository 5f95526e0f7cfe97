// A member that restarts on an empty data directory while it is being replaced. Like a restarted container, it still has
// the --initial-cluster of its last start.

import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { test } from "node:test";
import { etcdctl } from "../../tools/etcdctl.ts";
import { TestCluster } from "../support/clusters.ts";

/** The settings that the operator gives every member of a new cluster. */
const managed = ["--exit-on-cluster-mismatch", "--strict-learner-check=false", "--membership-manager=tests"];

test("a wiped member names the cause of its exit at every step of its replacement", {
  timeout: 240_000,
}, async (t) => {
  const cluster = await TestCluster.start(t, {
    kinds: ["etcdlike", "etcdlike", "etcdlike"],
    flags: ["--strict-learner-check=false"],
  });
  const [wiped, via] = await cluster.followers();
  assert.ok(wiped !== undefined && via !== undefined);
  const outdated = cluster.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join();
  await wiped.kill();
  const outputOf = async (state: "new" | "existing", ...flags: readonly string[]) => {
    await rm(wiped.dataDir, { recursive: true, force: true });
    return wiped.start(state, { flags: [`--initial-cluster=${outdated}`, ...flags] }).then(
      async () => (await wiped.ended()).log,
      (error: unknown) => String(error),
    );
  };
  const exitsWith = (step: string, reason: string) =>
    t.test(`${reason} ${step}`, async () => {
      for (const state of ["new", "existing"] as const)
        assert.match(await outputOf(state, ...managed), new RegExp(`"reason":"${reason}"`));
    });

  const successor = await cluster.join("etcdlike", via, { isLearner: true });
  await exitsWith("after its successor has joined", "DATA_LOST");
  await cluster.promote(successor, via);
  await exitsWith("after its successor was promoted", "DATA_LOST");

  await t.test("a member with another name gets etcd's error for the outdated list", async () => {
    const renamed = outdated.replace(`${wiped.name}=`, "other=");
    const output = await outputOf("existing", "--name=other", `--initial-cluster=${renamed}`);
    assert.match(output, /member count is unequal/);
  });

  const id = await cluster.hexIdOf(wiped, via);
  await etcdctl(via, "member", "update", id, "--peer-urls=http://127.0.0.1:1");
  await exitsWith("after its peer URL has changed, as in a migration", "DATA_LOST");
  await etcdctl(via, "member", "update", id, `--peer-urls=${wiped.peerUrl}`);

  await cluster.remove(wiped, via);
  // A linearizable request makes each member apply the removal.
  for (const member of cluster.running) await etcdctl(member, "member", "list");
  await exitsWith("after it was removed", "REMOVED");

  await t.test("without a manager, it may never have been added, and gets etcd's error", async () => {
    assert.match(await outputOf("existing"), /no match found for existing member/);
  });
  await t.test("it gets etcd's error while a peer that may know it does not respond", async () => {
    await via.kill();
    assert.match(await outputOf("existing", ...managed), /no match found for existing member/);
  });
});
