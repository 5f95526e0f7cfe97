import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { FakeCall, responseOf } from "../api/testing/member.ts";
import { SimpleTokens } from "../core/auth/simple-tokens.ts";
import { concatBytes } from "../lib/bytes.ts";
import { leaseId } from "../lib/ids.ts";
import { codecs } from "../wire/codecs.ts";
import { SimpleTokenProvider } from "./auth/simple-token-provider.ts";
import { callerParts } from "./testing/caller-parts.ts";
import { startOneMember } from "./testing/one-member.ts";

const countMax = 16;

async function start(t: TestContext) {
  const simpleTokens = new SimpleTokens({ ttlMs: 60_000, nowMs: () => 0 });
  const tokens = new SimpleTokenProvider(simpleTokens);
  const { api, stop } = await startOneMember(
    { tokens, simpleTokens, usesCertificates: false },
    { leaseCountMax: countMax },
  );
  t.after(stop);
  const { lease } = callerParts(api);
  const grant = (id: number, TTL = 600) => lease.leaseGrant({ ID: leaseId(id), TTL }, new FakeCall());
  return { replica: api.replica, lease, grant };
}

test("concurrent grants beyond the limit are not proposed, and renewals and revocations go on", async (t) => {
  const { replica, lease, grant } = await start(t);
  const indexBefore = replica.appliedIndex;
  const outcomes = await Promise.allSettled(Array.from({ length: 3 * countMax }, (_, i) => grant(i + 1)));
  assert.equal(outcomes.filter(({ status }) => status === "fulfilled").length, countMax);
  assert.equal(replica.appliedIndex, indexBefore + countMax);
  await assert.rejects(grant(100), { code: "ResourceExhausted", message: /too many leases/ });
  assert.equal(await lease.renewAsLeader(leaseId(1)), 600);
  await lease.leaseRevoke({ ID: leaseId(1) }, new FakeCall());
  await grant(100);
});

test("LeaseLeases lists the leases of its start in the order of their expiry, over several slices", async (t) => {
  const { replica, lease } = await start(t);
  const ids = Array.from({ length: 3000 }, (_, i) => leaseId(((i * 7) % 3000) + 1));
  for (const [i, id] of ids.entries()) replica.lessor.grant(id, 600 + i, performance.now());
  const listing = responseOf<readonly Uint8Array[]>((reply) => lease.leaseLeases(new FakeCall(), reply));
  replica.lessor.revoke(leaseId(1));
  const { header, leases } = codecs.LeaseLeasesResponse.decode(concatBytes(await listing));
  assert.equal(header?.revision, 1);
  assert.deepEqual(
    leases.map(({ ID }) => ID),
    ids,
  );
});
