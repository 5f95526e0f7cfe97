// A migration from a running etcd cluster, the source: its phase, and the peer URLs of the new members.
//
// Until the last member of the source has left, the new members have a second peer listener with the source's kind of TLS, and
// the member list knows them by its URL. Then their URLs change to the usual listener, and a rolling update closes the second.
import { annotations, migrationFinalizer } from "../api/group.ts";
import { endpointPattern, type MigrationSpec } from "../api/migration-spec.ts";
import { type Migration, sourceUrlMax } from "../api/migration-status.ts";
import { hostOf, memberOfPeerUrl, peerUrlOf } from "./names.ts";
import type { Cluster } from "./objects.ts";
import type { MemberList, MemberListEntry } from "./observation.ts";

/** The port of the second peer listener. */
export const migrationPort = 2382;

export type MigrationPhase = Migration["phase"];

/** In these phases the source's cluster ID is this cluster's. */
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

/** Whether members need the second peer listener. A restore forms another cluster, which has nothing to do with the source. */
export function isJoined(cluster: Cluster): boolean {
  return (
    isInPhase(cluster, ...joinedPhases) && cluster.status?.clusterId === cluster.status?.migration?.clusterId
  );
}

/** Whether the cluster is being deleted and must leave the source first. With --cascade=orphan, its members keep running. */
export function holdsDeletion(cluster: Cluster): boolean {
  const { deletionTimestamp, finalizers = [], annotations: annotationSet } = cluster.metadata;
  const isHeld = finalizers.includes(migrationFinalizer) && !finalizers.includes("orphan");
  return (
    deletionTimestamp !== undefined &&
    isHeld &&
    annotationSet?.[annotations.forceDelete] !== "true" &&
    isJoined(cluster)
  );
}

/** Members that have joined the source keep running, because its quorum depends on them. */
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

/** Returns the peer URL under which a member is added now. */
export function joinUrlOf(cluster: Cluster, member: string): string {
  return isJoined(cluster) ? migrationUrlOf(cluster, member) : peerUrlOf(cluster, member);
}

/** Returns the entries of the member list that the operator did not add, while there is a migration. */
export function sourceEntriesOf(
  cluster: Cluster,
  memberList: MemberList | undefined,
): readonly MemberListEntry[] {
  if (migrationOf(cluster) === undefined) return [];
  return (memberList?.members ?? []).filter(({ peerUrl }) => memberOfPeerUrl(cluster, peerUrl) === undefined);
}

/** Whether a URL that the source advertises has the form SCHEME://HOST:PORT, and so is fit for flags and the status. */
export function isEndpointUrl(url: string): boolean {
  return url.length <= sourceUrlMax && new RegExp(endpointPattern).test(url);
}

/** Returns the name of the Pod that checks the peer connections before the first change. */
export function checkPodNameOf({ metadata }: Cluster): string {
  return `${metadata.name}-check`;
}
