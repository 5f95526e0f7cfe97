// Table tests of single decisions. Runs over many reconciles are in test/sim/operator and ../scenarios.
import assert from "node:assert/strict";
import { test } from "node:test";
import { exitReasonOf, exitReasons } from "../../model/exits.ts";
import { memberOfPeerUrl, peerUrlOf } from "../../model/names.ts";
import type { Observation } from "../../model/observation.ts";
import { canRemove, canRestart, quorumOf } from "../../model/quorum.ts";
import { decide } from "./decide.ts";
import { observationOf, type Situation } from "./testing/situation.ts";

function next(situation: Situation, seen: Partial<Observation> = {}): string {
  const { step } = decide({ ...observationOf(situation), ...seen });
  switch (step.kind) {
    case "Act":
      return [
        step.action.kind,
        "name" in step.action ? step.action.name : "",
        "member" in step.action ? step.action.member : "",
      ]
        .filter((part) => part !== "")
        .join(" ");
    case "Begin":
      return `Begin ${step.operation.type} ${step.operation.member}`;
    case "Wait":
      return `Wait ${step.reason}`;
    default:
      return step.kind;
  }
}

test("computes the quorum, and whether a voter can be restarted or removed", () => {
  const table = [1, 2, 3, 4, 5, 7, 9].map((voters) => [voters, quorumOf(voters)]);
  assert.deepEqual(table, [
    [1, 1],
    [2, 2],
    [3, 2],
    [4, 3],
    [5, 3],
    [7, 4],
    [9, 5],
  ]);
  assert.equal(canRestart({ voters: 3, healthyOthers: 2 }), true);
  assert.equal(canRestart({ voters: 3, healthyOthers: 1 }), false);
  assert.equal(canRestart({ voters: 2, healthyOthers: 1 }), false);
  assert.equal(canRestart({ voters: 1, healthyOthers: 0 }), true);
  assert.equal(canRemove({ voters: 3, healthyOthers: 2 }), true);
  assert.equal(canRemove({ voters: 3, healthyOthers: 1 }), false);
  assert.equal(canRemove({ voters: 2, healthyOthers: 1 }), true);
  assert.equal(canRemove({ voters: 1, healthyOthers: 0 }), false);
});

test("a healthy cluster of the desired size needs no action and is Ready", () => {
  assert.equal(next({}), "Idle");
  const { status } = decide(observationOf({}));
  assert.equal(status.conditions?.find((one) => one.type === "Ready")?.status, "True");
  assert.equal(status.quorum, "3/2 (+1)");
});

const byExit: Readonly<Record<(typeof exitReasons)[number], string>> = {
  WAL_DAMAGED: "Begin Replace c-1",
  STORE_DAMAGED: "Begin Replace c-1",
  DATA_LOST: "Begin Replace c-1",
  REMOVED: "Idle",
  DISK_FULL: "Idle",
  IO_ERROR: "Idle",
  CLUSTER_MISMATCH: "Idle",
  UNKNOWN_ENTRY: "Idle",
  LOCKED: "Idle",
  ADDRESS_SPACE_FULL: "Idle",
};

for (const reason of exitReasons) {
  test(`decides whether to replace a member that exited with ${reason}`, () => {
    assert.equal(next({ exits: { "c-1": { reason, restarts: 1 } } }), byExit[reason]);
  });
}

test("replaces a member whose I/O error persists after a restart", () => {
  assert.equal(next({ exits: { "c-1": { reason: "IO_ERROR", restarts: 2 } } }), "Begin Replace c-1");
});

test("never replaces a member whose exit reason needs a user's attention", () => {
  for (const reason of [
    "DISK_FULL",
    "CLUSTER_MISMATCH",
    "UNKNOWN_ENTRY",
    "LOCKED",
    "ADDRESS_SPACE_FULL",
  ] as const) {
    assert.equal(next({ exits: { "c-1": { reason, restarts: 99 } }, unhealthySeconds: 86_400 }), "Idle");
  }
});

test("replaces an unreachable member after replaceAfterSeconds", () => {
  assert.equal(next({ unreachable: ["c-1"], unhealthySeconds: 899 }), "Idle");
  assert.equal(next({ unreachable: ["c-1"], unhealthySeconds: 900 }), "Begin Replace c-1");
});

test("waits maintenanceSeconds for an unschedulable member while a node is cordoned", () => {
  const full = "0/3 nodes are available: 3 Insufficient memory.";
  const cordoned =
    "0/3 nodes are available: 1 node(s) were unschedulable, 2 node(s) didn't match PersistentVolume's node affinity.";
  const away = (message: string, unhealthySeconds: number) =>
    next({ unreachable: ["c-1"], unschedulable: { "c-1": message }, unhealthySeconds });
  assert.equal(away(full, 900), "Begin Replace c-1");
  assert.equal(away(cordoned, 14_399), "Idle");
  assert.equal(away(cordoned, 14_400), "Begin Replace c-1");
  // A cordon never shortens the wait.
  const spec = { healing: { replaceAfterSeconds: 900, maintenanceSeconds: 10, maxReplacementsPerHour: 2 } };
  const impatient = { unreachable: ["c-1"], unschedulable: { "c-1": cordoned }, spec };
  assert.equal(next({ ...impatient, unhealthySeconds: 899 }), "Idle");
  assert.equal(next({ ...impatient, unhealthySeconds: 900 }), "Begin Replace c-1");
});

test("does not wait maintenanceSeconds for a member of a lost node while another node is cordoned", () => {
  const unschedulable = { "c-1": "0/3 nodes are available: 1 node(s) were unschedulable" };
  const observation = observationOf({ unreachable: ["c-1"], unschedulable, unhealthySeconds: 900 });
  const stepIfRecreatedAfter = (seconds: number) => {
    const createdMs = observation.nowMs - (900 - seconds) * 1000;
    return decide({ ...observation, pods: observation.pods.map((pod) => ({ ...pod, createdMs })) }).step;
  };
  // A drain evicts a running Pod. The Pod of a lost node is only deleted minutes after its member went down.
  assert.equal(stepIfRecreatedAfter(35).kind, "Idle");
  assert.equal(stepIfRecreatedAfter(340).kind, "Begin");
});

test("an unschedulable learner is reported as Blocked, and is abandoned at its join deadline", () => {
  const message = "0/3 nodes are available: 3 node(s) didn't match pod anti-affinity rules.";
  const adding = (startedAt: string): Situation => ({
    replicas: 4,
    unreachable: ["c-3"],
    unschedulable: { "c-3": message },
    status: { operation: { type: "Add", member: "c-3", reason: "r", startedAt, holder: "h" } },
    learners: ["c-3"],
  });
  assert.equal(next(adding("2026-01-01T11:59:00Z")), "Wait NoEligibleNode");
  const progressing = decide(observationOf(adding("2026-01-01T11:59:00Z"))).status.conditions?.find(
    (one) => one.type === "Progressing",
  );
  assert.equal(progressing?.reason, "Blocked");
  assert.ok(progressing?.message.includes(message), progressing?.message);
  assert.equal(next(adding("2026-01-01T11:49:00Z")), "UpdateOperation");
  const waitMsSince = (startedAt: string) => decide(observationOf(adding(startedAt))).requeueAfterMs;
  assert.deepEqual(["2026-01-01T11:59:30Z", "2026-01-01T11:58:00Z"].map(waitMsSince), [200, 2_000]);
});

test("replaces no member if the others would have no quorum", () => {
  const damaged = { reason: "WAL_DAMAGED", restarts: 1 } as const;
  assert.equal(next({ replicas: 5, exits: { "c-1": damaged, "c-2": damaged } }), "Begin Replace c-1");
  assert.equal(
    next({ exits: { "c-1": damaged }, unreachable: ["c-2"], hasQuorum: false }),
    "Wait QuorumLost",
  );
  assert.equal(next({ replicas: 1, exits: { "c-0": damaged }, hasQuorum: false }), "Wait QuorumLost");
});

test("rate-limits automatic replacements, but not those that the user requests", () => {
  const replacedAt = ["2026-01-01T11:30:00Z", "2026-01-01T11:40:00Z"];
  const exits = { "c-1": { reason: "DATA_LOST", restarts: 1 } } as const;
  assert.equal(next({ exits, status: { replacedAt } }), "Wait RateLimited");
  assert.equal(next({ exits, status: { replacedAt: replacedAt.slice(1) } }), "Begin Replace c-1");
  assert.equal(next({ deleted: ["c-1"], status: { replacedAt } }), "Begin Replace c-1");
});

test("takes no action on a paused cluster", () => {
  const exits = { "c-1": { reason: "DATA_LOST", restarts: 1 } } as const;
  assert.equal(next({ spec: { paused: true }, exits }), "Wait Paused");
});

test("does not bootstrap while PVCs or members of a previous cluster exist", () => {
  const unformed: Situation = { members: [], status: { clusterId: undefined } };
  assert.match(next(unformed), /^Begin Bootstrap c-0-....$/);
  assert.equal(next({ ...unformed, volumes: ["data-c-7-left"] }), "Wait VolumesExist");
  const adopting = { bootstrap: { adoptFrom: { clusterId: "c9" } } };
  assert.equal(next({ ...unformed, spec: adopting }), "Wait VolumesExist");
  assert.equal(next({ ...unformed, spec: adopting, volumes: ["data-c-7-left"] }), "Wait VolumesExist");
  assert.equal(next({ ...unformed, foreignMembers: ["c-0-gone"] }), "Wait Waiting");
  // The status was lost, and the members still have the cluster ID.
  assert.equal(next({ status: { clusterId: undefined } }), "RecordClusterId");
});

test("recreates a missing Pod if its PVC exists, and otherwise replaces the member", () => {
  assert.equal(next({ withoutPod: ["c-1"] }), "CreatePod c-1");
  assert.equal(next({ withoutPod: ["c-1"], withoutVolume: ["c-1"] }), "Begin Replace c-1");
});

test("a rolling update restarts one member at a time, followers first and the leader last", () => {
  assert.equal(next({ outdated: ["c-0", "c-1", "c-2"], leader: "c-0" }), "Begin Update c-1");
  assert.equal(next({ outdated: ["c-0", "c-2"], leader: "c-0" }), "Begin Update c-2");
  assert.equal(next({ outdated: ["c-0"], leader: "c-0" }), "Begin Update c-0");
  assert.equal(next({ outdated: ["c-0", "c-1"], unreachable: ["c-2"] }), "Wait Waiting");
  assert.equal(next({ outdated: ["c-1", "c-2"], unreachable: ["c-2"] }), "DeletePod c-2");
  assert.equal(next({ outdated: ["c-1"], spec: { updateStrategy: { type: "OnDelete" } } }), "Idle");
  assert.equal(
    next({ outdated: ["c-1"], exits: { "c-2": { reason: "UNKNOWN_ENTRY", restarts: 1 } } }),
    "Wait NotSafe",
  );
});

test("transfers leadership before the leader's Pod is deleted", () => {
  const operation = (member: string) =>
    ({ type: "Update", member, reason: "r", startedAt: "2026-01-01T12:00:00Z", holder: "h" }) as const;
  assert.equal(
    next({ outdated: ["c-0"], leader: "c-0", status: { operation: operation("c-0") } }),
    "MoveLeader",
  );
  assert.equal(
    next({ outdated: ["c-0"], leader: "c-1", status: { operation: operation("c-0") } }),
    "DeletePod c-0",
  );
});

test("after a Pod update was rejected, moves leadership off the member and retries the update without a new operation", () => {
  const rejections = [
    { action: "DeletePod c-0 replaced", reason: "QuotaExceeded", message: "exceeded quota" },
  ] as const;
  const record = {
    type: "Update",
    member: "c-0",
    reason: "r",
    startedAt: "2026-01-01T12:00:00Z",
    holder: "h",
  } as const;
  const led = (leader: string, status?: Situation["status"]) =>
    next({ outdated: ["c-0"], leader, ...(status === undefined ? {} : { status }) }, { rejections });
  assert.equal(led("c-0"), "Begin Update c-0");
  assert.equal(led("c-0", { operation: record }), "MoveLeader");
  assert.equal(led("c-1", { operation: record }), "Finish");
  assert.equal(led("c-1"), "DeletePod c-0");
});

test("stops an update or a removal that would break quorum, and replaces the failed member first", () => {
  const exits = { "c-2": { reason: "DATA_LOST", restarts: 1 } } as const;
  for (const type of ["Update", "Remove"] as const) {
    const operation = { type, member: "c-0", reason: "r", startedAt: "2026-01-01T12:00:00Z", holder: "h" };
    const situation: Situation = { outdated: ["c-0"], leader: "c-1", exits };
    assert.equal(next({ ...situation, status: { operation } }), "Finish");
    assert.equal(next(situation), "Begin Replace c-2");
  }
});

test("a waiting scale-out does not block a rolling update", () => {
  const retryAfter = "2026-01-01T12:00:30Z";
  const growing: Situation = { spec: { replicas: 5 }, outdated: ["c-1"], status: { retryAfter } };
  assert.equal(next(growing), "Begin Update c-1");
  assert.equal(next({ ...growing, outdated: [] }), "Wait Waiting");
});

test("scaling in removes unhealthy members first, then followers by descending ordinal, and the leader last", () => {
  const target = { replicas: 5, spec: { replicas: 3 } };
  assert.equal(next({ ...target, leader: "c-0" }), "Begin Remove c-4");
  assert.equal(next({ ...target, leader: "c-4" }), "Begin Remove c-3");
  assert.equal(next({ ...target, unreachable: ["c-1"] }), "Begin Remove c-1");
});

test("hibernation deletes only Pods, and deletes the leader's Pod last", () => {
  assert.equal(next({ spec: { replicas: 0 }, leader: "c-0" }), "DeletePod c-1");
  assert.equal(next({ spec: { replicas: 0 }, leader: "c-0", withoutPod: ["c-1", "c-2"] }), "DeletePod c-0");
  assert.equal(next({ spec: { replicas: 0 }, withoutPod: ["c-0", "c-1", "c-2"], hasQuorum: false }), "Idle");
});

test("reports a lost quorum, and only recreates missing Pods", () => {
  const situation: Situation = { unreachable: ["c-1", "c-2"], hasQuorum: false, unhealthySeconds: 86_400 };
  assert.equal(next(situation), "Wait QuorumLost");
  const { status } = decide(observationOf(situation));
  const available = status.conditions?.find((one) => one.type === "Available");
  assert.deepEqual([available?.status, available?.reason], ["False", "QuorumLost"]);
  assert.equal(next({ ...situation, withoutPod: ["c-2"] }), "CreatePod c-2");
});

test("removes a learner that was added externally", () => {
  const learner = { id: "ff", name: "", peerUrl: "http://elsewhere:2380", isLearner: true };
  assert.equal(next({ unknownEntries: [learner] }), "Begin Remove id-ff");
});

test("marks a member that reports another cluster ID as Failed", () => {
  const { status } = decide(observationOf({ foreign: ["c-2"] }));
  const member = status.members?.find((one) => one.name === "c-2");
  assert.equal(member?.health, "Failed");
  assert.match(member?.reason ?? "", /reports a different cluster ID, bad/);
});

test("the same observation gives the same decision", () => {
  const observation: Observation = observationOf({ outdated: ["c-1"], unreachable: ["c-2"] });
  assert.deepEqual(decide(observation), decide(structuredClone(observation)));
});

test("maps a peer URL to its member, but only for this cluster", () => {
  const { cluster } = observationOf({});
  assert.equal(peerUrlOf(cluster, "c-0"), "http://c-0.c-peer.default.svc:2380");
  assert.equal(memberOfPeerUrl(cluster, "http://c-0.c-peer.default.svc:2380"), "c-0");
  assert.equal(memberOfPeerUrl(cluster, "http://c-0.d-peer.default.svc:2380"), undefined);
});

test("finds the exit reason among the other lines of a termination message", () => {
  assert.equal(exitReasonOf('{"reason":"WAL_DAMAGED","file":"x"}\n'), "WAL_DAMAGED");
  assert.equal(exitReasonOf('Error: boom\n{"reason":"DATA_LOST"}\n    at x'), "DATA_LOST");
  assert.equal(exitReasonOf('{"reason":"SOMETHING"}'), undefined);
  assert.equal(exitReasonOf("null\n"), undefined);
  assert.equal(exitReasonOf(""), undefined);
});
