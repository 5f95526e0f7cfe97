// When a member is past waiting for.
import { secondTime } from "../../lib/time.ts";
import { remedies } from "../../model/exits.ts";
import { hasAgreement, isOutvoted } from "./corruption.ts";
import { hasLostVolume, isBeyondRestart, isInMaintenance, type MemberView, type View } from "./view.ts";

/** Why a member has to be replaced by another; undefined while it has not. */
export function reasonToReplace(view: View, one: MemberView): string | undefined {
  const { nowMs, cluster } = view.observation;
  if (one.member?.metadata.deletionTimestamp !== undefined) return "its EtcdLikeMember was deleted";
  if (one.member === undefined) return "it has no EtcdLikeMember";
  if (one.isFenced) return undefined;
  if (isBeyondRestart(one)) return `it exited with ${one.exitReason}`;
  if (hasLostVolume(one)) return "its volume is lost";
  if (isOutvoted(view, one)) return "its KV hash differs from the one that a quorum agrees on";
  if (one.health === "Healthy") return undefined;
  // The alarm alone does not say who is wrong. One that is lost can go where the others agree.
  if (one.isCorrupt && (one.probe !== undefined || !hasAgreement(view))) return undefined;
  if (one.exitReason !== undefined && remedies[one.exitReason] === "Report") return undefined;
  const awaySeconds = (nowMs - one.sinceMs) / 1000;
  const { replaceAfterSeconds, maintenanceSeconds } = cluster.spec.healing;
  const patienceSeconds = isInMaintenance(one)
    ? Math.max(maintenanceSeconds, replaceAfterSeconds)
    : replaceAfterSeconds;
  if (awaySeconds < patienceSeconds) return undefined;
  return `it has not been healthy since ${secondTime(one.sinceMs)}: ${one.reason}`;
}
