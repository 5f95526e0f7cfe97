import assert from "node:assert/strict";
import { test } from "node:test";
import { nodeId } from "../../../lib/ids.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { type Outcome, rejected } from "../../apply/outcome.ts";
import { Proposals } from "./proposals.ts";
import { RequestIds } from "./request-ids.ts";

const applied: Outcome = { ok: true, revision: 2, applied: { case: "leaseRevoke" } };

test("a proposal is completed only once, and only by the entry with its request ID", () => {
  const proposals = new Proposals(10);
  const results: string[] = [];
  proposals.add(1, 100, (outcome) => results.push(`1 ${outcome.ok}`));
  proposals.add(2, 100, (outcome) => results.push(`2 ${outcome.ok}`));
  proposals.complete(2, applied);
  proposals.complete(2, applied);
  proposals.complete(3, applied);
  assert.deepEqual(results, ["2 true"]);
  assert.equal(proposals.count, 1);
});

test("only proposals past their deadline expire", () => {
  const proposals = new Proposals(10);
  const results: string[] = [];
  for (const [id, deadlineMs] of [
    [1, 100],
    [2, 200],
  ] as const) {
    proposals.add(id, deadlineMs, (outcome) =>
      results.push(`${id} ${outcome.ok ? "ok" : outcome.rejection}`),
    );
  }
  proposals.expire(150, (id, deadlineMs) => rejected(id === 1 && deadlineMs === 100 ? "timeout" : "stopped"));
  assert.deepEqual(results, ["1 timeout"]);
  proposals.failAll(rejected("stopped"));
  assert.deepEqual(results, ["1 timeout", "2 stopped"]);
});

test("isFull reports the limit, and adding beyond it fails an assertion", () => {
  const proposals = new Proposals(1);
  assert.equal(proposals.isFull, false);
  proposals.add(1, 0, () => {});
  assert.equal(proposals.isFull, true);
  assert.throws(() => proposals.add(2, 0, () => {}), /only while the queue is not full/);
});

test("every request completes exactly once under random adds, completions and expiries", () => {
  const random = new SeededRandom(1);
  const proposals = new Proposals(20_000);
  const waiting = new Map<number, number>();
  const completed: number[] = [];
  let request = 0;
  for (let nowMs = 0; nowMs < 2_000; nowMs++) {
    for (let i = random.below(12); i > 0 && !proposals.isFull; i--) {
      request += 1 + random.below(3);
      const id = request;
      waiting.set(id, nowMs + 500);
      proposals.add(id, nowMs + 500, () => completed.push(id));
    }
    for (let i = random.below(12); i > 0 && waiting.size > 0; i--) {
      const ids = [...waiting.keys()];
      const id = ids[random.below(4) > 0 ? 0 : random.below(ids.length)] as number;
      assert.equal(proposals.has(id), true);
      proposals.complete(id, applied);
      assert.equal(completed.at(-1), id);
      waiting.delete(id);
      assert.equal(proposals.has(id), false);
      proposals.complete(id, applied);
    }
    const due = [...waiting].filter(([, deadlineMs]) => deadlineMs <= nowMs).map(([id]) => id);
    const before = completed.length;
    assert.equal(
      proposals.expire(nowMs, () => rejected("timeout")),
      due.length,
    );
    assert.deepEqual(completed.slice(before), due);
    for (const id of due) waiting.delete(id);
    assert.equal(proposals.count, waiting.size);
  }
  proposals.failAll(rejected("stopped"));
  assert.equal(proposals.count, 0);
  assert.equal(new Set(completed).size, completed.length);
});

test("failAll does not fail a request that a completion callback adds", () => {
  const proposals = new Proposals(10);
  const results: string[] = [];
  proposals.add(1, 100, () => proposals.add(2, 100, () => results.push("second")));
  proposals.failAll(rejected("stopped"));
  assert.equal(proposals.count, 1);
  assert.deepEqual(results, []);
});

test("request IDs do not collide between members or across a restart", () => {
  const member = nodeId(0x1234_5678_9abc_def0n);
  const first = new RequestIds(member, 1_700_000_000_000);
  const ids = new Set<bigint>();
  for (let i = 0; i < 1000; i++) ids.add(first.fullId(first.next()));
  // A process that restarts a second later starts 256,000 ids further on.
  const second = new RequestIds(member, 1_700_000_001_000);
  const other = new RequestIds(nodeId(1n), 1_700_000_000_000);
  for (let i = 0; i < 1000; i++) {
    ids.add(second.fullId(second.next()));
    ids.add(other.fullId(other.next()));
  }
  assert.equal(ids.size, 3000);
  assert.equal(first.fullId(first.next()) >> 48n, 0xdef0n);
});

test("only the member that generated an ID maps it back to a request number", () => {
  const member = nodeId(0x1234_5678_9abc_def0n);
  // The second start time makes the IDs wrap around their 48 bits.
  for (const startMs of [1_700_000_000_000, 2 ** 40 - 1]) {
    const ids = new RequestIds(member, startMs);
    for (let i = 1; i <= 300; i++) {
      const request = ids.next();
      assert.equal(request, i);
      assert.equal(ids.request(ids.low(request), ids.high(request)), request);
      assert.equal(BigInt.asUintN(32, ids.fullId(request)), BigInt(ids.low(request)));
      assert.equal(
        new RequestIds(nodeId(1n), startMs).request(ids.low(request), ids.high(request)),
        undefined,
      );
    }
  }
});
