import assert from "node:assert/strict";
import { test } from "node:test";
import { FrameType, frameHeadBytes, uint32At } from "./protocol.ts";
import { Sender } from "./sender.ts";
import { type BodySource, Stream } from "./stream.ts";

const windowBytes = 65_535;

function openStream(): Stream {
  const nothing = (): void => {};
  return new Stream({
    id: 1,
    owner: { onData: nothing, onEnd: nothing, onReset: nothing, onDrain: nothing, onOverload: nothing },
    isRemoteOpen: false,
    sendWindow: windowBytes,
    bodyBytes: undefined,
  });
}

/** Returns the payloads of the DATA frames that would be sent now. */
function dataIn(sender: Sender): Buffer[] {
  sender.pump();
  const bytes = Buffer.concat(sender.output.take());
  const bodies: Buffer[] = [];
  for (let at = 0; at < bytes.length;) {
    const length = uint32At(bytes, at) >>> 8;
    const body = bytes.subarray(at + frameHeadBytes, at + frameHeadBytes + length);
    if (bytes[at + 3] === FrameType.data) bodies.push(body);
    at += frameHeadBytes + length;
  }
  return bodies;
}

const pieces = Array.from({ length: 10_000 }, (_, i) => Buffer.from(String(i).padStart(i % 9)));
const whole = Buffer.concat(pieces);
const sizes = [16_384, 16_384, 16_384, whole.length - 3 * 16_384];

test("DATA frames are as large as flow control allows, regardless of the size of the queued chunks", () => {
  const sender = new Sender({ unsent: { bytes: 0 }, onDirty: () => {}, onSent: () => {} });
  const stream = openStream();
  for (const piece of pieces) sender.body(stream, piece);
  const bodies = dataIn(sender);
  assert.deepEqual(Buffer.concat(bodies), whole);
  assert.deepEqual(
    bodies.map(({ length }) => length),
    sizes,
  );
});

test("DATA frames are as large as flow control allows when the body is produced on demand", () => {
  const sent: Stream[] = [];
  const sender = new Sender({
    unsent: { bytes: 0 },
    onDirty: () => {},
    onSent: (stream) => sent.push(stream),
  });
  const stream = openStream();
  const left = [...pieces];
  const source: BodySource = { next: () => left.shift(), onDone: undefined };
  sender.bodyFrom(stream, source);
  sender.end(stream, []);
  const bodies = dataIn(sender);
  assert.deepEqual(Buffer.concat(bodies), whole);
  assert.deepEqual(
    bodies.map(({ length }) => length),
    sizes,
  );
  assert.deepEqual(sent, [stream]);
  assert.equal(sender.queuedBytes, 0);
});

test("a message is written directly to the output buffer only if it fits the flow-control windows and no earlier bytes are queued", () => {
  const sender = new Sender({ unsent: { bytes: 0 }, onDirty: () => {}, onSent: () => {} });
  const stream = openStream();
  const at = sender.reserveMessage(stream, 2);
  sender.output.target.set([7, 8], at);
  assert.deepEqual(dataIn(sender), [Buffer.from([0, 0, 0, 0, 2, 7, 8])]);
  assert.equal(sender.reserveMessage(stream, 16_380), -1, "more than a frame");
  let count = 0;
  while (sender.reserveMessage(stream, 9_995) >= 0) count++;
  assert.equal(count, 6);
  assert.equal(stream.sendWindow, windowBytes - 60_007);
  sender.addStreamWindow(stream, 10_000);
  assert.equal(sender.reserveMessage(stream, 9_995), -1, "the window of the connection");
  sender.addWindow(10_000);
  sender.body(stream, Buffer.from("queued"));
  assert.equal(sender.reserveMessage(stream, 2), -1, "bytes are queued");
  assert.deepEqual(dataIn(sender).at(-1), Buffer.from("queued"));
  assert.ok(sender.reserveMessage(stream, 9_995) >= 0);
});
