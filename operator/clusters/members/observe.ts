// Observes the members: their objects and Pods, and what they respond to probes.

import { memberFinalizer } from "../../api/group.ts";
import type { KubeClient } from "../../kube/client.ts";
import { type KubeObject, kinds } from "../../kube/objects.ts";
import type { Members, ProbeResult } from "../../member/port.ts";
import type { Cluster, Member } from "../../model/objects.ts";
import type { MemberList, Observation } from "../../model/observation.ts";
import { isOwnedBy } from "../../model/owner.ts";
import { hasTls, operatorSecretNameOf } from "../../model/tls-names.ts";
import { type EndpointContext, endpointOf } from "../endpoint.ts";
import type { ObservedSource } from "../migration/observe.ts";
import { unlabelledPods } from "../objects/unlabelled.ts";
import type { MemberPorts } from "../requests.ts";
import { type ClusterState, podFactOf } from "../state.ts";

export async function observeMembers(client: KubeClient, state: ClusterState, cluster: Cluster) {
  const isOurs = (member: Member) => isOwnedBy(member, cluster.metadata.uid);
  const own = state.members.filter(isOurs);
  const members = own.filter((one) => !isFinalized(one));
  return {
    members,
    finalizedMemberNames: own.filter(isFinalized).map((one) => one.metadata.name),
    foreignMembers: state.members.filter((one) => !isOurs(one)).map((one) => one.metadata.name),
    pods: [
      ...state.pods.filter(isMemberPod).map(podFactOf),
      ...(await unlabelledPods(client, state, members)),
    ],
  };
}

/** Probes all members concurrently. A learner requires a token but issues none, so it is probed again with a voter's token. */
export async function probeAll(
  members: Members,
  context: EndpointContext,
  objects: readonly Member[],
  sourceResults: ObservedSource["results"],
): Promise<readonly (readonly [string, ProbeResult])[]> {
  const { cluster, access } = context;
  const pods = context.pods.filter(
    ({ name, address, phase }) =>
      address !== undefined &&
      phase !== "Failed" &&
      phase !== "Succeeded" &&
      objects.some(({ metadata }) => metadata.name === name),
  );
  const own = await Promise.all(
    pods.map(async ({ name, isPlaintext }) => {
      const isLockedOut = access === undefined && hasTls(cluster, "client") && isPlaintext !== true;
      return [
        name,
        isLockedOut ? missingCertResult(cluster) : await members.probeMember(endpointOf(context, name)),
      ] as const;
    }),
  );
  const results = [...own, ...sourceResults];
  const [voter] =
    results.find(
      ([, { memberList }]) => memberList !== undefined && memberList.clusterId === cluster.status?.clusterId,
    ) ?? [];
  if (voter === undefined) return results;
  return Promise.all(
    results.map(async ([name, result]) => {
      if (result.probe.hasResponded || result.probe.needsVoter !== true) return [name, result] as const;
      return [
        name,
        await members.probeMember({ ...endpointOf(context, name), loginAt: endpointOf(context, voter) }),
      ] as const;
    }),
  );
}

/** Returns the member list of this cluster. No member's list is trusted until the cluster ID is recorded. */
export function memberListOf(
  results: readonly ProbeResult[],
  clusterId: string | undefined,
): MemberList | undefined {
  // Each member reports alarms in its own status, so the alarms of all members are merged.
  const own = results.flatMap(({ memberList }) =>
    memberList !== undefined && memberList.clusterId === clusterId ? [memberList] : [],
  );
  const [first] = own;
  if (first === undefined) return undefined;
  const alarms = own.flatMap((memberList) => memberList.alarms);
  const distinct = [...new Map(alarms.map((one) => [`${one.memberId} ${one.alarm}`, one])).values()];
  return { ...first, alarms: distinct };
}

/** Returns the voters' KV hashes, but only while a CORRUPT alarm is active, because hashing reads the whole database. */
export async function hashesOf(
  { members }: MemberPorts,
  observation: Observation,
): Promise<Observation["hashes"]> {
  const { memberList, probes } = observation;
  if (memberList?.alarms.some(({ alarm }) => alarm === "CORRUPT") !== true) return undefined;
  const names = Object.entries(probes)
    .filter(([, probe]) => probe.hasResponded && !probe.isLearner)
    .map(([name]) => name);
  const found = await Promise.all(
    names.map(async (name) => [name, await members.hashKv(endpointOf(observation, name))] as const),
  );
  return new Map(found.flatMap(([name, hash]) => (hash === undefined ? [] : [[name, hash] as const])));
}

/** Whether the operator has finished deleting the member, and only other controllers' finalizers keep its object. */
function isFinalized({ metadata: { deletionTimestamp, finalizers = [] } }: Member): boolean {
  return deletionTimestamp !== undefined && finalizers.length > 0 && !finalizers.includes(memberFinalizer);
}

/** Whether an EtcdLikeMember owns the Pod. The cluster label is not enough, as application Pods may carry it too. */
export function isMemberPod({ metadata }: KubeObject): boolean {
  return metadata.ownerReferences?.some(({ kind }) => kind === kinds.member.kind) === true;
}

function missingCertResult(cluster: Cluster): ProbeResult {
  const error = `the operator has no client certificate to connect with: see Secret ${operatorSecretNameOf(cluster)}`;
  return { probe: { hasResponded: false, error } };
}
