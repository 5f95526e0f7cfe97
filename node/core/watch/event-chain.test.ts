import { deepEqual, equal, notEqual } from "node:assert/strict";
import { test } from "node:test";
import { EventChain, eventCost } from "./event-chain.ts";

const [a, b, c] = [Uint8Array.of(1), Uint8Array.of(2, 2), Uint8Array.of(3, 3, 3)];

test("appending the same events to an EventChain twice returns the same chain and the same list", () => {
  const first = new EventChain(a);
  const one = first.with(b).with(c);
  const other = first.with(b).with(c);
  equal(one, other);
  equal(one.list, other.list);
  deepEqual(one.list, [a, b, c]);
});

test("appending an event returns a new chain and leaves the original unchanged, even when two chains branch from it", () => {
  const first = new EventChain(a);
  const left = first.with(b);
  const list = left.list;
  const right = first.with(c);
  notEqual(left, right);
  deepEqual(left.with(c).list, [a, b, c]);
  equal(left.list, list);
  deepEqual(list, [a, b]);
  deepEqual(right.list, [a, c]);
  deepEqual(first.list, [a]);
});

test("a chain's cost and length are the totals of its events", () => {
  const chain = new EventChain(a).with(b).with(c);
  equal(chain.length, 3);
  equal(chain.cost, eventCost(a) + eventCost(b) + eventCost(c));
});
