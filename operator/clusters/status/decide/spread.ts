// Reports whether the cluster survives the drain or loss of one node, and the loss of one zone.

import { archiveConditionRevision } from "../../../api/group.ts";
import type { ClusterCondition } from "../../../api/reasons.ts";
import { adviceSeparator } from "../../../model/advice.ts";
import { quorumOf } from "../../../model/quorum.ts";
import { isVoter, type MemberView, type View } from "../../base/view.ts";

export function spreadConditionsOf(view: View): readonly ClusterCondition[] {
  const { cluster, zones, crdRevision = archiveConditionRevision } = view.observation;
  const voters = view.members.filter((one) => (view.hasQuorum ? isVoter(one) : one.pod?.role === "voter"));
  const zoneOf = ({ name, node }: MemberView) =>
    (typeof node === "object" ? node.labels["topology.kubernetes.io/zone"] : zones?.[name]) || undefined;
  if (Math.max(view.voters.length, cluster.spec.replicas) === 1) {
    // The PodDisruptionBudget lets a sole member be evicted, so that drains never hang.
    const message =
      "draining the node of the only member makes the cluster unavailable until the member runs on " +
      "another node; a cluster of three members stays available";
    return [{ type: "SurvivesDrain", isTrue: false, reason: "OneMember", message }];
  }
  const inNode = concentrationOf(view, voters, "node", ({ nodeName }) => nodeName);
  const inZone = concentrationOf(view, voters, "zone", zoneOf);
  const drain: ClusterCondition = {
    type: "SurvivesDrain",
    isTrue: inNode === undefined,
    reason: inNode === undefined ? "SeveralMembers" : "QuorumOnOneNode",
    message: inNode ?? "node drains evict one member at a time",
  };
  if (voters.length < 3 || !voters.every(zoneOf) || crdRevision < archiveConditionRevision) return [drain];
  const reason = inZone === undefined ? "SeveralZones" : "QuorumInOneZone";
  const message = inZone ?? "the loss of one zone leaves a quorum";
  return [drain, { type: "SurvivesZoneLoss", isTrue: inZone === undefined, reason, message }];
}

/** Describes the node or zone without which the voters have no quorum, with the command that moves one of them. */
function concentrationOf(
  { observation, sources }: View,
  voters: readonly MemberView[],
  what: "node" | "zone",
  placeOf: (one: MemberView) => string | undefined,
): string | undefined {
  const count = voters.length + sources.length;
  for (const [place, group] of Map.groupBy(voters, placeOf)) {
    if (place === undefined || group.length < 2 || count - group.length >= quorumOf(count)) continue;
    const command = `kubectl delete elm ${group.at(-1)?.name} -n ${observation.cluster.metadata.namespace} --wait=false`;
    const names = group.map(({ name }) => name).join(", ");
    return `the loss of ${what} ${place} would break quorum, because it has ${names}${adviceSeparator}make sure that another ${what} has room, and move a member with "${command}"`;
  }
  return undefined;
}
