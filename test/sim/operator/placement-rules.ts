// The rules about nodes, volumes and quotas: no healthy member is stopped for a Pod that cannot run, and none waits for a node that
// is gone.
import { nodeNameOf, pvcNameOf } from "../../../operator/clusters/testing/kubelet.ts";
import { usageOf } from "../../../operator/clusters/testing/nodes.ts";
import { amountOf } from "../../../operator/lib/quantity.ts";
import type { World } from "./world.ts";

/** Called before the operator deletes a Pod. */
export function checkStop(world: World, name: string): void {
  const { sim, run, spec } = world;
  const { nodes } = sim.pods;
  const pod = sim.api.get("pods", name);
  const { type, member, replacement = "" } = run.cluster().status?.operation ?? {};
  const isServing = sim.hasQuorum && sim.voters.some((one) => one.name === name && sim.runs(one.id));
  if (pod === undefined || pod.metadata.deletionTimestamp !== undefined || !isServing || member !== name)
    return;
  if (spec.replicas === 0 || spec.fencedMembers?.includes(name) || !sim.isReachable(name)) return;
  const wanted = amountOf(spec.template.resources?.requests?.["memory"] ?? 0) / 2 ** 20;
  const { memory = Number.POSITIVE_INFINITY } = nodes.quota;
  if (type === "Update" && wanted > 0 && nodes.used("memory") - usageOf("memory", pod) + wanted > memory)
    throw new Error(`rule 1: ${name} is stopped for an update that exceeds a quota`);
  if (type !== "Replace") return;
  world.count("a healthy member makes room");
  if (
    JSON.stringify(sim.api.get("pods", replacement)?.["status"] ?? "").includes(
      "available persistent volumes",
    )
  )
    throw new Error(`rule 1: ${name} is stopped for a successor that finds no volume`);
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
