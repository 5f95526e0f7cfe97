// Finds out from a member's Pod, PVC and probe whether it is healthy, and why not.

import type { MemberStatus } from "../../api/cluster-status.ts";
import type { HealthCode, Problem } from "../../model/causes.ts";
import type {
  MemberListEntry,
  NodeFact,
  Observation,
  PodFact,
  Probe,
  VolumeFact,
} from "../../model/observation.ts";

export interface Health {
  readonly health: MemberStatus["health"];
  /** Undefined for a healthy member. */
  readonly cause: HealthCode | undefined;
  /** The cause as a sentence, for messages only. It is empty for a healthy member. */
  readonly reason: string;
}

export const healthy: Health = { health: "Healthy", cause: undefined, reason: "" };

export function unhealthy(health: Health["health"], cause: HealthCode, reason: string): Health {
  return { health, cause, reason };
}

/** For this long, it is normal that a new Pod cannot be scheduled because its PVC is still being provisioned. */
const provisioningMs = 30_000;

/** Returns why the Pod does not run, as Kubernetes reports it. */
export function problemOf(
  { pods, nowMs }: Observation,
  pod: PodFact | undefined,
  volume: VolumeFact | undefined,
): Problem | undefined {
  if (pod === undefined || pod.isTerminating || pod.isIdle === false) return undefined;
  if (volume?.problem !== undefined) {
    const { reason, message } = volume.problem;
    return { reason, message: `its PVC ${volume.name} is not bound: ${message}` };
  }
  if (pod.unschedulable !== undefined) {
    const isNew = nowMs - (pod.createdMs ?? 0) < provisioningMs;
    if (isNew && pod.unschedulable.includes("unbound immediate PersistentVolumeClaims")) return undefined;
    return { reason: "Unschedulable", message: `its Pod cannot be scheduled: ${pod.unschedulable}` };
  }
  const { problem, nodeName: node, image } = pod;
  const runsElsewhere = pods.some((one) => one.image === image && one.isIdle === false);
  if (problem?.reason === "ImagePullBackOff" && node !== undefined && image !== undefined && runsElsewhere)
    return { ...problem, cause: { code: "ImageNotPulledOnNode", node } };
  return problem;
}

export function healthOf(of: {
  readonly observation: Observation;
  readonly pod: PodFact | undefined;
  readonly node: NodeFact | "Gone" | undefined;
  readonly probe: Probe | undefined;
  readonly entry: MemberListEntry | undefined;
  readonly problem: Problem | undefined;
}): Health {
  const { observation, pod, node, probe, entry, problem } = of;
  if (pod === undefined) return unhealthy("Stopped", "NoPod", "it has no Pod");
  if (pod.isTerminating) return unhealthy("Stopped", "PodDeleted", "its Pod is being deleted");
  if (pod.phase === "Failed" || pod.phase === "Succeeded")
    return unhealthy("Failed", "PodTerminated", `its Pod terminated with phase ${pod.phase}`);
  if (pod.exit?.reason !== undefined) return unhealthy("Failed", pod.exit.reason, pod.exit.reason);
  if (probe?.hasResponded === true) return healthByProbe(observation, probe, entry);
  if (probe?.isLoginRejected === true) {
    return unhealthy("LoginRefused", "LoginRefused", `it rejects the operator's login: ${probe.error}`);
  }
  if (problem !== undefined) {
    const cause = waitsForCordonedNode(pod, node) ? "NodeCordoned" : problem.reason;
    return unhealthy(pod.exit === undefined ? "Starting" : "Unreachable", cause, problem.message);
  }
  if (pod.exit !== undefined)
    return unhealthy("Unreachable", "Crashed", `it exited with code ${pod.exit.code}`);
  if (pod.nodeName === undefined) return unhealthy("Starting", "NotScheduled", "its Pod is not scheduled");
  if (pod.address === undefined) return unhealthy("Starting", "NoAddress", "its Pod has no IP address yet");
  const error = probe?.error ?? "it has not been probed yet";
  return pod.isReady
    ? unhealthy("Unreachable", "CutOff", `its Pod is Ready, but the operator cannot reach it: ${error}`)
    : unhealthy("Starting", "NoResponse", error);
}

function healthByProbe(
  { cluster, memberList }: Observation,
  probe: Probe & { readonly hasResponded: true },
  entry: MemberListEntry | undefined,
): Health {
  const expectedId = cluster.status?.clusterId;
  if (expectedId !== undefined && probe.clusterId !== expectedId)
    return unhealthy("Failed", "OtherCluster", `it reports a different cluster ID, ${probe.clusterId}`);
  if (memberList !== undefined && entry === undefined)
    return unhealthy("Lagging", "NotInMemberList", "it is not in the member list");
  if (probe.isLearner || probe.isParticipating) return healthy;
  return unhealthy("Lagging", "NoQuorum", "it serves only serializable reads");
}

/** Without the Node, any cordon in the scheduler's message counts. */
function waitsForCordonedNode({ unschedulable }: PodFact, node: NodeFact | "Gone" | undefined): boolean {
  if (unschedulable === undefined || node === "Gone") return false;
  return node?.isCordoned ?? unschedulable.includes("node(s) were unschedulable");
}
