import assert from "node:assert/strict";
import { test } from "node:test";
import { apiErrors } from "../../api/errors.ts";
import { RequestError } from "../../common/etcd-client/member-client.ts";
import { isRejectedLogin } from "./source.ts";

const isRejected = (details: string) => isRejectedLogin(new RequestError("Entries", "member", { details }));

test("an archiver without a password is rejected, also when its certificate names a user that does not exist", () => {
  assert.ok(isRejected(apiErrors.userEmpty.message));
  assert.ok(isRejected(apiErrors.userNotFound.message));
  assert.ok(!isRejected(apiErrors.invalidAuthToken.message));
});
