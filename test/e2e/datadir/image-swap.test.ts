// A three-member cluster swaps its binary one member at a time, keeping the data directories, while clients write.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { etcdctl, tool } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { freePort } from "../../tools/ports.ts";
import { hashKv, writeHistory } from "../snapshot/support.ts";
import { ClusterLoad } from "../support/cluster-load.ts";
import { expectAgreement, expectNoPanic, TestCluster } from "../support/clusters.ts";
import { etcdlike } from "../support/command.ts";
import { keyValue, put, succeed } from "../support/kv.ts";
import { exportInPlace } from "./support.ts";

const timeout = 300_000;

test("three members switch from etcd to etcdlike one by one under load, and switch back with export-datadir", {
  timeout,
}, async (t) => {
  // Small enough that snapshots are saved and WAL segments are released during the test.
  const flags = ["--snapshot-count", "500", "--experimental-snapshot-catchup-entries", "100"];
  const cluster = await TestCluster.start(t, { kinds: ["etcd", "etcd", "etcd"], flags });
  const first = cluster.member(0);
  await succeed(first.client, "LeaseGrant", { ID: 77n, TTL: 3000n });
  await succeed(first.client, "Put", { key: "leased", value: "1", lease: 77n });
  for (let i = 0; i < 30; i++) await put(first.client, "history", `${i}`);
  const old = await put(first.client, "history", "old");
  await put(first.client, "history", "new");
  await succeed(first.client, "Compact", { revision: BigInt(old) });
  await expectAgreement(cluster);

  const load = new ClusterLoad(cluster);
  load.start();
  await load.waitForWrites();
  for (const kind of ["etcdlike", "etcd"] as const) {
    for (const member of cluster.members) {
      await member.stop();
      await load.waitForWrites();
      if (kind === "etcd") await exportInPlace(member);
      await member.start("new", { kind });
      await load.waitForWrites(300);
    }
    for (const member of cluster.members) assert.equal(member.kind, kind);
    await cluster.moveLeader(cluster.member(1));
    await load.waitForWrites();
  }
  await load.stop();
  await load.expectNoLostWrites();
  t.diagnostic(load.summary());
  await expectAgreement(cluster);
  await expectNoPanic(cluster);

  assert.equal(await keyValue(first.client, "leased"), "1");
  const lease = await succeed(first.client, "LeaseTimeToLive", { ID: 77n, keys: true });
  assert.ok(Number(lease["TTL"]) > 2000);
  const range = { key: "history", revision: BigInt(old) };
  const { kvs } = await succeed(first.client, "Range", range);
  const [kv] = kvs as readonly { readonly value: Uint8Array }[];
  assert.equal(Buffer.from(kv?.value ?? []).toString(), "old");
});

test("etcdlike and etcd members each restore the same snapshot and form one cluster", {
  timeout,
}, async (t) => {
  const dir = scratchDir(t);
  const source = await startMember(t, { kind: "etcd", dataDir: join(dir, "source") });
  await writeHistory(source);
  const file = join(dir, "snapshot.db");
  await etcdctl(source, "snapshot", "save", file);
  const names = ["m0", "m1", "m2"];
  const ports = await Promise.all(
    names.map(async () => ({ client: await freePort(), peer: await freePort() })),
  );
  const peerUrl = (i: number): string => `http://127.0.0.1:${ports[i]?.peer}`;
  const initialCluster = names.map((name, i) => `${name}=${peerUrl(i)}`).join();
  const bump = ["--bump-revision", "1000", "--mark-compacted"];
  const members = await Promise.all(
    names.map(async (name, i) => {
      const kind = name === "m2" ? "etcd" : "etcdlike";
      const dataDir = join(dir, name);
      const flags = ["--name", name, "--initial-cluster", initialCluster];
      const own = ["--initial-advertise-peer-urls", peerUrl(i), "--data-dir", dataDir];
      const restore = ["snapshot", "restore", file, ...flags, ...own, ...bump];
      if (kind === "etcd") await tool("etcdutl", ...restore);
      else assert.equal((await etcdlike(...restore)).code, 0);
      const at = ports[i];
      assert.ok(at !== undefined);
      return startMember(t, { kind, dataDir, ports: at, flags });
    }),
  );
  const [first] = members;
  assert.ok(first !== undefined);
  assert.equal((await etcdctl(first, "member", "list")).trim().split("\n").length, 3);
  await etcdctl(first, "put", "key1", "after the restore");
  const revision = Number((await hashKv(first)).split(", ")[1]);
  assert.ok(revision > 1000);
  const hashes = await Promise.all(members.map((member) => hashKv(member, revision)));
  assert.equal(new Set(hashes).size, 1, hashes.join());
  const old = etcdctl(first, "get", "key1", "--rev", "30");
  await assert.rejects(old, /required revision has been compacted/);
});
