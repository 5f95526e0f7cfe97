import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import type { ReadDone, ReadOutcome } from "../core/replica/read-barrier.ts";
import { nodeId } from "../lib/ids.ts";
import { ClusterService } from "./cluster-service.ts";
import { type LeaderCalls, LeaderClient } from "./leader-calls.ts";
import { FakeCall, ManualClock, memberApiOf } from "./testing/member.ts";

for (const outcome of [{ ok: true }, { ok: false, reason: "leaderChanged" }] satisfies ReadOutcome[]) {
  test(`a follower responds to MemberPromote only after its read barrier returns ${JSON.stringify(outcome)}`, async () => {
    const barriers: ReadDone[] = [];
    const replica = {
      isLeader: false,
      leader: 1n,
      requestTimeoutMs: 1_000,
      members: { get: () => ({ peerUrls: ["http://leader:2380"] }) },
      readBarrier: (done: ReadDone) => barriers.push(done),
    };
    const clock = new ManualClock();
    const api = memberApiOf(replica, clock);
    const calls: Pick<LeaderCalls, "promote"> = { promote: async () => ({ ok: true, membersJson: "[]" }) };
    const service = new ClusterService({
      api,
      isStrict: true,
      isStrictWithLearners: true,
      nowSeconds: () => 0,
      leader: new LeaderClient({ replica: api.replica, clock }),
      calls: calls as LeaderCalls,
      removeSelf: (remove) => remove(),
    });
    const promoted = service.memberPromote({ ID: nodeId(4n) }, new FakeCall());
    assert.equal(await Promise.race([promoted, turn("waiting")]), "waiting");
    for (const done of barriers) done(outcome);
    assert.deepEqual((await promoted).members, []);
  });
}
