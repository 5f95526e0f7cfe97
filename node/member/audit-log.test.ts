// Tests which requests the audit log records, and with which outcome, through the wrapped routes of a real replica.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { AuditLog, type AuditSettings } from "../api/audit/audit-log.ts";
import type { AuditEntry } from "../api/audit/entry.ts";
import { withUnknownCode } from "../api/concurrency/caller-client.ts";
import { ApiError, apiError, responseDropped } from "../api/errors.ts";
import { FakeCall, memberApiOf, responseOf } from "../api/testing/member.ts";
import { rejected } from "../core/apply/outcome.ts";
import { must } from "../lib/assert.ts";
import { textOf, utf8 } from "../lib/bytes.ts";
import { leaseId } from "../lib/ids.ts";
import { eventually } from "../lib/testing/eventually.ts";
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
  const { kv, lease } = callerParts(api);
  const send = async (route: Route, request: unknown, call = new FakeCall()): Promise<unknown> => {
    const [wrapped] = audited([route], audit);
    if (wrapped?.kind === "direct") return responseOf((reply) => wrapped.handler(request, call, reply));
    if (wrapped?.kind === "unary") return wrapped.handler(request, call);
    assert.ok(wrapped?.kind === "serverStream");
    const responses: unknown[] = [];
    for await (const response of wrapped.handler(request, call)) responses.push(response);
    return responses;
  };
  const routes = {
    put: direct(services.kv.put, (request, call, reply) => kv.put(request, call, reply)),
    range: direct(services.kv.range, (request, call, reply) => kv.range(request, call, reply)),
    txn: direct(services.kv.txn, (request, call, reply) => kv.txn(request, call, reply)),
    grant: unary(services.lease.leaseGrant, (request, call) => lease.leaseGrant(request, call)),
    revoke: unary(services.lease.leaseRevoke, (request, call) => lease.leaseRevoke(request, call)),
  };
  const put = (key: string, id = 0n, call?: FakeCall) =>
    send(routes.put, codecs.PutRequest.create({ key: utf8(key), lease: leaseId(id) }), call);
  const lines = () =>
    entries.map(({ method, outcome, subject }) =>
      [method, outcome, ...(subject.keys ?? []).map(({ key }) => textOf(key))].join(" "),
    );
  return { audit, entries, bugs, routes, send, put, lines };
}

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
