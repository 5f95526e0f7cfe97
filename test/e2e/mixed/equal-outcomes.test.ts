// Requests that etcd members would apply differently or wrongly if etcdlike proposed them unchanged: transactions that
// are rejected because of a range, and grants that lower a permission.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { isFull } from "../../../node/lib/testing/mode.ts";
import type { InputMessage, Message } from "../../conformance/messages.ts";
import { etcdctl, etcdctlLines } from "../../tools/etcdctl.ts";
import { expectAgreement, expectNoPanic, TestCluster, type TestMember } from "../support/clusters.ts";
import { keyValue, put, succeed } from "../support/kv.ts";

const compacted = "etcdserver: mvcc: required revision has been compacted";
const future = "etcdserver: mvcc: required revision is a future revision";
const denied = "etcdserver: permission denied";
const farFuture = 1_000_000;
const raceRounds = 10;

const read = (key: string, revision = 0) => ({ request_range: { key, revision } });
const write = (key: string, more: InputMessage = {}) => ({ request_put: { key, ...more } });
const deleteFrom = (key: string) => ({ request_delete_range: { key, range_end: "\0" } });
const nested = (...success: readonly InputMessage[]) => ({ request_txn: { success } });
const exists = (key: string) => ({ key, target: "VERSION", result: "GREATER", version: 0 });

/** A name, the error (undefined for success), and a transaction around one write. */
type Row = readonly [string, string | undefined, (write: InputMessage) => InputMessage];

/** The store is compacted at revision 3, and the key k exists. */
const revisionRows: readonly Row[] = [
  ["a compacted revision", compacted, (w) => ({ success: [read("k", 2), w] })],
  ["a future revision", future, (w) => ({ success: [w, read("k", farFuture)] })],
  ["a negative revision", compacted, (w) => ({ success: [read("k", -1), w] })],
  ["the failure branch", compacted, (w) => ({ compare: [exists("none")], failure: [read("k", 2), w] })],
  ["a nested write", compacted, (w) => ({ success: [read("k", 2), nested(w)] })],
  ["a nested range", compacted, (w) => ({ success: [nested(read("k", 2)), w] })],
  [
    "a compare over many keys",
    future,
    (w) => ({
      compare: [{ ...exists("k"), range_end: "l" }],
      success: [read("k", 3), read("k", farFuture), read("k", 4), w],
    }),
  ],
  [
    "a missing lease before a compacted revision",
    "etcdserver: requested lease not found",
    (w) => ({ success: [write("other", { lease: 7n }), read("k", 2), w] }),
  ],
  [
    "a missing key",
    "etcdserver: key not found",
    (w) => ({ success: [write("x", { ignore_value: true }), w] }),
  ],
  [
    "a put that keeps the value of a key that it deletes",
    "etcdserver: key not found",
    (w) => ({ success: [w, nested(deleteFrom("j")), write("k", { ignore_value: true })] }),
  ],
  ["the branch not taken", undefined, (w) => ({ success: [w], failure: [read("k", 2)] })],
  ["the compaction's own revision", undefined, (w) => ({ success: [read("k", 3), w] })],
];

/** The user may read and write the prefix app/. */
const permissionRows: readonly Row[] = [
  ["a forbidden range", denied, (w) => ({ success: [read("k"), w] })],
  ["a forbidden range in the branch not taken", denied, (w) => ({ success: [w], failure: [read("k")] })],
  ["a forbidden nested range", denied, (w) => ({ success: [nested(read("k")), w] })],
  ["a permitted range", undefined, (w) => ({ success: [read("app/a"), w] })],
];

type Metadata = Readonly<Record<string, string>>;

async function login({ client }: TestMember, name: string): Promise<Metadata> {
  return { token: String((await succeed(client, "Authenticate", { name, password: "pw" }))["token"]) };
}

async function runRows(t: TestContext, cluster: TestCluster, rows: readonly Row[], metadata: Metadata = {}) {
  for (const [name, error, txnOf] of rows) {
    await t.test(`all members agree on a transaction with ${name}`, async () => {
      const key = `app/${name}`;
      const outcome = await cluster.member(0).client.call("Txn", txnOf(write(key)), metadata);
      assert.equal(outcome.ok ? undefined : outcome.text, error);
      for (const { client, kind } of cluster.members) {
        const found = await client.call("Range", { key }, metadata);
        assert.ok(found.ok);
        assert.equal(found.response["kvs"] !== undefined, outcome.ok, `the key on the ${kind} member`);
      }
    });
  }
}

for (const tool of isFull ? ["etcd-3.5", "etcd", "etcd-3.7"] : ["etcd"]) {
  test(`etcdlike and ${tool} members keep identical data`, { timeout: 300_000 }, async (t) => {
    const cluster = await TestCluster.start(t, {
      kinds: ["etcdlike", "etcd"],
      tool,
      flags: ["--bcrypt-cost=4"],
    });
    const [ours, etcd] = [cluster.member(0), cluster.member(1)];
    for (const value of ["1", "2", "3"]) await put(ours.client, "k", value);
    await succeed(ours.client, "Compact", { revision: 3 });
    await runRows(t, cluster, revisionRows);

    await t.test(
      "a range at a revision returns the same response as etcd, even for the latest revision",
      async () => {
        const revision = await put(etcd.client, "k", "new");
        const success = [read("k", revision), { request_delete_range: { key: "none" } }, read("k", 3)];
        const responses = async ({ client }: TestMember) =>
          (await succeed(client, "Txn", { success }))["responses"];
        assert.deepEqual(await responses(ours), await responses(etcd));
      },
    );

    /** Sends both requests together, so that the transaction is validated before the other request is applied. */
    const race = async (key: string, method: string, request: InputMessage, txn: InputMessage) => {
      const [, outcome] = await Promise.all([
        succeed(ours.client, method, request),
        ours.client.call("Txn", txn),
      ]);
      if (!outcome.ok) assert.equal(outcome.text, compacted);
      assert.equal(await keyValue(etcd.client, key), await keyValue(ours.client, key));
    };
    await t.test("all members agree on a transaction that a compaction overtakes", async () => {
      for (let i = 0; i < raceRounds; i++) {
        const revision = await put(ours.client, "k", "raced");
        const success = [read("k", revision), read("k", revision - 1), write(`race/${i}`, { value: "1" })];
        await race(`race/${i}`, "Compact", { revision, physical: true }, { success });
      }
    });
    await t.test("all members agree on a transaction whose compare changes meanwhile", async () => {
      for (let i = 0; i < raceRounds; i++) {
        const [flag, key] = [`flag/${i}`, `flipped/${i}`];
        const success = [read("k", 2), write(key, { value: "1" })];
        await race(key, "Put", { key: flag }, { compare: [exists(flag)], success });
      }
    });

    await etcdctlLines(ours, [
      ...["user add root:pw", "user grant-role root root", "user add web:pw", "role add web"],
      ...["user grant-role web web", "role grant-permission web read app/"],
      ...["role grant-permission web readwrite --prefix app/", "auth enable"],
    ]);
    const [web, root] = [await login(ours, "web"), await login(ours, "root")];
    await runRows(t, cluster, permissionRows, web);

    await t.test("a lowered permission blocks writes on all members", async () => {
      const perm = { permType: "READ", key: "app/", range_end: "app0" };
      // Through etcd the grant only adds a duplicate, on both members.
      assert.ok((await etcd.client.call("RoleGrantPermission", { name: "web", perm }, root)).ok);
      assert.ok((await ours.client.call("Put", { key: "app/x" }, await login(ours, "web"))).ok);
      assert.ok((await ours.client.call("RoleGrantPermission", { name: "web", perm }, root)).ok);
      for (const member of cluster.members) {
        const metadata = await login(member, "web");
        const outcome = await member.client.call("Put", { key: "app/x" }, metadata);
        assert.deepEqual(outcome, { ok: false, code: 7, text: denied });
        assert.ok((await member.client.call("Range", { key: "app/x" }, metadata)).ok);
        const role = await member.client.call("RoleGet", { role: "web" }, metadata);
        assert.equal(role.ok && (role.response["perm"] as readonly Message[]).length, 2);
      }
    });

    await etcdctl(ours, "--user=root:pw", "auth", "disable");
    await expectAgreement(cluster);
    await expectNoPanic(cluster);
  });
}

test("a lagging follower accepts a transaction that reads a revision that the follower has not applied yet", {
  timeout: 300_000,
}, async (t) => {
  const cluster = await TestCluster.start(t, { kinds: ["etcdlike", "etcd", "etcd"] });
  const [ours, etcd] = [cluster.member(0), cluster.member(1)];
  await cluster.moveLeader(etcd);
  for (let i = 0; i < raceRounds; i++) {
    process.kill(ours.process.pid, "SIGSTOP");
    const revision = await put(etcd.client, "k", String(i));
    const sent = succeed(ours.client, "Txn", { success: [read("k", revision), write("copy")] });
    await put(etcd.client, "other", "");
    process.kill(ours.process.pid, "SIGCONT");
    await sent;
  }
  await expectAgreement(cluster);
});
