// The cluster version follows the stored data. It rises to 3.7 only when every member opts in, and a downgrade lowers
// it again.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import type { Message } from "../../conformance/messages.ts";
import { etcdctl, tool } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { clusterVersionIs, exportInPlace, fill } from "../datadir/support.ts";
import { scrape } from "../observe/exposition.ts";
import { hashKv } from "../snapshot/support.ts";
import { expectAgreement, TestCluster, type TestMember } from "../support/clusters.ts";
import { etcdlike } from "../support/command.ts";
import { put, succeed } from "../support/kv.ts";

const timeout = 600_000;
/** The leader decides on the version every 4 s. */
const twoDecisionsMs = 9_000;
const optInto37 = ["--compatible-version=3.7"];

async function versionsOf({ client }: TestMember): Promise<string> {
  const { version, storageVersion, downgradeInfo } = await succeed(client, "Status", {});
  const isDowngrading = (downgradeInfo as Message | undefined)?.["enabled"] === true;
  return `${version} with data of ${storageVersion}${isDowngrading ? ", downgrading" : ""}`;
}

async function allReport({ running }: TestCluster, expected: string): Promise<void> {
  const isReported = async () =>
    (await Promise.all(running.map(versionsOf))).every((one) => one === expected);
  await eventually(`all report ${expected}`, isReported, 60_000);
}

async function restart(member: TestMember, flags: readonly string[]): Promise<void> {
  await member.stop();
  await member.start("new", { flags });
}

test("the cluster version rises to 3.7 when all members opt in, and returns to 3.6 only through a downgrade", {
  timeout,
}, async (t) => {
  const cluster = await TestCluster.start(t, { kinds: ["etcdlike", "etcdlike", "etcdlike"] });
  const [first, second, third] = [cluster.member(0), cluster.member(1), cluster.member(2)];
  await put(first.client, "a", "1");
  await allReport(cluster, "3.6.18 with data of 3.6.0");
  for (const member of [first, second]) await restart(member, optInto37);
  await cluster.moveLeader(first);
  await delay(twoDecisionsMs);
  assert.equal(await versionsOf(first), "3.7.5 with data of 3.6.0");
  assert.equal(await versionsOf(third), "3.6.18 with data of 3.6.0");

  await restart(third, optInto37);
  await allReport(cluster, "3.7.5 with data of 3.7.0");
  for (const member of [second, third]) await restart(member, []);
  await allReport(cluster, "3.7.5 with data of 3.7.0");

  await etcdctl(await cluster.leader(), "downgrade", "enable", "3.6");
  await clusterVersionIs(first.process, "3.6.0");
  await delay(twoDecisionsMs);
  assert.equal(await versionsOf(first), "3.7.5 with data of 3.6.0, downgrading");
  await restart(first, []);
  await allReport(cluster, "3.6.18 with data of 3.6.0");
  const joined = await cluster.join("etcd", first, { isLearner: true });
  await cluster.promote(joined, first);
  await expectAgreement(cluster);

  const dir = scratchDir(t);
  const [file, dataDir] = [join(dir, "snapshot.db"), join(dir, "data")];
  await etcdctl(first.process, "snapshot", "save", file);
  await tool("etcdutl", "snapshot", "restore", file, "--data-dir", dataDir);
  assert.equal(await hashKv(await startMember(t, { kind: "etcd", dataDir })), await hashKv(first.process));
});

test("after a downgrade from 3.7, etcd 3.6 starts on the export of the data directory", {
  timeout,
}, async (t) => {
  const dataDir = join(scratchDir(t), "data");
  const raised = await startMember(t, { kind: "etcdlike", dataDir, flags: optInto37 });
  const { ports } = raised;
  await fill(raised);
  await clusterVersionIs(raised, "3.7.0");
  const hash = await hashKv(raised);
  await raised.stop();

  const lowered = await startMember(t, { kind: "etcdlike", dataDir, ports });
  await etcdctl(lowered, "downgrade", "enable", "3.6");
  await clusterVersionIs(lowered, "3.6.0");
  await lowered.stop();
  await exportInPlace({ dataDir });
  assert.equal(await hashKv(await startMember(t, { kind: "etcd", dataDir, ports })), hash);
});

test("an etcd 3.7 snapshot keeps its version and KV hash when it is restored to etcdlike and back to etcd", {
  timeout,
}, async (t) => {
  const dir = scratchDir(t);
  let member = await startMember(t, { kind: "etcd", tool: "etcd-3.7", dataDir: join(dir, "etcd") });
  await fill(member);
  await clusterVersionIs(member, "3.7.0");
  const hash = await hashKv(member);
  for (const name of ["first", "second"]) {
    const [file, dataDir] = [join(dir, `${name}.db`), join(dir, name)];
    await etcdctl(member, "snapshot", "save", file);
    assert.equal(
      JSON.parse((await etcdlike("snapshot", "status", file, "-w", "json")).stdout).version,
      "3.7.0",
    );
    const restored = await etcdlike("snapshot", "restore", file, "--data-dir", dataDir);
    assert.equal(restored.code, 0, restored.stderr);
    member = await startMember(t, { kind: "etcdlike", dataDir });
    await clusterVersionIs(member, "3.7.0");
    assert.equal(await hashKv(member), hash);
  }
  const stream = await fetch(`http://127.0.0.1:${member.ports.peer}/raft/stream/message/1`);
  assert.equal(stream.headers.get("x-server-version"), "3.7.5");
  const dataDir = join(dir, "back");
  await tool("etcdutl-3.7", "snapshot", "restore", join(dir, "second.db"), "--data-dir", dataDir);
  assert.equal(await hashKv(await startMember(t, { kind: "etcd", tool: "etcd-3.7", dataDir })), hash);
});

for (const [version, name, flags] of [
  ["3.6", "etcd", []],
  ["3.7", "etcd-3.7", optInto37],
] as const) {
  test(`AuthStatus, feature gates and the metrics that 3.7 added are as in etcd ${version}`, {
    timeout,
  }, async (t) => {
    const etcd = await TestCluster.start(t, { kinds: ["etcd"], tool: name });
    const ours = await TestCluster.start(t, { kinds: ["etcdlike"], flags });
    const [expected, found] = await Promise.all([etcd, ours].map((cluster) => behaviourOf(cluster, version)));
    assert.deepEqual(found, expected);
    assert.equal(found?.isStatusPublic, version === "3.7");
    assert.equal(
      found?.series.includes('etcd_server_request_duration_seconds_count {"success":"true","type":"Put"}'),
      version === "3.7",
    );
  });
}

async function behaviourOf(cluster: TestCluster, version: string) {
  const member = cluster.member(0);
  const { client, process } = member;
  await clusterVersionIs(process, `${version}.0`);
  await put(client, "a", "1");
  await succeed(client, "Range", { key: "a" });
  await client.call("Range", { key: "a", revision: 1_000 });
  await succeed(client, "Txn", { success: [{ request_range: { key: "a" } }] });
  await etcdctl(member, "user", "add", "root:secret");
  await etcdctl(member, "auth", "enable");
  const isStatusPublic = (await client.call("AuthStatus", {})).ok;
  const series = [...(await scrape(process.clientUrl))]
    .filter(([family]) =>
      /^etcd_server_(request_duration|version|feature_enabled)|_watch_send_loop_/.test(family),
    )
    .flatMap(([, { series }]) => series)
    // Members propose the Cluster* requests without any client.
    .filter(({ name, labels }) => !name.endsWith("_bucket") && !labels["type"]?.startsWith("Cluster"))
    .map(({ name, labels }) => `${name} ${JSON.stringify(labels, Object.keys(labels).sort())}`);
  return { isStatusPublic, series: series.sort() };
}
