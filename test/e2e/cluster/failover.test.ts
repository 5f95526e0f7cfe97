// Repeatedly kills the leader with SIGKILL under load. Measures the time until a write sent after the kill is
// acknowledged, and checks that no acknowledged write is lost. `--subject etcd` measures a real etcd cluster.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { isFull } from "../../../node/lib/testing/mode.ts";
import { ClusterLoad } from "../support/cluster-load.ts";
import { expectAgreement, TestCluster, type TestMember } from "../support/clusters.ts";
import { subject } from "../support/mode.ts";

const kills = isFull ? 50 : 2;
const timeout = 60_000 + kills * 60_000;
const probeIntervalMs = 10;
const probeTimeoutMs = 60_000;
const writesBetween = 200;

test(`killing the leader ${kills} times under load loses no acknowledged write`, {
  timeout,
}, async (t) => {
  const cluster = await TestCluster.start(t, { kinds: [subject, subject, subject] });
  const load = new ClusterLoad(cluster);
  load.start();
  const tookMs: number[] = [];
  for (let round = 0; round < kills; round++) {
    await load.waitForWrites(writesBetween);
    const leader = await cluster.leader();
    const survivors = cluster.members.filter((member) => member !== leader);
    const killedAt = performance.now();
    await leader.kill();
    tookMs.push((await firstWrite(survivors, round)) - killedAt);
    await load.waitForWrites(writesBetween);
    await leader.start();
  }
  await load.stop();
  await load.expectNoLostWrites();
  await expectAgreement(cluster);
  tookMs.sort((a, b) => a - b);
  const at = (share: number) => (tookMs[Math.min(kills - 1, Math.floor(kills * share))] ?? 0).toFixed(0);
  t.diagnostic(`first write after the kill: p50 ${at(0.5)} ms, p99 ${at(0.99)} ms, ${kills} kills`);
  t.diagnostic(load.summary());
});

/** Keeps sending writes to both survivors, and returns the time of the first acknowledgement. */
async function firstWrite(survivors: readonly TestMember[], round: number): Promise<number> {
  let acknowledgedAt: number | undefined;
  const end = performance.now() + probeTimeoutMs;
  for (let i = 0; acknowledgedAt === undefined; i++) {
    assert.ok(performance.now() < end, `no write is acknowledged within ${probeTimeoutMs} ms`);
    for (const { client, name } of survivors)
      void client.call("Put", { key: `probe/${round}/${name}/${i}`, value: "x" }).then((outcome) => {
        if (outcome.ok) acknowledgedAt ??= performance.now();
      });
    await delay(probeIntervalMs);
  }
  return acknowledgedAt;
}
