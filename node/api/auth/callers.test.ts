import assert from "node:assert/strict";
import { test } from "node:test";
import { anonymous, root } from "../../core/auth/requester.ts";
import { SimpleTokens } from "../../core/auth/simple-tokens.ts";
import { utf8 } from "../../lib/bytes.ts";
import { JwtProvider } from "../../member/auth/jwt-provider.ts";
import { callerParts } from "../../member/testing/caller-parts.ts";
import { startOneMember } from "../../member/testing/one-member.ts";
import { codecs } from "../../wire/codecs.ts";
import type { Reply } from "../call.ts";
import { rangeOp } from "../concurrency/key-queue.ts";
import { FakeCall, responseOf } from "../testing/member.ts";

test("a token from a future auth revision is rejected for reads and accepted for writes, as in etcd", async (t) => {
  const signing = { method: "HS256", canSign: true, sign: () => Buffer.of(1), verify: () => true };
  const tokens = new JwtProvider({ signing, ttlMs: 60_000, nowMs: () => 0 });
  const simpleTokens = new SimpleTokens({ ttlMs: 60_000, nowMs: () => 0 });
  const { api, stop } = await startOneMember({ tokens, simpleTokens, usesCertificates: false });
  t.after(stop);
  for (const request of [
    { authUserAdd: codecs.AuthUserAddRequest.create({ name: root }) },
    { authUserGrantRole: { user: root, role: root } },
    { authEnable: {} },
  ]) {
    await api.propose(request, "authChange", anonymous);
  }
  const { kv } = callerParts(api);
  const outcomeOf = (ahead: number, send: (call: FakeCall, reply: Reply<unknown>) => void) => {
    const call = new FakeCall();
    const authRevision = api.replica.applier.auth.revision + ahead;
    call.metadata.set("token", tokens.issue({ username: root, authRevision, token: "" }));
    return responseOf((reply) => send(call, reply)).then(
      () => "served",
      (error: Error) => error.message,
    );
  };

  const key = utf8("a");
  for (const fields of [{}, { serializable: true }, { rangeEnd: utf8("z") }, { countOnly: true }]) {
    const range = codecs.RangeRequest.create({ key, ...fields });
    const txn = codecs.TxnRequest.create({ success: [rangeOp(range)] });
    for (const [ahead, expected] of [
      [0, "served"],
      [1, "etcdserver: revision of auth store is old"],
    ] as const) {
      assert.equal(await outcomeOf(ahead, (call, reply) => kv.range(range, call, reply)), expected);
      assert.equal(await outcomeOf(ahead, (call, reply) => kv.txn(txn, call, reply)), expected);
    }
  }
  const put = codecs.PutRequest.create({ key });
  assert.equal(await outcomeOf(1, (call, reply) => kv.put(put, call, reply)), "served");
});
