import assert from "node:assert/strict";
import { test } from "node:test";
import { ProposalQueue } from "./proposal-queue.ts";

test("a withdrawn request is not proposed, and frees its space", () => {
  const unproposed = new ProposalQueue(10);
  const entries = [Uint8Array.of(1, 1, 1), Uint8Array.of(2, 2, 2), Uint8Array.of(3, 3, 3)];
  for (const [i, entry] of entries.entries()) unproposed.push(i, entry);
  assert.equal(unproposed.hasSpace(1), true);
  assert.equal(unproposed.hasSpace(2), false);
  assert.equal(unproposed.withdraw(0), true);
  assert.equal(unproposed.withdraw(0), false);
  assert.equal(unproposed.hasSpace(4), true);
  assert.deepEqual(unproposed.entries, [entries[1], entries[2]]);
  unproposed.clear();
  assert.equal(unproposed.isEmpty, true);
  assert.deepEqual(unproposed.entries, []);
  assert.equal(unproposed.hasSpace(10), true);
  assert.equal(unproposed.withdraw(1), false);
});

test("an empty queue accepts a request of any size", () => {
  const unproposed = new ProposalQueue(10);
  assert.equal(unproposed.hasSpace(11), true);
  unproposed.push(1, new Uint8Array(11));
  assert.equal(unproposed.hasSpace(1), false);
});

test("the queue accepts new requests after all earlier requests were withdrawn", () => {
  const unproposed = new ProposalQueue(10);
  unproposed.push(1, Uint8Array.of(1));
  unproposed.push(2, Uint8Array.of(2));
  for (const id of [1, 2]) assert.equal(unproposed.withdraw(id), true);
  assert.equal(unproposed.isEmpty, true);
  unproposed.push(3, Uint8Array.of(3));
  assert.deepEqual(unproposed.entries, [Uint8Array.of(3)]);
});
