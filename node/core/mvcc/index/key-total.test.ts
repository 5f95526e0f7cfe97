import assert from "node:assert/strict";
import { test } from "node:test";
import { emptyBytes, utf8 } from "../../../lib/bytes.ts";
import { noLease } from "../../../lib/ids.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { MemoryEngine } from "../../../storage/testing/memory-engine.ts";
import { Overlay } from "../overlay/overlay.ts";
import { Store } from "../store.ts";

const countKey = Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 0, 3);

/** Writes at random, and returns the keys that exist afterwards. */
function change(store: Store, live: Set<string>, random: SeededRandom): void {
  const txn = store.beginWrite();
  for (let i = 0; i < 50; i++) {
    const key = `k${random.below(3000)}`;
    if (random.below(3) === 0) {
      txn.deleteRange({ key: utf8(key), rangeEnd: emptyBytes });
      live.delete(key);
    } else {
      txn.put({ key: utf8(key), value: utf8("v"), lease: noLease });
      live.add(key);
    }
  }
  txn.end();
}

test("the key count is exact after writes, after a restart, and after a recount with concurrent writes", () => {
  let sliced = 0;
  for (let seed = 1; seed <= 5; seed++) {
    const random = new SeededRandom(seed);
    const overlay = new Overlay(new MemoryEngine());
    let store = new Store(overlay);
    const live = new Set<string>();
    assert.equal(store.keyCount, 0);
    for (let i = 0; i < 100; i++) change(store, live, random);
    assert.equal(store.keyCount, live.size);

    store.beforeFlush();
    store = new Store(overlay);
    assert.equal(store.keyCount, live.size);

    // Reopen without a stored count for the last revision, as in a store from a snapshot.
    change(store, live, random);
    store = new Store(overlay);
    if (store.keyCount === undefined) sliced++;
    while (!store.stepCounts()) change(store, live, random);
    assert.equal(store.keyCount, live.size, `seed ${seed}`);
    overlay.delete("index_chunks", countKey);
    const unknown = new Store(overlay);
    while (unknown.keyCount === undefined);
    assert.equal(unknown.keyCount, live.size);
  }
  assert.equal(sliced, 5);
});
