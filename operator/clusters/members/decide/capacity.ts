// Decides whether one member gives up its Pod, so that another's fits on a node or in a ResourceQuota.
//
// A member without a vote to lose does so whenever that may help. A healthy one does so only for a quota, whose figures show that it
// helps, and only while no Pod waits for a node. The capacity of a full node cannot be reserved, so there a user must accept the risk.

import type { Cause } from "../../../model/causes.ts";
import { meetsConstraints } from "../../../model/node-constraints.ts";
import { fitsQuotas } from "../../../model/quota-headroom.ts";
import { podOf } from "../../../render/pod.ts";
import { exceededQuotaOf } from "../../base/rejected-steps.ts";
import {
  findMember,
  isLosingVolume,
  type MemberView,
  mayRemove,
  mayRestart,
  mayServe,
  type View,
} from "../../base/view.ts";

/** The scheduler's reasons that another member's Pod can cause. */
const causedByPod = /anti-affinity|free ports|Insufficient|Too many pods|volume count/;

/** Whether the Pod of `holder` may be what keeps out that of `waiting`. */
export function mayHoldCapacityOf(view: View, { pod }: MemberView, waiting: MemberView): boolean {
  if (pod === undefined || pod.isTerminating) return false;
  if (exceededQuotaOf(view, waiting) !== undefined) return waiting.volume !== undefined;
  return pod.nodeName !== undefined && causedByPod.test(waiting.pod?.unschedulable ?? "");
}

/** Whether the ResourceQuotas admit the Pod of `waiting` once that of `holder` is gone. */
export function holdsQuotaOf(view: View, holder: MemberView, waiting: MemberView): boolean {
  const { observation } = view;
  const verdict = exceededQuotaOf(view, waiting);
  if (verdict === undefined || holder.pod === undefined || !mayHoldCapacityOf(view, holder, waiting))
    return false;
  if (waiting.volume?.problem !== undefined) return false;
  const wanted = podOf(observation, waiting.name, "existing").spec;
  return fitsQuotas(observation.quotas ?? [], { wanted, leaving: [holder.pod], verdict });
}

/** Whether the member's Node shows that its next Pod would not be scheduled there. Its volume may be usable nowhere else. */
export function cannotReturn({ observation }: View, { name, member, pod, node }: MemberView): boolean {
  if (member === undefined || pod === undefined || typeof node !== "object") return false;
  return !meetsConstraints(node, podOf(observation, name, "existing").spec);
}

/** Whether stopping the healthy `old` member may free capacity for its successor, and leaves a quorum that can add and promote the successor. */
export function mayFreeCapacity(view: View, old: MemberView, successor: MemberView): boolean {
  const isOnUsableNode = exceededQuotaOf(view, successor) !== undefined || !cannotReturn(view, old);
  return canStopForSuccessor(view, old) && mayHoldCapacityOf(view, old, successor) && isOnUsableNode;
}

export function canStopForSuccessor(view: View, old: MemberView): boolean {
  if (old.pod?.isTerminating !== false || !mayServe(old) || view.voters.length < 3 || !mayRemove(view, old))
    return false;
  return isLosingVolume(old) || mayRestart(view, old);
}

/** Adds to the obstacle of a successor the command with which a user lets the old member free capacity. */
export function withOfferToFreeCapacity(view: View, obstacle: Cause): Cause {
  const { operation, observation } = view;
  if (operation?.type !== "Replace" || operation.makesRoom === true) return obstacle;
  const [old, successor] = [findMember(view, operation.member), findMember(view, operation.replacement)];
  if (old === undefined || successor === undefined || !mayFreeCapacity(view, old, successor)) return obstacle;
  const { name: cluster, namespace } = observation.cluster.metadata;
  return {
    code: "NoCapacityForSuccessor",
    member: old.name,
    successor: successor.name,
    cluster,
    namespace,
    obstacle,
  };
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
