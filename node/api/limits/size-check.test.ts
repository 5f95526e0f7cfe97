import assert from "node:assert/strict";
import { test } from "node:test";
import { anonymous } from "../../core/auth/requester.ts";
import { SimpleTokens } from "../../core/auth/simple-tokens.ts";
import { utf8 } from "../../lib/bytes.ts";
import { SimpleTokenProvider } from "../../member/auth/simple-token-provider.ts";
import { callerParts } from "../../member/testing/caller-parts.ts";
import { startOneMember } from "../../member/testing/one-member.ts";
import { codecs } from "../../wire/codecs.ts";
import type { OutgoingDeleteRangeResponse, OutgoingTxnResponse } from "../../wire/rpc.ts";
import type { Reply } from "../call.ts";
import { FakeCall } from "../testing/member.ts";

/** Resolves with the response, and releases its memory shortly afterwards, as if a client had read it. */
function responseOf<Response>(send: (reply: Reply<Response>) => void): Promise<Response> {
  return new Promise((resolve, fail) => {
    const succeed = (response: Response, release = (): void => {}): void => {
      setImmediate(release);
      resolve(response);
    };
    send({ succeed, fail });
  });
}

test("transactions and deletions whose responses together exceed the memory budget all succeed, and each deletion is applied once", async (t) => {
  const simpleTokens = new SimpleTokens({ ttlMs: 60_000, nowMs: () => 0 });
  const tokens = new SimpleTokenProvider(simpleTokens);
  const { api, stop } = await startOneMember({ tokens, simpleTokens, usesCertificates: false });
  t.after(stop);
  // The response budget of this service is 1 MiB.
  const { kv } = callerParts(api);
  const ranges = ["a", "b", "c"].map((name) => ({ key: utf8(name), rangeEnd: utf8(`${name}0`) }));
  for (const { key } of ranges) {
    const put = codecs.PutRequest.create({ key, value: new Uint8Array(600_000) });
    await api.propose({ put }, "put", anonymous);
  }
  const revision = api.currentRevision;

  const reads = ranges.map((range) => {
    const read = { case: "requestRange", value: codecs.RangeRequest.create(range) } as const;
    const request = codecs.TxnRequest.create({ success: [{ request: read }] });
    return responseOf<OutgoingTxnResponse>((reply) => kv.txn(request, new FakeCall(), reply));
  });
  for (const response of await Promise.all(reads))
    assert.ok(codecs.TxnResponse.encode(response).length > 600_000);

  const deletions = ranges.map((range) => {
    const request = codecs.DeleteRangeRequest.create({ ...range, prevKv: true });
    return responseOf<OutgoingDeleteRangeResponse>((reply) => kv.deleteRange(request, new FakeCall(), reply));
  });
  for (const { deleted, prevKvs } of await Promise.all(deletions)) {
    assert.deepEqual([deleted, prevKvs.length], [1, 1]);
  }
  assert.equal(api.currentRevision, revision + ranges.length);
});
