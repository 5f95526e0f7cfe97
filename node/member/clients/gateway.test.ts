// Tests the JSON gateway with the real HTTP routes and gRPC server on one port, over HTTP/1.1 and HTTP/2, including
// hostile input.

import assert from "node:assert/strict";
import { connect } from "node:net";
import { type Duplex, Readable } from "node:stream";
import { test } from "node:test";
import { eventually } from "../../lib/testing/eventually.ts";
import { startHttpServer } from "../../network/http/testing/server.ts";
import {
  ask,
  begin,
  close,
  expectBackpressure,
  type Fields,
  fakeMember,
  grpc,
  line,
  maxRequestBytes,
  open,
  port,
  responseToUnfinished,
  transports,
  useGateway,
  withShortTimeout,
} from "../testing/gateway-harness.ts";

useGateway();

for (const transport of transports) {
  const post = (path: string, body: string, fields?: Fields) => ask(transport, path, body, fields);

  test(`${transport}: a unary request gets a JSON response`, async () => {
    const { status, headers, text } = await post("/v3/kv/range", `{"key":"Zm9v"}`);
    assert.deepEqual([status, text], [200, `{"count":"3"}`]);
    assert.equal(headers["content-type"], "application/json");
    assert.equal(headers["grpc-metadata-content-type"], "application/grpc");
    assert.equal((await post("/v3beta/kv/range", "")).text, "{}");
    assert.equal((await post("/v3/kv/range", `{"limit":3}`)).text.length > 400_000, true);
    await eventually(() => fakeMember.releases === 3);
    assert.deepEqual(fakeMember.ended, ["Range OK", "Range OK", "Range OK"]);
  });

  test(`${transport}: redirects a path with empty or dot segments to the normalized path`, async () => {
    for (const [path, location] of [
      ["//v3/kv/range?a=b", "/v3/kv/range?a=b"],
      ["/v3//kv/./range", "/v3/kv/range"],
      ["/bogus/../v3beta/kv/range", "/v3beta/kv/range"],
      ["/v3beta/kv/../kv/range?a=b", "/v3/kv/range?a=b"],
      ["//health", "/health"],
    ] as const) {
      const { status, headers, text } = await post(path, "{}");
      assert.deepEqual([status, headers["location"], text], [307, location, ""]);
    }
  });

  test(`${transport}: an error response has the gRPC code, the message and the matching HTTP status`, async () => {
    const failure = async (path: string, body: string): Promise<string> => {
      const { status, text } = await post(path, body);
      return `${status} ${text}`;
    };
    assert.equal(
      await failure("/v3/kv/put", ""),
      `400 {"code":3,"message":"etcdserver: key is not provided"}`,
    );
    assert.equal(await failure("/v3/kv/put", "{"), `400 {"code":3,"message":"unexpected EOF"}`);
    assert.equal(await failure("/v3/bogus", ""), `404 {"code":5,"message":"Not Found"}`);
    assert.equal(
      await failure("/v3/auth/enable", ""),
      `501 {"code":12,"message":"unknown method AuthEnable for service etcdserverpb.Auth"}`,
    );
    assert.deepEqual(fakeMember.ended, ["Put InvalidArgument"]);
    const { status, headers } = await post("/v3/kv/put", `{"key":"AQ=="}`);
    assert.deepEqual([status, headers["www-authenticate"]], [401, "go??away"]);
    const other = await ask(transport, "/v3/kv/put", "", {}, "GET");
    assert.deepEqual([other.status, other.text], [501, `{"code":12,"message":"Method Not Allowed"}`]);
  });

  test(`${transport}: passes Grpc-Metadata headers as metadata, and enforces Grpc-Timeout`, async () => {
    const fields = { "grpc-metadata-x-name": "a", authorization: "b", "x-other": "c" };
    await post("/v3/kv/range", "", fields);
    assert.deepEqual([...(fakeMember.calls[0]?.metadata ?? [])].sort(), [
      ["authorization", "b"],
      ["x-name", "a"],
    ]);
    fakeMember.hasLeader = false;
    const leaderless = await post("/v3/kv/range", "", { "grpc-metadata-hasleader": "true" });
    assert.deepEqual(
      [leaderless.status, leaderless.text],
      [503, `{"code":14,"message":"etcdserver: no leader"}`],
    );
    const late = await post("/v3/kv/put", `{"key":"Ag=="}`, { "grpc-timeout": "50m" });
    assert.deepEqual([late.status, late.text], [504, `{"code":4,"message":"context deadline exceeded"}`]);
    assert.equal(fakeMember.calls.at(-1)?.isCancelled, true);
    assert.deepEqual(fakeMember.ended, ["Range OK", "Range Unavailable", "Put DeadlineExceeded"]);
  });

  test(`${transport}: a learner rejects the same requests as over gRPC`, async () => {
    fakeMember.isLearner = true;
    const rejection = `{"code":9,"message":"etcdserver: rpc not supported for learner"}`;
    const put = await post("/v3/kv/put", `{"key":"Zm9v"}`);
    assert.deepEqual([put.status, put.text], [400, rejection]);
    const keepAlive = await post("/v3/lease/keepalive", `{"ID":1}`);
    assert.deepEqual([keepAlive.status, keepAlive.text], [400, `{"error":${rejection}}\n`]);
    assert.equal((await post("/v3/kv/range", `{"serializable":true}`)).status, 200);
  });

  test(`${transport}: a bidirectional stream responds to each request as it arrives`, async () => {
    const { sent, response } = begin(transport, "/v3/lease/keepalive");
    sent.write(`{"ID":1}{"ID"`);
    const { status, body } = await response;
    assert.equal(status, 200);
    assert.equal(await line(body), `{"result":{"ID":"1","TTL":"1"}}\n`);
    sent.write(`:"2"}`);
    assert.equal(await line(body), `{"result":{"ID":"2","TTL":"1"}}\n`);
    sent.end(`{"ID":404}`);
    assert.equal(
      Buffer.concat(await body.toArray()).toString(),
      `{"error":{"code":5,"message":"etcdserver: requested lease not found"}}\n`,
    );
    assert.deepEqual(fakeMember.ended, ["LeaseKeepAlive NotFound"]);
  });

  test(`${transport}: a stream that fails before its first message responds with the HTTP status that matches the error`, async () => {
    const { status, text } = await post("/v3/lease/keepalive", `{"ID":404}`);
    assert.equal(status, 404);
    assert.equal(text, `{"error":{"code":5,"message":"etcdserver: requested lease not found"}}\n`);
    const empty = await post("/v3/lease/keepalive", "x");
    assert.deepEqual([empty.status, empty.text, empty.headers["content-type"]], [200, "", undefined]);
  });

  test(`${transport}: ignores data after the JSON message, and keeps the connection usable`, async () => {
    for (let i = 0; i < 3; i++) {
      assert.equal((await post("/v3/kv/range", `{"key":"Zm9v"}${" x".repeat(i * 50_000)}`)).status, 200);
    }
  });

  test(`${transport}: cancels the RPC when the client disconnects before or during a response`, async () => {
    const waiting = [begin(transport, "/v3/kv/put"), begin(transport, "/v3/watch")];
    waiting[0]?.sent.end(`{"key":"Ag=="}`);
    waiting[1]?.sent.write(`{"create_request":{}}`);
    await eventually(() => fakeMember.calls.length === 2);
    for (const { sent } of waiting) sent.destroy();
    await eventually(() => fakeMember.ended.length === 2);
    const { sent, response } = begin(transport, "/v3/maintenance/snapshot");
    sent.end();
    assert.match(await line((await response).body), /^\{"result":\{"blob":"AAAA/);
    sent.destroy();
    await eventually(() => fakeMember.ended.length === 3);
    assert.ok(
      fakeMember.ended.every((end) => end.endsWith(" Canceled")),
      `${fakeMember.ended}`,
    );
    assert.ok(fakeMember.calls.every((call) => call.isCancelled));
    assert.equal(grpc.openStreams.size, 0);
  });

  test(`${transport}: applies backpressure to a stream whose client does not read`, async () => {
    const { sent, response } = begin(transport, "/v3/maintenance/snapshot");
    sent.end();
    await response;
    await expectBackpressure();
    sent.destroy();
    await eventually(() => fakeMember.ended.length === 1);
  });

  test(`${transport}: drops a unary response that its client does not read`, () =>
    withShortTimeout(async () => {
      const { sent, response } = begin(transport, "/v3/kv/range");
      sent.end(`{"limit":1000}`);
      const { body } = await response;
      await eventually(() => fakeMember.releases === 1);
      await assert.rejects(body.toArray());
    }));

  test(`${transport}: rejects a message that is too large or nested too deeply`, async () => {
    const value = "A".repeat(4 * Math.ceil((maxRequestBytes + 600_000) / 3));
    const large = await post("/v3/kv/put", `{"key":"Zm9v","value":"${value}"}`);
    assert.equal(large.status, 429);
    assert.match(
      large.text,
      /^\{"code":8,"message":"grpc: received message larger than max \(\d+ vs\. 1572864\)"\}$/,
    );
    for (const [filling, wanted] of [
      [
        `{"value":"${"A".repeat(4_000_000)}`,
        `429 {"code":8,"message":"etcdserver: a message of more than 3145728 bytes`,
      ],
      [
        `{"value":${" ".repeat(4_000_000)}`,
        `429 {"code":8,"message":"etcdserver: a message of more than 3145728 bytes`,
      ],
      ["[".repeat(1_000_000), `400 {"code":3,"message":"invalid character '[' exceeded max depth"`],
    ] as const) {
      const response = await responseToUnfinished(transport, "/v3/kv/put", filling);
      assert.equal(response.slice(0, wanted.length), wanted);
    }
  });

  test(`${transport}: times out a request body that arrives too slowly`, () =>
    withShortTimeout(async () => {
      const { sent, response } = begin(transport, "/v3/kv/range");
      sent.write(`{"key":"`);
      const drip = setInterval(() => sent.write("A"), 20);
      const { status, body } = await response;
      clearInterval(drip);
      const text = Buffer.concat(await body.toArray().catch(() => [])).toString();
      sent.destroy();
      assert.equal(status, 504);
      assert.match(text, /took too long/);
    }));

  test(`${transport}: reassembles a body that arrives one byte at a time`, async () => {
    const { sent, response } = begin(transport, "/v3/kv/range");
    for (const byte of `{"key":"${"Zm9v".repeat(500)}"}`) sent.write(byte);
    sent.end();
    assert.equal((await response).status, 200);
  });

  test(`${transport}: Object.prototype names in bodies, headers and paths cause no prototype pollution`, async () => {
    for (const name of ["__proto__", "constructor", "prototype", "toString", "hasOwnProperty"]) {
      const body = `{"${name}":{"${name}":{"polluted":true}},"key":"Zm9v"}`;
      const fields = { [name.toLowerCase()]: "x", [`grpc-metadata-${name.toLowerCase()}`]: "x" };
      assert.equal((await post("/v3/kv/range", body, fields)).text, `{"count":"3"}`);
      assert.equal((await post(`/v3/${name}`, "")).status, 404);
      assert.equal((await post("/v3/kv/range", "", { "grpc-timeout": `1${name}` })).status, 400);
    }
    assert.equal(({} as Record<string, unknown>)["polluted"], undefined);
  });

  test(`${transport}: hosts and origins are checked as on the other routes`, async () => {
    const good = await post("/v3/kv/range", "", { origin: "http://good.example" });
    assert.equal(good.headers["access-control-allow-origin"], "http://good.example");
    const bad = await post("/v3/kv/range", "", { origin: "http://bad.example" });
    assert.equal(bad.headers["access-control-allow-origin"], undefined);
    const host = transport === "HTTP/2" ? { ":authority": "evil.example" } : { host: "evil.example:1" };
    // Over plaintext HTTP/2, etcd responds with 415 to every non-gRPC request.
    assert.equal((await post("/v3/kv/range", "", host)).status, transport === "HTTP/2" ? 415 : 421);
    const preflight = await ask(transport, "/v3/kv/put", "", { origin: "http://good.example" }, "OPTIONS");
    assert.deepEqual([preflight.status, preflight.text], [200, ""]);
  });

  test(`${transport}: open streams receive an error when the server stops`, async () => {
    const { sent, response } = begin(transport, "/v3/lease/keepalive");
    sent.write(`{"ID":1}`);
    const { body } = await response;
    await line(body);
    const rest = body.toArray();
    const stopped = close();
    assert.equal(
      Buffer.concat(await rest).toString(),
      `{"error":{"code":14,"message":"etcdserver: server stopped"}}\n`,
    );
    await stopped;
    await open();
  });
}

test("responds to a request with an endless body, and closes its connection", async () => {
  const socket: Duplex = connect(port, "127.0.0.1");
  socket.on("error", () => {});
  let text = "";
  socket.on("data", (chunk) => {
    text += chunk.toString("latin1");
  });
  socket.write(
    "POST /v3/kv/range HTTP/1.1\r\nHost: 127.0.0.1\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n",
  );
  const pour = (): void => {
    if (!socket.destroyed) socket.write(`4000\r\n${"x".repeat(0x4000)}\r\n`, () => setImmediate(pour));
  };
  pour();
  await new Promise((resolve) => socket.once("close", resolve));
  assert.match(text, /^HTTP\/1\.1 200 /);
});

test("gateway paths return 404 when the gateway is disabled", async () => {
  const plain = startHttpServer();
  const found = await plain.inject({
    method: "POST",
    path: "/v3/kv/range",
    authority: "a",
    headers: {},
    body: Readable.from([]),
    remoteAddress: "",
    isSecure: false,
    signal: new AbortController().signal,
  });
  assert.equal(found.status, 404);
  assert.equal(Buffer.concat(await found.body.toArray()).toString(), "404 page not found\n");
  await plain.stop(0);
});
