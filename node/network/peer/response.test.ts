import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import { errorOfPost } from "./response.ts";

test("status 403 removes this member, unless etcd says that the message was for another member", () => {
  const removals: string[] = [];
  for (const reason of ["from removed member", "to mismatch member"]) {
    const body = utf8(`{"message":"cannot process message ${reason}"}`);
    assert.ok(errorOfPost({ status: 403, headers: {}, body }, () => removals.push(reason)));
  }
  assert.deepEqual(removals, ["from removed member"]);
});
