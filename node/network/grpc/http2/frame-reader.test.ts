import assert from "node:assert/strict";
import { test } from "node:test";
import { FrameReader, type FrameSink } from "./frame-reader.ts";
import { ConnectionError, ErrorCode, Flag, FrameType, writeFrameHead } from "./protocol.ts";

function frame(type: number, flags: number, streamId: number, payload: string): Buffer {
  const bytes = Buffer.alloc(9 + payload.length);
  writeFrameHead(bytes, 0, payload.length, type, flags, streamId);
  bytes.write(payload, 9, "latin1");
  return bytes;
}

const opening = [Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), frame(FrameType.settings, 0, 0, "")];

function reader(): { readonly reader: FrameReader; readonly seen: string[] } {
  const seen: string[] = [];
  const text = (bytes: Uint8Array, start: number, end: number) =>
    Buffer.from(bytes.subarray(start, end)).toString("latin1");
  const sink: FrameSink = {
    onData: (id, bytes, start, end, isEnd, frameBytes) =>
      seen.push(`data ${id} ${text(bytes, start, end)} ${isEnd} ${frameBytes}`),
    onFields: (id, isEnd, bytes, start, end, next) => {
      seen.push(`fields ${id} ${text(bytes, start, end)} ${isEnd}`);
      return next;
    },
    onReset: (id) => seen.push(`reset ${id}`),
    onSettings: (_bytes, start, end) => seen.push(`settings ${end - start}`),
    onSettingsAck: () => seen.push("settings ack"),
    onPing: (payload) => seen.push(`ping ${text(payload, 0, 8)}`),
    onPingAck: (payload) => seen.push(`ping ack ${text(payload, 0, 8)}`),
    onGoaway: () => seen.push("goaway"),
    onWindowUpdate: (id, increment) => seen.push(`window ${id} ${increment}`),
    onNoopFrame: () => {},
    onPartialFrame: () => {},
  };
  return { reader: new FrameReader(sink), seen };
}

test("parses the same frames wherever the input is split", () => {
  const bytes = Buffer.concat([
    ...opening,
    frame(FrameType.headers, Flag.padded, 1, "\x02one--"),
    frame(FrameType.continuation, 0, 1, "two"),
    frame(FrameType.continuation, Flag.endHeaders, 1, "three"),
    frame(FrameType.data, Flag.padded | Flag.endStream, 1, "\x03body---"),
    frame(FrameType.ping, 0, 0, "12345678"),
    frame(FrameType.windowUpdate, 0, 1, "\0\0\x01\0"),
    frame(FrameType.rstStream, 0, 1, "\0\0\0\x08"),
  ]);
  const expected = [
    ...["settings 0", "fields 1 onetwothree false", "data 1 body true 8"],
    ...["ping 12345678", "window 1 256", "reset 1"],
  ];
  for (let at = 0; at <= bytes.length; at++) {
    const { reader: split, seen } = reader();
    split.read(bytes.subarray(0, at));
    split.read(bytes.subarray(at));
    assert.deepEqual(seen, expected, `parted at ${at}`);
    assert.equal(split.isMidFrame, false);
    assert.equal(split.isInHandshake, false);
  }
});

test("a malformed frame causes a connection error with the matching code", () => {
  const cases: readonly [frame: Buffer, code: number][] = [
    [frame(FrameType.data, 0, 0, "x"), ErrorCode.protocolError],
    [frame(FrameType.data, Flag.padded, 1, "\x05x"), ErrorCode.protocolError],
    [frame(FrameType.headers, Flag.endHeaders, 2, "x"), ErrorCode.protocolError],
    [frame(FrameType.continuation, Flag.endHeaders, 1, "x"), ErrorCode.protocolError],
    [frame(FrameType.priority, 0, 1, "\0\0\0\x01x"), ErrorCode.protocolError],
    [frame(FrameType.ping, 0, 0, "1234567"), ErrorCode.frameSizeError],
    [frame(FrameType.settings, Flag.ack, 0, "123456"), ErrorCode.frameSizeError],
    [frame(FrameType.data, 0, 1, "x".repeat(16_385)), ErrorCode.frameSizeError],
  ];
  for (const [bytes, code] of cases) {
    const { reader: strict } = reader();
    strict.read(Buffer.concat(opening));
    assert.throws(
      () => strict.read(bytes),
      (error) => error instanceof ConnectionError && error.code === code,
    );
  }
});

test("end() stops parsing and discards buffered bytes", () => {
  const { reader: ended, seen } = reader();
  ended.read(Buffer.concat(opening));
  ended.read(frame(FrameType.ping, 0, 0, "12345678").subarray(0, 12));
  assert.equal(ended.isMidFrame, true);
  ended.end();
  ended.read(frame(FrameType.ping, 0, 0, "12345678"));
  assert.deepEqual(seen, ["settings 0"]);
  assert.equal(ended.isMidFrame, false);
});
