import assert from "node:assert/strict";
import { test } from "node:test";
import type { Member } from "../core/membership/member.ts";
import type { Replica } from "../core/replica/replica.ts";
import { type NodeId, nodeId } from "../lib/ids.ts";
import { Reconfiguration } from "./reconfiguration.ts";

/** Returns the error of a MemberAdd on the first of `voters` members, of which `down` are unreachable. */
function errorOf(
  { voters, down }: { readonly voters: number; readonly down: number },
  { isLearner, isStrictWithLearners = true }: { isLearner: boolean; isStrictWithLearners?: boolean },
): string | undefined {
  const members = Array.from({ length: voters }, (_, i): Member => {
    return { id: nodeId(BigInt(i + 1)), name: `m${i}`, peerUrls: [], clientUrls: [], isLearner: false };
  });
  const reachable = members.slice(0, voters - down);
  const replica = {
    nodeId: nodeId(1n),
    members: { list: () => members },
    activeSinceMs: (id: NodeId) => (reachable.some((one) => one.id === id) ? 0 : undefined),
  } as unknown as Replica;
  const options = { replica, nowMs: () => 60_000, isStrict: true, isStrictWithLearners };
  return new Reconfiguration(options).checkAdd({ isLearner });
}

test("adds a voter or learner only if the cluster would keep its quorum with the new member down, as in etcd", () => {
  for (const isLearner of [false, true]) {
    const rejected = [
      { voters: 1, down: 0 },
      { voters: 3, down: 0 },
      { voters: 3, down: 1 },
      { voters: 5, down: 1 },
      { voters: 5, down: 2 },
    ].filter((cluster) => errorOf(cluster, { isLearner }) === "unhealthy");
    assert.deepEqual(rejected, [
      { voters: 3, down: 1 },
      { voters: 5, down: 2 },
    ]);
  }
});

test("when the strict reconfiguration check is off for learners, adding a learner requires only a quorum", () => {
  const learner = { isLearner: true, isStrictWithLearners: false };
  assert.equal(errorOf({ voters: 3, down: 1 }, learner), undefined);
  assert.equal(errorOf({ voters: 3, down: 2 }, learner), "unhealthy");
});
