// A member acknowledges an administrative change only when it would still know the change after a power cut.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { MembershipChange } from "../../../../node/core/membership/change.ts";
import type { Operation } from "../../../../node/core/replica/proposals/proposer.ts";
import type { Replica } from "../../../../node/core/replica/replica.ts";
import { type NodeId, nodeId } from "../../../../node/lib/ids.ts";
import { codecs } from "../../../../node/wire/codecs.ts";
import { memberOf } from "../cluster.ts";
import { ScriptedCluster } from "./scripted-cluster.ts";

const roles = ["leader", "follower"] as const;
const learner = nodeId(9n);

/** Starts two members whose stores are never flushed, and returns the one with the given role and the other. */
function pairOf(role: (typeof roles)[number]) {
  const cluster = new ScriptedCluster({ voters: 2, settings: { flushIntervalMs: 1_000_000 } });
  cluster.awaitLeader();
  cluster.runFor(1_000);
  const asked = cluster.running.find(({ isLeader }) => isLeader === (role === "leader")) ?? assert.fail();
  const other = cluster.running.find((one) => one !== asked) ?? assert.fail();
  return { cluster, asked, other };
}

/** Cuts the power of all members, and starts only one of them again. */
function restartAlone(cluster: ScriptedCluster, id: NodeId): Replica {
  for (const replica of cluster.running) cluster.member(replica.nodeId).crash(true);
  cluster.member(id).start();
  cluster.runFor(100);
  return cluster.replica(id);
}

const changes: Readonly<Record<string, (other: NodeId) => MembershipChange>> = {
  "the removal of the other member": (id) => ({ kind: "remove", id }),
  "a new peer URL of the other member": (id) => ({ kind: "update", id, peerUrls: ["http://moved:2380"] }),
  "a new learner": () => ({ kind: "add", member: memberOf(learner, true) }),
};

const operations: Readonly<Record<string, { operation: Operation; isKnown: (replica: Replica) => boolean }>> =
  {
    "a new role": {
      operation: { authRoleAdd: codecs.AuthRoleAddRequest.create({ name: "writer" }) },
      isKnown: ({ applier }) => applier.auth.revision > 1,
    },
    "a downgrade": {
      operation: { downgradeInfoSet: { enabled: true, ver: "3.5.0" } },
      isKnown: ({ members }) => members.downgrade.isEnabled,
    },
    "a cluster version": {
      operation: { clusterVersionSet: { ver: "3.5.0" } },
      isKnown: ({ members }) => members.clusterVersion === "3.5.0",
    },
  };

for (const role of roles) {
  for (const [what, changeOf] of Object.entries(changes))
    test(`a ${role} that loses power just after it has acknowledged ${what} restarts with that change`, () => {
      const { cluster, asked, other } = pairOf(role);
      cluster.change(asked, changeOf(other.nodeId));
      const members = asked.members.list();
      assert.deepEqual(restartAlone(cluster, asked.nodeId).members.list(), members);
    });

  for (const [what, { operation, isKnown }] of Object.entries(operations))
    test(`a ${role} that loses power just after it has acknowledged ${what} restarts with that change`, () => {
      const { cluster, asked } = pairOf(role);
      assert.equal(isKnown(asked), false);
      let isAcknowledged = false;
      asked.writes.propose(operation, ({ ok }) => {
        isAcknowledged = ok;
      });
      cluster.runUntil(() => isAcknowledged, "the response");
      assert.equal(isKnown(restartAlone(cluster, asked.nodeId)), true);
    });

  test(`when a ${role} of two removes itself, the other member has synced the removal when it applies it`, () => {
    const { cluster, asked, other } = pairOf(role);
    asked.writes.proposeChange({ kind: "remove", id: asked.nodeId }, () => {});
    cluster.runUntil(() => other.members.count === 1, "the other member has applied the removal");
    restartAlone(cluster, other.nodeId);
    cluster.write(other.nodeId, "k", "alone");
  });
}

test("the removal of the last voter is rejected when it is applied, and the member keeps serving", () => {
  const { cluster, asked, other } = pairOf("leader");
  cluster.change(asked, { kind: "remove", id: other.nodeId });
  cluster.change(asked, { kind: "add", member: memberOf(learner, true) });
  let rejection: string | undefined;
  asked.writes.proposeChange({ kind: "remove", id: asked.nodeId }, (outcome) => {
    rejection = outcome.ok ? "none" : outcome.rejection;
  });
  cluster.runUntil(() => rejection !== undefined, "the response");
  assert.equal(rejection, "notEnoughStartedMembers");
  cluster.write(asked.nodeId, "k", "still here");
});
