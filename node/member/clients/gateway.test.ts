// The JSON gateway behind the real HTTP routes and the real gRPC server, on one port: the same over HTTP/1.1 and over
// HTTP/2, and how it treats clients that mean no good (reliability: hostile input of the gateway).

import assert from "node:assert/strict";
import { connect } from "node:net";
import { type Duplex, Readable } from "node:stream";
import { test } from "node:test";
import { eventually } from "../../lib/testing/eventually.ts";
import { startHttpServer } from "../../network/http/testing/server.ts";
import {
  answerToUnfinished,
  ask,
  begin,
  close,
  expectFewPieces,
  type Fields,
  grpc,
  line,
  maxRequestBytes,
  open,
  port,
  toy,
  transports,
  useGateway,
  whileImpatient,
} from "../testing/gateway-bed.ts";

useGateway();

for (const transport of transports) {
  const post = (path: string, body: string, fields?: Fields) => ask(transport, path, body, fields);

  test(`${transport}: a call is answered in JSON`, async () => {
    const { status, headers, text } = await post("/v3/kv/range", `{"key":"Zm9v"}`);
    assert.deepEqual([status, text], [200, `{"count":"3"}`]);
    assert.equal(headers["content-type"], "application/json");
    assert.equal(headers["grpc-metadata-content-type"], "application/grpc");
    assert.equal((await post("/v3beta/kv/range", "")).text, "{}");
    assert.equal((await post("/v3/kv/range", `{"limit":3}`)).text.length > 400_000, true);
    await eventually(() => toy.releases === 3);
    assert.deepEqual(toy.ended, ["Range OK", "Range OK", "Range OK"]);
  });

  test(`${transport}: a path with empty or dotted parts is sent to the one without them`, async () => {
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

  test(`${transport}: an error is its code, its text, and the status of HTTP that goes with it`, async () => {
    const refused = async (path: string, body: string): Promise<string> => {
      const { status, text } = await post(path, body);
      return `${status} ${text}`;
    };
    assert.equal(
      await refused("/v3/kv/put", ""),
      `400 {"code":3,"message":"etcdserver: key is not provided"}`,
    );
    assert.equal(await refused("/v3/kv/put", "{"), `400 {"code":3,"message":"unexpected EOF"}`);
    assert.equal(await refused("/v3/bogus", ""), `404 {"code":5,"message":"Not Found"}`);
    assert.equal(
      await refused("/v3/auth/enable", ""),
      `501 {"code":12,"message":"unknown method AuthEnable for service etcdserverpb.Auth"}`,
    );
    assert.deepEqual(toy.ended, ["Put InvalidArgument"]);
    const { status, headers } = await post("/v3/kv/put", `{"key":"AQ=="}`);
    assert.deepEqual([status, headers["www-authenticate"]], [401, "go??away"]);
    const other = await ask(transport, "/v3/kv/put", "", {}, "GET");
    assert.deepEqual([other.status, other.text], [501, `{"code":12,"message":"Method Not Allowed"}`]);
  });

  test(`${transport}: fields named as metadata are metadata, and a timeout is one`, async () => {
    const fields = { "grpc-metadata-x-name": "a", authorization: "b", "x-other": "c" };
    await post("/v3/kv/range", "", fields);
    assert.deepEqual([...(toy.calls[0]?.metadata ?? [])].sort(), [
      ["authorization", "b"],
      ["x-name", "a"],
    ]);
    toy.hasLeader = false;
    const leaderless = await post("/v3/kv/range", "", { "grpc-metadata-hasleader": "true" });
    assert.deepEqual(
      [leaderless.status, leaderless.text],
      [503, `{"code":14,"message":"etcdserver: no leader"}`],
    );
    const late = await post("/v3/kv/put", `{"key":"Ag=="}`, { "grpc-timeout": "50m" });
    assert.deepEqual([late.status, late.text], [504, `{"code":4,"message":"context deadline exceeded"}`]);
    assert.equal(toy.calls.at(-1)?.isCancelled, true);
    assert.deepEqual(toy.ended, ["Range OK", "Range Unavailable", "Put DeadlineExceeded"]);
  });

  test(`${transport}: a learner refuses what it refuses over gRPC`, async () => {
    toy.isLearner = true;
    const refusal = `{"code":9,"message":"etcdserver: rpc not supported for learner"}`;
    const put = await post("/v3/kv/put", `{"key":"Zm9v"}`);
    assert.deepEqual([put.status, put.text], [400, refusal]);
    const keepAlive = await post("/v3/lease/keepalive", `{"ID":1}`);
    assert.deepEqual([keepAlive.status, keepAlive.text], [400, `{"error":${refusal}}\n`]);
    assert.equal((await post("/v3/kv/range", `{"serializable":true}`)).status, 200);
  });

  test(`${transport}: a stream takes requests and gives answers as they come`, async () => {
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
    assert.deepEqual(toy.ended, ["LeaseKeepAlive NotFound"]);
  });

  test(`${transport}: a stream that fails before its first message has the status of its error`, async () => {
    const { status, text } = await post("/v3/lease/keepalive", `{"ID":404}`);
    assert.equal(status, 404);
    assert.equal(text, `{"error":{"code":5,"message":"etcdserver: requested lease not found"}}\n`);
    const empty = await post("/v3/lease/keepalive", "x");
    assert.deepEqual([empty.status, empty.text, empty.headers["content-type"]], [200, "", undefined]);
  });

  test(`${transport}: what follows a message is dropped, and the connection goes on`, async () => {
    for (let i = 0; i < 3; i++) {
      assert.equal((await post("/v3/kv/range", `{"key":"Zm9v"}${" x".repeat(i * 50_000)}`)).status, 200);
    }
  });

  test(`${transport}: a call ends when its client goes, before an answer and within one`, async () => {
    const waiting = [begin(transport, "/v3/kv/put"), begin(transport, "/v3/watch")];
    waiting[0]?.sent.end(`{"key":"Ag=="}`);
    waiting[1]?.sent.write(`{"create_request":{}}`);
    await eventually(() => toy.calls.length === 2);
    for (const { sent } of waiting) sent.destroy();
    await eventually(() => toy.ended.length === 2);
    const { sent, response } = begin(transport, "/v3/maintenance/snapshot");
    sent.end();
    assert.match(await line((await response).body), /^\{"result":\{"blob":"AAAA/);
    sent.destroy();
    await eventually(() => toy.ended.length === 3);
    assert.ok(
      toy.ended.every((end) => end.endsWith(" Canceled")),
      `${toy.ended}`,
    );
    assert.ok(toy.calls.every((call) => call.isCancelled));
    assert.equal(grpc.openStreams.size, 0);
  });

  test(`${transport}: a client that does not read is not sent to without end`, async () => {
    const { sent, response } = begin(transport, "/v3/maintenance/snapshot");
    sent.end();
    await response;
    await expectFewPieces();
    sent.destroy();
    await eventually(() => toy.ended.length === 1);
  });

  test(`${transport}: a unary answer that nobody takes is given up`, () =>
    whileImpatient(async () => {
      const { sent, response } = begin(transport, "/v3/kv/range");
      sent.end(`{"limit":1000}`);
      const { body } = await response;
      await eventually(() => toy.releases === 1);
      await assert.rejects(body.toArray());
    }));

  test(`${transport}: a message beyond the limits is refused`, async () => {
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
      const answer = await answerToUnfinished(transport, "/v3/kv/put", filling);
      assert.equal(answer.slice(0, wanted.length), wanted);
    }
  });

  test(`${transport}: a body that drips is not waited for`, () =>
    whileImpatient(async () => {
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

  test(`${transport}: tiny pieces of a body are put together`, async () => {
    const { sent, response } = begin(transport, "/v3/kv/range");
    for (const byte of `{"key":"${"Zm9v".repeat(500)}"}`) sent.write(byte);
    sent.end();
    assert.equal((await response).status, 200);
  });

  test(`${transport}: names of Object.prototype do nothing, wherever they stand`, async () => {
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
    // In clear text etcd answers 415 to all that is not gRPC over HTTP/2.
    assert.equal((await post("/v3/kv/range", "", host)).status, transport === "HTTP/2" ? 415 : 421);
    const preflight = await ask(transport, "/v3/kv/put", "", { origin: "http://good.example" }, "OPTIONS");
    assert.deepEqual([preflight.status, preflight.text], [200, ""]);
  });

  test(`${transport}: streams are told when the server stops`, async () => {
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

test("a body without an end is answered, and its connection closed", async () => {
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

test("without the gateway its paths are like any other that is not there", async () => {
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
