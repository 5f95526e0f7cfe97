import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../lib/random.ts";
import { type Message, MessageQueue } from "./message-queue.ts";

const bytesMax = 100_000;

function framed(content: Uint8Array): Buffer {
  const bytes = Buffer.alloc(5 + content.length);
  bytes.writeUInt32BE(content.length, 1);
  bytes.set(content, 5);
  return bytes;
}

test("messages are returned unchanged, regardless of how the input is split and when they are read", () => {
  const random = new SeededRandom(1);
  for (let round = 0; round < 50; round++) {
    const sent = Array.from({ length: 30 }, (_, i) =>
      Buffer.alloc(random.below(i % 10 === 0 ? 60_000 : 200), i),
    );
    const bytes = Buffer.concat(sent.map(framed));
    const queue = new MessageQueue(bytesMax);
    const taken: Message[] = [];
    for (let at = 0; at < bytes.length;) {
      const end = Math.min(bytes.length, at + 1 + random.below(random.below(4) === 0 ? 16_384 : 50));
      queue.push(bytes, at, end);
      at = end;
      while (queue.hasNext && (at === bytes.length || random.below(2) === 0))
        taken.push(queue.shift() as Message);
    }
    // Messages that were read early must not have changed since.
    assert.deepEqual(
      taken.map(({ bytes }, i) => Buffer.compare(bytes, sent[i] as Buffer)),
      sent.map(() => 0),
    );
    assert.equal(queue.length, 0);
  }
});

test("the queue reports how many bytes of a message are missing, and detects an oversized message from its length prefix", () => {
  const queue = new MessageQueue(bytesMax);
  const bytes = framed(Buffer.alloc(1000));
  queue.push(bytes, 0, 3);
  assert.deepEqual([queue.hasPrefix, queue.missingBytes], [false, 2]);
  queue.push(bytes, 3, 105);
  assert.deepEqual([queue.hasPrefix, queue.missingBytes, queue.hasNext], [true, 900, false]);
  queue.clear();
  queue.push(framed(Buffer.alloc(bytesMax + 1)), 0, 5);
  assert.deepEqual([queue.isOversized, queue.hasNext], [true, true]);
});
