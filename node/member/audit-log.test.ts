// Tests which requests the audit log records, and with which outcome, through the wrapped routes of a real replica.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { AuditLog, type AuditSettings } from "../api/audit/audit-log.ts";
import type { AuditEntry } from "../api/audit/entry.ts";
import { AuthService } from "../api/auth/auth-service.ts";
import type { Tokens } from "../api/auth/tokens.ts";
import { withUnknownCode } from "../api/concurrency/caller-client.ts";
import { ElectionService } from "../api/concurrency/election-service.ts";
import { deleteTxn, putOp } from "../api/concurrency/key-queue.ts";
import { LockService } from "../api/concurrency/lock-service.ts";
import { ApiError, apiError, responseDropped } from "../api/errors.ts";
import { FakeCall, memberApiOf, responseOf } from "../api/testing/member.ts";
import { rejected } from "../core/apply/outcome.ts";
import { anonymous, root } from "../core/auth/requester.ts";
import { must } from "../lib/assert.ts";
import { textOf, utf8 } from "../lib/bytes.ts";
import { leaseId, noLease } from "../lib/ids.ts";
import { eventually } from "../lib/testing/eventually.ts";
import { withAccessChecks } from "../network/grpc/access-gate.ts";
import { audited } from "../network/grpc/audited-routes.ts";
import { direct, type Route, serverStream, unary } from "../network/grpc/routes.ts";
import { realClock } from "../observe/real-clock.ts";
import { codecs } from "../wire/codecs.ts";
import { services } from "../wire/services.ts";
import { callerParts } from "./testing/caller-parts.ts";
import { localReplica } from "./testing/local-replica.ts";

async function start(t: TestContext, settings: Partial<AuditSettings> = {}) {
  const entries: AuditEntry[] = [];
  const bugs: unknown[] = [];
  const sink = { write: (entry: AuditEntry) => entries.push(entry), fail: (bug: unknown) => bugs.push(bug) };
  const audit = new AuditLog(sink, { logsReads: false, prefixes: [], ...settings });
  const replica = localReplica({
    clock: realClock,
    onLeaseExpired: (id, outcome) => audit.leaseExpired(id, outcome),
  });
  await new Promise<void>((resolve) => replica.start(resolve));
  t.after(() => new Promise<void>((resolve) => replica.stop(resolve)));
  const api = memberApiOf(replica, realClock);
  Object.assign(api.options, { txnOpsMax: 128, requestBytesMax: 1 << 20 });
  audit.attach(api);
  const parts = callerParts(api);
  const { kv, lease } = parts;
  const locks = new LockService(parts);
  const elections = new ElectionService(parts);
  const send = async (route: Route, request: unknown, call = new FakeCall()): Promise<unknown> => {
    const [wrapped] = audited(withAccessChecks([route], api), audit);
    if (wrapped?.kind === "direct") return responseOf((reply) => wrapped.handler(request, call, reply));
    if (wrapped?.kind === "unary") return wrapped.handler(request, call);
    assert.ok(wrapped?.kind === "serverStream");
    const responses: unknown[] = [];
    for await (const response of wrapped.handler(request, call)) responses.push(response);
    return responses;
  };
  const auth = new AuthService(api, undefined as never);
  const routes = {
    authDisable: unary(services.auth.authDisable, (authDisable, call) => auth.change({ authDisable }, call)),
    put: direct(services.kv.put, (request, call, reply) => kv.put(request, call, reply)),
    range: direct(services.kv.range, (request, call, reply) => kv.range(request, call, reply)),
    txn: direct(services.kv.txn, (request, call, reply) => kv.txn(request, call, reply)),
    grant: unary(services.lease.leaseGrant, (request, call) => lease.leaseGrant(request, call)),
    revoke: unary(services.lease.leaseRevoke, (request, call) => lease.leaseRevoke(request, call)),
    lock: unary(services.lock.lock, (request, call) => locks.lock(request, call)),
    unlock: unary(services.lock.unlock, (request, call) => locks.unlock(request, call)),
    campaign: unary(services.election.campaign, (request, call) => elections.campaign(request, call)),
    proclaim: unary(services.election.proclaim, (request, call) => elections.proclaim(request, call)),
    resign: unary(services.election.resign, (request, call) => elections.resign(request, call)),
    observe: serverStream(services.election.observe, (request, call) => elections.observe(request, call)),
  };
  const put = (key: string, id = 0n, call?: FakeCall) =>
    send(routes.put, codecs.PutRequest.create({ key: utf8(key), lease: leaseId(id) }), call);
  const lines = () =>
    entries.map(({ method, outcome, subject }) =>
      [method, outcome, ...(subject.keys ?? []).map(({ key }) => textOf(key))].join(" "),
    );
  /** Enables authentication. The returned set holds the tokens of root, which are all newer than the applied state. */
  const enableAuth = async (): Promise<Set<string>> => {
    const valid = new Set<string>();
    const tokens: Tokens = {
      ...api.options.tokens,
      read: (token, authRevision) => (valid.has(token) ? { username: root, authRevision } : undefined),
      indexOf: () => Number.MAX_SAFE_INTEGER,
    };
    Object.assign(api.options, { tokens });
    for (const request of [
      { authUserAdd: codecs.AuthUserAddRequest.create({ name: root }) },
      { authUserGrantRole: { user: root, role: root } },
      { authEnable: {} },
    ]) {
      await api.propose(request, "authChange", anonymous);
    }
    return valid;
  };
  return { audit, entries, bugs, routes, send, put, lines, enableAuth };
}

/** Returns a call by a client with alice's certificate. */
function callOfAlice(token?: string): FakeCall {
  const call = Object.assign(new FakeCall(), { client: { remote: "10.0.0.7:1", commonName: "alice" } });
  if (token !== undefined) call.metadata.set("token", token);
  return call;
}

const leaderOf = (key: string, rev: number, id = 0n) =>
  codecs.LeaderKey.create({ key: utf8(key), rev, lease: leaseId(id) });

const rangeOf = (key: string, revision = 0) => codecs.RangeRequest.create({ key: utf8(key), revision });

test("a write whose client has gone away is recorded as applied, with its revision", async (t) => {
  const { entries, put } = await start(t);
  const call = new FakeCall();
  const response = put("/a", 0n, call);
  call.cancel();
  await response;
  assert.deepEqual(
    entries.map(({ outcome, revision }) => ({ outcome, revision })),
    [{ outcome: "ok", revision: 2 }],
  );
});

for (const [error, outcome] of [
  [apiError("timeout"), "unknown"],
  [apiError("timeoutLeaderFailure"), "unknown"],
  [apiError("stopped"), "unknown"],
  [apiError("canceled"), "unknown"],
  [new Error("a bug"), "unknown"],
  [responseDropped(), "ok"],
  [apiError("permissionDenied"), "rejected"],
  [apiError("noSpace"), "rejected"],
] as const) {
  test(`a write that fails with "${error.message}" has the outcome ${outcome}, also in the Lock service`, async (t) => {
    const { send, lines } = await start(t);
    const request = codecs.DeleteRangeRequest.create({ key: utf8("/a") });
    await assert.rejects(
      send(
        direct(services.kv.deleteRange, (_, __, reply) => reply.fail(error)),
        request,
      ),
    );
    await assert.rejects(
      send(
        unary(services.lock.unlock, () => withUnknownCode(Promise.reject(error))),
        request,
      ),
    );
    assert.deepEqual(lines(), [`KV.DeleteRange ${outcome} /a`, `Lock.Unlock ${outcome} /a`]);
  });
}

for (const logsReads of [false, true]) {
  test(`rejected reads are recorded, and other reads ${logsReads ? "too if that is set" : "are not"}`, async (t) => {
    const { send, routes, lines } = await start(t, { logsReads });
    const timeout = direct(services.kv.range, (_, __, reply) => reply.fail(apiError("timeout")));
    await assert.rejects(send(routes.range, rangeOf("/future", 99)));
    await send(routes.range, rangeOf("/a"));
    await assert.rejects(send(timeout, rangeOf("/b")));
    await send(
      routes.txn,
      codecs.TxnRequest.create({ compare: [codecs.Compare.create({ key: utf8("/c") })] }),
    );
    const others = logsReads ? ["KV.Range ok /a", "KV.Range failed /b", "KV.Txn ok /c"] : [];
    assert.deepEqual(lines(), ["KV.Range rejected /future", ...others]);
  });
}

test("a server stream has one line, at its first response or its error", async (t) => {
  const { send, lines } = await start(t);
  const snapshot = (responseCount: number) =>
    serverStream(services.maintenance.snapshot, async function* () {
      for (let i = 0; i < responseCount; i++) yield codecs.SnapshotResponse.create();
      throw apiError("permissionDenied");
    });
  await assert.rejects(send(snapshot(3), {}));
  await assert.rejects(send(snapshot(0), {}));
  assert.deepEqual(lines(), ["Maintenance.Snapshot ok", "Maintenance.Snapshot rejected"]);
});

test("prefixes limit writes and the keys of a lease, but not leases or rejections without keys", async (t) => {
  const { audit, send, routes, put, lines } = await start(t, { prefixes: [utf8("/in/")] });
  await send(routes.grant, { ID: 7n, TTL: 600 });
  await put("/in/a", 7n);
  await put("/out", 7n);
  const success = [
    { request: { case: "requestPut", value: codecs.PutRequest.create({ key: utf8("/out") }) } },
  ] as const;
  for (const key of ["/in/none", "/none"])
    await send(routes.txn, { compare: [codecs.Compare.create({ key: utf8(key) })], success, failure: [] });
  await put("/out", 7n);
  await send(routes.revoke, { ID: 7n });
  audit.rejected(new FakeCall(), services.kv.put.path, undefined, apiError("requestTooLarge"));
  assert.deepEqual(lines(), [
    "Lease.LeaseGrant ok",
    "KV.Put ok /in/a",
    "KV.Txn ok /out",
    "Lease.LeaseRevoke ok /in/a",
    "KV.Put rejected",
  ]);
});

test("a revocation counts the keys that it does not list", async (t) => {
  const { send, routes, put, entries } = await start(t);
  await send(routes.grant, { ID: 7n, TTL: 600 });
  await Promise.all(Array.from({ length: 1200 }, (_, i) => put(`/key/${i}`, 7n)));
  await send(routes.revoke, { ID: 7n });
  const { keys, omittedKeys } = must(entries.at(-1), "there is an entry").subject;
  assert.deepEqual([keys?.length, omittedKeys], [1000, 200]);
});

test("an expired lease is recorded with its keys, and a revocation that had no effect is not", async (t) => {
  const { audit, send, routes, put, lines } = await start(t);
  for (const reason of ["notProposed", "leaseNotFound", "timeout"] as const)
    audit.leaseExpired(leaseId(1n), rejected(reason));
  await send(routes.grant, { ID: 7n, TTL: 1 });
  await put("/a", 7n);
  await eventually("the lease to expire", () => lines().length === 4);
  assert.deepEqual(lines(), [
    "Lease.Expired unknown",
    "Lease.LeaseGrant ok",
    "KV.Put ok /a",
    "Lease.Expired ok /a",
  ]);
});

test("an error message is recorded only if it cannot quote the request", async (t) => {
  const { audit, entries } = await start(t);
  const errors = [
    new ApiError("InvalidArgument", 'invalid value for bytes type: "secret"'),
    apiError("noSpace"),
  ];
  for (const error of errors) audit.rejected(new FakeCall(), services.kv.put.path, undefined, error);
  assert.deepEqual(
    entries.map(({ error }) => error),
    [
      { code: "InvalidArgument", message: undefined },
      { code: "ResourceExhausted", message: "etcdserver: mvcc: database space exceeded" },
    ],
  );
});

test("a bug in the audit log loses a line, and does not fail the request", async (t) => {
  const { send, bugs, entries } = await start(t);
  const response = codecs.TxnResponse.create();
  assert.equal(
    await send(
      direct(services.kv.txn, (_, __, reply) => reply.succeed(response)),
      {},
    ),
    response,
  );
  assert.deepEqual([bugs.length, entries.length], [1, 0]);
});

test("a request is recorded with the user of a token that is only valid while it runs", async (t) => {
  const { send, routes, entries, enableAuth } = await start(t);
  const tokens = await enableAuth();
  const response = send(routes.authDisable, {}, callOfAlice("new"));
  // The member applies the login while the request waits for it.
  tokens.add("new");
  await response;
  assert.deepEqual(
    entries.map(({ user, outcome }) => [user, outcome]),
    [["root", "ok"]],
  );
});

test("the certificate names a client unless the member has checked a token", async (t) => {
  const { audit, put, entries, enableAuth } = await start(t);
  const rejectEarly = (call: FakeCall) =>
    audit.rejected(call, services.kv.put.path, undefined, apiError("requestTooLarge"));
  await put("/a", 0n, callOfAlice("ignored"));
  (await enableAuth()).add("valid");
  for (const token of [undefined, "valid", "invalid"]) {
    await assert.rejects(put("/a", 99n, callOfAlice(token)));
    rejectEarly(callOfAlice(token));
  }
  assert.deepEqual(
    entries.map(({ user }) => user),
    ["alice", "alice", "alice", "root", "root", "", ""],
  );
});

test("Resign and Unlock record whether they have deleted the key", async (t) => {
  const { send, routes, put, entries } = await start(t);
  await put("/leader");
  await put("/lock");
  // The compare of the last request holds, because the key does not exist.
  for (const rev of [99, 2, 0]) await send(routes.resign, { leader: leaderOf("/leader", rev) });
  for (let i = 0; i < 2; i++) await send(routes.unlock, { key: utf8("/lock") });
  assert.deepEqual(
    entries.slice(2).map(({ subject }) => subject.keys?.[0]?.deleted),
    [0, 1, 0, 1, 0],
  );
});

test("a Proclaim by a client that does not lead is recorded as rejected", async (t) => {
  const { send, routes, put, lines } = await start(t);
  await put("/leader");
  await assert.rejects(send(routes.proclaim, { leader: leaderOf("/leader", 99), value: utf8("v") }));
  assert.deepEqual(lines().slice(1), ["Election.Proclaim rejected /leader"]);
});

test("a lease that Lock, Campaign or Proclaim has granted is named in the put", async (t) => {
  const { send, routes, entries } = await start(t);
  const request = { lease: 0n, value: utf8("v") };
  await send(routes.lock, { ...request, name: utf8("/l") });
  await send(routes.campaign, { ...request, name: utf8("/e") });
  await send(routes.proclaim, { ...request, leader: leaderOf("/e/66", 3) });
  const cancelled = new FakeCall();
  cancelled.cancel();
  await assert.rejects(send(routes.lock, { ...request, name: utf8("/l") }, cancelled));
  assert.deepEqual(
    entries.flatMap(({ subject }) => subject.keys ?? []).map(({ key, lease }) => [textOf(key), lease]),
    [
      ["/l/65", 0x65n],
      ["/e/66", 0x66n],
      ["/e/66", 0x67n],
      ["/l/68", 0x68n],
    ],
  );
});

test("a denied Observe is recorded as rejected, although its stream ends without an error", async (t) => {
  const { send, routes, entries, enableAuth } = await start(t);
  await enableAuth();
  for (const token of [undefined, "invalid"])
    assert.deepEqual(await send(routes.observe, { name: utf8("/e") }, callOfAlice(token)), []);
  assert.deepEqual(
    entries.map(({ outcome, error }) => [outcome, error?.message]),
    [
      ["rejected", "etcdserver: user name is empty"],
      ["rejected", "etcdserver: invalid auth token"],
    ],
  );
});

for (const method of ["lock", "campaign"] as const) {
  test(`a ${method} request that fails is only recorded as rejected if it has not put its key`, async (t) => {
    const { send, routes, entries } = await start(t);
    const enqueue = (lease: bigint) => send(routes[method], { name: utf8("/q"), lease, value: utf8("v") });
    for (const ID of [1n, 2n]) await send(routes.grant, { ID, TTL: 600 });
    await assert.rejects(enqueue(3n), /lease not found/);
    await enqueue(1n);
    const waiter = assert.rejects(enqueue(2n), /session is expired|not leader/);
    await eventually("the waiter's key", async () => {
      const { count } = (await send(routes.range, rangeOf("/q/2"))) as { readonly count: number };
      return count === 1;
    });
    for (const ID of [2n, 1n]) await send(routes.revoke, { ID });
    await waiter;
    assert.deepEqual(
      entries.filter(({ kind }) => kind === "write").map(({ outcome }) => outcome),
      ["rejected", "ok", "unknown"],
    );
  });
}

test("a transaction whose response was dropped is ok, and lists both branches without `succeeded`", async (t) => {
  const { send, entries } = await start(t);
  const dropped = direct(services.kv.txn, (_, __, reply) => reply.fail(responseDropped()));
  const failure = [putOp(utf8("/b"), utf8("v"), noLease)];
  await assert.rejects(send(dropped, { ...deleteTxn(utf8("/a"), 1), failure }));
  const { outcome, error, subject } = must(entries[0], "there is an entry");
  assert.deepEqual(
    [outcome, error?.code, subject.details?.["succeeded"]],
    ["ok", responseDropped().code, undefined],
  );
  assert.deepEqual(
    subject.keys?.map(({ op, key, deleted }) => [op, textOf(key), deleted]),
    [
      ["compare", "/a", undefined],
      ["delete", "/a", undefined],
      ["put", "/b", undefined],
    ],
  );
});

test("a rejected transaction lists 512 operations, and is recorded regardless of prefixes if it has more", async (t) => {
  const { send, routes, entries } = await start(t, { prefixes: [utf8("/in/")] });
  const txnOf = (compareCount: number, putCount: number) => {
    const compare = Array(compareCount).fill(codecs.Compare.create({ key: utf8("/out") }));
    const failure = Array(putCount).fill(putOp(utf8("/out"), utf8("v"), noLease));
    const nested = codecs.TxnRequest.create({ compare, failure });
    return codecs.TxnRequest.create({ success: [{ request: { case: "requestTxn", value: nested } }] });
  };
  for (const request of [txnOf(512, 0), txnOf(10_000, 0), txnOf(500, 100)])
    await assert.rejects(send(routes.txn, request), /too many operations/);
  // A transaction that may have been applied keeps all its operations, so that the line can list its deletes first.
  const timeout = direct(services.kv.txn, (_, __, reply) => reply.fail(apiError("timeout")));
  await assert.rejects(send(timeout, { ...txnOf(600, 0), failure: deleteTxn(utf8("/in/a"), 1).success }));
  assert.deepEqual(
    entries.map(({ outcome, subject }) => [outcome, subject.keys?.length, subject.omittedKeys]),
    [
      ["rejected", 512, 9488],
      ["rejected", 512, 88],
      ["unknown", 601, undefined],
    ],
  );
});
