// Tries the limits in docs/contributing/limits.md that Node or a library sets, and which an update could therefore
// change. Each input goes to etcdlike and to a real etcd.

import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import { after, before, test } from "node:test";
import { WebSocket } from "ws";
import { utf8 } from "../../node/lib/bytes.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { message } from "../../node/network/grpc/testing/raw-client.ts";
import { codecs } from "../../node/wire/codecs.ts";
import { TestClient } from "../conformance/client.ts";
import { encode } from "../conformance/messages.ts";
import { loopback, type Member, start } from "../tools/member.ts";
import { succeed } from "./support/kv.ts";

const waitMs = 60_000;
const manyOps = 150_000;
let members: readonly [etcdlike: Member, etcd: Member];

before(async () => {
  const flags = [`--max-txn-ops=${manyOps}`];
  members = await Promise.all([start({ kind: "etcdlike", flags }), start({ kind: "etcd", flags })]);
});

after(() => Promise.all(members.map((member) => member.stop())));

/** Sends a GET request with additional header lines, and returns the status. */
async function statusOf(port: number, headers: string): Promise<string> {
  const socket = connect(port, loopback);
  socket.write(`GET /version HTTP/1.1\r\nHost: x\r\n${headers}\r\n`);
  const [response] = await once(socket, "data");
  socket.destroy();
  return String(response).split(" ")[1] as string;
}

const header = (bytes: number): string => `X: ${"x".repeat(bytes)}\r\n`;

async function nestedJson({ clientUrl }: Member, depth: number): Promise<string> {
  const body = `{"key":"YQ==","x":${"[".repeat(depth - 1)}${"]".repeat(depth - 1)}}`;
  return String((await fetch(`${clientUrl}/v3/kv/range`, { method: "POST", body })).status);
}

function fragmented({ clientUrl }: Member, count: number): Promise<string> {
  const socket = new WebSocket(`${clientUrl.replace("http", "ws")}/v3/watch`);
  socket.on("open", () => {
    socket.send('{"create_request":{"key":"YQ=="', { fin: false });
    for (let i = 2; i < count; i++) socket.send(" ", { fin: false });
    socket.send("}}");
  });
  return new Promise<string>((resolve) => {
    socket.on("message", () => resolve("ok"));
    socket.on("close", () => resolve("closed"));
    socket.on("error", () => resolve("closed"));
  }).finally(() => socket.terminate());
}

/** Sends a transaction with more operations than a JavaScript call can have arguments. */
async function longTxn({ endpoint }: Member): Promise<string> {
  const client = new TestClient(endpoint, waitMs);
  const success = Array.from({ length: manyOps }, () => ({ request_range: { key: "k" } }));
  const outcome = await client.call("Txn", { success });
  client.close();
  return outcome.ok ? "ok" : outcome.text;
}

/** Lists a lease with many keys that differ only at their end, and are too long for V8 to hash. */
async function longLeaseKeys({ endpoint }: Member): Promise<string> {
  const client = new TestClient(endpoint, waitMs);
  try {
    const lease = (await succeed(client, "LeaseGrant", { TTL: 600 }))["ID"] as bigint;
    for (let first = 0; first < 5_050; first += 50) {
      const keys = Array.from({ length: 50 }, (_, i) => String(first + i).padStart(16_400, "x"));
      await succeed(client, "Txn", { success: keys.map((key) => ({ request_put: { key, lease } })) });
    }
    const outcome = await client.call("LeaseTimeToLive", { ID: lease, keys: true });
    return outcome.ok ? String((outcome.response["keys"] as readonly unknown[]).length) : outcome.text;
  } finally {
    client.close();
  }
}

/** Creates watches on one stream, and returns "ok" or the first cancel reason. */
async function watches({ clientUrl }: Member, count: number): Promise<string> {
  const session = connectHttp2(clientUrl);
  const stream = session.request({
    ":method": "POST",
    ":path": "/etcdserverpb.Watch/Watch",
    "content-type": "application/grpc",
  });
  const request = message(encode("WatchRequest", { create_request: { key: utf8("w") } }));
  stream.write(Buffer.concat(Array.from({ length: count }, () => request)));
  let rest = Buffer.alloc(0);
  let created = 0;
  try {
    for await (const chunk of stream) {
      rest = Buffer.concat([rest, chunk]);
      while (rest.length >= 5 && rest.length >= 5 + rest.readUInt32BE(1)) {
        const end = 5 + rest.readUInt32BE(1);
        const { canceled, cancelReason } = codecs.WatchResponse.decode(rest.subarray(5, end));
        if (canceled) return cancelReason;
        if (++created === count) return "ok";
        rest = rest.subarray(end);
      }
    }
    return "closed";
  } finally {
    session.destroy();
  }
}

type Trial = readonly [
  input: string,
  send: (member: Member) => Promise<string>,
  etcdlike: string,
  etcd: string,
];

const trials: readonly Trial[] = [
  ["a client's header of 65,000 bytes", ({ ports }) => statusOf(ports.client, header(65_000)), "200", "200"],
  ["a client's header of 66,000 bytes", ({ ports }) => statusOf(ports.client, header(66_000)), "431", "200"],
  ["a peer's header of 16,000 bytes", ({ ports }) => statusOf(ports.peer, header(16_000)), "200", "200"],
  ["a peer's header of 17,000 bytes", ({ ports }) => statusOf(ports.peer, header(17_000)), "431", "200"],
  [
    "a request with 10,000 headers",
    ({ ports }) => statusOf(ports.client, header(1).repeat(10_000)),
    "200",
    "200",
  ],
  ["JSON of 10,000 levels", (member) => nestedJson(member, 10_000), "200", "200"],
  ["JSON of 10,001 levels", (member) => nestedJson(member, 10_001), "400", "400"],
  ["a WebSocket message of 16,384 fragments", (member) => fragmented(member, 16_384), "ok", "ok"],
  ["a WebSocket message of 16,385 fragments", (member) => fragmented(member, 16_385), "closed", "ok"],
  ["a transaction of 150,000 operations", longTxn, "ok", "ok"],
  ["a lease with 5,050 keys of 16,400 bytes", longLeaseKeys, "5050", "5050"],
  ["a stream with 100,010 watches", (member) => watches(member, 100_010), "ok", "ok"],
];

for (const [input, send, ...expected] of trials) {
  test(`${input} has the documented result`, async () => {
    assert.deepEqual(await Promise.all(members.map(send)), expected);
  });
}

test("the kernel queues 800 new connections for a member that is paused, as it does for etcd", async () => {
  for (const { pid, ports, kind } of members) {
    process.kill(pid, "SIGSTOP");
    const sockets = Array.from({ length: 800 }, () => connect(ports.client, loopback).on("error", () => {}));
    try {
      await eventually(
        `all connections to ${kind}`,
        () => sockets.every(({ connecting }) => !connecting),
        20_000,
      );
    } finally {
      for (const socket of sockets) socket.destroy();
      process.kill(pid, "SIGCONT");
    }
  }
});
