// Handles the loss of the first member's node before the cluster is formed. No client has reached that member, so it
// holds no new data and can be replaced. The replacement has another name, and therefore another cluster ID.
import type { Operation } from "../../../api/cluster-status.ts";
import { definedOf } from "../../../model/defined.ts";
import type { PodFact } from "../../../model/observation.ts";
import { act, begin, type Step } from "../../decide/decision.ts";
import { type MemberView, nameWithNode, needsReplacement, type View } from "../../decide/view.ts";
import { isStuck, newName } from "../../members/decide/joining.ts";
import { isTiedToNode } from "../../members/decide/room.ts";

/** The minimum age of a first member that is replaced because its volume is damaged or out of reach. It limits the retry rate. */
const seedAgeMsMin = 120_000;

/** During a Bootstrap or Restore, replaces the first member if its node is lost, and deletes the replaced member. */
export function stepOnLostSeed(view: View, operation: Operation): Step | undefined {
  const unformed = view.members.filter((one) => isUnformedSeed(view, one, operation));
  const replaced = unformed.find(({ name }) => name !== operation.member);
  // The member's Pod and PVC are garbage-collected with it.
  if (replaced !== undefined)
    return act({ kind: "DeleteMember", name: replaced.name, why: operation.reason });
  const [seed] = unformed;
  if (seed === undefined || !isUnrecoverable(view, seed)) return undefined;
  const { type, run, runUid, runCreatedAt, survivor } = operation;
  return begin(view.observation, {
    type,
    member: newName(view, 0),
    ...definedOf({ run, runUid, runCreatedAt, survivor }),
    reason: `starting over, because ${nameWithNode(seed)} was lost before the cluster was formed`,
  });
}

function isUnformedSeed({ observation }: View, { member }: MemberView, { type, runUid }: Operation): boolean {
  if (member?.spec.role !== "Seed" || member.spec.clusterId !== undefined) return false;
  const { clusterId, clusterToken } = observation.cluster.status ?? {};
  if (type === "Bootstrap") return clusterId === undefined;
  return member.spec.clusterToken.endsWith(`-${runUid}`) && member.spec.clusterToken !== clusterToken;
}

function isUnrecoverable(view: View, seed: MemberView): boolean {
  if (isStuck(view, seed)) return true;
  const { member } = seed;
  const ageMs = view.observation.nowMs - Date.parse(member?.metadata.creationTimestamp ?? "");
  if (ageMs <= seedAgeMsMin) return false;
  if (needsReplacement(seed)) return true;
  // If the Pod also mounts a PVC to restore from, that PVC may be the cause, and would block a new member too.
  const origin = member?.spec.restoreFrom;
  if (origin?.survivor !== undefined || origin?.source?.pvc !== undefined) return false;
  return isTiedToNode(seed);
}

/** Whether this is the terminating Pod of a first member that never served clients. Nothing has to wait for its deletion. */
export function isDiscardedSeedPod({ isTerminating, initialClusterState, role }: PodFact): boolean {
  return isTerminating && initialClusterState === "new" && role === undefined;
}
