// Adopts the PVCs of a deleted cluster with the same name. The members keep their names and peer URLs, which are recorded on the
// PVCs. This happens only with spec.bootstrap.adoptFrom, and only for the PVCs of the cluster ID that it names.

import { sourceEntriesOf } from "../../../model/migration.ts";
import { peerUrlOf } from "../../../model/names.ts";
import type { Observation, VolumeFact } from "../../../model/observation.ts";
import type { AdoptOperation } from "../../../model/operation.ts";
import { isOverdue } from "../../../model/time-limits.ts";
import { isUsable } from "../../../model/volumes.ts";
import { stepBeforeServing } from "../../accounts/decide/auth.ts";
import { act, begin, type Step, wait } from "../../base/decision.ts";
import { compare, type View } from "../../base/view.ts";
import { memberSpecOf } from "../../members/decide/joining.ts";

interface AdoptableVolume {
  readonly volume: VolumeFact;
  readonly member: string;
  readonly slot: number;
}

/** Before a cluster is formed, adopts or waits for PVCs that belong to no member. Returns undefined if none exist. */
export function stepBeforeAdopting(view: View): Step | undefined {
  const { observation } = view;
  const own = observation.members.map((one) => one.spec.volumeName);
  const kept = observation.volumes.filter((one) => !own.includes(one.name));
  const adoptFrom = observation.cluster.spec.bootstrap?.adoptFrom;
  if (adoptFrom === undefined) {
    if (kept.length === 0) return undefined;
    const isBeingDeleted = ({ isTerminating, ownerUid }: VolumeFact) =>
      isTerminating || (ownerUid !== undefined && ownerUid !== observation.cluster.metadata.uid);
    if (kept.every(isBeingDeleted)) {
      return wait(`waiting for the PVCs of a previous cluster with this name to be deleted: ${listOf(kept)}`);
    }
    const memberList = observation.source?.memberList;
    const sourceEntries = sourceEntriesOf(observation.cluster, memberList);
    if (memberList !== undefined && sourceEntries.length > 0) {
      const left = memberList.members
        .filter((one) => !sourceEntries.includes(one))
        .map(({ id }) => `etcdctl member remove ${id}`);
      return wait(
        `PVCs of an earlier attempt exist, and the source still has its own members: ${listOf(kept)}. ` +
          `${left.length === 0 ? "Delete" : `Run ${left.join(" and ")} on a member of the source, then delete`} these PVCs`,
        "VolumesExist",
      );
    }
    const ids = [...new Set(kept.flatMap(({ clusterId }) => clusterId ?? []))].filter(
      (id) => adoptableOf(observation, id).length > 0,
    );
    const suggestion = ids.map((id) => `spec.bootstrap.adoptFrom.clusterId: ${id}`).join(" or ");
    return wait(
      `PVCs of a previous cluster with this name exist, and a new cluster must not reuse them: ${listOf(kept)}. ` +
        `${suggestion === "" ? "" : `Adopt them with ${suggestion}, `}delete them, or use another name`,
      "VolumesExist",
    );
  }
  const { clusterId } = adoptFrom;
  const [first] = adoptableOf(observation, clusterId);
  if (first === undefined) {
    const existing = kept.length === 0 ? "none" : listOf(kept);
    return wait(`no PVC of cluster ${clusterId} can be adopted; existing PVCs: ${existing}`, "VolumesExist");
  }
  return begin(observation, {
    type: "Adopt",
    member: first.member,
    clusterId,
    reason: `spec.bootstrap.adoptFrom is set to cluster ${clusterId}`,
  });
}

/** Returns the next step of an Adopt operation, which creates a member for each PVC and then records the cluster ID. */
export function stepOfAdopt(view: View, operation: AdoptOperation): Step {
  const { clusterId = "", reason: why } = operation;
  const { observation } = view;
  const { cluster, members } = observation;
  const adoptable = adoptableOf(observation, clusterId);
  const initialCluster = adoptable
    .map(({ member }) => `${member}=${peerUrlOf(cluster, member)}`)
    .sort()
    .join(",");
  for (const { volume, member: name, slot } of adoptable) {
    if (members.some((one) => one.metadata.name === name)) continue;
    const spec = {
      ...memberSpecOf(observation, name, slot, "Joiner"),
      clusterToken: volume.clusterToken ?? "",
      clusterId,
      initialCluster,
      volumeName: volume.name,
    };
    return act({ kind: "CreateMember", name, spec, why });
  }
  const unclaimed = adoptable.find(({ volume }) => volume.clusterUid !== cluster.metadata.uid);
  if (unclaimed !== undefined) return act({ kind: "ClaimVolume", name: unclaimed.volume.name, why });
  if (cluster.status?.clusterId === undefined) {
    const clusterToken = adoptable[0]?.volume.clusterToken;
    return { kind: "RecordClusterId", clusterId, ...(clusterToken === undefined ? {} : { clusterToken }) };
  }
  if (view.hasQuorum) return stepBeforeServing(view) ?? { kind: "Finish" };
  if (isOverdue(observation, operation)) return { kind: "Finish" };
  return wait("waiting for the members to start on the adopted PVCs");
}

/** Returns the PVCs sorted by member. Quarantined PVCs are excluded, because their data may be stale. */
function adoptableOf({ volumes }: Observation, clusterId: string): readonly AdoptableVolume[] {
  return volumes
    .filter((one) => one.clusterId === clusterId && isUsable(one))
    .flatMap((volume) => {
      const { member, slot } = volume;
      return member === undefined || slot === undefined ? [] : [{ volume, member, slot }];
    })
    .toSorted((a, b) => compare(a.member, b.member));
}

function listOf(volumes: readonly VolumeFact[]): string {
  return volumes
    .map(({ name, clusterId, isQuarantined }) => {
      const of = clusterId === undefined ? "of an unknown cluster" : `of cluster ${clusterId}`;
      return `${name} (${of}${isQuarantined ? ", quarantined" : ""})`;
    })
    .join(", ");
}
