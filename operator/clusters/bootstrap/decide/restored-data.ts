// Records what a restore has restored, and whether the storage knows of it. The init container reports both, and its Pod does
// not last, so the status keeps them.
import type { ClusterStatus } from "../../../api/cluster-status.ts";
import { secondTime } from "../../../lib/time.ts";
import { definedOf } from "../../../model/defined.ts";
import type { Member } from "../../../model/objects.ts";
import type { Observation } from "../../../model/observation.ts";
import { takenMsOf } from "../../../model/snapshot-objects.ts";
import { uriOf, uriOfSource } from "../../../render/artifact.ts";
import { restoredSeedOf, sourceSnapshotOf } from "./lineage.ts";

type Record = ClusterStatus["restoredData"];

/** Returns status.restoredData for the cluster ID and token that the status is about to get. */
export function restoredDataOf(
  observation: Observation,
  { clusterId, clusterToken }: Pick<ClusterStatus, "clusterId" | "clusterToken">,
): Pick<ClusterStatus, "restoredData"> {
  if (clusterId === undefined) return {};
  const before = observation.cluster.status ?? {};
  const known = before.clusterId === clusterId ? before.restoredData : undefined;
  const seed = restoredSeedOf(observation, clusterToken);
  // The kubelet may report the result after the cluster has formed.
  const record = known?.revision === undefined && seed ? (reportOf(observation, seed) ?? known) : known;
  if (record === undefined) return {};
  const { missingRecord, ...data } = record;
  const isMissing = missingRecord !== undefined && !isRepaired(observation, clusterId, missingRecord.uri);
  return { restoredData: isMissing ? record : data };
}

function reportOf(observation: Observation, seed: Member): Record {
  const { cluster, pods, restores } = observation;
  const { source, ifNoBackup } = seed.spec.restoreFrom ?? {};
  const { backup, recordError, chosen, archiveUri } =
    pods.find(({ name }) => name === seed.metadata.name)?.restoreResult ?? {};
  if (backup !== undefined) {
    const missingRecord = source && recordError && { uri: uriOfSource(source), message: recordError };
    return { ...backup, ...(missingRecord && { missingRecord }) };
  }
  // An agent of 0.6.0 reports no details, and neither does one that is repeated on a volume with data.
  const { operation } = cluster.status ?? {};
  if (operation?.type !== "Bootstrap" && operation?.type !== "Restore") return undefined;
  if (!seed.spec.clusterToken.endsWith(`-${operation.runUid}`) && operation.type === "Restore")
    return undefined;
  if (ifNoBackup === "StartEmpty" && (chosen ?? archiveUri) === undefined) return undefined;
  const trial = restores.find(({ metadata }) => metadata.uid === operation.runUid)?.status;
  const snapshot = sourceSnapshotOf(observation, seed);
  const { revision, totalKeys } = trial ?? snapshot?.status ?? {};
  const takenAt = trial?.takenAt ?? (snapshot && secondTime(takenMsOf(snapshot)));
  return definedOf({ takenAt, revision, totalKeys });
}

/** Each backup of the new timeline repeats the record. If one goes to the directory of the restore's source, only that counts. */
function isRepaired(observation: Observation, clusterId: string, sourceUri: string): boolean {
  const { cluster, snapshots, archive = cluster.status?.archive } = observation;
  const backups = snapshots
    .filter(({ spec }) => spec.clusterRef.name === cluster.metadata.name)
    .filter(({ status }) => (status?.clusterId ?? clusterId) === clusterId)
    .map((one) => ({ dir: uriOf(one).replace(/\/[^/]*$/, ""), isStored: one.status?.phase === "Succeeded" }));
  if (cluster.spec.backup?.continuous !== undefined && archive !== undefined) {
    const isStored = archive.ranges?.some((range) => range.clusterId === clusterId) === true;
    backups.push({ dir: archive.uri, isStored });
  }
  const beside = backups.filter(({ dir }) => `${sourceUri}/`.startsWith(`${dir}/`));
  return (beside.length > 0 ? beside : backups).some(({ isStored }) => isStored);
}
