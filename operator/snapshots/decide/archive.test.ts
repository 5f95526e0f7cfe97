// Tests when the archiver and the rehearsals run, and what the status reports.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ArchiveStatus, ContinuousSpec } from "../../api/backup-spec.ts";
import { observationOf } from "../../clusters/decide/testing/situation.ts";
import { archiverReportOf } from "../../model/archiver-report.ts";
import type { Cluster } from "../../model/objects.ts";
import type { JobFact } from "../../model/snapshot-objects.ts";
import { archiveMetricValues } from "../../object-metrics.ts";
import { archiverOf } from "../../render/archive.ts";
import { templateHashOf } from "../../render/pod.ts";
import { type ArchiveObservation, decideArchive } from "./decide-archive.ts";

const observation = observationOf({});
const { settings } = observation;
const nowMs = Date.parse("2026-01-01T12:00:30Z");
const spec: ContinuousSpec = {
  destination: { pvc: { claimName: "backups" } },
  window: "7d",
  baseInterval: "24h",
  encryption: { recipients: ["age1public"], identitySecretRef: { name: "age" } },
  rehearsal: { schedule: "0 * * * *", timeZone: "Etc/UTC" },
};
const known: ArchiveStatus = {
  uri: "pvc://backups/default.c.archive",
  enabledAt: "2026-01-01T11:30:00Z",
  firstRecoverableTime: "2026-01-01T11:30:05Z",
  archivedUntil: "2026-01-01T12:00:00Z",
};

function clusterWith(change: Partial<Cluster["spec"]> = {}, status: Cluster["status"] = {}): Cluster {
  const { cluster } = observation;
  return {
    ...cluster,
    spec: { ...cluster.spec, backup: { continuous: spec }, ...change },
    status: { ...cluster.status, ...status },
  };
}

function job(name: string, change: Partial<JobFact> = {}): JobFact {
  return {
    name,
    uid: "u",
    ownerUid: observation.cluster.metadata.uid,
    isTerminating: false,
    outcome: "Active",
    message: "",
    isRunning: true,
    result: undefined,
    ...change,
  };
}

const { name: archiver, hash } = archiverOf({ cluster: clusterWith(), spec, settings });
const deployment = {
  name: archiver,
  uid: "d",
  resourceVersion: "1",
  hash,
  image: "etcdlike:0.6.0",
  hasOneReplica: true,
  adoptableClusterId: undefined,
  problem: undefined,
};
const pod = {
  name: "p",
  uid: "p",
  hash,
  address: "a",
  graceEndsAt: undefined,
  problem: undefined,
};

const report = archiverReportOf(JSON.stringify({ first: { time: known.firstRecoverableTime } }));

function decided(change: Partial<ArchiveObservation>) {
  const { status, action } = decideArchive({
    nowMs,
    cluster: clusterWith(),
    settings,
    deployment,
    pods: [pod],
    jobs: [],
    before: known,
    report,
    publicKeys: ["age1public"],
    ...change,
  });
  const target =
    action?.kind === "CreateJob" ? action.job.name : action?.kind === "Delete" ? action.name : archiver;
  return { status, did: action && `${action.kind} ${target}`, body: JSON.stringify(action) };
}

test("enabling the archive creates an archiver that has only the public encryption key, and does not change member Pods", () => {
  const { did, body, status } = decided({ deployment: undefined, before: undefined, report: undefined });
  assert.equal(did, "PutDeployment c-archiver");
  assert.match(body, /--age-recipient=age1public/);
  assert.doesNotMatch(body, /IDENTITY|ADOPT/);
  assert.deepEqual(status, {
    uri: known.uri,
    enabledAt: "2026-01-01T12:00:30Z",
    cause: "ArchiverNotRunning",
    message: "starting the archiver",
  });
  const name = observation.members[0]?.metadata.name ?? "";
  const cluster = {
    ...observation.cluster,
    spec: { ...observation.cluster.spec, backup: { continuous: spec } },
  };
  assert.equal(templateHashOf({ ...observation, cluster }, name), templateHashOf(observation, name));
});

test("an outdated archiver is updated and an unwanted one is deleted, unless the cluster is paused", () => {
  const [updated, deleted] = [`PutDeployment ${archiver}`, `Delete ${archiver}`];
  assert.equal(decided({ deployment: { ...deployment, hasOneReplica: false } }).did, updated);
  assert.equal(
    decided({ cluster: clusterWith({ backup: { continuous: { ...spec, window: "1d" } } }) }).did,
    updated,
  );
  const hibernated = clusterWith({ replicas: 0 }, { readyReplicas: 0 });
  assert.equal(decided({ cluster: hibernated }).did, deleted);
  const off = decided({ cluster: clusterWith({ backup: {} }) });
  assert.deepEqual([off.did, off.status], [deleted, undefined]);
  assert.equal(decided({ cluster: clusterWith({ backup: {}, paused: true }) }).did, undefined);
});

test("deletes an archiver Pod that is still terminating after its grace period", () => {
  const did = (graceEndsAt: string) => decided({ pods: [pod, { ...pod, name: "old", graceEndsAt }] }).did;
  assert.equal(did("2026-01-01T12:00:00Z"), "Delete old");
  assert.notEqual(did("2026-01-01T12:00:25Z"), "Delete old");
});

test("the archive lag grows while the archiver does not respond, and changing the destination resets the recovery window", () => {
  const { status } = decided({ pods: [{ ...pod, problem: "Access Denied" }], report: undefined });
  assert.deepEqual(status, {
    ...known,
    cause: "ArchiverNotRunning",
    message: "the archiver does not respond: Access Denied",
  });
  assert.equal(archiveMetricValues(clusterWith({}, { archive: known }), nowMs)?.lagSeconds, 30);
  const moved = clusterWith({
    backup: { continuous: { ...spec, destination: { pvc: { claimName: "other" } } } },
  });
  assert.equal(decided({ cluster: moved, report: undefined }).status?.firstRecoverableTime, undefined);
});

test("a scheduled trial restore runs once when it is due, and its Job is deleted only after the status has the result", () => {
  const { did = "", body } = decided({});
  assert.match(did, /^CreateJob c-rehearse-\d+$/);
  assert.match(body, /ETCDLIKE_AGE_IDENTITY/);
  const name = did.split(" ")[1] ?? "";
  assert.equal(decided({ jobs: [job(name)] }).did, undefined);
  const verification = {
    isSound: true,
    revision: 7,
    hash: 9,
    totalKeys: 1,
    storageVersion: "3.6.0",
  } as const;
  const jobs = [job(name, { outcome: "Complete", result: { verification } })];
  const { status = known, did: next } = decided({ jobs });
  assert.deepEqual(
    [status.rehearsal?.result, status.rehearsal?.scheduledAt, next],
    ["Succeeded", "2026-01-01T12:00:00Z", undefined],
  );
  assert.equal(
    decided({ jobs, before: status, cluster: clusterWith({}, { archive: status }) }).did,
    `Delete ${name}`,
  );
  assert.equal(decided({ before: status }).did, undefined);
  for (const end of [
    {
      outcome: "Complete",
      result: { verification: { isSound: false, reason: "NotRestorable", message: "why" } },
    },
    { outcome: "Failed", result: { error: "why" } },
    { outcome: "Failed", message: "why" },
  ] as const) {
    const { result, message } = decided({ jobs: [job(name, end)] }).status?.rehearsal ?? {};
    assert.deepEqual([result, message], ["Failed", "why"]);
  }
});

test("parsing the archiver's report rounds the recovery window inward to whole seconds, and drops invalid fields", () => {
  const moment = { time: "2026-01-01T12:00:00.500Z", revision: 3 };
  assert.deepEqual(
    archiverReportOf(
      JSON.stringify({
        first: moment,
        last: moment,
        timeline: -1,
        completeAt: "+275760-01-01",
        problems: [1],
        isRestorable: "yes",
        foreignCluster: "$(X)",
        recipients: 1,
        ranges: [null, { timeline: 1, clusterId: "a", first: moment }],
      }),
    ),
    {
      reported: {
        firstRecoverableTime: "2026-01-01T12:00:01Z",
        firstRecoverableRevision: 3,
        lastRecoverableTime: "2026-01-01T12:00:00Z",
        lastRecoverableRevision: 3,
        ranges: [],
      },
      problems: [],
      foreignCluster: undefined,
      recipients: [],
    },
  );
  assert.equal(archiverReportOf("<html>"), undefined);
});
