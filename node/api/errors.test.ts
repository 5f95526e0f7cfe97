import assert from "node:assert/strict";
import { test } from "node:test";
import { ApiError, type ApiErrorName, apiError, apiErrors, errorCodes, rpcErrorText } from "./errors.ts";

test('error messages are unique and start with "etcdserver: ", unless etcd sends them without that prefix', () => {
  const texts = Object.values(apiErrors).map((entry) => entry.message);
  assert.deepEqual(
    texts.filter((text) => !text.startsWith("etcdserver: ")),
    [
      "auth: authentication failed, password was given for no password user",
      "mutex: session is expired",
      "election: no leader",
      "election: not leader",
      `"leader" field must be provided`,
      "context deadline exceeded",
    ],
  );
  assert.equal(new Set(texts).size, texts.length);
});

test("apiError returns etcd's gRPC code and message for an error name", () => {
  const expected: [ApiErrorName, number, string][] = [
    ["compacted", 11, "etcdserver: mvcc: required revision has been compacted"],
    ["leaseNotFound", 5, "etcdserver: requested lease not found"],
    ["noSpace", 8, "etcdserver: mvcc: database space exceeded"],
    ["noLeader", 14, "etcdserver: no leader"],
    ["corrupt", 15, "etcdserver: corrupt cluster"],
    ["invalidAuthToken", 16, "etcdserver: invalid auth token"],
  ];
  for (const [name, number, message] of expected) {
    const error = apiError(name);
    assert.ok(error instanceof ApiError);
    assert.equal(errorCodes.indexOf(error.code), number);
    assert.equal(error.message, message);
  }
});

test("formats a watch's cancel reason like a Go gRPC error", () => {
  assert.equal(
    rpcErrorText(apiErrors.permissionDenied),
    "rpc error: code = PermissionDenied desc = etcdserver: permission denied",
  );
});
