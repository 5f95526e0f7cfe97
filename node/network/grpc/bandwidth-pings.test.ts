import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { services } from "../../wire/services.ts";
import { Connection } from "./http2/connection.ts";
import { FrameType } from "./http2/protocol.ts";
import { bodyBytes, empty, hostile, rangeBody, startServer, stopServer } from "./testing/hostile-harness.ts";
import { message, type RawClient, uint32 } from "./testing/raw-client.ts";

const { range } = services.kv;

before(startServer);
after(stopServer);

const bandwidthPing = Buffer.of(2, 4, 16, 16, 9, 14, 7, 7);

function bandwidthAcks({ frames }: RawClient): number {
  return frames.filter(({ type, payload }) => type === FrameType.ping && payload.equals(bandwidthPing))
    .length;
}

test("grpc-go's bandwidth ping is acknowledged at the next sweep, and other pings at once", async (t) => {
  t.mock.method(Connection.prototype, "sweep", () => {});
  await hostile(async (client) => {
    await client.call(1, range.path, rangeBody);
    client.frame(FrameType.ping, 0, 0, bandwidthPing);
    await client.call(3, range.path, rangeBody);
    await client.settle();
    assert.equal(bandwidthAcks(client), 0);
    t.mock.restoreAll();
    await client.until(() => bandwidthAcks(client) === 1);
  });
});

test("grpc-go's bandwidth pings are not delayed once a response waits for a window", async (t) => {
  t.mock.method(Connection.prototype, "sweep", () => {});
  await hostile(async (client) => {
    client.frame(FrameType.ping, 0, 0, bandwidthPing);
    client.headers(1, services.kv.deleteRange.path);
    client.data(1, message(empty));
    await client.until(() => bodyBytes(client) === 65_535);
    await client.settle();
    assert.equal(bandwidthAcks(client), 1);
    for (const id of [0, 1]) client.frame(FrameType.windowUpdate, 0, id, uint32(1 << 30));
    await client.response(1);
    client.frame(FrameType.ping, 0, 0, bandwidthPing);
    await client.settle();
    assert.equal(bandwidthAcks(client), 2);
  });
});
