// Checks that the operator and the members are new enough for the CRDs and the spec. An unsupported feature would otherwise be
// ignored silently.
import type { ClusterStatus, MemberStatus } from "../../../api/cluster-status.ts";
import { schemaRevision } from "../../../api/group.ts";
import type { ClusterConditionOf } from "../../../api/reasons.ts";
import { definedOf } from "../../../model/defined.ts";
import type { Observation } from "../../../model/observation.ts";
import { compareVersions } from "../../../model/releases.ts";
import type { MemberView, View } from "../view.ts";

interface Feature {
  /** The name of the feature in messages. */
  readonly name: string;
  /** The first member release that supports it. */
  readonly since: string;
  readonly isUsed: (observation: Observation) => boolean;
}

/** The features that need a minimum member release. Add a row for every field that older members do not support. */
const features: readonly Feature[] = [
  { name: "spec.auth.enabled", since: "0.1.0", isUsed: ({ cluster }) => cluster.spec.auth?.enabled === true },
  { name: "an EtcdLikeUser", since: "0.1.0", isUsed: ({ users }) => users.length > 0 },
  { name: "an EtcdLikeRole", since: "0.1.0", isUsed: ({ roles }) => roles.length > 0 },
  {
    name: "spec.options.compatibleVersion 3.7",
    since: "0.2.0",
    isUsed: ({ cluster }) => cluster.spec.options.compatibleVersion === "3.7",
  },
];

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

/** Returns a message naming the first member whose release lacks a feature in use, or undefined if there is none. */
export function memberTooOldOf(view: View): string | undefined {
  const { observation, members } = view;
  for (const { name, since } of features.filter(({ isUsed }) => isUsed(observation))) {
    for (const member of members) {
      const release = releaseOf(view, member);
      if (release === undefined || compareVersions(release, since) >= 0) continue;
      return `${name} needs etcdlike ${since} or newer, but ${member.name} runs ${release}: raise spec.version`;
    }
  }
  return undefined;
}

export function versionsConditionOf(view: View): ClusterConditionOf<"VersionsCompatible"> {
  const type = "VersionsCompatible";
  const { crdRevision = schemaRevision } = view.observation;
  if (crdRevision > schemaRevision) {
    const message = `the CRDs have schema revision ${crdRevision}, but the operator only knows ${schemaRevision} and ignores newer fields: upgrade the operator`;
    return { type, isTrue: false, reason: "OperatorTooOld", message };
  }
  const tooOld = memberTooOldOf(view);
  if (tooOld !== undefined) return { type, isTrue: false, reason: "MemberTooOld", message: tooOld };
  return {
    type,
    isTrue: true,
    reason: "Compatible",
    message: "the operator and the members support the spec",
  };
}
