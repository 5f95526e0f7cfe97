import assert from "node:assert/strict";
import { test } from "node:test";
import { hostPort, remoteAddressOf } from "./ip-address.ts";

test("an IPv4 address is the same one on a socket for both families", () => {
  const shown = ["::ffff:10.0.0.7", "10.0.0.7", "::1", "::ffff:a00:7", undefined];
  const expected = ["10.0.0.7", "10.0.0.7", "::1", "::ffff:a00:7", undefined];
  assert.deepEqual(
    shown.map((remoteAddress) => remoteAddressOf({ remoteAddress })),
    expected,
  );
});

test("an IPv6 address stands in brackets before a port", () => {
  assert.deepEqual(
    [hostPort("::1", 1), hostPort("10.0.0.7", 1), hostPort("one.example", 1)],
    ["[::1]:1", "10.0.0.7:1", "one.example:1"],
  );
});
