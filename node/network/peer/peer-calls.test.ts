import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import { leaseId, nodeId } from "../../lib/ids.ts";
import { PeerCalls } from "./peer-calls.ts";
import type { HashKvResult, MemberPort, PromoteResult, RenewResult, TimeToLiveResult } from "./port.ts";
import { clusterId, quietMember, startMember } from "./testing/members.ts";

test("every result of a peer request reaches the caller unchanged", async (t) => {
  let hash: HashKvResult = { ok: false, reason: "compacted" };
  let promotion: PromoteResult = { ok: false, reason: "notFound" };
  let renewal: RenewResult = { ok: false, reason: "notFound" };
  let lookUp: TimeToLiveResult = { ok: false, reason: "notFound" };
  let clusterVersion: string | undefined;
  const requests: unknown[] = [];
  const member: MemberPort = {
    clusterVersion: () => clusterVersion,
    storageVersion: () => "3.6.0",
    serverVersion: () => "3.6.14",
    membersJson: () => "[]",
    promote: async (id, authorization) => {
      requests.push([id, authorization]);
      return promotion;
    },
    hashKv: async (revision) => {
      requests.push(revision);
      return hash;
    },
    renewLease: async (id) => {
      requests.push(id);
      return renewal;
    },
    leaseTimeToLive: async (id, withKeys) => {
      requests.push([id, withKeys]);
      return lookUp;
    },
    isDowngradeEnabled: async () => ({ ok: true, isEnabled: true }),
  };
  const one = await startMember(t, 1, { member });
  const two = await startMember(t, 2);
  const calls = new PeerCalls(two.transport.settings);
  const url = new URL(one.url);

  assert.deepEqual(await calls.members(url), { clusterId, membersJson: "[]" });
  assert.deepEqual(await calls.versions(url), { server: "3.6.14", cluster: undefined });
  clusterVersion = "3.6.0";
  assert.deepEqual(await calls.versions(url), { server: "3.6.14", cluster: "3.6.0" });
  assert.equal(await calls.isDowngradeEnabled(url), true);

  const hashes: readonly HashKvResult[] = [
    { ok: false, reason: "compacted" },
    { ok: false, reason: "futureRevision" },
    { ok: true, currentRevision: 9, hash: 0xffff_ffff, compactRevision: -1, hashRevision: 0 },
  ];
  for (hash of hashes) assert.deepEqual(await calls.hashKv(url, 5), hash);
  const promotions: readonly PromoteResult[] = [
    { ok: true, membersJson: "[]" },
    { ok: false, reason: "notFound" },
    { ok: false, reason: "notLearner" },
    { ok: false, reason: "notReady" },
    { ok: false, reason: "other", text: "etcdserver: no leader" },
  ];
  for (promotion of promotions) assert.deepEqual(await calls.promote(url, nodeId(7), "token"), promotion);
  const renewals: readonly RenewResult[] = [
    { ok: true, ttlSeconds: 60 },
    { ok: false, reason: "notFound" },
    { ok: false, reason: "applyTimeout" },
    { ok: false, reason: "notPrimary" },
  ];
  for (renewal of renewals) assert.deepEqual(await calls.renewLease(url, leaseId(-7)), renewal);
  const lookUps: readonly TimeToLiveResult[] = [
    { ok: true, ttlSeconds: 1, grantedTtlSeconds: 60, keys: [utf8("a"), utf8("b")] },
    { ok: false, reason: "notFound" },
    { ok: false, reason: "notPrimary" },
  ];
  for (lookUp of lookUps) assert.deepEqual(await calls.leaseTimeToLive(url, leaseId(8), true), lookUp);
  assert.deepEqual(requests[0], 5);
  assert.deepEqual(requests[3], [nodeId(7), "token"]);
  assert.deepEqual(requests.at(-1), [leaseId(8), true]);
});

test("a HashKV request to another cluster returns clusterMismatch, and a request to an unreachable peer throws", async (t) => {
  const one = await startMember(t, 1, { clusterId: 1n });
  const two = await startMember(t, 2);
  const calls = new PeerCalls(two.transport.settings);
  assert.deepEqual(await calls.hashKv(new URL(one.url), 0), { ok: false, reason: "clusterMismatch" });
  await assert.rejects(calls.members(new URL("http://127.0.0.1:1")), /ECONNREFUSED/);
});

test("a HashKV request with the isLongRunning option waits longer than the normal response timeout", async (t) => {
  let responds = false;
  const server = createServer((request, response) => {
    request.resume();
    if (responds) setTimeout(() => response.end('{"hash":7}'), 500);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close().closeAllConnections());
  const url = new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  const { settings } = (await startMember(t, 1)).transport;
  const calls = new PeerCalls({ ...settings, limits: { ...settings.limits, responseTimeoutMs: 1 } });
  await assert.rejects(calls.hashKv(url, 0), /was silent/);
  responds = true;
  const result = await calls.hashKv(url, 0, { isLongRunning: true });
  assert.equal(result.ok && result.hash, 7);
});

test("a stream's renewals reach the leader at the same time, although a member has only 8 connections to it", async (t) => {
  const ids = Array.from({ length: 64 }, (_, i) => leaseId(i - 2));
  const resultOf = (id: bigint): RenewResult =>
    id > 0n
      ? { ok: true, ttlSeconds: Number(id) }
      : { ok: false, reason: id === 0n ? "notFound" : "notPrimary" };
  const { promise: allArrived, resolve } = Promise.withResolvers<void>();
  let count = 0;
  const renewLease: MemberPort["renewLease"] = async (id) => {
    if (id === 99n) return resultOf(id);
    if (++count === ids.length) resolve();
    await allArrived;
    await otherStream;
    return resultOf(id);
  };
  const leader = await startMember(t, 1, { member: { ...quietMember, renewLease } });
  const calls = new PeerCalls((await startMember(t, 2)).transport.settings);
  const [url, stream] = [new URL(leader.url), {}];
  const results = Promise.all(ids.map((id) => calls.renewLease(url, id, stream)));
  // Another stream does not wait for this one's renewals.
  const otherStream = calls.renewLease(url, leaseId(99), {});
  assert.deepEqual(await results, ids.map(resultOf));
  const tooMany = await fetch(`${leader.url}/leases/batch`, { method: "POST", body: new Uint8Array(8 * 65) });
  assert.equal(tooMany.status, 400);
});
