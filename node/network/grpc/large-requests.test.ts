// Flow control of large requests on a real connection. http2/receive-windows.test.ts tests the policy by itself.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { services } from "../../wire/services.ts";
import { Flag, FrameType, frameBytesMax } from "./http2/protocol.ts";
import { empty, hostile, startServer, stopServer, windowOf } from "./testing/hostile-harness.ts";
import { message } from "./testing/raw-client.ts";

before(startServer);
after(stopServer);

const { range } = services.kv;
const body = message(range.request.encode(range.request.create({ key: new Uint8Array(1_000_000) })));

test("a high-latency client waits for a WINDOW_UPDATE only during its first large request", () =>
  hostile(async (client) => {
    const send = (streamId: number, bytes: Buffer): void => {
      for (let at = 0; at < bytes.length; at += frameBytesMax)
        client.data(streamId, bytes.subarray(at, at + frameBytesMax), false);
    };
    const finish = async (streamId: number): Promise<void> => {
      client.data(streamId, empty);
      assert.equal((await client.response(streamId)).fields["grpc-status"], "0");
    };
    await client.settle();
    client.frame(FrameType.settings, Flag.ack, 0);

    // With high latency, a client has used up its window before the server's ping reaches it.
    const firstWindow = windowOf(client, 1);
    assert.ok(firstWindow < body.length);
    client.headers(1, range.path);
    send(1, body.subarray(0, firstWindow));
    await client.settle();
    assert.ok(windowOf(client, 1) >= body.length, "the rest of the request needs no further window");
    for (const { type, flags, payload } of client.frames) {
      if (type === FrameType.ping && flags !== Flag.ack) client.frame(type, Flag.ack, 0, payload);
    }
    send(1, body.subarray(firstWindow));
    await finish(1);

    assert.ok(windowOf(client, 3) >= body.length, "a new stream has a window for the whole request");
    client.frame(FrameType.settings, Flag.ack, 0);
    client.headers(3, range.path);
    send(3, body);
    await finish(3);
  }));
