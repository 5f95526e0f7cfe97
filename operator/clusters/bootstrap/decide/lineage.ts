// Records which clusters this one's data descends from. Only the first member of a restore knows that, and it can be
// replaced at any time, so the status keeps the lineage, and the PVCs have a copy.
import { joinLineages, type Lineage, lineageMax } from "../../../../node/common/lineage.ts";
import type { ClusterStatus } from "../../../api/cluster-status.ts";
import { lineageOfSnapshot } from "../../../model/history.ts";
import type { Member } from "../../../model/objects.ts";
import type { Observation } from "../../../model/observation.ts";
import { uriOfSource } from "../../../render/artifact.ts";

/** Returns status.lineage for the cluster ID and token that the status is about to get. It only grows for one ID. */
export function lineageRecordOf(
  observation: Observation,
  { clusterId, clusterToken }: Pick<ClusterStatus, "clusterId" | "clusterToken">,
): Pick<ClusterStatus, "lineage"> {
  const { members } = observation;
  if (clusterId === undefined) return {};
  const known = recordedLineageOf(observation, clusterId);
  const seed = members.find(
    ({ spec }) => spec.restoreFrom !== undefined && spec.clusterToken === clusterToken,
  );
  if (seed === undefined || known.length === lineageMax) return { lineage: known };
  const inherited = lineageOfSource(observation, seed);
  // An archive forgets the clusters that have left its window.
  const oldest = inherited.at(-1);
  const earlier = oldest === undefined ? [] : recordedLineageOf(observation, oldest);
  return { lineage: joinLineages(known, inherited, earlier) };
}

function recordedLineageOf({ cluster, volumes }: Observation, clusterId: string): Lineage {
  const copies = volumes.map(({ record }) => record?.lineage);
  return [cluster.status?.lineage, ...copies].find((one) => one?.[0] === clusterId) ?? [clusterId];
}

/** Returns the lineage of the data that the member was restored from. It is empty while that is not known. */
function lineageOfSource({ pods, volumes, snapshots }: Observation, { metadata, spec }: Member): Lineage {
  const { survivor, source } = spec.restoreFrom ?? {};
  if (survivor !== undefined) {
    const clusterId = volumes.find(({ name }) => name === survivor.volumeName)?.clusterId;
    return clusterId === undefined ? [] : [clusterId];
  }
  const result = pods.find(({ name }) => name === metadata.name)?.restoreResult;
  if (result?.lineage !== undefined) return result.lineage;
  // The file may lack its manifest, or have one from before 0.6.0, which has no lineage.
  const uri = source && uriOfSource(source);
  const snapshot = snapshots.find(({ status }) => uri !== undefined && status?.artifact?.uri === uri);
  return snapshot === undefined ? [] : lineageOfSnapshot(snapshot);
}
