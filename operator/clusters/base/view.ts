// Groups an observation by member: each member with its Pod, PVC, member list entry and health.

import { secondTime } from "../../lib/time.ts";
import type { Problem } from "../../model/causes.ts";
import { type ExitReason, remedies } from "../../model/exits.ts";
import { migrationOf, migrationUrlOf, sourceEntriesOf } from "../../model/migration.ts";
import { externalMemberNameOf, memberOfPeerUrl, peerUrlOf } from "../../model/names.ts";
import type { Member } from "../../model/objects.ts";
import type {
  MemberListEntry,
  NodeFact,
  Observation,
  PodFact,
  Probe,
  VolumeFact,
} from "../../model/observation.ts";
import { type Operation, parseOperation } from "../../model/operation.ts";
import { canRemove, canRestart, quorumOf, type Votes } from "../../model/quorum.ts";
import { isUsable } from "../../model/volumes.ts";
import { templateHashOf } from "../../render/pod.ts";
import { type Health, healthOf, healthy, problemOf, unhealthy } from "./health.ts";

export interface MemberView extends Health {
  readonly name: string;
  /** The EtcdLikeMember; undefined for a member list entry that has none. */
  readonly member: Member | undefined;
  readonly pod: PodFact | undefined;
  readonly volume: VolumeFact | undefined;
  /** The node of the member's Pod or, until that is scheduled, of its previous Pod. */
  readonly nodeName: string | undefined;
  /** That Node; undefined if the operator cannot read it. */
  readonly node: NodeFact | "Gone" | undefined;
  readonly probe: (Probe & { hasResponded: true }) | undefined;
  readonly entry: MemberListEntry | undefined;
  readonly isLeader: boolean;
  /** Whether a CORRUPT alarm names this member. */
  readonly isCorrupt: boolean;
  /** Whether spec.fencedMembers names this member, and the other members are enough for a quorum. */
  readonly isFenced: boolean;
  /** Whether the member passes its readiness probe but does not respond to the operator. It may well be serving. */
  readonly isCutOff: boolean;
  readonly exitReason: ExitReason | undefined;
  /** Why the Pod does not run, as Kubernetes reports it. */
  readonly problem: Problem | undefined;
  /** The wall-clock time of the last change between healthy and unhealthy. */
  readonly sinceMs: number;
}

export interface View {
  readonly observation: Observation;
  readonly operation: Operation | undefined;
  /** The members, sorted by slot. Member list entries without an EtcdLikeMember come last. */
  readonly members: readonly MemberView[];
  /** The members of the migration source. They count for the quorum, and are not among `members`. */
  readonly sources: readonly MemberView[];
  readonly hasQuorum: boolean;
  readonly voters: readonly MemberListEntry[];
  readonly learners: readonly MemberListEntry[];
  readonly healthyVoters: number;
  readonly leader: MemberView | undefined;
  /** Returns the template hash of a member's desired Pod. */
  readonly templateHash: (member: string) => string;
}

export function viewOf(observation: Observation): View {
  const { cluster, memberList } = observation;
  const names = observation.members
    .toSorted((a, b) => a.spec.slot - b.spec.slot || compare(a.metadata.name, b.metadata.name))
    .map((member) => member.metadata.name);
  const sourceEntries = sourceEntriesOf(cluster, memberList);
  const sources = sourceEntries.map((entry) => sourceView(observation, entry));
  const unknownEntries = (memberList?.members ?? [])
    .filter((entry) => !sourceEntries.includes(entry))
    .map((entry) => memberOfPeerUrl(cluster, entry.peerUrl) ?? externalMemberNameOf(entry.id))
    .filter((name) => !names.includes(name));
  const members = [...names, ...unknownEntries].map((name) => memberView(observation, name));
  const entries = memberList?.members ?? [];
  const voters = entries.filter((entry) => !entry.isLearner);
  const hashes = new Map<string, string>();
  const templateHash = (member: string) =>
    hashes.getOrInsertComputed(member, () => templateHashOf(observation, member));
  return {
    observation,
    operation: cluster.status?.operation && parseOperation(cluster.status.operation),
    members,
    sources,
    hasQuorum: memberList !== undefined,
    voters,
    learners: entries.filter((entry) => entry.isLearner),
    healthyVoters: [...members, ...sources].filter((view) => isHealthyVoter(view)).length,
    leader: [...members, ...sources].find((view) => view.isLeader),
    templateHash,
  };
}

/** Returns the view of a migration source's member. It has no known Pod, so its health comes from the probe alone. */
function sourceView(observation: Observation, { id }: MemberListEntry): MemberView {
  const view = memberView(observation, externalMemberNameOf(id));
  if (view.probe === undefined)
    return { ...view, ...unhealthy("Unreachable", "NoResponse", "it does not respond") };
  const { isParticipating } = view.probe;
  return {
    ...view,
    ...(isParticipating ? healthy : unhealthy("Unreachable", "NoQuorum", "it has no quorum")),
  };
}

function memberView(observation: Observation, name: string): MemberView {
  const { cluster, memberList, nowMs } = observation;
  const member = observation.members.find((one) => one.metadata.name === name);
  const pod = observation.pods.find((one) => one.name === name);
  const volume = observation.volumes.find((one) => one.name === member?.spec.volumeName);
  const urls = [
    peerUrlOf(cluster, name),
    ...(migrationOf(cluster) === undefined ? [] : [migrationUrlOf(cluster, name)]),
  ];
  const entry = memberList?.members.find(
    (one) => urls.includes(one.peerUrl) || externalMemberNameOf(one.id) === name,
  );
  const given = observation.probes[name];
  const probe = given?.hasResponded === true ? given : undefined;
  const exitReason = pod?.exit?.reason;
  const problem = problemOf(observation, pod, volume);
  const isCorrupt =
    memberList?.alarms.some(({ alarm, memberId }) => alarm === "CORRUPT" && memberId === entry?.id) === true;
  const isFenced = fencedNamesOf(observation).includes(name) && entry?.isLearner !== true;
  const before = cluster.status?.members?.find((one) => one.name === name);
  // `kubectl etcdlike fence` takes a missing node name to mean that the Pod is gone.
  const nodeName = pod?.nodeName ?? (isFenced ? undefined : before?.nodeName);
  const node = observation.nodes?.get(nodeName ?? "");
  const found = healthOf({ observation, pod, node, probe: given, entry, problem });
  const { health, cause, reason } = withFlags(found, { isCorrupt, isFenced });
  const isCutOff = cause === "CutOff";
  // These changes reset `sinceMs`, so time spent forming, fenced or cut off does not count towards the replacement timeout.
  const hasJustFormed = memberList !== undefined && cluster.status?.stage === "Forming";
  const isUnchanged =
    before !== undefined &&
    !hasJustFormed &&
    (before.cause === "CutOff") === isCutOff &&
    ["Healthy", "Fenced"].every((one) => (before.health === one) === (health === one));
  return {
    name,
    member,
    pod,
    volume,
    nodeName,
    node,
    probe,
    entry,
    isLeader: isCutOff
      ? Object.values(observation.probes).some(
          (one) => one.hasResponded && one.isParticipating && one.leaderId === entry?.id,
        )
      : probe?.isParticipating === true && probe.leaderId === probe.memberId,
    isCorrupt,
    isFenced,
    isCutOff,
    health,
    cause,
    reason,
    exitReason,
    problem,
    sinceMs: Math.min(
      isUnchanged ? Date.parse(before.since) : Number.POSITIVE_INFINITY,
      Date.parse(secondTime(nowMs)),
    ),
  };
}

function withFlags(
  found: Health,
  { isCorrupt, isFenced }: Pick<MemberView, "isCorrupt" | "isFenced">,
): Health {
  if (isCorrupt && found.health === "Healthy")
    return unhealthy("Failed", "DataDiffers", "its data differs from that of the other members");
  if (isFenced && found.health === "Stopped")
    return unhealthy("Fenced", "Fenced", "it is listed in spec.fencedMembers");
  return found;
}

/** Returns the first entries of spec.fencedMembers, as many as the quorum can tolerate. */
function fencedNamesOf({ cluster: { spec }, members }: Observation): readonly string[] {
  if (spec.fencedMembers === undefined) return [];
  const count = Math.min(spec.replicas, members.length);
  const known = [...new Set(spec.fencedMembers)].filter((name) =>
    members.some((one) => one.metadata.name === name),
  );
  return known.slice(0, Math.max(0, count - quorumOf(count)));
}

/** Returns the zone of the member's node, if it is known. */
export function zoneOf({ observation: { zones } }: View, { name, node }: MemberView): string | undefined {
  return (typeof node === "object" ? node.labels["topology.kubernetes.io/zone"] : zones?.[name]) || undefined;
}

export function findMember({ members }: View, name: string | undefined): MemberView | undefined {
  return members.find((one) => one.name === name);
}

export function isVoter(view: MemberView | undefined): boolean {
  return view?.entry?.isLearner === false;
}

export function isHealthyVoter(view: MemberView): boolean {
  return view.health === "Healthy" && isVoter(view);
}

/** Whether the member serves clients, as far as the operator can tell. */
export function mayServe({ health, isCutOff }: MemberView): boolean {
  return health === "Healthy" || isCutOff;
}

/** Whether the member's PVC is being deleted, and only its Pod still keeps the data. */
export function isLosingVolume({ volume, pod }: MemberView): boolean {
  return volume?.isTerminating === true && pod?.isTerminating === false;
}

/** Whether a healthy voter other than `except` has the data on a volume that outlives its Pod. */
export function hasLastingCopy({ members, sources }: View, except: MemberView): boolean {
  const lasting = members.filter((one) => one !== except && isUsable(one.volume));
  return [...lasting, ...sources].some(isHealthyVoter);
}

/** Whether the member was in the member list and no longer is. The result is only meaningful with quorum. */
export function hasLeft({ entry, pod, member }: MemberView): boolean {
  return entry === undefined && (pod !== undefined || member?.spec.initialCluster !== undefined);
}

/** Whether the member exited for a reason that a restart does not fix. */
export function needsReplacement(view: MemberView): boolean {
  if (view.exitReason === undefined) return false;
  const remedy = remedies[view.exitReason];
  return remedy === "Replace" || (remedy === "ReplaceAfterRestart" && (view.pod?.restarts ?? 0) >= 2);
}

/** Whether the member's volume is gone, and with it the entries that the member acknowledged. */
export function hasLostVolume(view: MemberView): boolean {
  const hasStarted = view.entry !== undefined && view.entry.name !== "";
  if (!hasStarted || view.member === undefined) return false;
  return !isUsable(view.volume);
}

function votesWithout(view: View, of: MemberView): Votes {
  return {
    voters: view.voters.length,
    healthyOthers: [...view.members, ...view.sources].filter(
      (one) => one.name !== of.name && isHealthyVoter(one),
    ).length,
  };
}

/** Whether the cluster stays writable while this member is down, and the member keeps its data. */
export function mayRestart(view: View, of: MemberView): boolean {
  if (!view.hasQuorum || isLosingVolume(of)) return false;
  return !isVoter(of) || canRestart(votesWithout(view, of));
}

/** Whether the cluster stays writable without this member, and does not lose its last lasting copy with it. */
export function mayRemove(view: View, of: MemberView): boolean {
  if (!view.hasQuorum) return false;
  const isLastCopy = mayServe(of) && isUsable(of.volume) && !hasLastingCopy(view, of);
  return !isVoter(of) || (canRemove(votesWithout(view, of)) && !isLastCopy);
}

/** Whether leadership must be transferred before this member stops. */
export function mustTransferLeadership(view: View, { isLeader }: MemberView): boolean {
  return isLeader && view.voters.length > 1;
}

/** Returns the member's name for messages. For a member of the migration source, that is its name in the member list. */
export function displayNameOf({ name, member, entry }: MemberView): string {
  return member === undefined ? entry?.name || entry?.peerUrl || name : name;
}

/** Names a member with its node, for messages. */
export function nameWithNode({ name, pod }: MemberView): string {
  return pod?.nodeName === undefined ? name : `${name} on node ${pod.nodeName}`;
}

/** Formats the healthy voters, the quorum size and the number of further failures tolerated, as in "3/2 (+1)". */
export function quorumText(view: View): string {
  const needed = quorumOf(view.voters.length);
  const tolerance = Math.max(0, view.healthyVoters - needed);
  return `${view.healthyVoters}/${needed} (+${tolerance})`;
}

export function compare(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

/** Orders objects from the oldest to the newest. Names break ties. */
export function byAge(
  { metadata: a }: Pick<Member, "metadata">,
  { metadata: b }: Pick<Member, "metadata">,
): number {
  return compare(a.creationTimestamp ?? "", b.creationTimestamp ?? "") || compare(a.name, b.name);
}
