// Tests what the transport tells the audit log about a request that never reaches its handler.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { test } from "node:test";
import { AuditLog } from "../../api/audit/audit-log.ts";
import { utf8 } from "../../lib/bytes.ts";
import { services } from "../../wire/services.ts";
import { unary } from "./routes.ts";
import { message, RawClient } from "./testing/raw-client.ts";
import { startGrpcServer } from "./testing/server.ts";

test("a request that is rejected on arrival is not decoded again for the audit log", async (t) => {
  const { put } = services.kv;
  const route = unary(put, () => assert.fail("the handler does not run"));
  const decode = t.mock.fn(route.decode);
  const audit = new AuditLog({ write() {}, fail() {} }, { logsReads: false, prefixes: [] });
  const rejected = t.mock.method(audit, "rejected", () => {});
  const server = startGrpcServer({
    routes: [{ ...route, decode }],
    leader: { hasLeader: () => false, onLeaderLost: () => () => {} },
    audit,
    onUnexpected: assert.ifError,
  });
  const listener = createServer((socket) => server.serve(socket)).listen(0, "127.0.0.1");
  await once(listener, "listening");
  const client = await RawClient.open((listener.address() as AddressInfo).port);
  t.after(() => {
    client.close();
    listener.close();
    return server.stop(100);
  });

  const valid = put.request.encode(put.request.create({ key: utf8("/a") }));
  await client.call(1, put.path, message(valid), { hasleader: "true" });
  await client.call(3, put.path, message(valid.subarray(0, -1)));

  assert.equal(decode.mock.callCount(), 2);
  assert.deepEqual(
    rejected.mock.calls.map((call) => call.arguments[2]),
    [decode.mock.calls[0]?.result, undefined],
  );
});
