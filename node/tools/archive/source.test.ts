import assert from "node:assert/strict";
import { test } from "node:test";
import { apiErrors } from "../../api/errors.ts";
import { RequestError } from "../../common/etcd-client/member-client.ts";
import { isRejectedLogin } from "./source.ts";

const isRejected = (details: string) => isRejectedLogin(new RequestError("Entries", "member", { details }));

test("a missing or unknown user counts as rejected credentials, but an invalid token does not", () => {
  assert.ok(isRejected(apiErrors.userEmpty.message));
  assert.ok(isRejected(apiErrors.userNotFound.message));
  assert.ok(!isRejected(apiErrors.invalidAuthToken.message));
});
