import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { anonymous } from "../core/auth/requester.ts";
import { SimpleTokens } from "../core/auth/simple-tokens.ts";
import { utf8 } from "../lib/bytes.ts";
import { SimpleTokenProvider } from "../member/auth/simple-token-provider.ts";
import { callerParts } from "../member/testing/caller-parts.ts";
import { type OneMember, startOneMember } from "../member/testing/one-member.ts";
import { codecs } from "../wire/codecs.ts";
import type { OutgoingTxnResponse, RequestOp, TxnRequest } from "../wire/rpc.ts";
import { needsPrecheck, withRevisionGuards } from "./mixed-txns.ts";
import { FakeCall, responseOf } from "./testing/member.ts";

let member: OneMember;

const key = utf8("k");
const write: RequestOp = { request: { case: "requestPut", value: codecs.PutRequest.create({ key }) } };
const read = (revision: number, countOnly = false): RequestOp => ({
  request: { case: "requestRange", value: codecs.RangeRequest.create({ key, revision, countOnly }) },
});
const txnOf = (success: readonly RequestOp[], failure: readonly RequestOp[] = []): TxnRequest => ({
  compare: [],
  success,
  failure,
});
const send = (txn: TxnRequest) =>
  responseOf<OutgoingTxnResponse>((reply) => callerParts(member.api).kv.txn(txn, new FakeCall(), reply));

before(async () => {
  const simpleTokens = new SimpleTokens({ ttlMs: 60_000, nowMs: () => 0 });
  const tokens = new SimpleTokenProvider(simpleTokens);
  member = await startOneMember({ tokens, simpleTokens, usesCertificates: false });
  for (let i = 0; i < 3; i++) await send(txnOf([write]));
  await member.api.propose({ compaction: { revision: 3, physical: false } }, "compaction", anonymous);
});

after(() => member.stop());

test("a transaction with no range at an explicit revision is proposed unchanged, without a precheck", () => {
  const txn = txnOf([write], [read(0)]);
  assert.equal(needsPrecheck(member.api, txn, anonymous), false);
  assert.equal(withRevisionGuards(txn), txn);
});

test("a transaction that reads only at existing revisions needs no read barrier", () => {
  assert.equal(needsPrecheck(member.api, txnOf([read(3), read(4), write]), anonymous), false);
});

test("a transaction branch that reads at explicit revisions gets an extra operation that checks its lowest and highest revision", () => {
  const ops = [read(10), write, read(0), read(9), read(200), read(30)];
  const guard = { request: { case: "requestTxn", value: txnOf([read(9, true), read(200, true)]) } } as const;
  assert.deepEqual(withRevisionGuards(txnOf([write], ops)), txnOf([write], [...ops, guard]));
});

test("a transaction that reads a compacted or future revision is not proposed", async () => {
  const { appliedIndex } = member.api.replica;
  await assert.rejects(send(txnOf([read(2), write])), /has been compacted/);
  await assert.rejects(send(txnOf([write, read(100)])), /future revision/);
  assert.equal(member.api.replica.appliedIndex, appliedIndex);
});

test("a transaction's response has one result per client operation, and omits the result of the added revision check", async () => {
  assert.equal((await send(txnOf([read(3), write], [read(2)]))).responses.length, 2);
  const compare = [codecs.Compare.create({ key })];
  const { succeeded, responses } = await send({ ...txnOf([read(2), write], [read(3)]), compare });
  assert.deepEqual([succeeded, responses.length], [false, 1]);
});

test('an oversized transaction fails with "request is too large" before its revisions are checked, as in etcd', async () => {
  const value = codecs.PutRequest.create({ key, value: new Uint8Array(member.api.options.requestBytesMax) });
  await assert.rejects(send(txnOf([read(2), { request: { case: "requestPut", value } }])), /too large/);
});
