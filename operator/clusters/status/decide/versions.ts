// Checks that the operator and the members are new enough for the CRDs and the spec. An unsupported feature would otherwise be
// ignored silently.
import type { ClusterStatus, MemberStatus } from "../../../api/cluster-status.ts";
import { schemaRevision } from "../../../api/group.ts";
import type { ClusterConditionOf } from "../../../api/reasons.ts";
import { definedOf } from "../../../model/defined.ts";
import type { Observation } from "../../../model/observation.ts";
import {
  compareVersions,
  type Feature,
  firstReleaseWith,
  supports,
  versionError,
} from "../../../model/releases.ts";
import type { MemberView, View } from "../../base/view.ts";

/** A setting's name in messages, the feature that it needs, and whether the cluster uses it. */
type Setting = readonly [name: string, feature: Feature, isUsed: boolean];

function authSettingsOf({ cluster, users, roles }: Observation): readonly Setting[] {
  return [
    ["spec.auth.enabled", "authentication", cluster.spec.auth?.enabled === true],
    ["an EtcdLikeUser", "authentication", users.length > 0],
    ["an EtcdLikeRole", "authentication", roles.length > 0],
  ];
}

/** Returns the settings that have no effect with an older spec.version. Add a row for every such field. */
function podSettingsOf({ cluster: { spec } }: Observation): readonly Setting[] {
  const { options, backup } = spec;
  const { s3, azure, gcs } = backup?.continuous?.destination ?? {};
  const { serverSideEncryption, proxyUrl } = s3 ?? {};
  return [
    ["spec.options.compatibleVersion 3.7", "etcd37", options.compatibleVersion === "3.7"],
    ["spec.backup.continuous", "archive", backup?.continuous !== undefined],
    [
      "the archive's serverSideEncryption or proxyUrl",
      "s3Options",
      Boolean(serverSideEncryption ?? proxyUrl),
    ],
    ["an archive in azure or gcs", "cloudStorage", (azure ?? gcs) !== undefined],
    ["spec.options.compactNearQuota", "compactNearQuota", options.compactNearQuota === true],
    ["spec.membershipProtection", "membershipProtection", spec.membershipProtection === true],
    ["spec.prefixQuotas", "liveSettings", spec.prefixQuotas !== undefined],
    ["spec.leadership", "liveSettings", spec.leadership !== undefined],
    ["spec.auditLog", "auditLog", spec.auditLog?.enabled === true],
  ];
}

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

/** Returns a message naming the first member whose release lacks authentication although it is in use. */
export function memberTooOldOf(view: View): string | undefined {
  return authSettingsOf(view.observation)
    .map((setting) => memberErrorOf(view, setting))
    .find(Boolean);
}

function memberErrorOf(view: View, [name, feature, isUsed]: Setting): string | undefined {
  const member = view.members.find(
    (one) => !supports(releaseOf(view, one) ?? firstReleaseWith[feature], feature),
  );
  if (!isUsed || member === undefined) return undefined;
  const remedy = "raise spec.version, or let the update finish";
  return `${name} needs etcdlike ${firstReleaseWith[feature]} or newer, but ${member.name} runs ${releaseOf(view, member)}: ${remedy}`;
}

function ignoredSettingOf(view: View): string | undefined {
  const { version } = view.observation.cluster.spec;
  for (const setting of podSettingsOf(view.observation)) {
    const [name, feature, isUsed] = setting;
    const error = isUsed ? (versionError(version, feature, name) ?? memberErrorOf(view, setting)) : undefined;
    if (error !== undefined) return error;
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
  const tooOld = memberTooOldOf(view) ?? ignoredSettingOf(view);
  if (tooOld !== undefined) return { type, isTrue: false, reason: "MemberTooOld", message: tooOld };
  return {
    type,
    isTrue: true,
    reason: "Compatible",
    message: "the operator and the members support the spec",
  };
}
