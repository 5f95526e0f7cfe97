import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterService } from "../../api/cluster-service.ts";
import { MaintenanceService } from "../../api/maintenance-service.ts";
import { SimpleTokens } from "../../core/auth/simple-tokens.ts";
import { utf8 } from "../../lib/bytes.ts";
import { usualSlice } from "../../lib/job.ts";
import { codecs } from "../../wire/codecs.ts";
import { SimpleTokenProvider } from "../auth/simple-token-provider.ts";
import { callerParts } from "../testing/caller-parts.ts";
import { startOneMember } from "../testing/one-member.ts";
import { peerHandlers } from "./peer-requests.ts";

test("a peer's HashKV request fails if the store is replaced during the hash", async (t) => {
  const simpleTokens = new SimpleTokens({ ttlMs: 60_000, nowMs: () => 0 });
  const { api, stop } = await startOneMember({
    tokens: new SimpleTokenProvider(simpleTokens),
    simpleTokens,
    usesCertificates: false,
  });
  t.after(stop);
  const { replica } = api;
  const success = Array.from({ length: usualSlice.recordsMax + 1 }, (_, i) => ({
    request: { case: "requestPut", value: codecs.PutRequest.create({ key: utf8(`k${i}`) }) } as const,
  }));
  await new Promise((done) => replica.writes.propose({ txn: { compare: [], success, failure: [] } }, done));
  const peer = peerHandlers({
    api,
    cluster: undefined as unknown as ClusterService,
    lease: callerParts(api).lease,
    maintenance: new MaintenanceService(api),
    hashes: { verify: () => assert.fail("the request does not ask for it") },
  });
  const response = peer.hashKv(0);
  // Simulates the installation of a snapshot from the leader.
  replica.store.restored();
  assert.deepEqual(await response, { ok: false, reason: "other", text: "etcdserver: leader changed" });
});
