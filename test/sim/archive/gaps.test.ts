// After a gap, only a recorded data directory shows that a member of etcdlike continues the timeline. This runs on virtual time.

import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../../node/lib/assert.ts";
import { SimEnvironment } from "./environment.ts";

for (const isTwin of [false, true]) {
  const result = isTwin
    ? "a twin whose recorded member is away needs consent, and begins a root"
    : "the cluster continues its timeline";
  test(`after a gap, ${result}`, async () => {
    const env = new SimEnvironment({ seed: 2, source: "service" }, {});
    const create = () => env.create({ clusterId: 2n, size: 3, revision: 1 });
    let cluster = create();
    const host = env.addHost(new Map([0, 1, 2].map((i) => [`m${i}`, () => cluster.members.slice(i, i + 1)])));
    await env.runFor(5_000);
    env.kill(host);
    if (isTwin) {
      cluster.end();
      cluster = create();
      must(cluster.members[0], "it has a member").isUp = false;
    }
    for (let i = 0; i < 50; i++) cluster.append("write");
    for (const member of cluster.members) member.firstIndex = cluster.log.length - 1;
    env.start(host);
    await env.runFor(35_000);
    assert.equal(host.process?.archiver.state.foreignCluster, isTwin ? "2" : undefined);
    host.adopted = cluster;
    env.restart(host, 0);
    await env.runFor(35_000);
    const { number, timeline, parent } = must(host.process?.archiver.state.current, "it has a range");
    assert.deepEqual([number, timeline, parent], [2, isTwin ? 2 : 1, null]);
  });
}
