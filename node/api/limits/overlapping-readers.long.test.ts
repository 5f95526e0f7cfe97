// Continuously overlapping readers must not starve a compaction.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Overlay } from "../../core/mvcc/overlay/overlay.ts";
import { Store } from "../../core/mvcc/store.ts";
import { allRecords, pin } from "../../core/mvcc/testing/pin.ts";
import { compactorOf } from "../../core/replica/testing/compactor.ts";
import { utf8 } from "../../lib/bytes.ts";
import { noLease } from "../../lib/ids.ts";
import type { Job } from "../../lib/job.ts";
import { MemoryEngine } from "../../storage/testing/memory-engine.ts";
import { codecs } from "../../wire/codecs.ts";
import { MaintenanceService } from "../maintenance-service.ts";
import { FakeCall, memberApiOf, TurnClock } from "../testing/member.ts";

const limits = { recordsMax: 500, bytesMax: 1 << 20 };
const all = codecs.RangeRequest.create({ key: utf8("k"), rangeEnd: utf8("l") });

/** A store with three versions of each of 1,000 keys. */
function newStore(store = new Store(new Overlay(new MemoryEngine()))): Store {
  for (const value of ["1", "2", "3"]) {
    const txn = store.beginWrite();
    for (let i = 0; i < 1000; i++) txn.put({ key: utf8(`k${i}`), value: utf8(value), lease: noLease });
    txn.end();
  }
  return store;
}

function jobOf(started: { readonly ok: boolean; readonly job?: Job }): Job {
  return started.job ?? assert.fail("the job did not start");
}

for (const [name, open] of Object.entries<(store: Store) => Partial<Job>>({
  transactions: () => ({}),
  ranges: (store) => jobOf(store.startRange(all)),
  "range streams": (store) => jobOf(store.startRangeStream(all, 1000)),
  "KV hashes": (store) => jobOf(store.startHashKv(0)),
})) {
  test(`a compaction waits only for the ${name} that started before it`, () => {
    const store = newStore();
    let unpin = pin(store, open(store));
    const txn = store.beginWrite();
    txn.put({ key: utf8("x"), value: utf8(""), lease: noLease });
    store.compact(txn.end().revision);
    for (let i = 0; i < 50; i++) store.compaction.runBatch(limits);
    assert.equal(store.compaction.removed, 0);
    for (let i = 0; i < 50; i++) {
      const next = pin(store, open(store));
      unpin();
      unpin = next;
      store.compaction.runBatch(limits);
    }
    assert.equal(store.compaction.finishedRevision, store.currentRevision);
  });
}

test("a read view opened during a compaction can still read at the compact revision while older records are removed", () => {
  const store = newStore();
  const revision = store.currentRevision - 1;
  store.compact(revision);
  const view = store.openView();
  pin(store);
  do {
    const found = view.range({ ...all, revision });
    assert.ok(found.ok);
    const values = found.kvs.map((kv) => codecs.KeyValue.decode(kv).value[0]);
    assert.deepEqual(values, Array(1000).fill(utf8("2")[0]));
  } while (store.compaction.runBatch(limits) !== "idle");
  assert.equal(store.compaction.removed, 1000);
});

test("a continuous series of overlapping Hash requests does not starve a compaction, and every request succeeds", async () => {
  const clock = new TurnClock();
  const maintenance = compactorOf({ clock });
  const store = newStore(maintenance.store);
  const service = new MaintenanceService(memberApiOf({ store, maintenance }, clock));
  const hashes = [service.hash({}, new FakeCall())];
  store.compact(store.currentRevision);
  for (let i = 0; i < 300; i++) {
    if (store.compaction.finishedRevision < store.currentRevision)
      hashes.push(service.hash({}, new FakeCall()));
    store.compaction.runBatch(limits);
    await clock.turn();
  }
  assert.equal(store.compaction.finishedRevision, store.currentRevision);
  maintenance.compactor.run();
  await clock.turn();
  await clock.settle();
  await Promise.all(hashes);
  assert.equal(store.pins.count, 0);
});

test("a request that is waiting for a paused compaction fails when the client cancels the request", async () => {
  const clock = new TurnClock();
  const maintenance = compactorOf({ clock });
  const store = newStore(maintenance.store);
  pin(store, allRecords);
  store.compact(store.currentRevision);
  while (store.compaction.runBatch(limits) !== "waiting for readers");
  const call = new FakeCall();
  const turn = memberApiOf({ store, maintenance }, clock).finishHeldCompaction(call);
  call.cancel();
  await assert.rejects(turn, { code: "Canceled" });
});
