// Finds out whether a member's Pod cannot start because another member's Pod takes its place on a node or in a ResourceQuota.
// The operator may not read Nodes or quotas, so it relies on the messages of the scheduler and the API server.
import { fitsQuotaWithout } from "../../../model/quota-headroom.ts";
import type { MemberView, View } from "../../decide/view.ts";

/** Returns the message with which a ResourceQuota rejected the member's missing Pod or PVC. */
function quotaMessageOf({ observation }: View, { name, pod, volume }: MemberView): string | undefined {
  const missing = volume === undefined ? "CreateVolume" : pod === undefined ? "CreatePod" : undefined;
  return observation.rejections?.find(
    ({ action, reason }) => action === `${missing} ${name}` && reason === "QuotaExceeded",
  )?.message;
}

export function lacksRoom(view: View, one: MemberView): boolean {
  return one.problem?.reason === "Unschedulable" || quotaMessageOf(view, one) !== undefined;
}

/** Whether the Pod of `waiting` is expected to fit once that of `holder` is gone. */
export function holdsRoomOf(view: View, holder: MemberView, waiting: MemberView): boolean {
  const { pod } = holder;
  if (pod === undefined || pod.isTerminating) return false;
  const quota = quotaMessageOf(view, waiting);
  if (quota !== undefined)
    return waiting.volume !== undefined && fitsQuotaWithout([pod.resources ?? {}], quota);
  const message = pod.nodeName === undefined ? "" : (waiting.pod?.unschedulable ?? "");
  // The scheduler checks a node's resources before the affinity. Only a Pod of the current spec is known to free enough.
  const isSameSize = pod.templateHash === view.templateHash(holder.name);
  return (
    /anti-affinity|free ports/.test(message) ||
    (isSameSize && /Insufficient|Too many pods|volume count/.test(message))
  );
}

/** Whether the member's Pod cannot be scheduled on some node only because its bound volume is elsewhere. */
export function isTiedToNode({ pod, volume }: MemberView): boolean {
  return (
    volume?.bound !== undefined &&
    /volume node affinity conflict|PersistentVolume's node affinity/.test(pod?.unschedulable ?? "")
  );
}
