import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { services } from "../../wire/services.ts";
import { rapidResetMs } from "./http2/abuse.ts";
import { ErrorCode, FrameType } from "./http2/protocol.ts";
import { hostile, rangeBody, startServer, stopServer } from "./testing/hostile-harness.ts";
import { frameBytes, uint32 } from "./testing/raw-client.ts";

const { range, put } = services.kv;

before(startServer);
after(stopServer);

test("a client stays connected when it cancels thousands of requests that it has waited for", async () => {
  await hostile(async (client) => {
    const ids = Array.from({ length: 2900 }, (_, i) => 2 * i + 1);
    for (const id of ids) {
      client.headers(id, put.path);
      client.data(id, rangeBody);
    }
    await client.call(10_001, range.path, rangeBody);
    await delay(2 * rapidResetMs);
    client.write(
      Buffer.concat(ids.map((id) => frameBytes(FrameType.rstStream, 0, id, uint32(ErrorCode.cancel)))),
    );
    assert.equal((await client.call(10_003, range.path, rangeBody)).fields["grpc-status"], "0");
  });
});
