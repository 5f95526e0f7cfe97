import assert from "node:assert/strict";
import { test } from "node:test";
import { describeSystemError } from "./system-errors.ts";

test("returns the OS's description for a system error, and the message for any other error", () => {
  const failed = (code: string): Error => Object.assign(new Error(`${code}: text, open 'x'`), { code });
  assert.equal(describeSystemError(failed("ENOENT")), "no such file or directory");
  assert.equal(describeSystemError(failed("EACCES")), "permission denied");
  assert.equal(describeSystemError(failed("ERR_ANY")), "ERR_ANY: text, open 'x'");
  assert.equal(describeSystemError(new Error("other")), "other");
  assert.equal(describeSystemError("text"), "text");
});
