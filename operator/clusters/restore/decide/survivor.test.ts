// Tests the choice of the survivor after quorum loss: the most up-to-date member, unless the user accepts data loss by name.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { RestoreSpec } from "../../../api/restore.ts";
import type { Restore } from "../../../model/snapshot-objects.ts";
import { decideRestore } from "../../../snapshots/decide/decide-restore.ts";
import { decide } from "../../decide/decide.ts";
import { nowMs, observationOf, type Situation } from "../../decide/testing/situation.ts";

/** `volumes` has the last log term and index of unreachable members. */
function restoreOf(
  survivor: RestoreSpec["survivor"],
  ageSeconds = 5,
  volumes: Readonly<Record<string, readonly [number, number]>> = {},
): Restore {
  const creationTimestamp = new Date(nowMs - ageSeconds * 1_000).toISOString();
  return {
    metadata: { name: "go-on", namespace: "default", uid: "uid-r", creationTimestamp },
    spec: {
      clusterRef: { name: "c" },
      consent: "c",
      bumpRevision: 1,
      activeDeadlineSeconds: 60,
      ...(survivor === undefined ? {} : { survivor }),
    },
    status: {
      members: Object.entries(volumes).map(([name, [lastLogTerm, lastLogIndex]]) => {
        return { name, raftIndex: 1, lastLogTerm, lastLogIndex };
      }),
      conditions: [
        {
          type: "Verified",
          status: "Unknown",
          reason: "Survivor",
          message: "",
          lastTransitionTime: creationTimestamp,
        },
      ],
    },
  };
}

// c-0 has the higher commit index, but c-1 has the longer log.
const left: Situation = {
  hasQuorum: false,
  unreachable: ["c-2"],
  raftIndexes: { "c-0": 24, "c-1": 20 },
  lastLogs: { "c-0": [2, 24], "c-1": [2, 121] },
};

function stepFor(survivor: RestoreSpec["survivor"], situation: Situation = left, ageSeconds?: number) {
  const restores = situation.restores ?? [restoreOf(survivor, ageSeconds)];
  return decide(observationOf({ ...situation, restores }));
}

function chosen(...given: Parameters<typeof stepFor>): string | undefined {
  const { step } = stepFor(...given);
  return step.kind === "Begin" && step.operation.type === "Restore" ? step.operation.survivor : step.kind;
}

test("a restore uses the most up-to-date member as the survivor, and accepts a lagging member only with acceptBehind", () => {
  assert.equal(chosen({}, { ...left, withoutVolume: ["c-2"] }), "c-1");
  assert.equal(chosen({ member: "c-1" }), "c-1");
  assert.equal(chosen({ member: "c-0" }), "RejectRestore");
  assert.equal(chosen({ member: "c-0", acceptBehind: "c-0" }), "c-0");
  assert.equal(chosen({ member: "c-1" }, { ...left, withoutVolume: ["c-1"] }), "RejectRestore");
  assert.equal(chosen({}, { ...left, withoutVolume: ["c-1", "c-2"] }), "c-0");
});

test("a restore waits a minute for an unreachable survivor, and is then rejected if other members respond", () => {
  assert.notEqual(chosen({ member: "c-2" }), "c-2");
  assert.notEqual(chosen({ member: "c-2" }), "RejectRestore");
  assert.equal(chosen({ member: "c-2" }, left, 61), "RejectRestore");
  const unreachable = { ...left, unreachable: ["c-0", "c-1", "c-2"] };
  assert.equal(chosen({ member: "c-2" }, unreachable), "c-2");
  assert.equal(chosen({}, unreachable, 61), "RejectRestore");
});

test("the choice of a survivor uses the Raft log position on an unreachable member's volume, and fails if it is unreadable", () => {
  const given = (survivor: RestoreSpec["survivor"], c2?: readonly [number, number], ageSeconds?: number) => {
    const restores = [restoreOf(survivor, ageSeconds, c2 === undefined ? {} : { "c-2": c2 })];
    return chosen(survivor, { ...left, restores });
  };
  assert.equal(given({}, [2, 122]), "c-2");
  assert.equal(given({ member: "c-1" }, [2, 122]), "RejectRestore");
  assert.equal(given({}, [1, 122]), "c-1");
  assert.equal(given({}, [0, 0]), "c-1", "an empty disk");
  assert.notEqual(given({}), "c-1");
  assert.equal(given({}, undefined, 61), "RejectRestore");
  assert.equal(given({ member: "c-1" }), "c-1");
});

test("does not choose a survivor automatically while a member's Raft log position is unknown", () => {
  const busy = { ...left, withoutVolume: ["c-2"], withoutLastLog: ["c-1"] };
  assert.notEqual(chosen({}, busy), "c-0");
  assert.equal(chosen({}, busy, 61), "RejectRestore");
  assert.equal(chosen({ member: "c-0" }, busy), "c-0");
});

test("accepts a lagging member as the survivor while the cluster has a quorum", () => {
  assert.equal(chosen({ member: "c-0" }, { raftIndexes: { "c-0": 24, "c-1": 25 } }), "c-0");
});

test("after quorum loss, the cluster's status and a rejected restore's message show each member's Raft log position", () => {
  const before = ["c-0", "c-1", "c-2"].map((name) => ({
    name,
    health: "Healthy" as const,
    since: "2026-01-01T11:00:00Z",
    raftIndex: 20,
  }));
  const { status } = stepFor({ member: "c-0" }, { ...left, status: { members: before } });
  assert.deepEqual(
    status.members?.map(({ raftIndex, lastLogTerm, lastLogIndex }) => [raftIndex, lastLogTerm, lastLogIndex]),
    [
      [24, 2, 24],
      [20, 2, 121],
      [undefined, undefined, undefined],
    ],
  );
  const observation = observationOf({ status });
  const reported = decideRestore({
    nowMs,
    restore: restoreOf({ member: "c-0" }),
    cluster: observation.cluster,
    snapshots: [],
    jobs: [],
  }).status;
  assert.equal(reported.phase, "Failed");
  const complete = reported.conditions?.find(({ type }) => type === "Complete");
  assert.equal(complete?.reason, "SurvivorRefused");
  assert.match(
    complete?.message ?? "",
    /c-0 is behind c-1.*c-0: log up to term 2, index 24, c-1: log up to term 2, index 121, c-2: no response/,
  );
});
