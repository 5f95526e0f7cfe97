import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../lib/random.ts";
import { DeadlineHeap } from "./deadline-heap.ts";

test("returns deadlines in time order, and equal deadlines in the order of their slots", () => {
  const heap = new DeadlineHeap();
  for (const [slot, dueMs] of [5, 1, 5, 1].entries()) heap.schedule(slot, dueMs);
  assert.equal(heap.firstDue(0), undefined);
  assert.deepEqual(takeAll(heap), [1, 3, 0, 2]);
});

test("removing a deadline that is not scheduled does nothing", () => {
  const heap = new DeadlineHeap();
  heap.schedule(0, 1);
  heap.clear();
  heap.schedule(1, 1);
  heap.remove(0);
  assert.deepEqual(takeAll(heap), [1]);
});

test("the heap matches a list under random schedules, moves and removals", () => {
  const random = new SeededRandom(3);
  const heap = new DeadlineHeap();
  const dueMs = Array.from({ length: 60 }, () => Infinity);
  for (let step = 0; step < 20_000; step++) {
    const [slot, action] = [random.below(60), random.below(4)];
    if (action === 0) {
      heap.remove(slot);
      dueMs[slot] = Infinity;
    } else if (action === 1) {
      heap.replaceWithLast(slot, 59);
      dueMs.copyWithin(slot, 59).fill(Infinity, 59);
    } else {
      dueMs[slot] = random.below(40);
      heap.schedule(slot, dueMs[slot]);
    }
    const firstMs = Math.min(...dueMs);
    assert.equal(heap.dueMsOf(slot), dueMs[slot]);
    assert.equal(heap.firstDue(40), firstMs === Infinity ? undefined : dueMs.indexOf(firstMs));
  }
});

function takeAll(heap: DeadlineHeap): number[] {
  const slots: number[] = [];
  for (let slot = heap.firstDue(Infinity); slot !== undefined; slot = heap.firstDue(Infinity)) {
    slots.push(slot);
    heap.remove(slot);
  }
  return slots;
}
