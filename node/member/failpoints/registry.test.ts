import assert from "node:assert/strict";
import { test } from "node:test";
import { FailpointMemory, failpointNames } from "../../lib/failpoints.ts";
import { parseAddress } from "./open-failpoints.ts";
import { FailpointRegistry, parseFailpoints } from "./registry.ts";

test("the HTTP API responds like gofail's", () => {
  const memory = new FailpointMemory();
  const registry = new FailpointRegistry(memory);
  const send = (request: string, body = ""): string => {
    const [method = "", path = ""] = request.split(" ");
    const reply = registry.handle(method, path, body);
    return `${reply.status} ${reply.body.trimEnd()}`;
  };
  assert.equal(send("GET /"), `200 ${failpointNames.map((name) => `${name}=`).join("\n")}`);
  assert.equal(send("PUT /raftBeforeSave", "sleep(1)"), "204 ");
  assert.ok(memory.isFlagged("raftBeforeSave"));
  assert.match(send("GET /"), /^raftBeforeSave=sleep\(1\)$/m);
  assert.equal(send("GET /raftBeforeSave"), "200 sleep(1)");
  assert.deepEqual(registry.next("raftBeforeSave"), { kind: "sleep", ms: 1 });
  assert.equal(send("GET /raftBeforeSave/count"), "200 1");
  assert.equal(send("DELETE /raftBeforeSave"), "204 ");
  assert.ok(!memory.isFlagged("raftBeforeSave"));

  const disabled = "failpoint: failpoint is disabled";
  const missing = "failpoint: failpoint does not exist";
  assert.equal(send("GET /raftBeforeSave"), `404 failed to GET: ${disabled}`);
  assert.equal(send("GET /raftBeforeSave/count"), `500 failed to GET: ${disabled}`);
  assert.equal(send("DELETE /raftBeforeSave"), `400 failed to delete failpoint ${disabled}`);
  assert.equal(send("GET /nowhere"), `404 failed to GET: ${missing}`);
  assert.equal(send("PUT /nowhere", "panic"), `400 fail to set failpoint: ${missing}`);
  assert.match(send("PUT /beforeCommit", "boom"), /^400 fail to set failpoint: expected .* at "boom"$/);
  assert.equal(send("POST /beforeCommit", "panic"), "405 Method not allowed");

  assert.equal(send("PUT /failpoints", "beforeCommit=off;afterCommit=print"), "204 ");
  assert.equal(send("GET /afterCommit"), "200 print");
});

test("parses GOFAIL_FAILPOINTS as a list of NAME=TERMS", () => {
  assert.deepEqual(parseFailpoints(";a=off;;b=sleep(1);"), [
    ["a", "off"],
    ["b", "sleep(1)"],
  ]);
  assert.throws(() => parseFailpoints("a=off;b"), /bad failpoint "b": expected NAME=TERMS/);
  assert.throws(() => parseFailpoints("a=b=c"), /bad failpoint "a=b=c"/);
});

test("GOFAIL_HTTP must be a loopback address with a port", () => {
  assert.deepEqual(parseAddress("127.0.0.1:12381"), { host: "127.0.0.1", port: 12_381 });
  assert.deepEqual(parseAddress("[::1]:1"), { host: "::1", port: 1 });
  assert.deepEqual(parseAddress("localhost:2"), { host: "localhost", port: 2 });
  for (const text of [
    "0.0.0.0:1",
    ":1",
    "10.0.0.1:1",
    "127.0.0.1",
    "127.0.0.1:70000",
    "127.evil.example:1",
  ]) {
    assert.throws(() => parseAddress(text), /GOFAIL_HTTP must be a loopback address/, text);
  }
});
