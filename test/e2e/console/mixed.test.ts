// The console on a cluster of etcd and etcdlike members, as during a migration.

import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../../node/lib/assert.ts";
import { Cluster } from "../../tools/cluster.ts";
import { api, startConsole } from "./support.ts";

test("the console prefers an etcdlike endpoint to an etcd endpoint, and lists the endpoints that give no traffic statistics", async (t) => {
  const cluster = await Cluster.start({ kinds: ["etcd", "etcdlike", "etcdlike"] });
  t.after(() => cluster.stop());
  const endpoints = cluster.members.map(({ process }) => must(process, "the member runs").clientUrl);
  const [etcd, , stopped] = endpoints;
  await cluster.kill(cluster.member(2));

  const console = await startConsole(t, ["--endpoints", endpoints.join(",")]);
  assert.equal((await api(console, "about", {})).kind, "etcdlike");
  assert.equal((await api(console, "usage", { prefix: "" })).hasHistory, true);
  assert.deepEqual((await api(console, "top", {}))?.missing, [
    { endpoint: etcd, isSupported: false },
    { endpoint: stopped, isSupported: true },
  ]);

  const withoutEtcdlike = await startConsole(t, ["--endpoints", `${etcd},${stopped}`]);
  assert.equal((await api(withoutEtcdlike, "about", {})).kind, "etcd");
});
