// Decides which member to add or remove next, on a cluster that has quorum and no member that needs replacing.
import { begin, type Step, wait, waitForHealth } from "../../base/decision.ts";
import {
  compare,
  hasLeft,
  isHealthyVoter,
  isVoter,
  type MemberView,
  mayRemove,
  type View,
  zoneOf,
} from "../../base/view.ts";
import { needsClassChange } from "../../storage/decide/storage.ts";
import { beginReplace, freeSlot, learnersOf, needsTwoLearners, newName } from "./joining.ts";
import { stepToWaitForRetry } from "./retries.ts";

/** A member that is down for longer than this leaves in a scale-in, even if that makes the spread worse. */
const restartMsMax = 120_000;

/** Removes what is left of a member that has left, and a learner that is no longer wanted. Both may be in a new member's way. */
export function stepToRemoveLeftover(view: View): Step | undefined {
  for (const one of view.members) {
    const { name, member } = one;
    const remove = (reason: string) => begin(view.observation, { type: "Remove", member: name, reason });
    if (hasLeft(one)) return withRemovalWarning(remove("it is no longer in the member list"), [name]);
    const isUnwanted = member === undefined || member.metadata.deletionTimestamp !== undefined;
    if (isUnwanted && !isVoter(one))
      return remove("it does not vote yet, and its EtcdLikeMember was deleted");
  }
  return undefined;
}

/** Finishes a half-done join or removal, as after a lost status.operation, and adds a second learner if one is needed. */
export function stepToCleanUp(view: View): Step | undefined {
  const learners = learnersOf(view);
  const unlisted = view.members.find(({ entry }) => entry === undefined);
  const unreachable = learners.find(({ probe }) => probe === undefined);
  const isWaitingForSecond =
    learners.length === 1 && unreachable?.pod === undefined && needsTwoLearners(view);
  if (isWaitingForSecond && unlisted === undefined) return stepToAdd(view);
  const pending = isWaitingForSecond ? unlisted : (unreachable ?? learners[0] ?? unlisted);
  if (pending === undefined) return undefined;
  return (
    stepToRemoveLeftover(view) ??
    begin(view.observation, { type: "Add", member: pending.name, reason: "it was about to join" })
  );
}

export function withRemovalWarning(step: Step, names: readonly string[]): Step {
  const message =
    `${names.join(", ")} left the member list without a request of the operator: look for an etcdctl member remove, ` +
    "for example in the pre-upgrade hook of a Helm chart";
  return { ...step, warning: { reason: "MemberRemovedExternally", message } };
}

export function stepToScale(view: View): Step | undefined {
  const { replicas } = view.observation.cluster.spec;
  const count = view.members.length;
  if (count < replicas) {
    const unhealthy = view.members.find((one) => !isHealthyVoter(one));
    if (unhealthy !== undefined) return waitForHealth("not adding a member", unhealthy);
    return stepToAdd(view);
  }
  if (count === replicas || replicas === 0) return undefined;
  const ordered = view.members.toSorted(removalOrder(view));
  const unhealthy = ordered.find(({ health }) => health !== "Healthy");
  const leaving = unhealthy ?? ordered[0];
  if (leaving === undefined) return undefined;
  // A member that is only restarting must not cost a zone its last member.
  const isNeeded = crowdingOrder(view)(leaving, ordered[0] ?? leaving) > 0;
  if (isNeeded && !leaving.isFenced && view.observation.nowMs - leaving.sinceMs < restartMsMax)
    return waitForHealth("not removing a member", leaving);
  if (!mayRemove(view, leaving)) {
    return wait(`removing ${leaving.name} would lose quorum`, "QuorumAtRisk");
  }
  return begin(view.observation, {
    type: "Remove",
    member: leaving.name,
    reason: `spec.replicas is ${replicas} and the member count is ${count}`,
  });
}

export function stepToAdd(view: View): Step {
  const reason =
    `spec.replicas is ${view.observation.cluster.spec.replicas} and the member count is ` +
    `${view.members.length}`;
  return (
    stepToWaitForRetry(view) ??
    begin(view.observation, { type: "Add", member: newName(view, freeSlot(view)), reason })
  );
}

/** Replaces one member whose PVC has another StorageClass than the spec, the leader last. */
export function stepToChangeStorageClass(view: View): Step | undefined {
  const { storage, updateStrategy } = view.observation.cluster.spec;
  const [next] = view.members
    .filter((one) => needsClassChange(view, one))
    .toSorted((a, b) => Number(a.isLeader) - Number(b.isLeader));
  if (next === undefined || updateStrategy.type === "OnDelete") return undefined;
  const unhealthy = view.members.find((one) => !isHealthyVoter(one));
  if (unhealthy !== undefined)
    return waitForHealth(`not moving ${next.name} to the new StorageClass`, unhealthy);
  return beginReplace(view, next, `spec.storage.storageClassName is ${storage.storageClassName}`);
}

type Order = (a: MemberView, b: MemberView) => number;

/** Orders members for removal: those in the most crowded places first, then followers, then the highest slot. */
function removalOrder(view: View): Order {
  const byCrowding = crowdingOrder(view);
  return (a, b) =>
    byCrowding(a, b) ||
    Number(a.isLeader) - Number(b.isLeader) ||
    (b.member?.spec.slot ?? 0) - (a.member?.spec.slot ?? 0) ||
    compare(a.name, b.name);
}

/** Compares how many members share their zone, then the domains of spec.spread.topologyKeys, and then their node. */
function crowdingOrder(view: View): Order {
  const keys = view.observation.cluster.spec.spread.topologyKeys.filter(
    (key) => key !== "kubernetes.io/hostname",
  );
  const places: readonly ((one: MemberView) => string | undefined)[] = [
    (one) => zoneOf(view, one),
    ...keys.map(
      (key) => (one: MemberView) => (typeof one.node === "object" ? one.node.labels[key] : undefined),
    ),
    (one) => one.nodeName,
  ];
  const countsOf = (one: MemberView) =>
    places.map((placeOf) =>
      placeOf(one) === undefined ? 1 : view.members.filter((other) => placeOf(other) === placeOf(one)).length,
    );
  return (a, b) => {
    const ofA = countsOf(a);
    const differences = countsOf(b).map((count, i) => count - (ofA[i] ?? 0));
    return differences.find((difference) => difference !== 0) ?? 0;
  };
}
