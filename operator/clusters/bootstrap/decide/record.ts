// Keeps the record on the members' PVCs (model/volume-record.ts) in sync with the status, and recovers the status from it.
import { defaultVersion } from "../../../api/cluster-spec.ts";
import { accountsMax, type ClusterStatus, restoreHistoryMax } from "../../../api/cluster-status.ts";
import { canonical } from "../../../lib/canonical.ts";
import { definedOf } from "../../../model/defined.ts";
import type { Cluster } from "../../../model/objects.ts";
import type { Observation } from "../../../model/observation.ts";
import { restoreIdOf } from "../../../model/origin.ts";
import { createdByReleaseOf } from "../../../model/releases.ts";
import { accountHashOf, recordsOf, type VolumeRecord } from "../../../model/volume-record.ts";
import { isUsable } from "../../../model/volumes.ts";
import { act, type Step } from "../../base/decision.ts";
import type { View } from "../../base/view.ts";

/** Returns the cluster with a status.restored that merges what the status, the PVCs and the EtcdLikeRestores record. */
export function withRestoreHistory(cluster: Cluster, { restores, volumes }: Observation): Cluster {
  const { restored = [], clusterToken = "" } = cluster.status ?? {};
  const done = restores.filter(
    ({ metadata, status }) => status?.phase === "Succeeded" || clusterToken.endsWith(`-${metadata.uid}`),
  );
  const all = sortedSet([
    ...restored,
    ...recordsOf(volumes).flatMap((one) => one.restored),
    ...done.map(restoreIdOf),
  ]);
  if (all.length === 0) return cluster;
  return { ...cluster, status: { ...cluster.status, restored: all.slice(0, restoreHistoryMax) } };
}

/** Returns the status fields that are set with a cluster's first member. They are recovered from the PVCs if lost. */
export function creationRecordOf(
  { cluster, volumes }: Observation,
  step: Step,
): Pick<ClusterStatus, "createdByRelease" | "membershipProtection"> {
  const { clusterId, membershipProtection, createdByRelease } = cluster.status ?? {};
  const isFirst =
    (step.kind === "Begin" && step.operation.type === "Bootstrap") ||
    (step.kind === "Migrate" && step.migration.phase === "Snapshotting");
  const records = recordsOf(volumes.filter((one) => clusterId === undefined || one.clusterId === clusterId));
  const isProtected =
    isFirst ||
    membershipProtection === true ||
    (clusterId === undefined && records.some((one) => one.isProtected));
  const release = isFirst
    ? defaultVersion
    : (createdByRelease ??
      records.map((one) => one.createdByRelease).find(Boolean) ??
      createdByReleaseOf(cluster));
  return {
    ...(release !== undefined && { createdByRelease: release }),
    ...(isProtected && { membershipProtection: true }),
  };
}

export function* stepsToRecord({ observation, members }: View): Generator<Step> {
  const { clusterId, operation } = observation.cluster.status ?? {};
  // The PVC annotation is not written during an Adopt operation, which may still change the quota.
  if (clusterId === undefined || operation?.type === "Adopt") return;
  const record = volumeRecordOf(observation);
  const text = canonical(record);
  for (const { volume } of members) {
    if (!isUsable(volume) || volume.clusterId !== clusterId || canonical(volume.record) === text) continue;
    yield act({
      kind: "RecordOnVolume",
      name: volume.name,
      record,
      why: "the cluster state recorded on the PVC is out of date",
    });
  }
}

export function volumeRecordOf(observation: Observation): VolumeRecord {
  const {
    quotaBackendBytes,
    accessFrom,
    createdByRelease,
    membershipProtection,
    lineage = [],
    restored = [],
  } = observation.cluster.status ?? {};
  const trust = definedOf({
    peer: observation.trust?.peer?.record,
    client: observation.trust?.client?.record,
  });
  return {
    ...(quotaBackendBytes === undefined ? {} : { quotaBackendBytes }),
    isOpen: accessFrom === undefined,
    ...(createdByRelease !== undefined && { createdByRelease }),
    ...(membershipProtection === true && { isProtected: true }),
    ...(lineage.length > 1 && { lineage }),
    ...(Object.keys(trust).length > 0 && { trust }),
    restored,
    accounts: accountHashesOf(observation),
  };
}

/** Returns the name hashes of managed users and roles. A hash is kept while the account exists, even without its object. */
function accountHashesOf({ cluster, volumes, auth }: Observation): readonly string[] {
  const { users = [], roles = [] } = cluster.status?.accounts ?? {};
  const before = recordsOf(volumes).flatMap(({ accounts }) => accounts);
  const live = auth && new Set(hashesOf([...auth.users.keys()], [...auth.roles.keys()]));
  const kept = before.filter((hash) => live?.has(hash) ?? true);
  const names = users.map(({ name }) => name);
  return sortedSet([...hashesOf(names, roles), ...kept]).slice(0, 2 * accountsMax);
}

function hashesOf(users: readonly string[], roles: readonly string[]): readonly string[] {
  return [
    ...users.map((name) => accountHashOf("User", name)),
    ...roles.map((name) => accountHashOf("Role", name)),
  ];
}

function sortedSet(hashes: readonly string[]): readonly string[] {
  return [...new Set(hashes)].sort();
}
