// Records which clusters this one descends from or has replaced. Only the first member of a restore knows its source, and it can be
// replaced at any time, so the status keeps the lineage, and the PVCs have a copy.
import { joinLineages, type Lineage, lineageMax } from "../../../../node/common/lineage.ts";
import type { ClusterStatus } from "../../../api/cluster-status.ts";
import type { Member } from "../../../model/objects.ts";
import type { Observation } from "../../../model/observation.ts";
import type { Snapshot } from "../../../model/snapshot-objects.ts";
import { lineageOf } from "../../../model/timelines.ts";
import { uriOfSource } from "../../../render/artifact.ts";

/** Returns status.lineage and status.replaces for the cluster ID and token that the status is about to get. */
export function lineageRecordOf(
  observation: Observation,
  { clusterId, clusterToken }: Pick<ClusterStatus, "clusterId" | "clusterToken">,
): Pick<ClusterStatus, "lineage" | "replaces"> {
  if (clusterId === undefined) return {};
  const lineage = grownLineageOf(observation, clusterId, restoredSeedOf(observation, clusterToken));
  const replaces = replacedIdsOf(observation, lineage);
  return { lineage, ...(replaces.length > 0 && { replaces }) };
}

/** Returns the first member of the cluster with this token, if it was restored and still exists. */
export function restoredSeedOf(
  { members }: Observation,
  clusterToken: string | undefined,
): Member | undefined {
  return members.find(({ spec }) => spec.restoreFrom !== undefined && spec.clusterToken === clusterToken);
}

/** The lineage of one cluster ID only grows. */
function grownLineageOf(observation: Observation, clusterId: string, seed: Member | undefined): Lineage {
  const known = recordedLineageOf(observation, clusterId);
  if (seed === undefined || known.length === lineageMax) return known;
  const inherited = lineageOfSource(observation, seed);
  // An archive forgets the clusters that have left its window.
  const oldest = inherited.at(-1);
  const earlier = oldest === undefined ? [] : recordedLineageOf(observation, oldest);
  return joinLineages(known, inherited, earlier);
}

/** A restore takes the place of the cluster that it has stopped, and of all that this one and its own ancestors had replaced. */
function replacedIdsOf(
  { cluster: { status = {} }, snapshots }: Observation,
  lineage: Lineage,
): readonly string[] {
  const stopped = status.clusterId === lineage[0] ? [] : lineageOf(status);
  const inherited = snapshots
    .filter((one) => lineage.includes(one.status?.clusterId ?? ""))
    .flatMap((one) => one.status?.replaces ?? []);
  const ids = new Set([...stopped, ...(status.replaces ?? []), ...inherited.toSorted()]);
  return [...ids].filter((id) => !lineage.includes(id)).slice(0, lineageMax);
}

function recordedLineageOf({ cluster, volumes }: Observation, clusterId: string): Lineage {
  const copies = volumes.map(({ record }) => record?.lineage);
  return [cluster.status?.lineage, ...copies].find((one) => one?.[0] === clusterId) ?? [clusterId];
}

/** Returns the lineage of the data that the member was restored from. It is empty while that is not known. */
function lineageOfSource(observation: Observation, seed: Member): Lineage {
  const { pods, volumes } = observation;
  const { survivor } = seed.spec.restoreFrom ?? {};
  if (survivor !== undefined) {
    const clusterId = volumes.find(({ name }) => name === survivor.volumeName)?.clusterId;
    return clusterId === undefined ? [] : [clusterId];
  }
  const result = pods.find(({ name }) => name === seed.metadata.name)?.restoreResult;
  if (result?.lineage !== undefined) return result.lineage;
  // The file may lack its manifest, or have one from before 0.6.0, which has no lineage.
  return lineageOf(sourceSnapshotOf(observation, seed)?.status);
}

/** Returns the EtcdLikeSnapshot of the file that the member was told to restore, if there is one. */
export function sourceSnapshotOf({ snapshots }: Observation, { spec }: Member): Snapshot | undefined {
  const source = spec.restoreFrom?.source;
  return source && snapshots.find(({ status }) => status?.artifact?.uri === uriOfSource(source));
}
