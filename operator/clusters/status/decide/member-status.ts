// Derives the status of every EtcdLikeMember from the status of its cluster.

import type { ClusterStatus, MemberStatus } from "../../../api/cluster-status.ts";
import type { MemberObjectStatus } from "../../../api/member.ts";
import { canonical } from "../../../lib/canonical.ts";
import { definedOf } from "../../../model/defined.ts";
import type { Member } from "../../../model/objects.ts";
import type { Observation } from "../../../model/observation.ts";
import type { Decision } from "../../base/decision.ts";

/** Returns the members whose status is out of date, each with its new status. */
export function memberStatusesOf(
  { members }: Observation,
  { members: statuses = [], deliveries = [] }: ClusterStatus,
): Decision["members"] {
  return members.flatMap((member) => {
    const reported = statuses.find((one) => one.name === member.metadata.name);
    if (reported === undefined) return [];
    const { id: memberId, version, release } = reported;
    const now = member.status ?? {};
    // A member outlasts its cluster until the operator releases it, so it has a copy of this record.
    const hasDeliveries = canonical(now.deliveries ?? []) === canonical(deliveries);
    const status: MemberObjectStatus = {
      phase: phaseOf(member, reported),
      ...definedOf({ memberId, version, release }),
      ...(!hasDeliveries && { deliveries }),
    };
    const isSame =
      hasDeliveries &&
      now.phase === status.phase &&
      (status.memberId === undefined || now.memberId === status.memberId) &&
      (status.version === undefined || now.version === status.version) &&
      (status.release === undefined || now.release === status.release);
    return isSame ? [] : [{ member, status }];
  });
}

function phaseOf(
  { metadata }: Member,
  { health, role }: MemberStatus,
): NonNullable<MemberObjectStatus["phase"]> {
  if (metadata.deletionTimestamp !== undefined) return "Terminating";
  if (health === "Failed") return "Failed";
  if (health === "Healthy") return role === "Learner" ? "Learner" : "Ready";
  return health === "Stopped" ? "Stopped" : "Pending";
}
