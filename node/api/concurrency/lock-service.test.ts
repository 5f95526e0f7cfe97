import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { anonymous, type Requester, root } from "../../core/auth/requester.ts";
import { SimpleTokens } from "../../core/auth/simple-tokens.ts";
import { textOf, utf8 } from "../../lib/bytes.ts";
import { leaseId } from "../../lib/ids.ts";
import { eventually } from "../../lib/testing/eventually.ts";
import { SimpleTokenProvider } from "../../member/auth/simple-token-provider.ts";
import { callerParts } from "../../member/testing/caller-parts.ts";
import { type OneMember, startOneMember } from "../../member/testing/one-member.ts";
import { codecs } from "../../wire/codecs.ts";
import { type InternalRaftRequest, PermissionType } from "../../wire/rpc.ts";
import { FakeCall } from "../testing/member.ts";
import { LockService } from "./lock-service.ts";

const simpleTokens = new SimpleTokens({ ttlMs: 60_000, nowMs: () => 0 });
let member: OneMember;
let service: LockService;

before(async () => {
  member = await startOneMember({
    tokens: new SimpleTokenProvider(simpleTokens),
    simpleTokens,
    usesCertificates: false,
  });
  service = new LockService(callerParts(member.api));
  for (const id of [1n, 2n, 3n]) await change({ leaseGrant: { ID: leaseId(id), TTL: 600 } });
});

after(() => member.stop());

function change(request: Partial<InternalRaftRequest>, who: Requester = anonymous): Promise<void> {
  return new Promise((resolve, reject) => {
    const done = (outcome: { readonly ok: boolean }): void =>
      outcome.ok ? resolve() : reject(new Error(JSON.stringify(outcome)));
    member.api.replica.writes.propose(request, done, who);
  });
}

async function lock(name: string, lease: bigint, call = new FakeCall()): Promise<string> {
  const { key } = await service.lock({ name: utf8(name), lease: leaseId(lease) }, call);
  return textOf(key);
}

const unlock = (key: string) => service.unlock({ key: utf8(key) }, new FakeCall());

function keysOf(name: string): readonly string[] {
  const range = codecs.RangeRequest.create({ key: utf8(`${name}/`), rangeEnd: utf8(`${name}0`) });
  const found = member.api.replica.store.range(range);
  assert.ok(found.ok);
  return found.kvs.map((kv) => textOf(codecs.KeyValue.decode(kv).key));
}

/** Waits until the lock has `count` keys: one for the holder and one for each waiting client. */
async function queued(name: string, count: number): Promise<void> {
  await eventually(() => keysOf(name).length === count);
}

test("waiting clients acquire the lock in arrival order", async () => {
  assert.equal(await lock("a", 3n), "a/3");
  assert.equal(await lock("a", 3n), "a/3", "the holder acquires the lock again");
  const got: string[] = [];
  const second = lock("a", 2n).then((key) => got.push(key));
  await queued("a", 2);
  const third = lock("a", 1n).then((key) => got.push(key));
  await queued("a", 3);
  await unlock("a/3");
  await second;
  assert.deepEqual(got, ["a/2"]);
  await unlock("a/2");
  await third;
  assert.deepEqual(got, ["a/2", "a/1"]);
});

test("a Lock request without a lease is granted a 60 s lease", async () => {
  assert.equal(await lock("b", 0n), "b/65");
  const status = member.api.replica.lessor.status(leaseId(0x65n), 0);
  assert.equal(status?.ttlSeconds, 60);
  await assert.rejects(lock("b", 99n), { code: "Unknown", message: "etcdserver: requested lease not found" });
});

test("a client that cancels leaves the queue, and the next client moves up", async () => {
  await lock("c", 1n);
  const call = new FakeCall();
  const leaving = lock("c", 2n, call);
  await queued("c", 2);
  const last = lock("c", 3n);
  await queued("c", 3);
  call.cancel();
  await assert.rejects(leaving);
  await queued("c", 2);
  await unlock("c/1");
  assert.equal(await last, "c/3");
});

test("a waiting client whose lease is revoked does not acquire the lock", async () => {
  await change({ leaseGrant: { ID: leaseId(9n), TTL: 600 } });
  await lock("d", 1n);
  const waiting = lock("d", 9n);
  await queued("d", 2);
  await change({ leaseRevoke: { ID: leaseId(9n) } });
  await unlock("d/1");
  await assert.rejects(waiting, { code: "Unknown", message: "mutex: session is expired" });
});

test("a client that cancels before its key is created does not keep the lock", async () => {
  const call = new FakeCall();
  const locking = lock("g", 1n, call);
  call.cancel();
  await assert.rejects(locking);
  await queued("g", 0);
});

test("on shutdown, waiting and new Lock requests delete their keys before they fail", async () => {
  const stopping = new LockService(callerParts(member.api));
  await lock("h", 1n);
  const calls = [new FakeCall(), new FakeCall()] as const;
  const waiting = stopping.lock({ name: utf8("h"), lease: leaseId(2n) }, calls[0]);
  await queued("h", 2);
  stopping.stop();
  await assert.rejects(waiting);
  await assert.rejects(stopping.lock({ name: utf8("h"), lease: leaseId(3n) }, calls[1]));
  assert.deepEqual(keysOf("h"), ["h/1"]);
  for (const call of calls) assert.equal(call.aborted?.message, "etcdserver: server stopped");
});

test("Lock enforces the caller's permissions, and a cancelled Lock deletes its key even if the auth token has expired", async () => {
  const asRoot = () => ({ username: root, authRevision: member.api.replica.applier.auth.revision });
  const perm = { permType: PermissionType.READWRITE, key: utf8("e/"), rangeEnd: utf8("e0") };
  for (const request of [
    { authUserAdd: codecs.AuthUserAddRequest.create({ name: root }) },
    { authUserGrantRole: { user: root, role: root } },
    { authUserAdd: codecs.AuthUserAddRequest.create({ name: "ada" }) },
    { authRoleAdd: { name: "r" } },
    { authUserGrantRole: { user: "ada", role: "r" } },
    { authRoleGrantPermission: { name: "r", perm } },
    { authEnable: {} },
  ]) {
    await change(request, asRoot());
  }
  const asAda = (): FakeCall => {
    const call = new FakeCall();
    call.metadata.set("token", "ada.1");
    return call;
  };
  simpleTokens.assign("ada.1", "ada");
  // The earlier leases have keys attached that this user may not access.
  for (const id of [11n, 12n]) await change({ leaseGrant: { ID: leaseId(id), TTL: 600 } }, asRoot());
  for (const lease of [0n, 11n]) {
    await assert.rejects(lock("e", lease), { code: "Unknown", message: "etcdserver: user name is empty" });
  }
  await assert.rejects(lock("f", 11n, asAda()), { message: "etcdserver: permission denied" });
  await lock("e", 11n, asAda());
  const call = asAda();
  const waiting = lock("e", 12n, call);
  await queued("e", 2);
  call.metadata.set("token", "expired.1");
  call.cancel();
  await assert.rejects(waiting);
  await queued("e", 1);
});
