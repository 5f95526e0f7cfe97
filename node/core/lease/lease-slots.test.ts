import assert from "node:assert/strict";
import { test } from "node:test";
import { type LeaseId, leaseId } from "../../lib/ids.ts";
import { SeededRandom } from "../../lib/random.ts";
import { LeaseSlots } from "./lease-slots.ts";

test("the slots match a list while they grow over several pages and shrink to none, twice", () => {
  const random = new SeededRandom(1);
  const slots = new LeaseSlots();
  const ids: LeaseId[] = [];
  for (const shift of [0n, 40n]) {
    for (let i = -3500; i < 3500; i++) {
      const id = leaseId(BigInt(i) << shift);
      assert.equal(slots.add(id), ids.push(id) - 1);
    }
    while (ids.length > 0) {
      const slot = random.below(ids.length);
      const id = ids[slot] as LeaseId;
      assert.ok(slots.slotOf(id) === slot && slots.idAt(slot) === id);
      slots.remove(slot);
      ids.copyWithin(slot, -1).pop();
      assert.equal(slots.slotOf(id), undefined);
    }
    assert.equal(slots.size, 0);
  }
});
