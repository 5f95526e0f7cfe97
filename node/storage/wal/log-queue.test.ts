import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../lib/random.ts";
import { commandKinds, createQueueMemory, QueueReceiver, QueueSender } from "./log-queue.ts";

function queueOf(ringBytes: number): readonly [QueueSender, QueueReceiver] {
  const memory = createQueueMemory(ringBytes);
  return [new QueueSender(memory), new QueueReceiver(memory)];
}

test("the ring buffer restarts at its beginning whenever the receiver has consumed all commands", () => {
  const [sender, receiver] = queueOf(1 << 20);
  for (let number = 0; number < 1000; number++) {
    assert.equal(sender.put(commandKinds.entry, number, 3000), 16);
    sender.publish();
    assert.ok(receiver.next());
    assert.equal(receiver.number, number);
    receiver.free();
  }
});

test("commands arrive intact and in order, however often the queue becomes empty or full", () => {
  const random = new SeededRandom(1);
  const [sender, receiver] = queueOf(1024);
  const bodies: Uint8Array[] = [];
  let taken = 0;
  for (let step = 0; step < 50_000; step++) {
    const choice = random.below(8);
    if (choice < 2) {
      const body = new Uint8Array(random.below(sender.bodyBytesMax + 1)).fill(step);
      const offset = sender.put(commandKinds.entry, bodies.length, body.length);
      if (offset < 0) continue;
      sender.bytes.set(body, offset);
      bodies.push(body);
    } else if (choice === 2) sender.publishSoon();
    else if (choice === 3) receiver.free();
    else if (receiver.next()) {
      assert.deepEqual([receiver.number, receiver.body.slice()], [taken, bodies[taken]]);
      taken++;
    }
  }
  assert.ok(taken > 5000, `${taken} commands`);
});
