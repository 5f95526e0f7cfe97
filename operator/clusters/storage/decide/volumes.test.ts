// Table tests of PVCs: when they are expanded, and when those of a previous cluster are adopted.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { OperationRecord } from "../../../api/cluster-status.ts";
import type { Observation, VolumeFact } from "../../../model/observation.ts";
import { decide } from "../../decide/decide.ts";
import { observationOf, type Situation } from "../../decide/testing/situation.ts";

const Gi = 2 ** 30;

/** A healthy cluster whose volumes are as given, by slot. */
function withVolumes(situation: Situation, ...changes: readonly Partial<VolumeFact>[]): Observation {
  const observation = observationOf(situation);
  const volumes = observation.volumes.map((volume, i) => ({ ...volume, ...changes[i] }));
  return { ...observation, volumes };
}

function bound(requested: number, capacity: number, isFileSystemPending = false): Partial<VolumeFact> {
  return { bound: { requestedBytes: requested * Gi, capacityBytes: capacity * Gi, isFileSystemPending } };
}

function storageOf(observation: Observation): readonly [string, string, string] {
  const found = decide(observation).status.conditions?.find(({ type }) => type === "StorageReady");
  return [found?.status ?? "", found?.reason ?? "", found?.message ?? ""];
}

function actionOf(observation: Observation): string {
  const { action, step } = decide(observation);
  return action === undefined ? step.kind : `${action.kind} ${"name" in action ? action.name : ""}`;
}

const storage = { storage: { size: "2Gi", reclaimPolicy: "Retain" } } as const;
/** Gives the EtcdLikeMembers the new size already. */
const grown = (observation: Observation): Observation => ({
  ...observation,
  members: observation.members.map((one) => ({
    ...one,
    spec: { ...one.spec, storage: { size: "2Gi" } },
  })),
});

test("leaves PVCs alone that have the desired size", () => {
  assert.equal(actionOf(observationOf({})), "Idle");
  assert.deepEqual(storageOf(observationOf({})).slice(0, 2), ["True", "Sized"]);
  assert.equal(actionOf(withVolumes({}, bound(5, 5))), "Idle", "one that is larger stays");
});

test("removes the instance label from a PVC without an owner, so that Argo CD does not prune the PVC", () => {
  assert.equal(actionOf(withVolumes({}, {}, { hasInstanceLabel: true })), "UnlabelVolume data-c-1");
});

test("applies a larger size to the EtcdLikeMembers and then to their PVCs", () => {
  const wanted = observationOf({ spec: storage });
  assert.equal(actionOf(wanted), "UpdateMember c-0");
  assert.equal(actionOf(grown(wanted)), "ResizeVolume data-c-0");
  assert.equal(actionOf(grown(withVolumes({ spec: storage }, bound(2, 1)))), "ResizeVolume data-c-1");
  const asked = grown(withVolumes({ spec: storage }, bound(2, 2), bound(2, 1), bound(2, 1, true)));
  assert.equal(actionOf(asked), "Idle");
  assert.deepEqual(storageOf(asked).slice(0, 2), ["False", "Resizing"]);
});

test("expands PVCs even while all members are down", () => {
  const full = { reason: "DISK_FULL", restarts: 3 } as const;
  const situation: Situation = { spec: storage, exits: { "c-0": full, "c-1": full, "c-2": full } };
  assert.equal(actionOf(grown(observationOf({ ...situation, hasQuorum: false }))), "ResizeVolume data-c-0");
  assert.equal(actionOf(grown(observationOf({ spec: { ...storage, paused: true } }))), "Wait");
});

test("reports a rejected expansion, and retries it only after a delay or for another size", () => {
  const { nowMs } = observationOf({});
  const rejection = (size: string, ageSeconds: number): Partial<VolumeFact> => ({
    ...bound(1, 1),
    resizeRejection: { size, atMs: nowMs - ageSeconds * 1_000, message: "the class does not allow it" },
  });
  const others = [bound(2, 2), bound(2, 2)];
  const rejected = grown(withVolumes({ spec: storage }, rejection("2Gi", 599), ...others));
  assert.equal(actionOf(rejected), "Idle");
  const [status, reason, message] = storageOf(rejected);
  assert.deepEqual([status, reason], ["False", "ResizeRefused"]);
  assert.match(message, /data-c-0 cannot be resized to 2Gi: the class does not allow it/);
  for (const change of [rejection("2Gi", 600), rejection("3Gi", 0)]) {
    assert.equal(actionOf(grown(withVolumes({ spec: storage }, change, ...others))), "ResizeVolume data-c-0");
  }
});

test("does not resize an unbound PVC", () => {
  const { bound: _, ...unbound } = observationOf({}).volumes[0] ?? assert.fail();
  const observation = grown(observationOf({ spec: storage }));
  const [, ...others] = withVolumes({}, {}, bound(2, 2), bound(2, 2)).volumes;
  const waiting = { ...observation, volumes: [unbound, ...others] };
  assert.equal(actionOf(waiting), "Idle");
  assert.deepEqual(storageOf(waiting).slice(0, 2), ["False", "NotBound"]);
});

/** Returns a new cluster object with the PVCs of its predecessor, whose cluster ID is c9. */
function after(spec: object, ...volumes: readonly Partial<VolumeFact>[]): Observation {
  const observation = observationOf({ members: [], status: { clusterId: undefined }, spec });
  return {
    ...observation,
    volumes: volumes.map((change, slot) => ({
      name: `data-c-${slot}-old`,
      isTerminating: false,
      isQuarantined: false,
      isLost: false,
      clusterId: "c9",
      clusterToken: "old-token",
      clusterUid: "old-uid",
      member: `c-${slot}-old`,
      slot,
      ...change,
    })),
  };
}

const adopting = { bootstrap: { adoptFrom: { clusterId: "c9" } } };

test("leftover PVCs of a previous cluster block the bootstrap, and the message says how to adopt them", () => {
  const { step, status } = decide(after({}, {}, { isQuarantined: true }));
  assert.ok(step.kind === "Wait" && step.reason === "VolumesExist");
  assert.match(step.message, /data-c-0-old \(of cluster c9\), data-c-1-old \(of cluster c9, quarantined\)/);
  assert.match(step.message, /spec\.bootstrap\.adoptFrom\.clusterId: c9/);
  assert.equal(status.conditions?.find(({ type }) => type === "Progressing")?.reason, "Blocked");
});

test("adopts PVCs under their old member names, except quarantined ones and those of other clusters", () => {
  const observation = after(adopting, {}, {}, { isQuarantined: true }, { clusterId: "c8" });
  const begin = decide(observation).step;
  assert.ok(begin.kind === "Begin");
  assert.deepEqual(
    [begin.operation.type, begin.operation.member, (begin.operation as OperationRecord).clusterId],
    ["Adopt", "c-0-old", "c9"],
  );
  const status = { ...observation.cluster.status, operation: begin.operation };
  const cluster = { ...observation.cluster, status };
  const { action } = decide({ ...observation, cluster });
  assert.ok(action?.kind === "CreateMember");
  assert.equal(action.name, "c-0-old");
  const { role, slot, clusterId, clusterToken, volumeName, initialCluster } = action.spec;
  assert.deepEqual(
    { role, slot, clusterId, clusterToken, volumeName },
    { role: "Joiner", slot: 0, clusterId: "c9", clusterToken: "old-token", volumeName: "data-c-0-old" },
  );
  assert.deepEqual(
    initialCluster?.split(",").map((pair) => pair.split("=")[0]),
    ["c-0-old", "c-1-old"],
  );
});

test("does not bootstrap an empty cluster when adoptFrom matches no PVC", () => {
  for (const observation of [after(adopting), after(adopting, { clusterId: "c8" })]) {
    const { step } = decide(observation);
    assert.ok(step.kind === "Wait" && step.reason === "VolumesExist");
    assert.match(step.message, /no PVC of cluster c9 can be adopted/);
  }
});
