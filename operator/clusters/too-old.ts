// Decides whether a cluster is too old for this operator, which takes over only from the previous release. Every controller leaves
// such a cluster alone, so that the previous operator finds it as it left it. The functions are pure.

import { defaultVersion } from "../api/cluster-spec.ts";
import type { ClusterStatus } from "../api/cluster-status.ts";
import { annotations, schemaRevisionMin } from "../api/group.ts";
import type { TooOldReason } from "../api/reasons.ts";
import { conditionOf, nextCondition } from "../model/conditions.ts";
import { blocksDeletion } from "../model/migration.ts";
import type { Cluster, Member } from "../model/objects.ts";
import { isOwnedBy } from "../model/owner.ts";
import { compareVersions, releaseMin } from "../model/releases.ts";
import { memberContainer } from "../render/pod.ts";
import type { OldCrd } from "./crds.ts";
import type { ClusterState } from "./state.ts";

export interface TooOld {
  readonly reason: TooOldReason;
  /** What is too old, and the user's next step. */
  readonly message: string;
}

export interface VersionRecords extends Pick<ClusterState, "cluster" | "members" | "pods"> {
  readonly oldCrd: OldCrd | undefined;
  /** The releases that members have just reported, by name. They take precedence over the recorded ones. */
  readonly reported?: ReadonlyMap<string, string>;
}

const leftAlone = "so it leaves the cluster alone";
const needsNewer = `but this operator needs ${releaseMin} or newer`;
const installPrevious = `install operator ${releaseMin} with its CRDs`;
const updateMembers = `${installPrevious}, and update the members to ${releaseMin}`;

/** Returns undefined if the operator may manage the cluster. Old CRDs also stop the backups of a cluster that no longer exists. */
export function tooOldOf(records: VersionRecords): TooOld | undefined {
  const { cluster, oldCrd } = records;
  if (oldCrd !== undefined) {
    const problem = `the CRD ${oldCrd.name} has schema revision ${oldCrd.revision}, but this operator needs ${schemaRevisionMin}`;
    const step = `${installPrevious} first, or only apply the current CRDs if the clusters have already been through ${releaseMin}`;
    return { reason: "CrdsTooOld", message: `${problem}, ${leftAlone}: ${step}` };
  }
  if (cluster === undefined) return undefined;
  const message = oldMembersMessageOf(cluster, records);
  if (message !== undefined) return { reason: "MemberTooOld", message };
  if (!hasOldStatus(cluster)) return undefined;
  const problem = `the status was written by an operator or with CRDs older than ${releaseMin}`;
  return {
    reason: "StatusTooOld",
    message: `${problem}, ${needsNewer}, ${leftAlone}: ${installPrevious}, and wait until status.stage is set`,
  };
}

/** Every operator has written status.observedGeneration, and those since 0.6.0 also write status.stage. */
function hasOldStatus({ status }: Cluster): boolean {
  return status?.observedGeneration !== undefined && status.stage === undefined;
}

function isOld(version: string | undefined): boolean {
  return version !== undefined && compareVersions(version, releaseMin) < 0;
}

function oldMembersMessageOf(cluster: Cluster, records: VersionRecords): string | undefined {
  const { spec, status: { settledVersion, clusterId } = {} } = cluster;
  const because = (problem: string, step: string) => `${problem}, ${needsNewer}, ${leftAlone}: ${step}`;
  const names = memberNamesOf(cluster, records.members);
  const known = names.flatMap((name) => {
    const release = releaseOf(name, cluster, records);
    return release === undefined ? [] : [{ name, release }];
  });
  const old = known.filter(({ release }) => isOld(release));
  if (old.length > 0)
    return because(old.map(({ name, release }) => `${name} runs ${release}`).join(", "), updateMembers);
  if (known.length === 0 && isOld(settledVersion))
    return because(`the members last ran ${settledVersion} (status.settledVersion)`, updateMembers);
  if (!isOld(spec.version)) return undefined;
  const problem = `spec.version is ${spec.version}`;
  if (clusterId === undefined && names.length === 0)
    return because(problem, `set spec.version to ${defaultVersion}`);
  const current = known[0]?.release ?? settledVersion;
  if (current === undefined) return because(problem, updateMembers);
  return because(problem, `set spec.version back to ${current}, or ${installPrevious} to run older members`);
}

/** A cluster that has lost its status adopts the members without an owner. Those of a deleted namesake are on their way out. */
function memberNamesOf({ metadata, status }: Cluster, members: readonly Member[]): readonly string[] {
  if (status?.members !== undefined) return status.members.map(({ name }) => name);
  return members
    .filter((one) => (one.metadata.ownerReferences ?? []).length === 0 || isOwnedBy(one, metadata.uid))
    .map((one) => one.metadata.name);
}

/** Returns the release that the member last reported. spec.version does not say what runs, because it can be raised at any time. */
function releaseOf(
  name: string,
  { status }: Cluster,
  { reported, members, pods }: VersionRecords,
): string | undefined {
  const isNamed = ({ metadata }: { readonly metadata: { readonly name: string } }) => metadata.name === name;
  const release =
    reported?.get(name) ??
    status?.members?.find((one) => one.name === name)?.release ??
    members.find(isNamed)?.status?.release;
  // The tag is the spec.version that the Pod was created with, unless spec.template.pod names another image. It therefore counts
  // only where the status does not show that the cluster has been through the previous release.
  const isCurrent = status?.stage !== undefined && !isOld(status.settledVersion);
  if (release !== undefined || isCurrent) return release;
  const container = pods.find(isNamed)?.spec?.containers?.find((one) => one.name === memberContainer);
  return /:(\d+\.\d+\.\d+)(@|$)/.exec(container?.image ?? "")?.[1];
}

/**
 * Returns the status of a cluster that is left alone. The conditions and the summary of the members' health, which nobody checks any more, are dropped.
 * An Available condition that is False stays, because operator 0.6.0 reads a hibernation or an outage from it.
 */
export function statusWhileTooOld(cluster: Cluster, tooOld: TooOld, nowMs: number): ClusterStatus {
  const { reason } = tooOld;
  const message = blocksDeletion(cluster) ? `${tooOld.message}. ${deletionOnHold}` : tooOld.message;
  const condition = (type: string, status: "False" | "Unknown") =>
    nextCondition(cluster, { type, status, reason, message }, nowMs);
  const available = conditionOf(cluster, "Available");
  const conditions = [
    available?.status === "False" ? available : condition("Available", "Unknown"),
    ...["Progressing", "Ready", "VersionsCompatible"].map((type) => condition(type, "False")),
  ];
  const { readyReplicas: _ready, quorum: _quorum, leader: _leader, ...records } = cluster.status ?? {};
  return { ...records, conditions };
}

const deletionOnHold =
  `Its deletion is on hold until that operator has aborted the migration. To delete the members now, although the source may ` +
  `depend on them, annotate the cluster with ${annotations.forceDelete}=true`;
