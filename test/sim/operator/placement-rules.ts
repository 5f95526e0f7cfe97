// The rules about nodes, volumes and quotas. A healthy member is stopped only if it can come back, a scale-in keeps the best spread,
// a member that is down does not block a drain, and none waits for a node that is gone.

import { annotations, labels } from "../../../operator/api/group.ts";
import { isReady, nodeNameOf, pvcNameOf } from "../../../operator/clusters/testing/kubelet.ts";
import type { StoredObject } from "../../../operator/clusters/testing/memory-api.ts";
import type { World } from "./world.ts";

/** Called before the operator deletes a Pod. Returns whether it stops a serving voter without being told to. */
export function checkStop(world: World, name: string): boolean {
  const { sim, run, spec, capacity } = world;
  const { nodes } = sim.pods;
  const pod = sim.api.get("pods", name);
  const isServing = sim.hasQuorum && sim.voters.some((one) => one.name === name && sim.runs(one.id));
  if (pod === undefined || pod.metadata.deletionTimestamp !== undefined || !isServing) return false;
  const { metadata, status } = run.cluster();
  const { type, member, replacement = "" } = status?.operation ?? {};
  const isAccepted = metadata.annotations?.[annotations.freeCapacityFor] === replacement;
  if (spec.replicas === 0 || spec.fencedMembers?.includes(name) || type === "Restore" || isAccepted)
    return false;
  // The operator cannot know that a member serves if it cannot reach it, or if that has only just started.
  if (!sim.isReachable(name) || !isReady(pod) || status?.clusterId === undefined) return false;

  // A Node may change between the operator's read and its request.
  const isNodeKnown = !nodes.forbidden.has("nodes") && sim.nowMs > world.nodeChangedAtMs;
  if (isNodeKnown && !capacity.canReturn(pod))
    throw new Error(`rule 1: ${name} is stopped, and cannot return to its node`);
  const { admission } = nodes;
  const others = admission.counted("pods").filter((one) => one !== pod);
  // A webhook that rejects dry runs hides the quota's verdict.
  if (
    admission.deniedText === undefined &&
    admission.exceededBy("pods", capacity.wantedPod(), others).length > 0
  )
    throw new Error(`rule 1: ${name} is stopped for a Pod that exceeds a quota`);
  if (type !== "Replace" || member !== name) return true;
  world.count("a healthy member frees capacity");
  const successor = sim.api.get("pods", replacement);
  if (successor !== undefined && nodeNameOf(successor) === undefined)
    throw new Error(`rule 1: ${name} is stopped for capacity on a node, which any Pod may take`);
  return true;
}

/** Called before the operator removes a voter from a cluster with more voters than spec.replicas. */
export function checkScaleIn({ sim, spec }: World, name: string): void {
  const { nodes } = sim.pods;
  const zoneOf = (member: string) => nodes.nodeOf(sim.api.get("pods", member) as StoredObject)?.zone;
  const isSettled = sim.voters.every(
    (one) =>
      sim.runs(one.id) &&
      sim.isReachable(one.name) &&
      sim.uptimeMsOf(one.name) > 0 &&
      sim.hasLastingCopy(one) &&
      zoneOf(one.name) !== undefined &&
      ["pods", "etcdlikemembers"].every(
        (plural) => !sim.api.get(plural, one.name)?.metadata.deletionTimestamp,
      ),
  );
  if (!isSettled || nodes.forbidden.has("nodes") || spec.replicas === 0) return;
  /** The fewest members that the fullest zone can be left with. */
  const bestOf = (members: readonly string[]): number => {
    const sizes = [...Map.groupBy(members, zoneOf).values()].map(({ length }) => length);
    let most = 1;
    while (sizes.reduce((sum, size) => sum + Math.min(size, most), 0) < spec.replicas) most++;
    return most;
  };
  const names = sim.voters.map((one) => one.name);
  if (bestOf(names.filter((one) => one !== name)) > bestOf(names))
    throw new Error(`rule 1: a scale-in removes ${name}, which leaves more members in one zone than it must`);
}

/** Checks that a Pod that is not Ready can be evicted, if it is the only voter's or the others are a quorum. */
export function checkDrain({ sim, spec, cutOff, run }: World): void {
  const { votingMembers } = run.cluster().status ?? {};
  // The operator cannot adapt the PodDisruptionBudget to voters that it has not seen.
  if (spec.paused || spec.replicas === 0 || cutOff.size > 0 || votingMembers !== sim.voters.length) return;
  const pods = sim.voters.flatMap(({ name }) => sim.api.get("pods", name) ?? []);
  const ready = pods.filter(
    (pod) =>
      isReady(pod) && pod.metadata.labels?.[labels.role] === "voter" && !pod.metadata.deletionTimestamp,
  );
  const hasQuorum = run.condition("Available")?.status === "True" && ready.length > sim.voters.length / 2;
  const blocked = pods.find((pod) => !isReady(pod) && !sim.pods.mayEvict(pod));
  if (blocked !== undefined && (sim.voters.length === 1 || hasQuorum))
    throw new Error(`rule 2: ${blocked.metadata.name} blocks a drain, although no quorum needs it`);
}

/** Checks that the operator does not idle beside a member whose volume was on a deleted node. */
export function checkWaitForNode({ sim, run, spec }: World): void {
  const { nodes } = sim.pods;
  const { members = [], operation } = run.cluster().status ?? {};
  const isIdle = operation === undefined && run.condition("Progressing")?.reason === "Idle";
  if (!isIdle || nodes.forbidden.has("nodes") || spec.paused || spec.replicas === 0) return;
  for (const { name, since, nodeName } of members) {
    const pod = sim.api.get("pods", name);
    if (pod === undefined || nodeNameOf(pod) !== undefined || nodeName === undefined) continue;
    // A Pod that has just been created gets time for the scheduler's verdict.
    const sinceMs = Math.max(Date.parse(since), Date.parse(pod.metadata.creationTimestamp ?? ""));
    if (
      nodes.isOnDeletedNode(pvcNameOf(pod)) &&
      sim.nowMs - sinceMs > (spec.healing.replaceAfterSeconds + 300) * 1_000
    )
      throw new Error(`rule 2: ${name} waits for node ${nodeName}, which is deleted`);
  }
}

/** Whether the Pod waits for the node of its volume, which would not take it even if it requested nothing. */
export function isTiedToUnusableNode({ sim }: World, pod: StoredObject): boolean {
  const { nodes, all: others } = sim.pods;
  const pvc = sim.api.get("persistentvolumeclaims", pvcNameOf(pod));
  if (nodeNameOf(pod) !== undefined || !nodes.zones.has(pvc?.metadata.uid ?? "")) return false;
  const modest = { ...pod, spec: { ...(pod["spec"] as object), containers: [{ name: "etcdlike" }] } };
  return nodes.all.every((node) => nodes.obstacleOn(node, { pod: modest, pvc, others }) !== undefined);
}
