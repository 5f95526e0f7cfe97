import assert from "node:assert/strict";
import { test } from "node:test";
import { apiErrors } from "../../../api/errors.ts";
import { MemberClient, RequestError } from "../../../common/etcd-client/member-client.ts";
import { realClock } from "../../../observe/real-clock.ts";
import { serviceConnection } from "./connection.ts";
import { EntrySource, isRejectedLogin } from "./source.ts";

const isRejected = (details: string) => isRejectedLogin(new RequestError("Entries", "member", { details }));

test("a missing or unknown user counts as rejected credentials, but an invalid token does not", () => {
  assert.ok(isRejected(apiErrors.userEmpty.message));
  assert.ok(isRejected(apiErrors.userNotFound.message));
  assert.ok(!isRejected(apiErrors.invalidAuthToken.message));
});

test("the archiver reports TLS files that it cannot read at a reconnect, and tries again", async () => {
  const [endpoint, stop] = ["https://127.0.0.1:2379", new AbortController()];
  const failures: string[] = [];
  const tls = { caFile: `${import.meta.dirname}/missing.crt` };
  const source = new EntrySource({
    endpoints: [endpoint],
    connect: () => serviceConnection(new MemberClient(endpoint, { login: undefined, tls })),
    time: { ...realClock, wallMs: Date.now },
    storageClock: () => undefined,
    onFailure: (error) => failures.push(String(error)) === 2 && stop.abort(new Error("stopped")),
  });
  const from = { lastIndex: 0, anchor: null, clusterId: "1", members: [], completeMs: 0 };
  await assert.rejects(
    source.follow({ ...from, endpoint }, async () => {}, stop.signal),
    /stopped/,
  );
  assert.match(failures.join(), /missing\.crt does not exist,.*missing\.crt does not exist/);
});
