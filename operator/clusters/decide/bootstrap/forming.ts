// The steps by which a first member forms a new cluster: create the PVC and the Pod, record the cluster ID, create the users, and
// add the Pod to the client Service.
import { must } from "../../../lib/assert.ts";
import { stepBeforeServing } from "../auth/auth.ts";
import { act, type Step, wait } from "../decision.ts";
import { lostQuorumText, type MemberView, nameWithNode, type View } from "../view.ts";

/** Returns the first member's next bootstrap step, or undefined when done. `isFormed`: the cluster ID is recorded. */
export function stepToFormCluster(
  view: View,
  seed: MemberView,
  { isFormed, why }: { readonly isFormed: boolean; readonly why: string },
): Step | undefined {
  const { name } = seed;
  if (seed.volume === undefined && !isFormed) return act({ kind: "CreateVolume", member: name, why });
  if (seed.pod === undefined) {
    return act({ kind: "CreatePod", member: name, initialClusterState: isFormed ? "existing" : "new", why });
  }
  if (!isFormed) {
    if (seed.probe?.isParticipating !== true) return stepToWaitFor(seed);
    const { clusterToken } = must(seed.member, "the seed has an object").spec;
    return { kind: "RecordClusterId", clusterId: seed.probe.clusterId, clusterToken };
  }
  if (seed.pod.role === "voter") return undefined;
  const clusterId = must(
    view.observation.cluster.status?.clusterId,
    "the id of a formed cluster is on record",
  );
  return (
    stepToRecordClusterId(view, seed, clusterId) ??
    stepBeforeServing(view) ??
    act({ kind: "UpdatePod", name, role: "voter", why: "the cluster is formed and its ID is recorded" })
  );
}

function stepToWaitFor(seed: MemberView): Step {
  const error = seed.pod?.restoreError;
  if (error !== undefined)
    return wait(`${seed.name} cannot restore the snapshot: ${error}`, "RestoreRefused");
  return wait(`${nameWithNode(seed)} has not formed the cluster yet: ${seed.reason}`);
}

/** Records the cluster ID on the member and its PVC, and sets its Pod's initial cluster state to "existing". */
function stepToRecordClusterId(view: View, seed: MemberView, clusterId: string): Step | undefined {
  const why = "recording the cluster ID so that the member cannot bootstrap a second cluster";
  const member = must(seed.member, "the seed has an object");
  if (member.spec.clusterId === undefined) {
    return act({ kind: "UpdateMember", name: seed.name, clusterId, why });
  }
  if (seed.volume !== undefined && seed.volume.clusterId === undefined) {
    return act({ kind: "LatchVolume", name: seed.volume.name, clusterId, why });
  }
  if (seed.pod !== undefined && seed.pod.initialClusterState !== "existing" && !seed.pod.isTerminating) {
    return act({ kind: "UpdatePod", name: seed.name, initialClusterState: "existing", why });
  }
  return view.hasQuorum ? undefined : wait(lostQuorumText(view));
}
