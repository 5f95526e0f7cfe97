import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { SimpleTokens } from "../../core/auth/simple-tokens.ts";
import { emptyBytes, textOf, utf8 } from "../../lib/bytes.ts";
import { leaseId } from "../../lib/ids.ts";
import { eventually } from "../../lib/testing/eventually.ts";
import { SimpleTokenProvider } from "../../member/auth/simple-token-provider.ts";
import { callerParts } from "../../member/testing/caller-parts.ts";
import { type OneMember, startOneMember } from "../../member/testing/one-member.ts";
import type { LeaderKey } from "../../wire/rpc.ts";
import { FakeCall } from "../testing/member.ts";
import { ElectionService } from "./election-service.ts";

let member: OneMember;
let service: ElectionService;

before(async () => {
  const simpleTokens = new SimpleTokens({ ttlMs: 60_000, nowMs: () => 0 });
  const tokens = new SimpleTokenProvider(simpleTokens);
  member = await startOneMember({ tokens, simpleTokens, usesCertificates: false });
  const parts = callerParts(member.api);
  service = new ElectionService(parts);
  for (const id of [1n, 2n]) await parts.lease.leaseGrant({ ID: leaseId(id), TTL: 600 }, new FakeCall());
});

after(() => member.stop());

async function campaign(
  name: string,
  lease: bigint,
  value: string,
  call = new FakeCall(),
): Promise<LeaderKey> {
  const request = { name: utf8(name), lease: leaseId(lease), value: utf8(value) };
  const { leader } = await service.campaign(request, call);
  assert.ok(leader !== undefined);
  return leader;
}

async function leaderOf(name: string): Promise<string> {
  const { kv } = await service.leader({ name: utf8(name) }, new FakeCall());
  return `${textOf(kv?.key ?? emptyBytes)} ${textOf(kv?.value ?? emptyBytes)}`;
}

const notLeader = { code: "Unknown", message: "election: not leader" };

test("the first candidate leads until it resigns, and then the next candidate leads", async () => {
  await assert.rejects(leaderOf("a"), { code: "Unknown", message: "election: no leader" });
  const first = await campaign("a", 1n, "one");
  const next = campaign("a", 2n, "two");
  assert.equal(await leaderOf("a"), "a/1 one");
  assert.deepEqual(await campaign("a", 1n, "again"), first, "the leader's campaign updates its value");
  assert.equal(await leaderOf("a"), "a/1 again");
  await service.resign({ leader: { ...first, rev: 1 } }, new FakeCall());
  assert.equal(await leaderOf("a"), "a/1 again", "a stale leader key cannot resign");
  await service.resign({ leader: first }, new FakeCall());
  const second = await next;
  assert.equal(await leaderOf("a"), "a/2 two");
  await assert.rejects(service.proclaim({ leader: first, value: emptyBytes }, new FakeCall()), notLeader);
  await service.proclaim({ leader: second, value: utf8("more") }, new FakeCall());
  assert.equal(await leaderOf("a"), "a/2 more");
});

test("Proclaim and Resign require the leader key", async () => {
  const missing = { code: "Unknown", message: `"leader" field must be provided` };
  const call = new FakeCall();
  await assert.rejects(service.proclaim({ leader: undefined, value: emptyBytes }, call), missing);
  await assert.rejects(service.resign({ leader: undefined }, call), missing);
});

test("deletes the key of a candidate that cancels its campaign", async () => {
  await campaign("b", 1n, "one");
  const call = new FakeCall();
  const waiting = campaign("b", 2n, "two", call);
  const { hub } = member.api.replica;
  await eventually(() => hub.watcherCount > 0);
  call.cancel();
  await assert.rejects(waiting);
  await service.resign({ leader: await campaign("b", 1n, "one") }, new FakeCall());
  await assert.rejects(leaderOf("b"), /no leader/);
});

test("Observe reports every leader and proclaimed value, even if it starts before the first campaign", async () => {
  const call = new FakeCall();
  const seen = service.observe({ name: utf8("c") }, call);
  const next = async (): Promise<string> => {
    const { value } = await seen.next();
    return textOf(value?.kv?.value ?? emptyBytes);
  };
  const one = next();
  const first = await campaign("c", 1n, "one");
  assert.equal(await one, "one");
  await service.proclaim({ leader: first, value: utf8("more") }, new FakeCall());
  assert.equal(await next(), "more");
  const second = campaign("c", 2n, "two");
  const two = next();
  await service.resign({ leader: first }, new FakeCall());
  assert.equal(await two, "two");
  await second;
  const end = seen.next();
  call.cancel();
  assert.equal((await end).done, true);
});

test("a waiting candidate whose lease is revoked does not become the leader", async () => {
  const { lease } = callerParts(member.api);
  await lease.leaseGrant({ ID: leaseId(9n), TTL: 600 }, new FakeCall());
  const first = await campaign("d", 1n, "one");
  const waiting = campaign("d", 9n, "two");
  await eventually(() => member.api.replica.hub.watcherCount > 0);
  await lease.leaseRevoke({ ID: leaseId(9n) }, new FakeCall());
  await service.resign({ leader: first }, new FakeCall());
  await assert.rejects(waiting, notLeader);
});

test("on shutdown, a waiting candidate's key is deleted before its Campaign fails", async () => {
  const first = await campaign("e", 1n, "one");
  const call = new FakeCall();
  const waiting = campaign("e", 2n, "two", call);
  await eventually(() => member.api.replica.hub.watcherCount > 0);
  service.stop();
  await assert.rejects(waiting);
  assert.equal(call.aborted?.code, "Unavailable");
  await service.resign({ leader: first }, new FakeCall());
  await assert.rejects(leaderOf("e"), /no leader/);
});
