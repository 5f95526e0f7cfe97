// The commands `restart`, `fence` and `unfence`, which change the cluster's spec and wait for the members.

import { isStatus } from "../../kube/client.ts";
import { kinds } from "../../kube/objects.ts";
import type { Cluster } from "../../model/objects.ts";
import { quorumOf } from "../../model/quorum.ts";
import { type Command, type Context, finish, waitFlags, waitFor, waitMsOf } from "../command.ts";
import { memberNamed } from "../connect/connection.ts";
import { assertNotTooOld, commandText } from "../status/facts.ts";
import { isClusterReady, progressOf } from "../status/page.ts";
import { countText } from "../text.ts";

/** The maximum number of patch attempts. The operator's frequent status updates can cause conflicts. */
const attemptsMax = 10;

/** Throws an Error if the operator would not act on a request for this cluster. */
export function assertManaged(cluster: Cluster): void {
  assertNotTooOld(cluster);
  const { spec } = cluster;
  const { name } = cluster.metadata;
  if (spec.paused) throw new Error(`the operator does not change cluster ${name} while spec.paused is set`);
  if (spec.replicas === 0) throw new Error(`cluster ${name} is hibernated: raise spec.replicas first`);
}

export const restart: Command = {
  synopsis: "[CLUSTER] [flags]",
  summary: "Restarts the members one at a time, the leader last.",
  details: "Sets spec.restartedAt. The operator stops a member only while all others are healthy.",
  wordCount: [0, 1],
  flags: waitFlags,
  async run(context) {
    const { api, given, words } = context;
    const waitMs = waitMsOf(given);
    const cluster = await api.cluster(words[0]);
    const { name } = cluster.metadata;
    assertManaged(cluster);
    if (cluster.spec.updateStrategy.type === "OnDelete")
      throw new Error(
        `cluster ${name} has the update strategy OnDelete: delete its Pods one at a time, the leader's last`,
      );
    const patched = await api.patchCluster({ name }, { restartedAt: new Date().toISOString() });
    if (waitMs === undefined) return finish(context, patched, [`Requested a restart of cluster ${name}.`]);
    const done = await waitFor(
      waitMs,
      () => api.get<Cluster>(kinds.cluster, name),
      (now) => {
        const { updatedReplicas, replicas, observedGeneration } = now.status ?? {};
        if (observedGeneration !== now.metadata.generation) return progressOf(now);
        return isClusterReady(now) && updatedReplicas === replicas
          ? undefined
          : `${updatedReplicas} of ${replicas} members restarted. ${progressOf(now)}`;
      },
    );
    return finish(context, done, [
      `Restarted ${countText(done.status?.replicas ?? 0, "member")} of cluster ${name}.`,
    ]);
  },
};

export const fence: Command = {
  synopsis: "[CLUSTER] MEMBER [flags]",
  summary: "Stops one member and keeps its PVC.",
  details:
    "Adds the member to spec.fencedMembers. It still counts as a voter, and rolling updates wait until you unfence it.",
  wordCount: [1, 2],
  flags: waitFlags,
  run: (context) => changeFence(context, true),
};

export const unfence: Command = {
  synopsis: "[CLUSTER] MEMBER [flags]",
  summary: "Starts a fenced member again.",
  details: "Removes the member from spec.fencedMembers.",
  wordCount: [1, 2],
  flags: waitFlags,
  run: (context) => changeFence(context, false),
};

/** Returns the new spec.fencedMembers. Throws an Error for an unknown member, and if fencing it would break quorum. */
export function fencedMembersAfter(cluster: Cluster, member: string, isFenced: boolean): readonly string[] {
  const listed = cluster.spec.fencedMembers ?? [];
  // Unfencing also accepts a listed name that is no longer a member.
  if (isFenced || !listed.includes(member)) memberNamed(cluster, member);
  if (!isFenced) return listed.filter((name) => name !== member);
  if (listed.includes(member)) return listed;
  const voters = (cluster.status?.members ?? []).filter(({ role }) => role !== "Learner");
  const left = voters.filter(
    ({ name, health }) => health === "Healthy" && name !== member && !listed.includes(name),
  ).length;
  const needed = quorumOf(cluster.status?.votingMembers ?? voters.length);
  if (left < needed)
    throw new Error(
      `fencing ${member} would leave ${countText(left, "healthy voter")}, and quorum needs ${needed}`,
    );
  return [...listed, member];
}

async function changeFence(context: Context, isFenced: boolean): Promise<number> {
  const { api, given, words } = context;
  const [waitMs, member = ""] = [waitMsOf(given), words.at(-1)];
  const patch = async (attempt: number): Promise<Cluster> => {
    const cluster = await api.cluster(words.at(-2));
    if (isFenced || waitMs !== undefined) assertManaged(cluster);
    const { name, resourceVersion = "" } = cluster.metadata;
    const names = fencedMembersAfter(cluster, member, isFenced);
    return api
      .patchCluster({ name, resourceVersion }, { fencedMembers: names.length === 0 ? null : names })
      .catch((error) => {
        if (!isStatus(error, 409) || attempt === attemptsMax) throw error;
        return patch(attempt + 1);
      });
  };
  const patched = await patch(1);
  if (waitMs === undefined)
    return finish(context, patched, [`Requested to ${isFenced ? "fence" : "unfence"} member ${member}.`]);
  const stateIn = ({ status }: Cluster) => status?.members?.find(({ name }) => name === member);
  const done = await waitFor(
    waitMs,
    () => api.get<Cluster>(kinds.cluster, patched.metadata.name),
    (now) => {
      const state = isFenced ? memberNamed(now, member) : stateIn(now);
      // The health is Fenced as soon as the Pod is terminating, so also wait for the Pod to release the volume.
      const isReached = isFenced
        ? state?.health === "Fenced" && state.nodeName === undefined
        : (state?.health ?? "Healthy") === "Healthy";
      if (now.status?.observedGeneration !== now.metadata.generation) return progressOf(now);
      return isReached ? undefined : `${member} is ${state?.health}. ${progressOf(now)}`;
    },
  );
  const unfenced =
    stateIn(done) === undefined
      ? `Removed ${member}, which is not a member, from spec.fencedMembers.`
      : `Member ${member} is healthy.`;
  return finish(context, done, [
    isFenced
      ? `Member ${member} is stopped. Start it again with ${commandText(done, "unfence", member)}.`
      : unfenced,
  ]);
}
