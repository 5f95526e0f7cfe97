import assert from "node:assert/strict";
import { test } from "node:test";
import { returnsFewRecords } from "../../core/apply/response-records.ts";
import { Overlay } from "../../core/mvcc/overlay/overlay.ts";
import { Store } from "../../core/mvcc/store.ts";
import { utf8 } from "../../lib/bytes.ts";
import { noLease } from "../../lib/ids.ts";
import { MemoryEngine } from "../../storage/testing/memory-engine.ts";
import { codecs } from "../../wire/codecs.ts";
import { type PutRequest, type RangeRequest, type RequestOp, SortOrder, SortTarget } from "../../wire/rpc.ts";
import { opsOfDelete, opsOfTxn, type ResponseOperation, ResponseSizeEstimator } from "./response-size.ts";

const all = { key: utf8("k"), rangeEnd: utf8("l") };
const one = { key: utf8("k1"), rangeEnd: new Uint8Array() };
const filledRevision = 2;

/** Creates a store with 100 keys of 2 kB. */
function newStore(): Store {
  const store = new Store(new Overlay(new MemoryEngine()));
  const txn = store.beginWrite();
  for (let i = 0; i < 100; i++) txn.put({ key: utf8(`k${i}`), value: new Uint8Array(2000), lease: noLease });
  txn.end();
  return store;
}

function isTooLarge(ops: readonly ResponseOperation[], store = newStore()): boolean {
  const size = new ResponseSizeEstimator(store.openView(), ops);
  for (let i = 0; !size.step({ recordsMax: 7, bytesMax: 1 << 20 }); i++) assert.ok(i < 1000);
  return size.peakBytes > 100_000;
}

function range(fields: Partial<RangeRequest> = {}): RequestOp {
  return { request: { case: "requestRange", value: codecs.RangeRequest.create({ ...all, ...fields }) } };
}

function put(fields: Partial<PutRequest>): RequestOp {
  return { request: { case: "requestPut", value: codecs.PutRequest.create({ key: one.key, ...fields }) } };
}

function nested(...success: RequestOp[]): RequestOp {
  return { request: { case: "requestTxn", value: codecs.TxnRequest.create({ success }) } };
}

/** The first operation is in one branch, and the others are in the other. */
function txn(...ops: RequestOp[]): readonly ResponseOperation[] {
  return opsOfTxn(codecs.TxnRequest.create({ success: ops.slice(0, 1), failure: ops.slice(1) }));
}

test("the size estimate of a deletion includes the previous values only with prevKv", () => {
  const request = codecs.DeleteRangeRequest.create(all);
  assert.deepEqual(opsOfDelete(request), []);
  assert.equal(isTooLarge(opsOfDelete({ ...request, prevKv: true })), true);
});

test("the size estimate of a transaction includes the results of its range operations, and respects their limits", () => {
  assert.deepEqual(txn(range({ countOnly: true })), []);
  assert.equal(isTooLarge(txn(range({ keysOnly: true }))), false);
  assert.equal(isTooLarge(txn(...Array(10).fill(range({ keysOnly: true })))), true);
  assert.equal(isTooLarge(txn(range({ limit: 20 }), range({ limit: 20 }))), false);
  assert.equal(isTooLarge(txn(range({ limit: 30 }), range({ limit: 30 }))), true);
  assert.equal(isTooLarge(txn(range())), true);
  assert.equal(isTooLarge(txn(range({ minModRevision: filledRevision + 1 }))), false);
  assert.equal(isTooLarge(txn(...Array(60).fill(nested(range(one))))), true);
});

test("the size estimate of a sorted range includes all sorted records, regardless of its limit", () => {
  const first = { limit: 1, sortOrder: SortOrder.ASCEND };
  assert.equal(isTooLarge(txn(range({ ...first, sortTarget: SortTarget.VALUE }))), true);
  assert.equal(isTooLarge(txn(range({ ...first, sortTarget: SortTarget.VALUE, keysOnly: true }))), true);
  assert.equal(isTooLarge(txn(range({ ...first, sortTarget: SortTarget.MOD }))), false);
});

test("the size estimate of a range uses the requested revision, and treats a compacted or future revision as empty", () => {
  const store = newStore();
  const deletion = store.beginWrite();
  deletion.deleteRange(all);
  const { revision } = deletion.end();
  assert.equal(isTooLarge(txn(range()), store), false);
  assert.equal(isTooLarge(txn(range({ revision: filledRevision })), store), true);
  assert.equal(isTooLarge(txn(range({ revision: revision + 1 })), store), false);
  store.compact(revision);
  assert.equal(isTooLarge(txn(range({ revision: filledRevision })), store), false);
});

test("the size estimate of a range includes earlier puts of the same transaction", () => {
  const large = put({ key: utf8("new"), value: new Uint8Array(30_000) });
  const reads = Array(4).fill(range({ key: utf8("n"), rangeEnd: utf8("o") }));
  assert.equal(isTooLarge(txn(nested(large, ...reads))), true);
  assert.equal(isTooLarge(txn(nested(...reads, large))), false);
  assert.equal(isTooLarge(txn(nested(large, ...Array(4).fill(range(one))))), false);
});

test("a transaction that returns only a few individual keys needs no response size check", () => {
  const get = range(one);
  const failure = [nested(get, put({ prevKv: true }))];
  const request = codecs.TxnRequest.create({ success: [get, put({})], failure });
  assert.equal(returnsFewRecords(request, 3), true);
  assert.equal(returnsFewRecords(request, 2), false);
  assert.equal(returnsFewRecords(codecs.TxnRequest.create({ success: [range()] }), 1000), false);
});

test("the size estimate takes one batch for many single-key reads, and several batches for long ranges", () => {
  const store = newStore();
  const slices = (ops: readonly ResponseOperation[], recordsMax: number): number => {
    const size = new ResponseSizeEstimator(store.openView(), ops);
    let count = 1;
    while (!size.step({ recordsMax, bytesMax: 1 << 20 })) count++;
    return count;
  };
  const gets = txn(...Array(128).fill(range(one)));
  assert.equal(slices(gets, 1000), 1);
  assert.ok(slices(gets, 20) > 5);
  assert.ok(slices(txn(range(), range(one), range()), 20) > 8);
});
