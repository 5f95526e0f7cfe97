import assert from "node:assert/strict";
import { test } from "node:test";
import { textOf, utf8 } from "../../lib/bytes.ts";
import { codecs } from "../../wire/codecs.ts";
import type { OutgoingTxnResponse, RequestOp, TxnRequest } from "../../wire/rpc.ts";
import { operationsOfTxn, prefixMatcher } from "./key-operations.ts";

const put = (key: string): RequestOp => ({
  request: { case: "requestPut", value: codecs.PutRequest.create({ key: utf8(key) }) },
});
const get = (key: string): RequestOp => ({
  request: { case: "requestRange", value: codecs.RangeRequest.create({ key: utf8(key) }) },
});
const remove = (key: string): RequestOp => ({
  request: { case: "requestDeleteRange", value: codecs.DeleteRangeRequest.create({ key: utf8(key) }) },
});
const txn = (compared: string, success: RequestOp[], failure: RequestOp[]): TxnRequest => ({
  compare: [codecs.Compare.create({ key: utf8(compared) })],
  success,
  failure,
});

const inner = txn("c2", [put("inner-yes")], [remove("inner-no")]);
const outer = txn("c1", [put("yes"), { request: { case: "requestTxn", value: inner } }], [get("no")]);

function listed(request: TxnRequest, response?: OutgoingTxnResponse): string[] {
  return operationsOfTxn(request, response).map(
    ({ op, key, deleted }) => `${op} ${textOf(key)} ${deleted ?? "-"}`,
  );
}

test("a transaction lists the operations of the branches that ran, including nested ones", () => {
  const deleted = codecs.DeleteRangeResponse.create({ deleted: 1 });
  const nested = codecs.TxnResponse.create({
    responses: [{ response: { case: "responseDeleteRange", value: deleted } }],
  });
  const responses = [{ response: undefined }, { response: { case: "responseTxn", value: nested } }] as const;
  assert.deepEqual(listed(outer, { header: undefined, succeeded: true, responses }), [
    "put yes -",
    "delete inner-no 1",
  ]);
  assert.deepEqual(listed(outer, { header: undefined, succeeded: false, responses: [] }), ["get no -"]);
});

test("a transaction without a response lists its compares and all branches", () => {
  assert.deepEqual(listed(outer), [
    "compare c1 -",
    "put yes -",
    "compare c2 -",
    "put inner-yes -",
    "delete inner-no -",
    "get no -",
  ]);
});

test("a read-only transaction also lists its compares", () => {
  const response = { header: undefined, succeeded: true, responses: [] };
  assert.deepEqual(listed(txn("secret", [get("a")], []), response), ["compare secret -", "get a -"]);
});

test("a range matches a prefix exactly if some key is in both", () => {
  const bytes = ["\x00", "a", "b", "\xff"];
  const longer = (texts: readonly string[]) => texts.flatMap((text) => bytes.map((byte) => text + byte));
  const short = [...bytes, ...longer(bytes)];
  const keys = [...short, ...longer(longer(bytes))];
  const latin1 = (text: string) => Buffer.from(text, "latin1");
  for (const prefix of short) {
    const matches = prefixMatcher([latin1(prefix)]);
    for (const start of short) {
      for (const end of ["", ...short].filter((one) => one === "" || one === "\x00" || one > start)) {
        const isInRange = (key: string) =>
          end === "" ? key === start : key >= start && (end === "\x00" || key < end);
        const expected = keys.some((key) => key.startsWith(prefix) && isInRange(key));
        assert.equal(
          matches({ key: latin1(start), rangeEnd: latin1(end) }),
          expected,
          JSON.stringify([prefix, start, end]),
        );
      }
    }
  }
});
