// One client must not starve the others or exhaust the memory of a member. The member runs in a cgroup, which needs root.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { connect } from "node:http2";
import { test } from "node:test";
import { WebSocket } from "ws";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { ErrorCode, FrameType } from "../../node/network/grpc/http2/protocol.ts";
import { message, RawClient } from "../../node/network/grpc/testing/raw-client.ts";
import { TestClient } from "../conformance/client.ts";
import { encode, type InputMessage } from "../conformance/messages.ts";
import { type Member, start } from "../tools/member.ts";
import { MemoryGroup } from "../tools/memory-group.ts";
import { bulkKey, RawReader, wholeBulk } from "./support/bulk.ts";
import { keyValue, put, succeed } from "./support/kv.ts";

const limitBytes = 512 * 1024 * 1024;
const value = new Uint8Array(1_000_000);
/** With this memory limit, a response of `large` keys nearly fills the pool, and `all` keys exceed every budget. */
const counts = { large: 60, all: 250 } as const;
const resourceExhausted = 8;

const jsonRange = JSON.stringify({
  key: btoa(wholeBulk.key),
  range_end: btoa(wholeBulk.range_end),
  limit: counts.large,
});

/**
 * Each client requests a large range and stops reading once it starts. The returned function resumes and expects an
 * abort.
 */
const pausedClients: Record<string, (member: Member) => Promise<() => Promise<void>>> = {
  async gRPC({ ports }) {
    const client = await RawClient.open(ports.client);
    client.headers(1, "/etcdserverpb.KV/Range");
    client.data(1, message(encode("RangeRequest", { ...wholeBulk, limit: counts.large })));
    await eventually("the response begins", () => client.frames.some(({ type }) => type === FrameType.data));
    return async () => {
      assert.equal((await client.response(1)).resetCode, ErrorCode.enhanceYourCalm);
      client.close();
    };
  },
  async "JSON over HTTP/1.1"({ clientUrl }) {
    const sent = request(`${clientUrl}/v3/kv/range`, { method: "POST" }).end(jsonRange);
    const [response] = (await once(sent, "response")) as [IncomingMessage];
    return () => assert.rejects(response.toArray(), { code: "ECONNRESET" });
  },
  async "JSON over HTTP/2"({ clientUrl }) {
    const session = connect(clientUrl);
    const stream = session.request({ ":method": "POST", ":path": "/v3/kv/range" }).end(jsonRange);
    stream.on("error", () => {});
    await once(stream, "response");
    return async () => {
      await eventually("the stream is reset", () => stream.resume().closed);
      assert.equal(stream.rstCode, ErrorCode.internalError);
      session.destroy();
    };
  },
  async WebSocket({ endpoint }) {
    const socket = new WebSocket(`ws://${endpoint}/v3/kv/range`, { maxPayload: 0 });
    const [[{ socket: tcp }]] = await Promise.all([once(socket, "upgrade"), once(socket, "open")]);
    socket.on("message", () => assert.fail("the whole response arrived"));
    socket.send(jsonRange);
    await once(tcp, "data");
    socket.pause();
    return async () => {
      socket.resume();
      assert.equal((await once(socket, "close"))[0], 1006);
    };
  },
};

test("one misbehaving client cannot starve the other clients of a member with 512 MiB of memory", async (t) => {
  const group = new MemoryGroup(limitBytes);
  const member = await start({ kind: "etcdlike", prefix: group.prefix });
  const client = new TestClient(member.endpoint, 120_000);
  const reader = new RawReader(member.endpoint);
  t.after(async () => {
    client.close();
    reader.close();
    await member.stop();
    group.remove();
  });
  let filledRevision = 0;
  for (let i = 0; i < counts.all; i++) filledRevision = await put(client, bulkKey(i), value);

  for (const [name, pause] of Object.entries(pausedClients)) {
    await t.test(
      `a client that stops reading is evicted when another client is waiting: ${name}`,
      async () => {
        const expectEvicted = await pause(member);
        assert.ok((await reader.range({ limit: 3 })) > 3 * value.length);
        assert.ok((await reader.range({ limit: counts.large + 1 })) > counts.large * value.length);
        await expectEvicted();
      },
    );
  }

  await t.test(
    "many large values that are requested concurrently on one connection are all returned",
    async () => {
      const gets = Array.from({ length: counts.all }, (_, i) =>
        reader.range({ key: bulkKey(i), range_end: "" }),
      );
      for (const bytes of await Promise.all(gets)) assert.ok(bytes > value.length);
    },
  );

  const expectRejected = async (...success: InputMessage[]): Promise<void> => {
    const outcome = await client.call("Txn", {
      success: [{ request_put: { key: "beside", value: "x" } }, ...success],
    });
    assert.ok(!outcome.ok && outcome.code === resourceExhausted, "the transaction is rejected");
    assert.equal(await keyValue(client, "beside"), undefined);
  };

  await t.test(
    "a write transaction whose range sorts too much data is rejected before it changes anything",
    () => expectRejected({ request_range: { ...wholeBulk, limit: 1, sort_order: 1, sort_target: 4 } }),
  );

  await t.test("a transaction that reads its own large value many times is rejected", () =>
    expectRejected(
      { request_put: { key: "own", value } },
      ...Array(120).fill({ request_range: { key: "own" } }),
    ),
  );

  await t.test(
    "a write transaction whose range is too large at an earlier revision is rejected",
    async () => {
      await succeed(client, "DeleteRange", wholeBulk);
      await expectRejected({ request_range: { ...wholeBulk, revision: filledRevision } });
    },
  );
});
