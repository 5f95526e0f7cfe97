import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterService } from "../../api/cluster-service.ts";
import { MaintenanceService } from "../../api/maintenance-service.ts";
import { readSlice } from "../../api/member-api.ts";
import { SimpleTokens } from "../../core/auth/simple-tokens.ts";
import { utf8 } from "../../lib/bytes.ts";
import { codecs } from "../../wire/codecs.ts";
import { SimpleLogin } from "../login/simple-login.ts";
import { callerParts } from "../testing/caller-parts.ts";
import { startOneMember } from "../testing/one-member.ts";
import { peerAnswers } from "./peer-requests.ts";

test("a peer is told when the store that is hashed for it was replaced", async (t) => {
  const simpleTokens = new SimpleTokens({ ttlMs: 60_000, nowMs: () => 0 });
  const { api, stop } = await startOneMember({
    tokens: new SimpleLogin(simpleTokens),
    simpleTokens,
    usesCertificates: false,
  });
  t.after(stop);
  const { replica } = api;
  const success = Array.from({ length: readSlice.recordsMax + 1 }, (_, i) => ({
    request: { case: "requestPut", value: codecs.PutRequest.create({ key: utf8(`k${i}`) }) } as const,
  }));
  await new Promise((done) => replica.propose({ txn: { compare: [], success, failure: [] } }, done));
  const peer = peerAnswers({
    api,
    cluster: undefined as unknown as ClusterService,
    lease: callerParts(api).lease,
    maintenance: new MaintenanceService(api),
  });
  const answer = peer.hashKv(0);
  // As when a snapshot of the leader takes the store's place.
  replica.store.restored();
  assert.deepEqual(await answer, { ok: false, reason: "other", text: "etcdserver: leader changed" });
});
