// Decides when a failed member is replaced rather than waited for.
import { secondTime } from "../../../lib/time.ts";
import { remedies } from "../../../model/exits.ts";
import { hasLostVolume, isInMaintenance, type MemberView, needsReplacement, type View } from "../view.ts";
import { differsFromMajority, hasMajorityHash } from "./corruption.ts";

/** Returns why the member must be replaced, or undefined if it need not be. */
export function reasonToReplace(view: View, one: MemberView): string | undefined {
  const { nowMs, cluster } = view.observation;
  if (one.member?.metadata.deletionTimestamp !== undefined) return "its EtcdLikeMember was deleted";
  if (one.member === undefined) return "it has no EtcdLikeMember";
  if (one.isFenced) return undefined;
  if (needsReplacement(one)) return `it exited with ${one.exitReason}`;
  if (hasLostVolume(one)) return "its volume is lost";
  if (differsFromMajority(view, one)) return "its KV hash differs from the one that a quorum agrees on";
  if (one.health === "Healthy") return undefined;
  // The alarm alone does not prove corruption. An unreachable member may be replaced if the others' KV hashes agree.
  if (one.isCorrupt && (one.probe !== undefined || !hasMajorityHash(view))) return undefined;
  if (one.exitReason !== undefined && remedies[one.exitReason] === "Report") return undefined;
  const unhealthySeconds = (nowMs - one.sinceMs) / 1000;
  const { replaceAfterSeconds, maintenanceSeconds } = cluster.spec.healing;
  const timeoutSeconds = isInMaintenance(one)
    ? Math.max(maintenanceSeconds, replaceAfterSeconds)
    : replaceAfterSeconds;
  if (unhealthySeconds < timeoutSeconds) return undefined;
  return `it has not been healthy since ${secondTime(one.sinceMs)}: ${one.reason}`;
}
