import assert from "node:assert/strict";
import { test } from "node:test";
import type { Clock } from "../../../lib/clock.ts";
import { type NodeId, nodeId } from "../../../lib/ids.ts";
import { SnapshotReports } from "./snapshot-reports.ts";

const one = nodeId(1n);
const two = nodeId(2n);

/** A clock that advances only when the test advances it. */
class SteppedClock implements Clock {
  #nowMs = 0;
  readonly #timers = new Map<() => void, number>();

  nowMs(): number {
    return this.#nowMs;
  }

  after(delayMs: number, fn: () => void): { cancel(): void } {
    this.#timers.set(fn, this.#nowMs + delayMs);
    return { cancel: () => this.#timers.delete(fn) };
  }

  defer(): void {
    assert.fail("nothing is deferred");
  }

  advance(ms: number): void {
    this.#nowMs += ms;
    for (const [fn, dueMs] of [...this.#timers]) {
      if (dueMs > this.#nowMs) continue;
      this.#timers.delete(fn);
      fn();
    }
  }
}

class Fixture {
  readonly clock = new SteppedClock();
  readonly reported: (readonly [NodeId, boolean])[] = [];
  readonly reports = new SnapshotReports({
    clock: this.clock,
    report: (peer, ok) => this.reported.push([peer, ok]),
  });

  /** Returns how long the report of this peer's next failure is delayed, to the nearest 100 ms. */
  delayOf(peer: NodeId): number {
    const before = this.reported.length;
    this.reports.failed(peer);
    let waitedMs = 0;
    for (; this.reported.length === before; waitedMs += 100) {
      assert.ok(waitedMs < 60_000, "the failure is reported eventually");
      this.clock.advance(100);
    }
    assert.deepEqual(this.reported.at(-1), [peer, false]);
    return waitedMs;
  }
}

test("consecutive snapshot failures are reported with exponential backoff, up to a limit", () => {
  const fixture = new Fixture();
  const waits = Array.from({ length: 9 }, () => fixture.delayOf(one));
  assert.deepEqual(waits, [0, 200, 400, 800, 1600, 3200, 5000, 5000, 5000]);
});

test("a success is reported immediately and resets the backoff", () => {
  const fixture = new Fixture();
  for (let i = 0; i < 4; i++) fixture.delayOf(one);
  fixture.reports.succeeded(one);
  assert.deepEqual(fixture.reported.at(-1), [one, true]);
  assert.equal(fixture.delayOf(one), 0);
});

test("each peer has its own backoff", () => {
  const fixture = new Fixture();
  for (let i = 0; i < 4; i++) fixture.delayOf(one);
  assert.equal(fixture.delayOf(two), 0);
  assert.equal(fixture.delayOf(one), 1600);
});

test("a pending failure report is dropped when the member loses leadership", () => {
  const fixture = new Fixture();
  fixture.delayOf(one);
  fixture.reports.failed(one);
  fixture.reports.clear();
  fixture.clock.advance(60_000);
  assert.equal(fixture.reported.length, 1);
  assert.equal(fixture.delayOf(one), 0);
});
