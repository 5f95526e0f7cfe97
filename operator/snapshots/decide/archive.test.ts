// When the archiver and the rehearsals run, and what the status says.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ArchiveStatus, ContinuousSpec } from "../../api/backup-spec.ts";
import { observationOf } from "../../clusters/decide/testing/situation.ts";
import { archiverReportOf } from "../../model/archiver-report.ts";
import type { Cluster } from "../../model/objects.ts";
import type { JobFact } from "../../model/snapshot-objects.ts";
import { archiveMetricValues } from "../../object-metrics.ts";
import { archiverJobOf } from "../../render/archive.ts";
import { templateHashOf } from "../../render/pod.ts";
import { type ArchiveObservation, decideArchive } from "./decide-archive.ts";

const observation = observationOf({});
const { settings } = observation;
const nowMs = Date.parse("2026-01-01T12:00:30Z");
const spec: ContinuousSpec = {
  ...{ destination: { pvc: { claimName: "backups" } }, window: "7d", baseInterval: "24h" },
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
    spec: { ...cluster.spec, version: "0.2.0", backup: { continuous: spec }, ...change },
    status: { ...cluster.status, ...status },
  };
}

function job(name: string, change: Partial<JobFact> = {}): JobFact {
  return {
    name,
    uid: "u",
    ownerUid: "c",
    isTerminating: false,
    outcome: "Active",
    message: "",
    isRunning: true,
    result: undefined,
    ...change,
  };
}

const archiver = job(archiverJobOf({ cluster: clusterWith(), spec, settings }).name);

function decided(change: Partial<ArchiveObservation>) {
  const given = {
    nowMs,
    cluster: clusterWith(),
    settings,
    jobs: [archiver],
    before: known,
    report: { problems: [] },
    ...change,
  };
  const { status, action } = decideArchive(given);
  const name = action?.kind === "CreateJob" ? action.job.name : action?.name;
  return { status, did: action && `${action.kind} ${name}`, body: JSON.stringify(action) };
}

test("the archiver gets only the public key, and the members' Pods stay as they are", () => {
  const { did, body, status } = decided({ jobs: [], before: undefined, report: undefined });
  assert.equal(did, `CreateJob ${archiver.name}`);
  assert.match(body, /--age-recipient=age1public/);
  assert.doesNotMatch(body, /IDENTITY|activeDeadlineSeconds/);
  assert.deepEqual(status, {
    uri: known.uri,
    enabledAt: "2026-01-01T12:00:30Z",
    message: "starting the archiver",
  });
  const name = observation.members[0]?.metadata.name ?? "";
  const cluster = {
    ...observation.cluster,
    spec: { ...observation.cluster.spec, backup: { continuous: spec } },
  };
  assert.equal(templateHashOf({ ...observation, cluster }, name), templateHashOf(observation, name));
});

test("an archiver that has ended, is outdated or is not wanted is deleted, unless the cluster is paused", () => {
  const deleted = `DeleteJob ${archiver.name}`;
  assert.equal(decided({ jobs: [{ ...archiver, outcome: "Complete" }] }).did, deleted);
  assert.equal(
    decided({ cluster: clusterWith({ backup: { continuous: { ...spec, window: "1d" } } }) }).did,
    deleted,
  );
  assert.equal(decided({ cluster: clusterWith({ replicas: 0 }, { readyReplicas: 0 }) }).did, deleted);
  assert.match(
    decided({ cluster: clusterWith({ version: "0.1.0" }) }).status?.message ?? "",
    /needs etcdlike 0\.2\.0/,
  );
  const off = decided({ cluster: clusterWith({ backup: {} }) });
  assert.deepEqual([off.did, off.status], [deleted, undefined]);
  assert.equal(decided({ cluster: clusterWith({ backup: {}, paused: true }) }).did, undefined);
});

test("the lag grows while the archiver is silent, and another destination starts afresh", () => {
  const { status } = decided({ jobs: [{ ...archiver, lastError: "Access Denied" }], report: undefined });
  assert.deepEqual(status, { ...known, message: "the archiver does not respond: Access Denied" });
  assert.equal(archiveMetricValues(clusterWith({}, { archive: known }), nowMs)?.lagSeconds, 30);
  const moved = clusterWith({
    backup: { continuous: { ...spec, destination: { pvc: { claimName: "other" } } } },
  });
  assert.equal(decided({ cluster: moved, report: undefined }).status?.firstRecoverableTime, undefined);
});

test("a rehearsal runs once when it is due, and its Job stays until the cluster's status has the result", () => {
  const { did = "", body } = decided({});
  assert.match(did, /^CreateJob c-rehearse-\d+$/);
  assert.match(body, /ETCDLIKE_AGE_IDENTITY/);
  const name = did.split(" ")[1] ?? "";
  assert.equal(decided({ jobs: [archiver, job(name)] }).did, undefined);
  const verification = {
    isSound: true,
    revision: 7,
    hash: 9,
    totalKeys: 1,
    storageVersion: "3.6.0",
  } as const;
  const jobs = [archiver, job(name, { outcome: "Complete", result: { verification } })];
  const { status = known, did: next } = decided({ jobs });
  assert.deepEqual(
    [status.rehearsal?.result, status.rehearsal?.scheduledAt, next],
    ["Succeeded", "2026-01-01T12:00:00Z", undefined],
  );
  assert.equal(
    decided({ jobs, before: status, cluster: clusterWith({}, { archive: status }) }).did,
    `DeleteJob ${name}`,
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
    const { result, message } = decided({ jobs: [archiver, job(name, end)] }).status?.rehearsal ?? {};
    assert.deepEqual([result, message], ["Failed", "why"]);
  }
});

test("a report is rounded to seconds that can be restored, and nonsense in it is left out", () => {
  const moment = { time: "2026-01-01T12:00:00.500Z", revision: 3 };
  assert.deepEqual(
    archiverReportOf(
      JSON.stringify({
        first: moment,
        last: moment,
        timeline: -1,
        completeAt: "+275760-01-01",
        problems: [1],
      }),
    ),
    {
      ...{ firstRecoverableTime: "2026-01-01T12:00:01Z", firstRecoverableRevision: 3 },
      ...{ lastRecoverableTime: "2026-01-01T12:00:00Z", lastRecoverableRevision: 3, problems: [] },
    },
  );
  assert.equal(archiverReportOf("<html>"), undefined);
});
