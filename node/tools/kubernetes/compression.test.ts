import assert from "node:assert/strict";
import { test } from "node:test";
import { hasDamagedFrame, isFrameOf, readCompressionFrame } from "./compression.ts";
import { compressed, frameOf } from "./testing/frames.ts";

const content = Buffer.from("k8s\0".padEnd(3000, "an object "));

function outcomeOf(value: Uint8Array): string | undefined {
  const frame = readCompressionFrame(value);
  return frame?.ok ? Buffer.from(frame.content).toString() : frame?.problem;
}

test("a compressed frame and a stored frame yield their content, and other values have no frame", () => {
  assert.equal(outcomeOf(compressed(content)), content.toString());
  assert.equal(outcomeOf(frameOf(0, content)), content.toString());
  for (const value of [content, Buffer.of(), Buffer.of(0), Buffer.from("\0k8")])
    assert.equal(outcomeOf(value), undefined);
});

test("every changed or missing byte after the magic number fails the checksum", () => {
  const frame = compressed(content);
  assert.equal(hasDamagedFrame(frame), false);
  for (let at = 4; at < frame.length; at++) {
    for (const damaged of [frame.with(at, (frame[at] as number) ^ 1), frame.subarray(0, at)])
      assert.equal(outcomeOf(damaged), "its checksum is wrong", `byte ${at}`);
  }
});

test("a frame with a correct checksum is rejected if it is malformed, unknown or too large", () => {
  const huge = Buffer.alloc(64 << 20);
  const malformed = [
    frameOf(1, Buffer.of()),
    frameOf(1, Buffer.of(5, 255, 255)),
    compressed(content, 2999),
    compressed(content, 3001),
    compressed(huge),
    compressed(huge, 10),
  ];
  for (const frame of malformed) assert.equal(outcomeOf(frame), "its data is malformed");
  assert.equal(outcomeOf(frameOf(2, content)), "its algorithm 2 is unknown");
});

test("a frame is that of every form of its content, and a value without a frame is nobody's", () => {
  const frames = [compressed(content), frameOf(0, content)];
  for (const frame of frames) {
    for (const other of [content, ...frames]) assert.ok(isFrameOf(frame, other));
    for (const other of [compressed(`${content}.`), frameOf(2, content), compressed(content).subarray(0, -1)])
      assert.ok(!isFrameOf(frame, other));
    assert.ok(!isFrameOf(content, frame));
  }
});
