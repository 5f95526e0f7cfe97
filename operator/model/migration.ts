// A migration from a running etcd cluster, the source: its phase, and the peer URLs of the new members.
//
// While the source has members, each new member has a second peer listener with the source's TLS settings, and uses it
// as its peer URL. Afterwards the peer URLs change to the regular listener, and a rolling update closes the second.
import { annotations, migrationFinalizer } from "../api/group.ts";
import { endpointPattern, type MigrationSpec } from "../api/migration-spec.ts";
import { type Migration, sourceUrlMax } from "../api/migration-status.ts";
import { hostOf, memberOfPeerUrl, peerUrlOf } from "./names.ts";
import type { Cluster } from "./objects.ts";
import type { MemberList, MemberListEntry } from "./observation.ts";

/** The port of the second peer listener. */
export const migrationPort = 2382;

export type MigrationPhase = Migration["phase"];

/** The phases in which this cluster's members are part of the source cluster and share its cluster ID. */
export const joinedPhases: readonly MigrationPhase[] = [
  "Joining",
  "Paused",
  "Aborting",
  "Removing",
  "Securing",
];

/** Returns spec.bootstrap.migrateFrom until the migration is completed. */
export function migrationOf({ spec, status }: Cluster): MigrationSpec | undefined {
  return status?.migration?.phase === "Completed" ? undefined : spec.bootstrap?.migrateFrom;
}

export function isInPhase({ status }: Cluster, ...phases: readonly MigrationPhase[]): boolean {
  return status?.migration !== undefined && phases.includes(status.migration.phase);
}

/** Whether the members are part of the source cluster. That ends with a restore, which forms a new cluster. */
export function isJoined(cluster: Cluster): boolean {
  return (
    isInPhase(cluster, ...joinedPhases) && cluster.status?.clusterId === cluster.status?.migration?.clusterId
  );
}

/** Whether the cluster is being deleted and must leave the source first. With --cascade=orphan, its members keep running. */
export function blocksDeletion(cluster: Cluster): boolean {
  const { deletionTimestamp, finalizers = [], annotations: annotationSet } = cluster.metadata;
  const isHeld = finalizers.includes(migrationFinalizer) && !finalizers.includes("orphan");
  return (
    deletionTimestamp !== undefined &&
    isHeld &&
    annotationSet?.[annotations.forceDelete] !== "true" &&
    isJoined(cluster)
  );
}

/** Whether spec.replicas 0 stops all members. It does not during a migration, as the source's quorum depends on them. */
export function isHibernating(cluster: Cluster): boolean {
  return cluster.spec.replicas === 0 && !isJoined(cluster);
}

export function migrationSchemeOf({ spec }: Cluster): "http" | "https" {
  return spec.bootstrap?.migrateFrom?.peerTls === undefined ? "http" : "https";
}

/** Returns the URL of the second peer listener of a Pod with this host name. */
export function migrationUrlOf(cluster: Cluster, name: string): string {
  const domain = cluster.spec.bootstrap?.migrateFrom?.clusterDomain;
  return `${migrationSchemeOf(cluster)}://${hostOf(cluster, name)}${domain === undefined ? "" : `.${domain}`}:${migrationPort}`;
}

/** Returns the peer URL for adding a member: the second listener's during a migration, and otherwise the regular one. */
export function joinUrlOf(cluster: Cluster, member: string): string {
  return isJoined(cluster) ? migrationUrlOf(cluster, member) : peerUrlOf(cluster, member);
}

/** Returns the source's entries in the member list, which are those the operator did not add; none outside a migration. */
export function sourceEntriesOf(
  cluster: Cluster,
  memberList: MemberList | undefined,
): readonly MemberListEntry[] {
  if (migrationOf(cluster) === undefined) return [];
  return (memberList?.members ?? []).filter(({ peerUrl }) => memberOfPeerUrl(cluster, peerUrl) === undefined);
}

/** Whether a URL that the source advertises has the form SCHEME://HOST:PORT, and so is safe in flags and the status. */
export function isEndpointUrl(url: string): boolean {
  return url.length <= sourceUrlMax && new RegExp(endpointPattern).test(url);
}

/** Returns the name of the Pod that checks the peer connections before the first change. */
export function checkPodNameOf({ metadata }: Cluster): string {
  return `${metadata.name}-check`;
}
