import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import { leaseId } from "../../lib/ids.ts";
import { silentMetrics } from "../../lib/silent-metrics.ts";
import { MemoryEngine } from "../../storage/testing/memory-engine.ts";
import { codecs } from "../../wire/codecs.ts";
import { CompareResult, CompareTarget } from "../../wire/rpc.ts";
import { Overlay } from "../mvcc/overlay/overlay.ts";
import { Store } from "../mvcc/store.ts";
import { pin } from "../mvcc/testing/pin.ts";
import { readLongTxn } from "./sliced-txn.ts";

const keyCount = 3000;

function filledStore(): Store {
  const store = new Store(new Overlay(new MemoryEngine()));
  const txn = store.beginWrite();
  for (let i = 0; i < keyCount; i++)
    txn.put({ key: utf8(`k${String(i).padStart(5, "0")}`), value: utf8("v"), lease: leaseId(0n) });
  txn.end();
  return store;
}

test("a long read-only transaction sees a consistent state despite deletes and compactions between its slices", () => {
  const store = filledStore();
  const all = { key: utf8("k"), rangeEnd: utf8("l") };
  const range = (more: object = {}) => ({
    request: {
      case: "requestRange" as const,
      value: codecs.RangeRequest.create({ ...all, ...more }),
    },
  });
  const request = codecs.TxnRequest.create({
    compare: [
      {
        ...all,
        result: CompareResult.EQUAL,
        target: CompareTarget.VALUE,
        targetUnion: { case: "value", value: utf8("v") },
      },
    ],
    success: [range(), range({ countOnly: true })],
  });
  const view = store.openView();
  pin(store);
  const held: number[] = [];
  const reading = readLongTxn(request, { view, metrics: silentMetrics, hold: (bytes) => held.push(bytes) });
  let slices = 0;
  for (;;) {
    const { done, value } = reading.next();
    if (done === true) {
      assert.ok(value.ok && value.value.succeeded);
      const [kvs, count] = value.value.responses.map((op) => {
        const response = op instanceof Uint8Array ? undefined : op.response;
        assert.ok(response?.case === "responseRange" && !(response.value instanceof Uint8Array));
        return response.value;
      });
      assert.equal(kvs?.kvs.length, keyCount);
      assert.equal(count?.count, keyCount);
      break;
    }
    if (slices++ > 0) continue;
    const txn = store.beginWrite();
    txn.deleteRange(all);
    txn.end();
    store.compact(store.currentRevision);
    for (let i = 0; i < 10; i++) store.compaction.runBatch({ recordsMax: 1000, bytesMax: 1 << 20 });
  }
  assert.ok(slices >= 6, `${slices} slices`);
  assert.ok((held.at(-1) ?? 0) > keyCount);
});
