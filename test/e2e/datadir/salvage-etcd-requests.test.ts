// The WAL has requests and not their outcomes. These histories have requests that fail or repeat, from which a salvage
// must conclude neither too much nor too little.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { textOf } from "../../../node/lib/bytes.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import type { InputMessage } from "../../conformance/messages.ts";
import { dbFile, startEtcd } from "../../damage/etcd-fixture.ts";
import { type Files, filesIn } from "../../damage/fixture.ts";
import { recover } from "../../damage/verdict.ts";
import { etcdctl, etcdctlLines, tool } from "../../tools/etcdctl.ts";
import { clientOf } from "../support/kv.ts";
import { BoltEditor } from "./bolt-editor.ts";
import { compact, killed, send, times } from "./etcd-history.ts";

type Request = readonly [method: string, message: InputMessage];

const put = (key: string, value: string, lease = 0n): Request => ["Put", { key, value, lease }];
const putIf = (key: string, modRevision: number, value: string): Request => [
  "Txn",
  {
    compare: [{ key, target: "MOD", mod_revision: modRevision }],
    success: [{ request_put: { key, value } }],
  },
];
const toggle = (key: string): Request => [
  "Txn",
  {
    compare: [{ key, target: "VALUE", value: "on" }],
    success: [{ request_put: { key, value: "off" } }],
    failure: [{ request_put: { key, value: "on" } }],
  },
];
const grant: Request = ["LeaseGrant", { ID: 7n, TTL: 100_000 }];
const revoke: Request = ["LeaseRevoke", { ID: 7n }];
const others = (prefix: string, count = 5) =>
  times(count, (n) => put(`/${prefix}/${n}`, `${prefix}-${n}`.padEnd(300, ".")));

/** Starts an etcd whose WAL lacks these first requests. */
async function etcdAfter(t: TestContext, requests: readonly Request[]) {
  const dir = scratchDir(t);
  const [snapshot, dataDir] = [join(dir, "snapshot.db"), join(dir, "restored")];
  const first = await startEtcd("3.6", join(dir, "first"));
  t.after(() => first.stop());
  await send(first, [...requests, ...others("old", 30)]);
  await etcdctl(first, "snapshot", "save", snapshot);
  await tool("etcdutl", "snapshot", "restore", snapshot, `--data-dir=${dataDir}`);
  const etcd = await startEtcd("3.6", dataDir);
  t.after(() => etcd.stop());
  const salvageOf =
    (files: Files) =>
    (db = files.get(dbFile) as Buffer) =>
      recover(join(dir, "copy"), new Map(files).set(dbFile, db));
  return {
    etcd,
    db: () => new BoltEditor(readFileSync(join(dataDir, dbFile))),
    /** Kills etcd, and returns a function that salvages its files with another `db`. */
    async end() {
      const { files, keys } = await killed(etcd, dataDir);
      return { keys, salvage: salvageOf(files) };
    },
    /** Like `end`, for an etcd whose keys need a login. */
    async kill() {
      await etcd.kill();
      return salvageOf(filesIn(dataDir));
    },
  };
}

async function assertExact(history: Awaited<ReturnType<typeof etcdAfter>>): Promise<void> {
  const { keys, salvage } = await history.end();
  const result = await salvage();
  assert.deepEqual([result.losses.slice(0, 3), result.keys], [[], keys]);
}

test("a put with a lease that has ended fails again, although the lease is revoked after it", async (t) => {
  const history = await etcdAfter(t, [grant, put("service", "old", 7n), revoke, put("service", "new owner")]);
  await send(history.etcd, others("new"));
  for (const request of [put("service", "old", 7n), revoke])
    assert.equal((await clientOf(t, history.etcd).call(...request)).ok, false);
  await assertExact(history);
});

test("a failed update of an old key is no sign of a damaged value", async (t) => {
  const history = await etcdAfter(t, []);
  await send(history.etcd, [putIf("/old/29", 2, "x".repeat(300)), ...others("new")]);
  await compact(history.etcd);
  await assertExact(history);
});

test("a failed creation is no sign of a lost key, if the key has expired since", async (t) => {
  const history = await etcdAfter(t, [grant, put("lock", "1", 7n)]);
  await send(history.etcd, [putIf("lock", 0, "2"), revoke, ...others("new")]);
  await compact(history.etcd);
  await assertExact(history);
});

test("deleted keys in free pages are no loss if the last entry adds a role", async (t) => {
  const history = await etcdAfter(t, others("gone", 1500));
  await send(history.etcd, [["DeleteRange", { key: "/gone/", range_end: "/gone0" }], ...others("new")]);
  await compact(history.etcd);
  await etcdctl(history.etcd, "role", "add", "last");
  const { keys, salvage } = await history.end();
  const db = history.db();
  db.zero(...db.pages.filter((page) => /t\n.\/gone\//s.test(db.page(page).toString("latin1"))));
  assert.ok(db.bytes.includes("gone-300."), "a free page has a deleted key");
  const result = await salvage(db.bytes);
  assert.deepEqual([result.losses.slice(0, 3), result.keys], [[], keys]);
});

test("the WAL shows damage in a value that was created and never updated", async (t) => {
  const history = await etcdAfter(t, []);
  await send(history.etcd, [putIf("secret", 0, "created-value"), putIf("next", 0, "1"), ...others("new")]);
  await compact(history.etcd);
  const { salvage } = await history.end();
  const db = history.db();
  db.clearFreePages();
  db.bytes.write("damaged", db.bytes.indexOf("created-value"));
  const { losses } = await salvage(db.bytes);
  assert.deepEqual(
    losses.map(({ kind, key }) => [kind, key && textOf(key)]),
    [["value", "secret"]],
  );
});

test("entries with repeated values are not applied twice to a root page that a later commit has reused", async (t) => {
  const history = await etcdAfter(t, []);
  for (let i = 0; i < 10; i++) await send(history.etcd, [toggle("flag")]);
  const earlier = history.db();
  await send(
    history.etcd,
    times(3, () => toggle("flag")),
  );
  const { keys, salvage } = await history.end();
  const db = history.db();
  db.clearFreePages();
  const root = db.rootOf("key");
  db.write(db.list, earlier.page(earlier.list));
  db.setRoot("key", db.list, root);
  const result = await salvage(db.bytes);
  assert.notEqual(result.keys.get("flag"), keys.get("flag"), "nothing in the files shows the right position");
  assert.ok(result.losses.some(({ key }) => key && textOf(key) === "flag"));
  // The earlier file is intact, and its commits confirm each other.
  const fromEarlier = await salvage(earlier.bytes);
  assert.deepEqual([fromEarlier.losses, fromEarlier.keys], [[], keys]);
});

test("a stale page of users or roles does not undo a change unnoticed", async (t) => {
  const history = await etcdAfter(t, []);
  const names = times(20, (n) => `name-${n}`);
  await etcdctlLines(history.etcd, [
    ...names.flatMap((name) => [
      `user add ${name}:old`,
      `role add ${name}`,
      `role grant-permission ${name} read /${name.repeat(5)}`,
    ]),
    "user grant-role name-3 name-3",
  ]);
  await send(history.etcd, others("new"));
  const earlier = history.db();
  await etcdctlLines(history.etcd, [
    "user delete name-1",
    "user revoke-role name-3 name-3",
    "user add late:p",
    "role delete name-5",
    `role revoke-permission name-6 /${"name-6".repeat(5)}`,
  ]);
  await send(history.etcd, [["UserChangePassword", { name: "name-2", password: "new" }]]);
  const { salvage } = await history.end();
  assert.deepEqual((await salvage()).losses, []);
  const db = history.db();
  const buckets = ["authUsers", "authRoles"];
  db.zero(...db.pages.filter((page) => page !== db.list && db.page(page).includes("consistent_index")));
  for (const bucket of buckets) db.write(db.rootOf(bucket), earlier.page(earlier.rootOf(bucket)));
  const changed = (await salvage(db.bytes)).losses.map(({ text }) =>
    /changed (.*), but/.exec(text)?.[1]?.replace(/ for .*/, ""),
  );
  assert.deepEqual(changed, [
    "user name-1",
    "role name-3 of user name-3",
    "user late",
    "role name-5",
    "the permission of role name-6",
    "the password of name-2",
  ]);
});

test("a stale page does not bring back a user whom root has deleted, and a denied deletion is no loss", async (t) => {
  const history = await etcdAfter(t, []);
  const root = "--user=root:secret";
  await etcdctlLines(history.etcd, [
    ...times(20, (n) => `user add name-${n}:old`),
    "user add root:secret",
    "user grant-role root root",
    "auth enable",
  ]);
  // A snapshot commits the store.
  const commit = () => etcdctl(history.etcd, root, "snapshot", "save", join(scratchDir(t), "snapshot.db"));
  await commit();
  const earlier = history.db();
  await etcdctl(history.etcd, root, "user", "delete", "name-1");
  await assert.rejects(etcdctl(history.etcd, "--user=name-2:old", "user", "delete", "name-3"), /denied/);
  await commit();
  const salvage = await history.kill();
  assert.deepEqual((await salvage()).losses, []);
  const db = history.db();
  db.zero(...db.pages.filter((page) => page !== db.list && db.page(page).includes("consistent_index")));
  db.write(db.rootOf("authUsers"), earlier.page(earlier.rootOf("authUsers")));
  const changed = (await salvage(db.bytes)).losses.map(({ text }) => /changed (.*), but/.exec(text)?.[1]);
  assert.deepEqual(changed, ["user name-1"]);
});
