// Reports the members' versions, and whether the operator is new enough for the CRDs. It would otherwise ignore new fields silently.
import type { ClusterStatus, MemberStatus } from "../../../api/cluster-status.ts";
import { schemaRevision } from "../../../api/group.ts";
import type { ClusterConditionOf } from "../../../api/reasons.ts";
import { definedOf } from "../../../model/defined.ts";
import { compareVersions } from "../../../model/releases.ts";
import type { MemberView, View } from "../../base/view.ts";

/** Returns the member's etcdlike release. If the member is down, returns its last known release from the status. */
export function releaseOf({ observation }: View, { name, probe }: MemberView): string | undefined {
  return probe?.release ?? observation.cluster.status?.members?.find((one) => one.name === name)?.release;
}

/** Returns the members' lowest version and release. The previous values are kept while no member reports any. */
export function lowestVersionsOf(
  members: readonly MemberStatus[],
  before: ClusterStatus,
): Pick<ClusterStatus, "currentVersion" | "currentRelease"> {
  const lowest = (field: "version" | "release") =>
    members.flatMap((one) => one[field] ?? []).toSorted(compareVersions)[0];
  return definedOf({
    currentVersion: lowest("version") ?? before.currentVersion,
    currentRelease: lowest("release") ?? before.currentRelease,
  });
}

/** A cluster that is too old never gets this far: see clusters/too-old.ts. */
export function versionsConditionOf(view: View): ClusterConditionOf<"VersionsCompatible"> {
  const type = "VersionsCompatible";
  const { crdRevision } = view.observation;
  if (crdRevision > schemaRevision) {
    const message = `the CRDs have schema revision ${crdRevision}, but the operator only knows ${schemaRevision} and ignores newer fields: upgrade the operator`;
    return { type, isTrue: false, reason: "OperatorTooOld", message };
  }
  return {
    type,
    isTrue: true,
    reason: "Compatible",
    message: "the operator and the members support the spec",
  };
}
