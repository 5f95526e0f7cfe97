import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { type Flushable, FlushQueue } from "./flush-queue.ts";

/** A connection that records the size of each write. */
class FakeConnection implements Flushable {
  readonly writes: number[] = [];
  readonly #queue: FlushQueue;
  #isDue = false;
  pendingBytes = 0;

  constructor(queue: FlushQueue) {
    this.#queue = queue;
  }

  send(bytes: number): void {
    this.pendingBytes += bytes;
    if (this.#isDue) return;
    this.#isDue = true;
    this.#queue.add(this);
  }

  flush(): void {
    this.#isDue = false;
    this.writes.push(this.pendingBytes);
    this.pendingBytes = 0;
  }
}

test("a connection flushes once per event loop iteration, but a large backlog is flushed as soon as another connection sends data", async () => {
  const queue = new FlushQueue();
  const [a, b, c] = [new FakeConnection(queue), new FakeConnection(queue), new FakeConnection(queue)];
  for (let i = 0; i < 20; i++) a.send(50);
  assert.deepEqual(a.writes, []);
  b.send(50);
  assert.deepEqual(a.writes, [1000]);
  c.send(50);
  assert.deepEqual(b.writes, [], "a single response waits for the end of the turn");
  for (let i = 0; i < 20; i++) c.send(50);
  a.send(50);
  assert.deepEqual(c.writes, [1050]);
  a.send(50);
  await turn();
  assert.deepEqual([a.writes, b.writes, c.writes], [[1000, 100], [50], [1050]]);
  a.send(10);
  await turn();
  assert.deepEqual(a.writes, [1000, 100, 10]);
});

test("data sent from promise callbacks of the same event loop turn is flushed in one write", async () => {
  const connection = new FakeConnection(new FlushQueue());
  setImmediate(async () => {
    for (let i = 0; i < 5; i++) {
      connection.send(10);
      await Promise.resolve();
    }
  });
  await turn();
  assert.deepEqual(connection.writes, [50]);
});
