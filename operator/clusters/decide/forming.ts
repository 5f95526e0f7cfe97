// The steps by which a first member becomes a cluster of its own: volume, Pod, the latch, users and the
// place behind the client Service.
import { must } from "../../lib/assert.ts";
import { stepBeforeServing } from "./auth.ts";
import { act, type Step, wait } from "./decision.ts";
import { lostQuorumText, type MemberView, nameWithNode, type View } from "./view.ts";

/** `isFormed`: the cluster's id is on record. Undefined when all is done. */
export function stepToForm(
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

/** The cluster's id goes onto the member, its volume and its Pod, so that none of them can form another. */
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
