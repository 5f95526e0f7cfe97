// Reports whether the cluster survives the drain or loss of one node, and the loss of one zone.

import type { Finding } from "../../../model/causes.ts";
import { quorumOf } from "../../../model/quorum.ts";
import { isVoter, type MemberView, type View, zoneOf } from "../../base/view.ts";
import { type Explained, reportOf } from "./findings.ts";

export function spreadConditionsOf(view: View): readonly Explained[] {
  const { cluster } = view.observation;
  const voters = view.members.filter((one) => (view.hasQuorum ? isVoter(one) : one.pod?.role === "voter"));
  if (Math.max(view.voters.length, cluster.spec.replicas) === 1) {
    // The PodDisruptionBudget lets a sole member be evicted, so that drains never hang.
    const message =
      "draining the node of the only member makes the cluster unavailable until the member runs on " +
      "another node; a cluster of three members stays available";
    return [{ type: "SurvivesDrain", isTrue: false, reason: "OneMember", message }];
  }
  const inNode = concentrationOf(view, voters, "node", ({ nodeName }) => nodeName);
  const inZone = concentrationOf(view, voters, "zone", (one) => zoneOf(view, one));
  const drain: Explained = {
    type: "SurvivesDrain",
    isTrue: inNode === undefined,
    reason: inNode === undefined ? "SeveralMembers" : "QuorumOnOneNode",
    ...reportOf(inNode ?? { message: "node drains evict one member at a time" }),
  };
  if (voters.length < 3 || !voters.every((one) => zoneOf(view, one))) return [drain];
  const reason = inZone === undefined ? "SeveralZones" : "QuorumInOneZone";
  const report = reportOf(inZone ?? { message: "the loss of one zone leaves a quorum" });
  return [drain, { type: "SurvivesZoneLoss", isTrue: inZone === undefined, reason, ...report }];
}

/** Describes the node or zone without which the voters have no quorum. */
function concentrationOf(
  { observation, sources }: View,
  voters: readonly MemberView[],
  what: "node" | "zone",
  placeOf: (one: MemberView) => string | undefined,
): Finding | undefined {
  const count = voters.length + sources.length;
  for (const [place, group] of Map.groupBy(voters, placeOf)) {
    if (place === undefined || group.length < 2 || count - group.length >= quorumOf(count)) continue;
    const names = group.map(({ name }) => name);
    const { namespace } = observation.cluster.metadata;
    return {
      message: `the loss of ${what} ${place} would break quorum, because it has ${names.join(", ")}`,
      cause: { code: "QuorumInOnePlace", place: what, member: names.at(-1) ?? "", namespace },
    };
  }
  return undefined;
}
