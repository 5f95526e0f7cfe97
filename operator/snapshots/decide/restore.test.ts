// Tests the status of a restore before and after the cluster's part in it, and which restores are rejected.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterStatus, OperationRecord } from "../../api/cluster-status.ts";
import type { RestoreStatus } from "../../api/restore.ts";
import type { SnapshotStatus } from "../../api/snapshot.ts";
import { decide } from "../../clusters/decide/decide.ts";
import { observationOf, type Situation } from "../../clusters/decide/testing/situation.ts";
import type { Operation } from "../../model/operation.ts";
import { restoreIdOf, restoreOriginToWrite } from "../../model/origin.ts";
import {
  type AgentResult,
  agentResultOf,
  type JobFact,
  type Restore,
  type Snapshot,
} from "../../model/snapshot-objects.ts";
import { inspectJobNameOf } from "../../render/inspect-job.ts";
import { podOf, templateHashOf } from "../../render/pod.ts";
import { originOfRestore } from "../../render/restore-source.ts";
import { decideRestore, type RestoreDecision } from "./decide-restore.ts";
import type { UnreachableVolume } from "./log-positions.ts";

const sha256 = "a".repeat(64);
const source = { pvc: { claimName: "backups", path: "a.db" } };
const [made, later] = ["2026-01-01T11:00:00Z", "2026-01-01T11:30:00Z"];
const verified = (status: "True" | "False") => ({
  type: "Verified",
  status,
  reason: "Restored",
  message: "other bytes",
  lastTransitionTime: later,
});

function snapshotOf(status: SnapshotStatus): Snapshot {
  return {
    metadata: { name: "s", namespace: "default", uid: "uid-s", creationTimestamp: made },
    spec: {
      clusterRef: { name: "c" },
      destination: { pvc: { claimName: "backups" } },
      deletionPolicy: "Retain",
      activeDeadlineSeconds: 60,
    },
    status,
  };
}

const artifact = { uri: "pvc://backups/c/s-uid-s.db", sizeBytes: 5, sha256 };
const sound = snapshotOf({ phase: "Succeeded", artifact, conditions: [verified("True")] });
const damaged = snapshotOf({ phase: "Succeeded", artifact, conditions: [verified("False")] });

interface Given {
  readonly spec?: object;
  readonly status?: RestoreStatus;
  readonly createdAt?: string;
  readonly cluster?: Situation;
  readonly withoutCluster?: boolean;
  readonly snapshots?: readonly Snapshot[];
  readonly jobs?: readonly Partial<JobFact>[];
  readonly unreachableVolumes?: readonly UnreachableVolume[];
}

function restoreOf({ spec = { source }, status, createdAt = later }: Given): Restore {
  return {
    metadata: { name: "back", namespace: "default", uid: "uid-r", creationTimestamp: createdAt },
    spec: {
      clusterRef: { name: "c" },
      consent: "c",
      bumpRevision: 1_000,
      activeDeadlineSeconds: 60,
      ...spec,
    },
    ...(status === undefined ? {} : { status }),
  };
}

function decided(given: Given): RestoreDecision {
  const { cluster } = observationOf(given.cluster ?? {});
  const job: JobFact = {
    name: "back-verify",
    uid: "job",
    ownerUid: "uid-r",
    isTerminating: false,
    outcome: "Complete",
    message: "",
    isRunning: false,
    result: undefined,
  };
  const born = { ...cluster, metadata: { ...cluster.metadata, creationTimestamp: made } };
  return decideRestore({
    nowMs: Date.parse("2026-01-01T12:00:00Z"),
    restore: restoreOf(given),
    cluster: given.withoutCluster === true ? undefined : born,
    snapshots: given.snapshots ?? [],
    jobs: (given.jobs ?? []).map((one) => ({ ...job, ...one })),
    unreachableVolumes: given.unreachableVolumes ?? [],
  });
}

function conditionOf({ status }: RestoreDecision, type = "Complete"): string | undefined {
  const found = status.conditions?.find((one) => one.type === type);
  return found && `${found.status} ${found.reason}`;
}

const trialResult: AgentResult = {
  verification: { isSound: true, revision: 7, hash: 9, totalKeys: 1, storageVersion: "3.6.0" },
};

test("verifies the snapshot with a Job before the cluster is touched", () => {
  const first = decided({});
  assert.deepEqual(first.action, { kind: "CreateJob", source });
  assert.equal(first.status.phase, "Verifying");
  const verifiedRestore = decided({ status: first.status, jobs: [{ result: trialResult }] });
  assert.deepEqual(
    [conditionOf(verifiedRestore, "Verified"), verifiedRestore.status.revision],
    ["True Restored", 7],
  );
  assert.equal(
    decided({ status: verifiedRestore.status, jobs: [{ result: trialResult }] }).action?.kind,
    "DeleteJob",
  );
  assert.equal(decided({ status: verifiedRestore.status }).action, undefined);
  const other = decided({ spec: { snapshotRef: { name: "s" } }, snapshots: [sound] });
  assert.deepEqual(other.action, {
    kind: "CreateJob",
    source: { pvc: { claimName: "backups", path: "c/s-uid-s.db" }, sha256 },
  });
});

test("a restore fails if its snapshot cannot be restored, and stays pending if the snapshot is missing", () => {
  const verification = { isSound: false, reason: "DigestDiffers", message: "other bytes" } as const;
  const changed = decided({ jobs: [{ result: { verification } }] });
  assert.deepEqual(
    [changed.status.phase, conditionOf(changed), conditionOf(changed, "Verified")],
    [...["Failed", "False SnapshotDamaged", "False NotSound"]],
  );
  const failed = decided({ jobs: [{ outcome: "Failed", result: { error: "denied" } }] });
  assert.deepEqual([failed.status.phase, conditionOf(failed)], ["Failed", "False JobFailed"]);
  const known = decided({ spec: { snapshotRef: { name: "s" } }, snapshots: [damaged] });
  assert.deepEqual([known.status.phase, conditionOf(known)], ["Failed", "False SnapshotNotUsable"]);
  const missing = decided({ spec: { snapshotRef: { name: "s" } } });
  assert.deepEqual([missing.status.phase, conditionOf(missing)], ["Pending", "False SnapshotNotUsable"]);
});

test("fails a restore that is older than its cluster", () => {
  const old = decided({ createdAt: "2026-01-01T10:00:00Z" });
  assert.deepEqual([old.status.phase, conditionOf(old)], ["Failed", "False ClusterIsNewer"]);
  assert.equal(conditionOf(decided({ withoutCluster: true })), "False ClusterNotFound");
});

test("with spec.latest, the restore uses exactly the snapshot file that its trial restore selected", () => {
  const spec = { latest: { pvc: { claimName: "backups", subPath: "etcd" }, before: made } };
  const cluster = { spec: { version: "0.6.0" } };
  assert.deepEqual(decided({ spec, cluster }).action, {
    kind: "CreateJob",
    source: { pvc: { claimName: "backups", path: "etcd/c" } },
    latest: { cluster: "default/c", before: made },
  });
  const verification = {
    isSound: true,
    revision: 7,
    hash: 9,
    totalKeys: 1,
    storageVersion: "",
    sha256,
  } as const;
  const result = { verification, chosen: { name: "b.db", uri: "file:///artifacts/etcd/c/b.db" } };
  const { status } = decided({ spec, cluster, jobs: [{ result }] });
  assert.deepEqual(originOfRestore(restoreOf({ spec, status }), observationOf(cluster)), {
    ok: true,
    origin: { source: { pvc: { claimName: "backups", path: "etcd/c/b.db" }, sha256 }, bumpRevision: 1_000 },
  });
  for (const skipped of [{ damaged: ["c.db"] }, { unverified: ["c.db"] }]) {
    const older = decided({ spec, cluster, jobs: [{ result: { ...result, ...skipped } }] });
    assert.equal(conditionOf(older, "Verified"), "True RestoredOlder");
    assert.match(JSON.stringify(older.status.conditions), /(damaged or missing|no verified manifest): c\.db/);
  }
});

test("a recreated EtcdLikeRestore does not run again, and reports whether the original was already restored", () => {
  const original = restoreOf({});
  const annotations = { "etcdlike.io/origin": restoreOriginToWrite(original) ?? "" };
  const copy = { ...original, metadata: { ...original.metadata, uid: "another", annotations } };
  const done = { status: { restored: [restoreIdOf(original)] } };
  const outcomeOf = (restore: Restore, situation: Situation) => {
    const { cluster } = observationOf(situation);
    const decision = decideRestore({ nowMs: 0, restore, cluster, snapshots: [], jobs: [] });
    const verifiedRestore = { ...restore, status: { conditions: [verified("True")] } };
    const { step } = decide(observationOf({ ...situation, restores: [verifiedRestore] }));
    return [conditionOf(decision), step.kind === "Begin" && step.operation.type === "Restore"];
  };
  assert.deepEqual(outcomeOf(copy, done), ["True AlreadyRestored", false]);
  assert.deepEqual(outcomeOf(copy, {}), ["False CameBack", false]);
  assert.deepEqual(outcomeOf(original, done), ["False AlreadyRestored", false]);
  const renamed = { ...copy, metadata: { ...copy.metadata, name: "new" } };
  assert.deepEqual(outcomeOf(renamed, done), ["False Verifying", true]);
  const bootstrap = { restoreFrom: { source, bumpRevision: 1 } };
  const forming = { spec: { bootstrap }, status: { clusterId: undefined } };
  assert.deepEqual(outcomeOf(original, forming), ["False ClusterIsNewer", false]);
});

test("a restore reports the cluster's progress and its own completion", () => {
  const operation: Operation = {
    type: "Restore",
    member: "c-0-n",
    run: "back",
    runUid: "uid-r",
    startedAt: later,
    holder: "o",
    reason: "EtcdLikeRestore back",
    message: "a Pod is waited for",
  };
  const during = decided({ cluster: { status: { operation } } });
  assert.equal(during.status.phase, "Restoring");
  assert.equal(during.status.conditions?.[0]?.message, "a Pod is waited for");
  const lastRestore = { name: "back", uid: "uid-r", completedAt: later };
  const after = decided({ cluster: { status: { lastRestore } } });
  assert.deepEqual([after.status.phase, after.status.completedAt], ["Succeeded", later]);
  const refused = { ...lastRestore, refusal: "c-1 is behind c-0" };
  const rejected = decided({
    spec: { survivor: { member: "c-1" } },
    cluster: { status: { lastRestore: refused } },
  });
  assert.deepEqual([rejected.status.phase, conditionOf(rejected)], ["Failed", "False SurvivorRefused"]);
});

const verifiedRestore = { phase: "Verifying", conditions: [verified("True")] } as const;

test("the cluster starts the oldest verified restore, even during another operation, and never starts a restore twice", () => {
  const begun = (situation: Situation) => {
    const { step } = decide(observationOf(situation));
    return step.kind === "Begin"
      ? [step.operation.type, (step.operation as OperationRecord).runUid]
      : [step.kind];
  };
  const restores = [restoreOf({ status: verifiedRestore })];
  assert.deepEqual(begun({ restores }), ["Restore", "uid-r"]);
  assert.deepEqual(begun({ restores, hasQuorum: false }), ["Restore", "uid-r"]);
  const operation: Operation = {
    type: "Update",
    member: "c-1",
    startedAt: later,
    holder: "o",
    reason: "r",
  };
  assert.deepEqual(begun({ restores, status: { operation } }), ["Restore", "uid-r"]);
  const lastRestore = { name: "back", uid: "uid-r", completedAt: later };
  assert.deepEqual(begun({ restores, status: { lastRestore } }), ["Idle"]);
  assert.deepEqual(begun({ restores: [restoreOf({ status: { phase: "Verifying" } })] }), ["Idle"]);
  assert.deepEqual(begun({ restores, spec: { paused: true } }), ["Wait"]);
  const waiting = {
    ...restoreOf({}),
    metadata: { ...restoreOf({}).metadata, uid: "uid-0", creationTimestamp: made },
  };
  assert.deepEqual(begun({ restores: [...restores, waiting] }), ["Idle"], "the older one comes first");
  const { status } = decided({ spec: { snapshotRef: { name: "typo" } } });
  const wrong = { ...waiting, status };
  assert.deepEqual(begun({ restores: [...restores, wrong] }), ["Restore", "uid-r"], "it may never come");
});

test("a restore fails once a newer restore has run, and the cluster does not start it", () => {
  const restores = [restoreOf({ status: verifiedRestore })];
  const ended = (lastRestore: NonNullable<ClusterStatus["lastRestore"]>) => {
    const situation = { status: { lastRestore } };
    const { step } = decide(observationOf({ ...situation, restores }));
    const decision = decided({ status: verifiedRestore, cluster: situation });
    const hasEnded = decision.status.phase === "Failed";
    assert.equal(hasEnded, step.kind === "Idle");
    return hasEnded && conditionOf(decision);
  };
  const newer = { name: "newer", uid: "uid-n", completedAt: "2026-01-01T11:50:00Z" };
  assert.equal(ended({ ...newer, createdAt: "2026-01-01T11:40:00Z" }), "False Overtaken");
  assert.equal(ended({ ...newer, createdAt: made }), false);
  // Both restores were created in the same second.
  assert.equal(ended({ ...newer, createdAt: later }), "False Overtaken");
  assert.equal(ended({ ...newer, name: "a", createdAt: later }), false);
  assert.equal(ended({ ...newer, refusal: "it is behind another" }), false);
});

test("a restore from a survivor requires an existing member, and creates the first new member from the survivor's PVC", () => {
  const spec = { survivor: { member: "c-1" } };
  const accepted = decided({ spec });
  assert.deepEqual([accepted.action, conditionOf(accepted, "Verified")], [undefined, "Unknown Survivor"]);
  const unknown = decided({ spec: { survivor: { member: "c-9" } } });
  assert.deepEqual([unknown.status.phase, conditionOf(unknown)], ["Failed", "False MemberNotFound"]);
  const restores = [restoreOf({ spec, status: accepted.status })];
  const { step } = decide(observationOf({ restores, hasQuorum: false }));
  assert.ok(step.kind === "Begin" && step.operation.type === "Restore");
  const next = (withoutVolume: readonly string[]) =>
    decide(
      observationOf({ restores, hasQuorum: false, withoutVolume, status: { operation: step.operation } }),
    ).step;
  const made = next([]);
  assert.ok(made.kind === "Act" && made.action.kind === "CreateMember");
  assert.deepEqual(made.action.spec.restoreFrom, {
    survivor: { volumeName: "data-c-1" },
    bumpRevision: 1_000,
  });
  const rejected = next(["c-1"]);
  assert.ok(rejected.kind === "RejectRestore" && /volume of c-1 was lost/.test(rejected.message));
});

test("reads the volumes of unreachable members before a survivor is chosen", () => {
  const member = (name: string, more: object) => ({
    name,
    health: "Lagging" as const,
    since: later,
    ...more,
  });
  const members = [member("c-0", { raftIndex: 7, lastLogTerm: 2, lastLogIndex: 9 }), member("c-1", {})];
  const volume = { member: "c-1", volumeName: "data-c-1" };
  const unreachable = {
    spec: { survivor: {} },
    createdAt: "2026-01-01T11:59:00Z",
    cluster: { status: { members } },
    unreachableVolumes: [volume],
  };
  const first = decided(unreachable);
  assert.deepEqual(first.action, { kind: "InspectVolume", volume });
  assert.deepEqual([conditionOf(first), conditionOf(first, "Verified")], ["False Verifying", undefined]);
  const name = inspectJobNameOf("back", "c-1");
  const running = decided({ ...unreachable, status: first.status, jobs: [{ name, outcome: "Active" }] });
  assert.deepEqual([running.action, conditionOf(running, "Verified")], [undefined, undefined]);
  const log = { lastTerm: 2, lastIndex: 12, commit: 5 };
  const ended = decided({ ...unreachable, status: first.status, jobs: [{ name, result: { log } }] });
  assert.deepEqual([ended.action, conditionOf(ended, "Verified")], [undefined, "Unknown Survivor"]);
  assert.deepEqual(ended.status.members, [
    { name: "c-0", raftIndex: 7, lastLogTerm: 2, lastLogIndex: 9 },
    { name: "c-1", raftIndex: 5, lastLogTerm: 2, lastLogIndex: 12, seenAt: "2026-01-01T12:00:00Z" },
  ]);
  const damaged = decided({ ...unreachable, jobs: [{ name, outcome: "Active", result: { log } }] });
  assert.deepEqual(
    [conditionOf(damaged, "Verified"), damaged.status.members?.length],
    ["Unknown Survivor", 2],
  );
  const lost = decided({ ...unreachable, jobs: [{ name, outcome: "Failed" }] });
  assert.deepEqual([conditionOf(lost, "Verified"), lost.status.members?.length], ["Unknown Survivor", 1]);
});

test("a new cluster waits for its snapshot, and says what is wrong with it", () => {
  const blocked = (snapshots: readonly Snapshot[]) => {
    const spec = { bootstrap: { restoreFrom: { snapshotRef: { name: "s" }, bumpRevision: 1 } } };
    const { step } = decide(
      observationOf({ members: [], spec, snapshots, hasQuorum: false, status: { clusterId: undefined } }),
    );
    return step.kind === "Wait" ? `${step.reason}: ${step.message}` : step.kind;
  };
  assert.equal(blocked([]), "RestoreRefused: EtcdLikeSnapshot s does not exist");
  assert.equal(blocked([damaged]), "RestoreRefused: EtcdLikeSnapshot s is damaged: other bytes");
  assert.equal(
    blocked([snapshotOf({ phase: "Running" })]),
    "RestoreRefused: EtcdLikeSnapshot s has not completed yet",
  );
  assert.equal(blocked([sound]), "Begin");
});

test("only the bootstrapping Pod has the restore container, which does not change the template hash", () => {
  const plain = observationOf({});
  const restoreFrom = { source: { ...source, sha256 }, bumpRevision: 1_000 };
  const members = plain.members.map((one) => ({ ...one, spec: { ...one.spec, restoreFrom } }));
  const observation = { ...plain, members };
  const initOf = (state: "new" | "existing") => podOf(observation, "c-0", state).spec.initContainers;
  assert.equal(initOf("existing"), undefined);
  assert.deepEqual(initOf("new")?.[0]?.args, [
    ...["snapshot", "bootstrap", "/artifacts/a.db", `--sha256=${sha256}`],
    ...["--name=c-0", "--data-dir=/var/lib/etcdlike/data"],
    "--initial-advertise-peer-urls=http://c-0.c-peer.default.svc:2380",
    ...["--initial-cluster-token=token", "--initial-cluster-state=$(ETCD_INITIAL_CLUSTER_STATE)"],
    "--bump-revision=1000",
  ]);
  assert.equal(templateHashOf(observation, "c-0"), templateHashOf(plain, "c-0"));
});

test("a point-in-time restore uses exactly the archive position that its trial restore verified", () => {
  const toTime = "2026-01-01T11:15:00Z";
  const cluster = { spec: { version: "0.6.0" } };
  assert.equal(conditionOf(decided({ spec: { toTime }, cluster })), "False SnapshotNotUsable");
  const identitySecretRef = { name: "age" };
  const spec = { archive: { pvc: { claimName: "backups" }, cluster: "old/db" }, toTime, identitySecretRef };
  const folder = { pvc: { claimName: "backups", path: "old.db.archive" } };
  assert.deepEqual(decided({ spec, cluster }).action, {
    kind: "CreateJob",
    source: folder,
    archive: { toTime },
    identitySecretRef,
  });
  assert.equal(conditionOf(decided({ spec, cluster, jobs: [{ result: trialResult }] })), "False JobFailed");
  const verification = { ...trialResult.verification, position: "2:90", highestRevision: 800 };
  const result = agentResultOf(JSON.stringify({ verification }));
  const { status } = decided({ spec, cluster, jobs: [{ result }] });
  assert.equal(status.highestRevision, 800);
  assert.deepEqual(originOfRestore(restoreOf({ spec, status }), observationOf(cluster)), {
    ok: true,
    origin: { source: folder, archive: { position: "2:90" }, identitySecretRef, bumpRevision: 1_000 },
  });
  assert.notEqual(
    restoreIdOf(restoreOf({ spec })),
    restoreIdOf(restoreOf({ spec: { ...spec, toTime: later } })),
  );
});

/** `outage` is the cause for which the cluster is not Available. One of its three members is outdated. */
function clusterWith(spec: object, outage?: string): Situation {
  const causes = outage === undefined ? [] : [{ condition: "Available", code: outage, message: "the cause" }];
  return { spec, status: { stage: "Running", causes, replicas: 3, updatedReplicas: 2 } };
}

test("a restore fails while members reject the operator's credentials, unless it can reset root's password or test them first", () => {
  const sources = { survivor: { survivor: {} }, snapshot: { source } };
  for (const [enabled, from, isRejected] of [
    [false, "survivor", true],
    [true, "survivor", false],
    [false, "snapshot", false],
    [true, "snapshot", false],
  ] as const) {
    const cluster = clusterWith({ auth: { enabled } }, "LoginRefused");
    const decision = decided({ spec: sources[from], cluster });
    assert.deepEqual(
      [decision.status.phase === "Failed", conditionOf(decision) === "False LoginRefused"],
      [isRejected, isRejected],
      `${enabled} ${from}`,
    );
  }
});

test("a restore fails when the trial restore finds that the operator's credentials are invalid in the backup", () => {
  const verification = { ...trialResult.verification, loginProblem: "the password of root differs" };
  const decision = decided({ jobs: [{ result: agentResultOf(JSON.stringify({ verification })) }] });
  assert.deepEqual(
    [conditionOf(decision), conditionOf(decision, "Verified")],
    ["False LoginRefused", undefined],
  );
  assert.match(decision.status.conditions?.[0]?.message ?? "", /the password of root differs/);
});

test("a restore from a survivor waits for a pending rolling update, unless the cluster has lost its quorum", () => {
  const spec = { survivor: {} };
  const serving = decided({
    spec,
    cluster: clusterWith({}),
  });
  assert.deepEqual(
    [conditionOf(serving), conditionOf(serving, "Verified")],
    ["False ClusterNotReady", undefined],
  );
  const down = decided({ spec, cluster: clusterWith({}, "QuorumLost") });
  assert.equal(conditionOf(down, "Verified"), "Unknown Survivor");
});

test("a restore in progress names the problem that blocks the cluster", () => {
  const blocked = { type: "Progressing", status: "False", reason: "WebhookRefused" } as const;
  const status = { conditions: [{ ...blocked, message: "the cause", lastTransitionTime: made }] };
  const operation = {
    type: "Restore",
    member: "c-9",
    runUid: "uid-r",
    startedAt: made,
    holder: "h",
    reason: "r",
  } as const;
  assert.equal(
    decided({ cluster: { status: { ...status, operation } } }).status.conditions?.[0]?.message,
    "the cause",
  );
});
