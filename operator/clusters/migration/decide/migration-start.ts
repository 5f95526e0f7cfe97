// The part of a migration that changes nothing in the source: the checks and the snapshot.

import type { ClusterStatus } from "../../../api/cluster-status.ts";
import type { MigrationSpec } from "../../../api/migration-spec.ts";
import { type Migration, type MigrationCheck, sourceMembersMax } from "../../../api/migration-status.ts";
import { secondTime } from "../../../lib/time.ts";
import { shortHashOf } from "../../../model/certificates.ts";
import {
  checkPodNameOf,
  isEndpointUrl,
  isInPhase,
  type MigrationPhase,
  migrationOf,
  sourceEntriesOf,
} from "../../../model/migration.ts";
import { externalMemberNameOf } from "../../../model/names.ts";
import type { MemberList, Observation } from "../../../model/observation.ts";
import { checkPodOf } from "../../../render/migration.ts";
import { act, type Step, wait } from "../../base/decision.ts";
import type { View } from "../../base/view.ts";
import { faultToleranceOf, peerCheckBlockerOf, peerCheckOf, sourceChecksOf } from "./migration-checks.ts";
import { hashCheckOf } from "./migration-hashes.ts";

/** The Pod age after which a failed peer connectivity check is retried. */
const peerRetryMs = 90_000;

/** Returns the step that enters a migration phase. Other status.migration fields are kept unless in `fields`. */
export function setPhase(
  { cluster, nowMs }: Observation,
  phase: MigrationPhase,
  fields: Partial<Migration> = {},
): Step {
  const kept = phase === "Checking" ? {} : cluster.status?.migration;
  return { kind: "Migrate", migration: { ...kept, ...fields, phase, since: secondTime(nowMs) } };
}

export function sourceRecordOf(
  { cluster, source }: Observation,
  memberList: MemberList | undefined,
): Required<Pick<Migration, "faultTolerance" | "members">> {
  const entries = sourceEntriesOf(cluster, memberList).slice(0, 2 * sourceMembersMax);
  const members = entries.map(({ id, name, peerUrl, peerUrls = [peerUrl] }) => {
    const clientUrl = source?.clientUrls[externalMemberNameOf(id)];
    return {
      name: name.slice(0, 253),
      peerUrls: peerUrls.filter(isEndpointUrl).slice(0, 4),
      ...(clientUrl && { clientUrl }),
    };
  });
  return { faultTolerance: faultToleranceOf(entries.length), members };
}

/** Returns the next migration step before any member joins the source: the checks, and then the snapshot. */
export function stepBeforeJoining(observation: Observation, spec: MigrationSpec): Step {
  const { cluster, source, nowMs } = observation;
  const { phase, clusterId } = cluster.status?.migration ?? {};
  if (spec.goal === "Abort") {
    if (phase !== "Aborted") return setPhase(observation, "Aborted");
    const message =
      "the migration is aborted: delete this cluster, or set spec.bootstrap.migrateFrom.goal to start again";
    return stepToDeleteCheckPod(observation) ?? wait(message, "MigrationPaused");
  }
  const isOtherCluster = source?.memberList !== undefined && source.memberList.clusterId !== clusterId;
  const isSnapshotting = phase === "Snapshotting" && spec.goal !== "Check" && !isOtherCluster;
  if (!isSnapshotting && phase !== "Checking" && phase !== "Checked")
    return setPhase(observation, "Checking");
  const failed = sourceChecksOf(observation, spec).find(({ passed }) => !passed);
  if (isSnapshotting) return failed === undefined ? stepOfSnapshot(observation) : stepOnFailedCheck(failed);
  const unfinished = failed === undefined ? stepToCheckPeers(observation) : stepOnFailedCheck(failed);
  if (unfinished !== undefined) return phase === "Checked" ? setPhase(observation, "Checking") : unfinished;
  if (spec.goal !== "Check") {
    const snapshot = `${cluster.metadata.name}-${shortHashOf(`${cluster.metadata.uid}/${nowMs}`).slice(0, 8)}`;
    const record = {
      snapshot,
      clusterId: source?.memberList?.clusterId ?? "",
      ...sourceRecordOf(observation, source?.memberList),
    };
    return setPhase(observation, "Snapshotting", { ...record, checks: checksOf(observation, spec) });
  }
  if (phase !== "Checked") return setPhase(observation, "Checked");
  return wait(
    "all checks passed: set spec.bootstrap.migrateFrom.goal to Join to start the migration",
    "MigrationPaused",
  );
}

export function stepOnFailedCheck({ name, message }: MigrationCheck): Step {
  return wait(`migration check ${name} failed: ${message}`, "MigrationBlocked");
}

function stepToCheckPeers(observation: Observation): Step | undefined {
  const name = checkPodNameOf(observation.cluster);
  const [pod, result] = [observation.source?.checkPod, peerCheckOf(observation)];
  if (result?.passed === true) return undefined;
  if (peerCheckBlockerOf(observation) === undefined) {
    if (pod === undefined)
      return act({ kind: "CreateCheckPod", name, why: "checking the peer connections to the source" });
    const isDue = pod.outcome === "Failed" && observation.nowMs - pod.createdMs > peerRetryMs;
    const deleted =
      isDue || pod.hash !== checkPodOf(observation).hash ? stepToDeleteCheckPod(observation) : undefined;
    if (deleted !== undefined) return deleted;
  }
  return result === undefined
    ? wait(`Pod ${name} is checking the peer connections to the source`)
    : stepOnFailedCheck(result);
}

export function stepToDeleteCheckPod({ cluster, source }: Observation): Step | undefined {
  const pod = source?.checkPod;
  if (pod === undefined || pod.isTerminating) return undefined;
  return act({ kind: "DeletePod", name: checkPodNameOf(cluster), uid: pod.uid, why: "its check is over" });
}

function stepOfSnapshot(observation: Observation): Step {
  const { cluster, snapshots, source } = observation;
  const { snapshot: name = "", clusterId } = cluster.status?.migration ?? {};
  const found = snapshots.find(({ metadata }) => metadata.name === name);
  if (found === undefined)
    return act({ kind: "CreateSnapshot", name, why: "a snapshot precedes the first change of the source" });
  const { phase, conditions = [], clusterId: snapshotClusterId = clusterId } = found.status ?? {};
  const verified = conditions.find(({ type }) => type === "Verified");
  if (phase === "Succeeded" && verified?.status === "True" && snapshotClusterId === clusterId) {
    return setPhase(observation, "Joining", sourceRecordOf(observation, source?.memberList));
  }
  const message = (verified ?? conditions[0])?.message ?? "it has not started";
  return phase === "Failed" || phase === "Succeeded"
    ? wait(
        `EtcdLikeSnapshot ${name} is not a verified snapshot of the source (${message}): delete it to try again`,
        "MigrationBlocked",
      )
    : wait(`waiting for EtcdLikeSnapshot ${name}: ${message}`);
}

function checksOf(observation: Observation, spec: MigrationSpec): readonly MigrationCheck[] {
  const checks = sourceChecksOf(observation, spec);
  const peers = observation.source?.memberList === undefined ? undefined : peerCheckOf(observation);
  return peers === undefined ? checks : [...checks, peers];
}

/** Returns status.migration as it is after the step. */
export function migrationRecordOf(view: View, step: Step): Pick<ClusterStatus, "migration"> {
  const { observation } = view;
  const { cluster } = observation;
  const migration = step.kind === "Migrate" ? step.migration : cluster.status?.migration;
  const spec = migrationOf(cluster);
  if (migration === undefined || (spec === undefined && migration.phase !== "Completed")) return {};
  const isChecking =
    spec !== undefined && isInPhase({ ...cluster, status: { migration } }, "Checking", "Checked");
  const hashes = hashCheckOf(view);
  const checks = [
    ...(isChecking ? checksOf(observation, spec) : (migration.checks ?? [])).filter(
      ({ name }) => name !== hashes?.name,
    ),
    ...(hashes === undefined ? [] : [hashes]),
  ];
  return { migration: checks.length === 0 ? migration : { ...migration, checks } };
}
