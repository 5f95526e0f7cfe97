// Swapping a member's image: etcdlike starts on the data directory of a real etcd, and an export converts it back.

import assert from "node:assert/strict";
import { readFile, rename, rm, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { exitCodes } from "../../../node/lib/fatal.ts";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { isFull } from "../../../node/lib/testing/mode.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { TestClient } from "../../conformance/client.ts";
import { etcdctl, tool } from "../../tools/etcdctl.ts";
import { type Member, startMember } from "../../tools/member.ts";
import { freePort } from "../../tools/ports.ts";
import { hashKv } from "../snapshot/support.ts";
import { etcdlike, logLines } from "../support/command.ts";
import { putEach, succeed } from "../support/kv.ts";
import { checksums, clusterVersionIs, copyOf, fill, runOn, stateOf, without } from "./support.ts";

const lockFile = "member/lock";

for (const ending of ["stop", "kill"] as const) {
  for (const [version, name, next, nextName] of [
    ["3.5", "etcd-3.5", "3.6", "etcd"],
    ["3.6", "etcd", "3.6", "etcd"],
    ["3.7", "etcd-3.7", "3.7", "etcd-3.7"],
  ] as const) {
    if (!isFull && (ending === "kill") !== (version === "3.6")) continue;
    test(`etcdlike starts on the data directory of etcd ${version} after a ${ending}, and serves the same state as etcd ${next}`, async (t) => {
      const dir = scratchDir(t);
      const dataDir = join(dir, "data");
      const flags = ["--snapshot-count", "20"];
      const before = await startMember(t, { kind: "etcd", tool: name, dataDir, flags });
      const { ports } = before;
      const lease = await fill(before);
      // etcd 3.5 does not report the revision of the hash.
      const [hash] = (await hashKv(before)).split(", ");
      await before[ending]();

      const reference = await copyOf(dataDir, join(dir, "reference"));
      const etcd = await startMember(t, { kind: "etcd", tool: nextName, dataDir: reference, ports });
      await clusterVersionIs(etcd, `${next}.0`);
      const expected = await stateOf(etcd, lease);
      await etcd.stop();

      const db = await readFile(join(dataDir, "member/snap/db"));
      const ours = await startMember(t, { kind: "etcdlike", dataDir, ports });
      await clusterVersionIs(ours, `${next}.0`);
      assert.deepEqual(await stateOf(ours, lease), expected);
      assert.equal((await hashKv(ours)).split(", ")[0], hash);
      assert.ok(
        db.equals(await readFile(join(dataDir, "member/snap/db.before-etcdlike"))),
        "the original is as it was",
      );
      await etcdctl(ours, "alarm", "disarm");
      await etcdctl(ours, "put", "after", "the swap");
      const later = await hashKv(ours);
      await ours.stop();

      // The next start finds etcd's original store, which is now older.
      const again = await startMember(t, { kind: "etcdlike", dataDir, ports });
      assert.equal(await hashKv(again), later);
      const swapped = await stateOf(again, lease);
      await again.stop();

      const out = join(dir, "out");
      const exported = await etcdlike("export-datadir", "--data-dir", dataDir, "--out", out);
      assert.equal(exported.code, 0, exported.stderr);
      const env = { ETCD_VERIFY: "all" };
      const back = await startMember(t, { kind: "etcd", tool: nextName, dataDir: out, ports, env });
      assert.deepEqual(await stateOf(back, lease), swapped);
      assert.equal(await etcdctl(back, "get", "--print-value-only", "after"), "the swap\n");
      await etcdctl(back, "put", "back", "again");
    });
  }
}

for (const [version, name] of [
  ["3.5", "etcd-3.5"],
  ["3.6", "etcd"],
] as const) {
  if (!isFull && version !== "3.5") continue;
  test(`etcdlike replays the WAL of etcd ${version} when the database is far behind, and reaches the same state as etcd 3.6`, async (t) => {
    const dir = scratchDir(t);
    const dataDir = join(dir, "data");
    // etcd commits nothing to its backend before it is killed, so members, versions and keys are only in the WAL.
    const flags = ["--backend-batch-interval", "1h", "--backend-batch-limit", "1000000"];
    const before = await startMember(t, { kind: "etcd", tool: name, dataDir, flags });
    const { ports } = before;
    await clusterVersionIs(before, `${version}.0`);
    const granted = await etcdctl(before, "lease", "grant", "3000");
    const lease = /lease ([0-9a-f]+) granted/.exec(granted)?.[1] ?? "";
    await putEach(before, 30, (i) => ({
      key: `key${i % 12}`,
      value: `value${i}`,
      lease: BigInt(`0x${lease}`),
    }));
    await before.kill();
    const { log, store } = JSON.parse((await etcdlike("inspect", dataDir)).stdout);
    assert.ok(log.commit - (store.appliedIndex ?? 0) > 25, JSON.stringify({ log, store }));

    const reference = await copyOf(dataDir, join(dir, "reference"));
    const etcd = await startMember(t, { kind: "etcd", dataDir: reference, ports });
    await clusterVersionIs(etcd, "3.6.0");
    const expected = await stateOf(etcd, lease);
    await etcd.stop();
    const ours = await startMember(t, { kind: "etcdlike", dataDir, ports });
    await clusterVersionIs(ours, "3.6.0");
    assert.deepEqual(await stateOf(ours, lease), expected);
  });
}

test("a 3.7 member that was downgraded to 3.6 is taken over at 3.6", async (t) => {
  const dir = scratchDir(t);
  const dataDir = join(dir, "data");
  const etcd = await startMember(t, { kind: "etcd", tool: "etcd-3.7", dataDir });
  const { ports } = etcd;
  const lease = await fill(etcd);
  await clusterVersionIs(etcd, "3.7.0");
  await etcdctl(etcd, "downgrade", "enable", "3.6");
  await clusterVersionIs(etcd, "3.6.0");
  const before = await stateOf(etcd, lease);
  await etcd.stop();

  const reference = await copyOf(dataDir, join(dir, "reference"));
  const real = await startMember(t, { kind: "etcd", dataDir: reference, ports });
  await downgradeIsOver(real);
  const expected = await stateOf(real, lease);
  await real.stop();
  const ours = await startMember(t, { kind: "etcdlike", dataDir, ports });
  await downgradeIsOver(ours);
  const after = await stateOf(ours, lease);
  assert.deepEqual(after, expected);
  // The backend hash covers the downgrade record, which has changed.
  assert.deepEqual({ ...after, hash: "" }, { ...before, hash: "" });
});

/** The first member at the lower version finishes the downgrade a few seconds after its start. */
async function downgradeIsOver({ endpoint }: Member): Promise<void> {
  const client = new TestClient(endpoint);
  await eventually(
    "the downgrade is over",
    async () => {
      const { downgradeInfo } = await succeed(client, "Status", {});
      return (downgradeInfo as { readonly enabled?: boolean } | undefined)?.enabled !== true;
    },
    60_000,
  );
  client.close();
}

test("users survive a takeover from etcd and an export back to etcd", async (t) => {
  const dir = scratchDir(t);
  const dataDir = join(dir, "data");
  const etcd = await startMember(t, { kind: "etcd", dataDir });
  const { ports } = etcd;
  await etcdctl(etcd, "put", "key", "value");
  await etcdctl(etcd, "user", "add", "root:secret");
  await etcdctl(etcd, "user", "grant-role", "root", "root");
  await etcdctl(etcd, "auth", "enable");
  await etcd.stop();
  const expectGuarded = async (member: Member): Promise<void> => {
    await assert.rejects(etcdctl(member, "get", "key"), /user name is empty/);
    assert.match(await etcdctl(member, "--user", "root:secret", "get", "key"), /^key\nvalue\n/);
  };
  const ours = await startMember(t, { kind: "etcdlike", dataDir, ports });
  await expectGuarded(ours);
  await ours.stop();
  const out = join(dir, "exported");
  const { code, stderr } = await etcdlike("export-datadir", "--data-dir", dataDir, "--out", out);
  assert.equal(code, 0, stderr);
  await expectGuarded(await startMember(t, { kind: "etcd", dataDir: out, ports }));
});

test("etcdlike starts on a data directory that etcdutl restored with a new membership, whether or not etcd has run on it", async (t) => {
  const dir = scratchDir(t);
  const source = await startMember(t, { kind: "etcd", dataDir: join(dir, "source") });
  await etcdctl(source, "put", "a", "1");
  await etcdctl(source, "snapshot", "save", join(dir, "s.db"));
  await source.stop();
  const { ports, peerUrl } = source;
  const dataDir = join(dir, "data");
  const cluster = [`--initial-cluster=default=${peerUrl}`, `--initial-advertise-peer-urls=${peerUrl}`];
  const restore = ["snapshot", "restore", join(dir, "s.db"), `--data-dir=${dataDir}`];
  await tool("etcdutl", ...restore, ...cluster, "--initial-cluster-token=restored");
  const unused = await copyOf(dataDir, join(dir, "unused"));
  await (await startMember(t, { kind: "etcd", dataDir, ports })).stop();
  for (const one of [unused, dataDir]) {
    const ours = await startMember(t, { kind: "etcdlike", dataDir: one, ports });
    await etcdctl(ours, "put", "b", "2");
    assert.equal(await etcdctl(ours, "get", "--print-value-only", "a"), "1\n");
    await ours.stop();
  }
});

test("etcdlike rejects an etcd 3.5 data directory with v2 keys, and starts after the steps that the errors suggest", async (t) => {
  const dir = scratchDir(t);
  const dataDir = join(dir, "data");
  const old = { kind: "etcd", tool: "etcd-3.5", dataDir } as const;
  const skip = "--v2-deprecation=write-only-skip-check";
  const expectRejected = async (text: RegExp, ...flags: readonly string[]): Promise<void> => {
    const files = await checksums(dataDir);
    const { code, stderr } = await runOn(dataDir, ...flags);
    assert.equal(code, exitCodes.UNKNOWN_ENTRY, stderr);
    assert.match(stderr, text);
    assert.deepEqual(without([lockFile], await checksums(dataDir)), without([lockFile], files));
  };
  const first = await startMember(t, { ...old, flags: ["--enable-v2"] });
  const { ports } = first;
  const body = new URLSearchParams({ value: "only copy" });
  assert.ok((await fetch(`${first.clientUrl}/v2/keys/shop/network`, { method: "PUT", body })).ok);
  await first.stop();
  await expectRejected(/disallowed v2 WAL.*PUT \/shop\/network/, skip);

  const second = await startMember(t, { ...old, ports, flags: ["--snapshot-count=1"] });
  await etcdctl(second, "put", "a", "1");
  await second.stop();
  await expectRejected(/disallowed custom content in v2store.*\.snap has data of the v2 API \(\/shop\)/);
  await expectRejected(/disallowed custom content in v2store/, "--v2-deprecation=gone");

  const dropping = await startMember(t, { kind: "etcdlike", dataDir, ports, flags: [skip] });
  assert.match(await readFile(dropping.logFile, "utf8"), /"warn".*dropping v2store content.*\/shop/);
  await dropping.stop();
  const ours = await startMember(t, { kind: "etcdlike", dataDir, ports });
  assert.equal(await etcdctl(ours, "get", "--print-value-only", "a"), "1\n");
});

test("a snapshot with v2 keys from an etcd 3.5 leader is installed only with --v2-deprecation=write-only-skip-check", async (t) => {
  const dir = scratchDir(t);
  const flags = ["--enable-v2", "--snapshot-count=1"];
  const leader = await startMember(t, {
    kind: "etcd",
    tool: "etcd-3.5",
    dataDir: join(dir, "leader"),
    flags,
  });
  const body = new URLSearchParams({ value: "only copy" });
  assert.ok((await fetch(`${leader.clientUrl}/v2/keys/shop`, { method: "PUT", body })).ok);
  await etcdctl(leader, "put", "a", "1");
  const ports = { client: await freePort(), peer: await freePort() };
  const peerUrl = `http://127.0.0.1:${ports.peer}`;
  await etcdctl(leader, "member", "add", "new", "--learner", `--peer-urls=${peerUrl}`);
  const cluster = `--initial-cluster=default=${leader.peerUrl},new=${peerUrl}`;
  const joining = ["--name=new", cluster, "--initial-cluster-state=existing"];
  const learner = { kind: "etcdlike", dataDir: join(dir, "learner"), ports } as const;
  const readyText = "disallowed custom content in v2store";
  await (await startMember(t, { ...learner, flags: joining, readyText })).stop();
  const ours = await startMember(t, {
    ...learner,
    flags: [...joining, "--v2-deprecation=write-only-skip-check"],
  });
  assert.equal(await etcdctl(ours, "get", "--consistency=s", "--print-value-only", "a"), "1\n");
});

test("a data directory that a running etcd uses is rejected with LOCKED", async (t) => {
  const dir = scratchDir(t);
  const dataDir = join(dir, "data");
  const etcd = await startMember(t, { kind: "etcd", dataDir });
  const rejected = await runOn(dataDir);
  assert.equal(rejected.code, exitCodes.LOCKED, rejected.stderr);
  assert.match(rejected.stderr, /held by a running etcd/);
  await etcdctl(etcd, "put", "it", "goes on");
});

test("writes that etcd acknowledged between two runs of etcdlike are kept", async (t) => {
  const dir = scratchDir(t);
  const dataDir = join(dir, "data");
  const first = await startMember(t, { kind: "etcd", dataDir });
  const { ports } = first;
  await etcdctl(first, "put", "a", "etcd");
  await first.stop();
  const ours = await startMember(t, { kind: "etcdlike", dataDir, ports });
  await etcdctl(ours, "put", "b", "ours");
  await ours.kill();

  const db = join(dataDir, "member/snap/db");
  await rename(`${db}.before-etcdlike`, db);
  // Both use the same WAL, so etcd sees etcdlike's writes. etcd then releases segments that etcdlike's store would
  // need.
  const flags = ["--snapshot-count", "20", "--experimental-snapshot-catchup-entries", "5"];
  const between = await startMember(t, { kind: "etcd", dataDir, ports, flags });
  assert.equal(await etcdctl(between, "get", "--print-value-only", "b"), "ours\n");
  await putEach(between, 50, (i) => ({ key: "c", value: `etcd ${i}` }));
  const hash = await hashKv(between);
  await between.stop();

  const again = await startMember(t, { kind: "etcdlike", dataDir, ports });
  assert.equal(await hashKv(again), hash);
  assert.equal(await etcdctl(again, "get", "--print-value-only", "c"), "etcd 49\n");
  const messages = logLines(await readFile(again.logFile, "utf8")).map(({ msg }) => msg);
  assert.ok(messages.includes("took over the store of a real etcd"));
  await again.stop();
  const inspected = await etcdlike("inspect", dataDir);
  assert.equal(JSON.parse(inspected.stdout).kind, "etcdlike");
});

test("an etcd database that is older than the WAL's latest snapshot, or truncated, is rejected", async (t) => {
  const dir = scratchDir(t);
  const dataDir = join(dir, "data");
  const db = join(dataDir, "member/snap/db");
  const etcd = await startMember(t, { kind: "etcd", dataDir, flags: ["--snapshot-count", "20"] });
  const { ports } = etcd;
  await etcdctl(etcd, "put", "a", "1");
  await etcd.stop();
  const stale = await readFile(db);
  const again = await startMember(t, { kind: "etcd", dataDir, ports, flags: ["--snapshot-count", "20"] });
  await putEach(again, 50, (i) => ({ key: "a", value: `${i}` }));
  await again.stop();

  const newest = await readFile(db);
  await writeFile(db, stale);
  const rejected = await runOn(dataDir);
  assert.equal(rejected.code, exitCodes.STORE_DAMAGED, rejected.stderr);
  assert.match(rejected.stderr, /has applied index \d+ of term \d+, the log has no such entry/);

  await writeFile(db, newest);
  await truncate(db, 8192);
  const cut = await runOn(dataDir);
  assert.equal(cut.code, exitCodes.STORE_DAMAGED, cut.stderr);
  assert.match(cut.stderr, /snap\/db: the file has 8192 bytes/);
  const inspected = await etcdlike("inspect", dataDir);
  assert.equal(inspected.code, 1);
  const { log, problems } = JSON.parse(inspected.stdout);
  assert.ok(log.commit > 50);
  assert.equal(problems[0].part, "etcd store");

  await rm(db);
  await writeFile(db, newest);
  const ours = await startMember(t, { kind: "etcdlike", dataDir, ports });
  assert.equal(await etcdctl(ours, "get", "--print-value-only", "a"), "49\n");
});

test("a takeover uses a snapshot that etcd received but had not installed yet", async (t) => {
  const dir = scratchDir(t);
  const dataDir = join(dir, "data");
  const flags = ["--snapshot-count", "20"];
  const etcd = await startMember(t, { kind: "etcd", dataDir, flags });
  const { ports } = etcd;
  await etcdctl(etcd, "put", "a", "1");
  await etcd.stop();
  const db = join(dataDir, "member/snap/db");
  const stale = await readFile(db);
  const again = await startMember(t, { kind: "etcd", dataDir, ports, flags });
  await putEach(again, 50, (i) => ({ key: "a", value: `${i}` }));
  await again.stop();
  const { snapshot } = JSON.parse((await etcdlike("inspect", dataDir)).stdout);
  // The snapshot's database, under the file name that etcd gives a received snapshot.
  await writeFile(
    join(dataDir, "member/snap", `${snapshot.index.toString(16).padStart(16, "0")}.snap.db`),
    await readFile(db),
  );
  await writeFile(db, stale);
  const ours = await startMember(t, { kind: "etcdlike", dataDir, ports });
  assert.equal(await etcdctl(ours, "get", "--print-value-only", "a"), "49\n");
  assert.ok(stale.equals(await readFile(`${db}.before-etcdlike`)));
});

test("a real etcd starts on an exported data directory whose oldest WAL segments were purged", async (t) => {
  const dir = scratchDir(t);
  const dataDir = join(dir, "data");
  const flags = [
    "--snapshot-count",
    "50",
    "--snapshot-catchup-entries",
    "20",
    "--wal-segment-bytes",
    "65536",
  ];
  const ours = await startMember(t, { kind: "etcdlike", dataDir, flags });
  const { ports } = ours;
  const load = ["put", "--total", "600", "--val-size", "1000", "--key-space-size", "100"];
  await tool("benchmark", "--endpoints", ours.endpoint, ...load);
  const hash = await hashKv(ours);
  await ours.kill();
  const segments = [...(await checksums(join(dataDir, "member/wal"))).keys()].filter((name) =>
    name.endsWith(".wal"),
  );
  assert.ok(!segments.some((name) => name.startsWith("0000000000000000-")), segments.join());
  const out = join(dir, "out");
  const exported = await etcdlike("export-datadir", "--data-dir", dataDir, "--out", out);
  assert.equal(exported.code, 0, exported.stderr);
  const etcd = await startMember(t, { kind: "etcd", dataDir: out, ports, env: { ETCD_VERIFY: "all" } });
  assert.equal(await hashKv(etcd), hash);
});
