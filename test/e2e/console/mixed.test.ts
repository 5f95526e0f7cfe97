// The console on a cluster of etcd and etcdlike members, as during a migration.

import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../../node/lib/assert.ts";
import { Cluster } from "../../tools/cluster.ts";
import { ask, startConsole } from "./support.ts";

test("the console uses an etcdlike member wherever it is listed, and says why traffic is missing", async (t) => {
  const cluster = await Cluster.start({ kinds: ["etcd", "etcdlike", "etcdlike"] });
  t.after(() => cluster.stop());
  const endpoints = cluster.members.map(({ process }) => must(process, "the member runs").clientUrl);
  const [etcd, , stopped] = endpoints;
  await cluster.kill(cluster.member(2));

  const console = await startConsole(t, ["--endpoints", endpoints.join(",")]);
  assert.equal((await ask(console, "about", {})).kind, "etcdlike");
  assert.equal((await ask(console, "usage", { prefix: "" })).hasHistory, true);
  assert.deepEqual((await ask(console, "top", {}))?.missing, [
    { endpoint: etcd, isSupported: false },
    { endpoint: stopped, isSupported: true },
  ]);

  const withoutOurs = await startConsole(t, ["--endpoints", `${etcd},${stopped}`]);
  assert.equal((await ask(withoutOurs, "about", {})).kind, "etcd");
});
