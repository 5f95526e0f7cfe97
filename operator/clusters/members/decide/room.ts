// Finds out whether a member's Pod cannot start because another member's Pod takes its place on a node or in a ResourceQuota.

import type * as k8s from "../../../lib/manifests.ts";
import type { NodeFact } from "../../../model/observation.ts";
import { fitsQuotas } from "../../../model/quota-headroom.ts";
import { podOf } from "../../../render/pod.ts";
import { quotaMessageOf } from "../../base/rejected-steps.ts";
import { findMember, type MemberView, mayRestart, mayServe, type View } from "../../base/view.ts";

/** The scheduler's reasons that another member's Pod can cause, and those that the Node object shows. */
const causedByPod = /anti-affinity|free ports|Insufficient|Too many pods|volume count/;
const shownByNode = /were unschedulable|untolerated taint|Pod's node affinity/;

/** Whether the Pod of `holder` may be what keeps out that of `waiting`. That is reason enough only if `holder` has no vote to lose. */
export function mayHoldRoomOf(view: View, { pod }: MemberView, waiting: MemberView): boolean {
  if (pod === undefined || pod.isTerminating) return false;
  if (quotaMessageOf(view, waiting) !== undefined) return waiting.volume !== undefined;
  return pod.nodeName !== undefined && causedByPod.test(waiting.pod?.unschedulable ?? "");
}

/** Whether the ResourceQuotas or the holder's Node show that the Pod of `waiting` fits once that of `holder` is gone. */
export function holdsRoomOf(view: View, holder: MemberView, waiting: MemberView): boolean {
  if (!mayHoldRoomOf(view, holder, waiting) || waiting.volume?.problem !== undefined) return false;
  const { observation } = view;
  const { pod, node } = holder;
  const wanted = podOf(observation, waiting.name, "existing").spec;
  const rejection = quotaMessageOf(view, waiting);
  if (rejection !== undefined)
    return fitsQuotas(observation.quotas ?? [], { wanted, leaving: [pod?.spec ?? {}], rejection });
  // The message counts one reason for each node, and names none. Any other reason, such as a missing volume, may be this node's.
  const [reasons = ""] = (waiting.pod?.unschedulable ?? "").split(/\.(?: |$)/);
  const isExplained = reasons
    .split(/, (?=\d)/)
    .every((one) => causedByPod.test(one) || shownByNode.test(one));
  const isSameSize = pod?.templateHash === view.templateHash(holder.name);
  return isExplained && isSameSize && typeof node === "object" && accepts(node, wanted);
}

function accepts(
  { isCordoned, labels, taints }: NodeFact,
  { nodeSelector = {}, tolerations = [] }: k8s.PodSpec,
): boolean {
  const isTolerated = (taint: NodeFact["taints"][number]) =>
    tolerations.some(
      ({ key, effect, operator, value = "" }) =>
        (key || taint.key) === taint.key &&
        (effect || taint.effect) === taint.effect &&
        (operator === "Exists" || value === (taint.value ?? "")),
    );
  return (
    !isCordoned &&
    taints.every(isTolerated) &&
    Object.entries(nodeSelector).every(([key, value]) => labels[key] === value)
  );
}

/** Whether the member's Pod cannot be scheduled, and its bound volume may keep it from nodes that would take a successor. */
export function isTiedToNode({ pod, volume, node }: MemberView): boolean {
  if (volume?.bound === undefined || pod?.unschedulable === undefined) return false;
  return (
    node === "Gone" ||
    node?.isCordoned === true ||
    /volume node affinity conflict|PersistentVolume's node affinity/.test(pod.unschedulable)
  );
}

/** Returns a sentence on how a user can make room for a successor, or "" if none waits beside a healthy member. */
export function roomAdviceOf(view: View): string {
  const { member, replacement } = view.observation.cluster.status?.operation ?? {};
  const [old, joiner] = [findMember(view, member), findMember(view, replacement)];
  if (
    old === undefined ||
    joiner === undefined ||
    !mayServe(old) ||
    !mayRestart(view, old) ||
    !mayHoldRoomOf(view, old, joiner)
  )
    return "";
  return `. If stopping ${old.name} would make room, you can also add it to spec.fencedMembers`;
}
