import assert from "node:assert/strict";
import { Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { test } from "node:test";
import { PulledBody } from "./pulled-body.ts";

const pieceBytes = 64 * 1024;

test("a large response to a fast client is spread over event loop turns", async () => {
  const count = 200;
  let left = count;
  const body = new PulledBody({
    next: async () => (left-- > 0 ? new Uint8Array(pieceBytes) : undefined),
    onDone() {},
    stallMs: undefined,
    signal: new AbortController().signal,
  });
  const turns = [0];
  const client = new Writable({
    write(chunk: Uint8Array, _encoding, done) {
      turns.push((turns.pop() ?? 0) + chunk.length);
      done();
    },
  });
  const endTurn = (): void => {
    turns.push(0);
    if (!client.writableFinished) setImmediate(endTurn);
  };
  setImmediate(endTurn);
  await pipeline(body, client);
  const bytesMax = Math.max(...turns);
  assert.equal(
    turns.reduce((sum, bytes) => sum + bytes),
    count * pieceBytes,
  );
  assert.ok(bytesMax <= 1024 * 1024, `one turn of the event loop sent ${bytesMax} bytes`);
});
