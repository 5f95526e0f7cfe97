// Follows docs/operations/etcd-does-not-start.md with etcd 3.4, which restores a snapshot with its own etcdctl.

import assert from "node:assert/strict";
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { dbFile } from "../../damage/etcd-fixture.ts";
import { etcdctl, etcdctlLines } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { etcdlike } from "../support/command.ts";
import { clientOf, put, putEach, succeed } from "../support/kv.ts";
import { assertFails, dbDamages, keysIn, messages, rescue } from "./failed-etcd.ts";

const release = "3.4";
const flags = ["--snapshot-count=20", "--bcrypt-cost=4", "--max-request-bytes=12000000"];
const startEtcd = (t: TestContext, dataDir: string, tool = "etcd-3.4") =>
  startMember(t, { kind: "etcd", tool, dataDir, flags });

/** The history has a lease, transactions, deletions, a compaction and a restart. */
async function createDirectory(t: TestContext, dataDir: string) {
  const first = await startEtcd(t, dataDir);
  await putEach(first, 10, (i) => ({ key: `k${i}`, value: "old" }));
  await first.stop();
  const oldDb = readFileSync(join(dataDir, dbFile));

  const etcd = await startEtcd(t, dataDir);
  const client = clientOf(t, etcd);
  await succeed(client, "LeaseGrant", { ID: 10n, TTL: 1_000_000 });
  for (let i = 0; i < 100; i++) {
    const key = `k${i}`;
    await succeed(client, "Txn", {
      compare: [{ key, target: "MOD", result: "EQUAL", mod_revision: 0 }],
      success: [{ request_put: { key, value: "v".repeat(60 * i), lease: i % 7 === 0 ? 10n : 0n } }],
      failure: [{ request_delete_range: { key } }],
    });
  }
  await etcdctlLines(etcd, ["compact 50 --physical", "put last write"]);
  const keys = await keysIn(etcd);
  await etcd.stop();
  return { oldDb, keys };
}

test("etcd 3.4 prints each message, and starts with all keys after a salvage", async (t) => {
  const intact = join(scratchDir(t), "intact");
  const { oldDb, keys } = await createDirectory(t, intact);
  const copyOf = (t: TestContext) => {
    const dataDir = join(scratchDir(t), "data");
    cpSync(intact, dataDir, { recursive: true });
    return dataDir;
  };
  const assertServes = async (t: TestContext, dataDir: string) => {
    const etcd = await startEtcd(t, dataDir);
    assert.deepEqual(await keysIn(etcd), keys);
    await etcdctl(etcd, "put", "next", "write");
  };

  for (const [message, edit] of Object.entries({ ...dbDamages, [messages.oldDb]: () => oldDb })) {
    await t.test(message, async (t) => {
      const dataDir = copyOf(t);
      const db = readFileSync(join(dataDir, dbFile));
      writeFileSync(join(dataDir, dbFile), edit(db) ?? db);
      await assertFails({ release, dataDir }, message);
      await assertServes(t, await rescue(release, dataDir));
    });
  }

  await t.test("by the steps for a kubeadm node", async (t) => {
    const dataDir = copyOf(t);
    writeFileSync(join(dataDir, dbFile), oldDb);
    const [salvaged, exported] = [`${dataDir}-salvaged`, `${dataDir}-exported`];
    const member = ["--name=default", "--initial-advertise-peer-urls=http://localhost:2380"];
    for (const command of [
      [
        "snapshot",
        "salvage",
        dataDir,
        `--data-dir=${salvaged}`,
        "--initial-cluster-token=rescued",
        ...member,
      ],
      ["export-datadir", `--data-dir=${salvaged}`, `--out=${exported}`],
    ]) {
      const { code, stderr } = await etcdlike(...command);
      assert.equal(code, 0, stderr);
    }
    await assertServes(t, exported);
  });

  await t.test("without a WAL, where the salvage raises the revision", async (t) => {
    const dataDir = copyOf(t);
    rmSync(join(dataDir, "member/wal"), { recursive: true });
    await assertServes(t, await rescue(release, dataDir, ["--accept-loss"]));
  });
});

test("etcd 3.4 cannot read its own WAL entry of over 10 MiB, but etcd 3.5 and a salvage can", async (t) => {
  const dataDir = join(scratchDir(t), "data");
  const etcd = await startEtcd(t, dataDir);
  await put(clientOf(t, etcd), "large", "x".repeat(11_000_000));
  const keys = await keysIn(etcd);
  await etcd.stop();
  await assertFails({ release, dataDir }, messages.entryTooLarge);

  assert.deepEqual(await keysIn(await startEtcd(t, await rescue(release, dataDir))), keys);
  assert.deepEqual(await keysIn(await startEtcd(t, dataDir, "etcd-3.5")), keys);
});

/** Damages the directory of an etcd with authentication, and expects its users and keys after a salvage. */
async function assertRescuesUsers(t: TestContext, damage: (dataDir: string) => Promise<void> | void) {
  const dataDir = join(scratchDir(t), "data");
  const root = "--user=root:secret";
  const etcd = await startEtcd(t, dataDir);
  await etcdctlLines(etcd, ["user add root:secret", "role add root", "user grant-role root root"]);
  await etcdctlLines(etcd, ["auth enable", `${root} put last write`]);
  const keys = await keysIn(etcd, root);
  await etcd.stop();
  await damage(dataDir);

  const rescued = await startEtcd(t, await rescue(release, dataDir));
  assert.deepEqual(await keysIn(rescued, root), keys);
  await assert.rejects(etcdctl(rescued, "get", "last"), /user name is empty/);
}

test("etcd 3.4 with authentication starts with its users and keys, although its WAL has passwords in clear text", (t) =>
  assertRescuesUsers(t, (dataDir) => rmSync(join(dataDir, dbFile))));

test("etcd 3.4 with authentication starts with its users and keys, if db has all changes of passwords", (t) =>
  assertRescuesUsers(t, async (dataDir) => {
    const message = "panic: page N already freed";
    writeFileSync(join(dataDir, dbFile), dbDamages[message](readFileSync(join(dataDir, dbFile))));
    await assertFails({ release, dataDir }, message);
  }));
