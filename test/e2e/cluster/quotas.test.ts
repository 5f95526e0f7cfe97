// `--compact-near-quota`, prefix quotas and leader priorities on three real members.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import type { Message } from "../../conformance/messages.ts";
import { etcdctl, etcdctlLines } from "../../tools/etcdctl.ts";
import { mustRun } from "../archive/support.ts";
import { TestCluster, type TestMember } from "../support/clusters.ts";
import { hashKv, put, succeed } from "../support/kv.ts";

const timeout = 240_000;
const kinds = ["etcdlike", "etcdlike", "etcdlike"] as const;
const mebibyte = 1024 * 1024;
const resourceExhausted = 8;

function fileWith(t: TestContext, text: string): string {
  const dir = mkdtempSync(join(tmpdir(), "quotas-test-"));
  t.after(() => rmSync(dir, { recursive: true }));
  writeFileSync(join(dir, "file"), text);
  return join(dir, "file");
}

async function metric({ endpoint }: TestMember, series: string): Promise<number | undefined> {
  const lines = (await (await fetch(`http://${endpoint}/metrics`)).text()).split("\n");
  const line = lines.find((one) => one.startsWith(`${series} `));
  return line === undefined ? undefined : Number(line.slice(series.length));
}

/** Puts through all members, `inFlight` at a time, until one is rejected. Resolves to the distinct errors. */
async function flood(
  { running }: Pick<TestCluster, "running">,
  load: { readonly count: number; readonly inFlight: number; readonly valueBytes: number },
  keyOf: (i: number) => string,
): Promise<string[]> {
  const value = new Uint8Array(load.valueBytes);
  const errors = new Set<string>();
  let next = 0;
  const writers = Array.from({ length: load.inFlight }, async (_, writer) => {
    const { client } = running[writer % running.length] as TestMember;
    while (next < load.count && errors.size === 0) {
      const outcome = await client.call("Put", { key: keyOf(next++), value });
      if (!outcome.ok) errors.add(`${outcome.code} ${outcome.text.replace(/\d+/g, "N")}`);
    }
  });
  await Promise.all(writers);
  return [...errors];
}

test("overwrites of ten times the quota all succeed, and NOSPACE from live data clears after deletes", {
  timeout,
}, async (t) => {
  const flags = [`--quota-backend-bytes=${32 * mebibyte}`, "--compact-near-quota"];
  const cluster = await TestCluster.start(t, { kinds, flags });
  const member = cluster.member(0);
  const watch = cluster.member(1).client.watch();
  watch.send({ create_request: { key: "k7" } });
  await watch.until((received) => received.length > 0, timeout);
  const load = { count: 5_000, inFlight: 24, valueBytes: 64 * 1024 };
  assert.deepEqual(await flood(cluster, load, (i) => `k${i % 100}`), []);
  const events = () => watch.received.flatMap((one) => (one["events"] ?? []) as Message[]);
  await watch.until(() => events().length === 50, timeout);
  watch.cancel();
  assert.match(await (await cluster.leader()).log(), /compacted the oldest history/);

  const errors = await flood(cluster, load, (i) => `live/${i}`);
  assert.deepEqual(errors, [`${resourceExhausted} etcdserver: mvcc: database space exceeded`]);
  await eventually("the alarm", async () => (await etcdctl(member, "alarm", "list")).includes("NOSPACE"));
  await etcdctlLines(member, ["user add root:secret", "user grant-role root root", "auth enable"]);
  const root = (...args: string[]) => etcdctl(member, "--user=root:secret", ...args);
  await root("del", "--prefix", "live/");
  await eventually("no alarm", async () => (await root("alarm", "list")) === "");
  await root("put", "after", "1");
  for (const one of cluster.members) {
    await eventually(
      "a small file",
      async () => Number(await metric(one, "etcd_mvcc_db_total_size_in_bytes")) < 32 * mebibyte,
    );
  }
});

test("a flooded prefix is rejected within 10 % of its limit through all members, also after restarts", {
  timeout,
}, async (t) => {
  const file = fileWith(t, "- {prefix: /t/*/, bytes: 1MiB}\n- {prefix: /few/, keys: 2}\n");
  const cluster = await TestCluster.start(t, { kinds, flags: [`--prefix-quota-file=${file}`] });
  const member = cluster.member(0);
  const load = { count: 10_000, inFlight: 300, valueBytes: 10_000 };
  const text = 'etcdlike: prefix quota exceeded: "/t/a/" uses N of N bytes, and the request would add N';
  const used = () => metric(member, 'etcdlike_prefix_quota_used{prefix="/t/a/",resource="bytes"}');
  assert.deepEqual(await flood(cluster, load, (i) => `/t/a/${i}`), [`${resourceExhausted} ${text}`]);
  await put(member.client, "/t/b/x", "another tenant");
  const bytes = Number(await used());
  assert.ok(bytes > 0.98 * mebibyte && bytes < 1.1 * mebibyte, `${bytes} bytes`);

  await put(member.client, "/t/a/0", new Uint8Array(load.valueBytes));
  const puts = (...keys: string[]) => ({ success: keys.map((key) => ({ request_put: { key } })) });
  const rejected = await member.client.call("Txn", puts("/other", "/few/1", "/few/2", "/few/3"));
  assert.match(rejected.ok ? "" : rejected.text, /"\/few\/" has 0 of 2 keys, and the request would add 3/);
  assert.equal(await etcdctl(member, "get", "/other"), "");
  await succeed(member.client, "Txn", {
    ...puts("/few/1", "/few/2"),
    failure: puts("/few/3", "/few/4").success,
  });
  assert.equal(await etcdctl(member, "alarm", "list"), "");

  const before = await used();
  await Promise.all(cluster.members.map((one) => one.kill()));
  await Promise.all(cluster.members.map((one) => one.start("existing")));
  assert.deepEqual(await flood(cluster, load, (i) => `/t/a/again ${i}`), [`${resourceExhausted} ${text}`]);
  assert.equal(await used(), before);
  await etcdctl(member, "del", "--prefix", "/t/a/1");
  await put(member.client, "/t/a/after the deletes", new Uint8Array(load.valueBytes));
});

test("with an etcd member as the leader, quotas hold, its writes count, and the hashes stay equal", {
  timeout,
}, async (t) => {
  const flags = [`--prefix-quota-file=${fileWith(t, "- {prefix: /t/*/, keys: 200}")}`];
  const cluster = await TestCluster.start(t, { kinds: ["etcd", "etcdlike", "etcdlike"] });
  const [real, ours] = [cluster.member(0), cluster.members.slice(1)];
  await cluster.moveLeader(real);
  for (const member of ours) {
    await member.stop();
    await member.start("existing", { flags });
  }
  for (let i = 0; i < 100; i++) await put(real.client, `/t/a/etcd ${i}`, "v");
  const errors = await flood(
    { running: ours },
    { count: 1_000, inFlight: 50, valueBytes: 100 },
    (i) => `/t/a/${i}`,
  );
  assert.match(errors.join(), /^8 [^,]*"\/t\/a\/" has N of N keys, and the request would add N$/);
  const { count } = await succeed(real.client, "Range", { key: "/t/a/", range_end: "/t/a0" });
  assert.ok(Number(count) >= 200 && Number(count) <= 208, `${count} keys`);

  const revision = await put(real.client, "/t/a/beyond the limit", "v");
  for (const { client } of ours) {
    await put(client, "/t/b/k", "another tenant");
    assert.equal(await hashKv(client, revision), await hashKv(real.client, revision));
  }
});

test("the quota file is reloaded, an invalid one is ignored, and a user sees only its own quotas", {
  timeout,
}, async (t) => {
  const file = fileWith(t, "");
  const cluster = await TestCluster.start(t, { kinds: ["etcdlike"], flags: [`--prefix-quota-file=${file}`] });
  const member = cluster.member(0);
  await etcdctlLines(member, [
    ...[
      "put /t/a/1 v",
      "put /t/b/1 v",
      "user add root:secret",
      "user add a:secret",
      "user grant-role root root",
    ],
    ...[
      "role add a",
      "user grant-role a a",
      "role grant-permission a readwrite /t/a/ --prefix",
      "auth enable",
    ],
  ]);
  writeFileSync(file, "- {prefix: /t/*/, keys: 1}\n- {prefix: /t/, bytes: 1MB}\n");
  await eventually(
    "the new quotas",
    async () => (await metric(member, 'etcdlike_prefix_quota_limit{prefix="/t/a/",resource="keys"}')) === 1,
  );
  const usage = (user: string) =>
    mustRun(["usage", `--endpoints=${member.endpoint}`, `--user=${user}:secret`]);
  assert.match(
    await usage("a"),
    /Prefix quotas:\nLIVE +LIMIT +KEYS +KEY LIMIT +PREFIX\n *17 B +- +1 +1 +\/t\/a\/\n$/,
  );
  assert.match(await usage("root"), /\/t\/b\/\n.* 1\.0 MB +2 +- +\/t\/\n$/);
  await assert.rejects(etcdctl(member, "--user=a:secret", "put", "/t/b/2", "v"), /permission denied/);

  writeFileSync(file, "- {prefix: /t/*/, keys: many}\n");
  await eventually("the warning", async () => (await metric(member, "etcdlike_settings_files_valid")) === 0);
  await assert.rejects(
    etcdctl(member, "--user=a:secret", "put", "/t/a/2", "v"),
    /"\/t\/a\/" has 1 of 1 keys/,
  );
  await member.stop();
  assert.match(
    await member.logOfFailedStart(),
    /invalid --prefix-quota-file .*entry 1: invalid keys \\*"many/,
  );
});

test("a tenant that rewrites one key is stopped before the store is full, until a compaction", {
  timeout,
}, async (t) => {
  const flags = [
    `--quota-backend-bytes=${64 * mebibyte}`,
    `--prefix-quota-file=${fileWith(t, "- {prefix: /*/, bytes: 1MiB}")}`,
  ];
  const cluster = await TestCluster.start(t, { kinds: ["etcdlike"], flags });
  const { client } = cluster.member(0);
  const errors = await flood(cluster, { count: 10_000, inFlight: 1, valueBytes: 30_000 }, () => "/a/k");
  assert.match(errors.join(), /"\/a\/" uses N of N bytes for history, and the store needs a compaction$/);
  const revision = await put(client, "/b/k", "another tenant");
  await succeed(client, "Compact", { revision });
  await put(client, "/a/k", "v");
});

test("leadership goes to the higher priority after a kill and at a shutdown, and etcd members are not disturbed", {
  timeout,
}, async (t) => {
  const cluster = await TestCluster.start(t, { kinds: [...kinds, "etcdlike", "etcd"] });
  const [low, middle, high, first, real] = cluster.members as [
    TestMember,
    TestMember,
    TestMember,
    TestMember,
    TestMember,
  ];
  const flags = [
    ["--leader-priority=1"],
    ["--leader-priority=2"],
    [`--leader-priority-file=${fileWith(t, "3\n")}`],
  ];
  await cluster.moveLeader(real);
  for (const [i, member] of [low, middle, high].entries()) {
    await member.stop();
    await member.start("existing", { flags: flags[i] ?? [] });
  }
  const revision = await put(real.client, "k", "v");
  await eventually(
    "equal hashes",
    async () => (await hashKv(high.client, 0)) === (await hashKv(real.client, revision)),
  );
  assert.equal(await cluster.leader(), real);
  await real.kill();
  await eventually("the highest priority leads", async () => (await cluster.leader()) === high);
  await cluster.moveLeader(first);
  await put(first.client, "k", "w");
  // A new leader learns the priorities from the responses to its first heartbeats, which a read sends.
  for (let i = 0; i < 20; i++) await succeed(first.client, "Range", { key: "k" });
  await first.stop();
  assert.equal(await cluster.leader(), high);
});
