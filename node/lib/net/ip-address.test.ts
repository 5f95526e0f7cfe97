import assert from "node:assert/strict";
import { test } from "node:test";
import { hostPort, remoteAddressOf } from "./ip-address.ts";

test("converts an IPv4-mapped address from a dual-stack socket to plain IPv4", () => {
  const shown = ["::ffff:10.0.0.7", "10.0.0.7", "::1", "::ffff:a00:7", undefined];
  const expected = ["10.0.0.7", "10.0.0.7", "::1", "::ffff:a00:7", undefined];
  assert.deepEqual(
    shown.map((remoteAddress) => remoteAddressOf({ remoteAddress })),
    expected,
  );
});

test("puts an IPv6 address in brackets before the port", () => {
  assert.deepEqual(
    [hostPort("::1", 1), hostPort("10.0.0.7", 1), hostPort("one.example", 1)],
    ["[::1]:1", "10.0.0.7:1", "one.example:1"],
  );
});
