// Derives the names of a cluster's objects and URLs. A member, its EtcdLikeMember and its Pod share one name. A name is
// never reused, so a lost member's objects cannot be mistaken for those of its replacement.

import type { Alias } from "../api/services-spec.ts";
import { fnv1a } from "../lib/fnv1a.ts";
import type { Cluster, Member } from "./objects.ts";
import type { MemberListEntry } from "./observation.ts";

export const clientPort = 2379;
export const peerPort = 2380;
/** The port for health checks and metrics. It is plaintext, as kubelets and Prometheus have no client certificate. */
export const metricsPort = 2381;

/** The keys of the Secret that spec.auth names. */
export const loginKeys = { name: "username", password: "password" } as const;

export function peerServiceName(cluster: Cluster): string {
  return `${cluster.metadata.name}-peer`;
}

export function clientServiceName(cluster: Cluster): string {
  return `${cluster.metadata.name}-client`;
}

/** Returns the per-Pod host names (PREFIX-0, PREFIX-1, ...) of a headless alias Service; none if it is not headless. */
export function ordinalNamesOf({ spec }: Cluster, { ordinals }: Alias): readonly string[] {
  if (ordinals === undefined) return [];
  return Array.from({ length: ordinals.count ?? spec.replicas }, (_, i) => `${ordinals.prefix}-${i}`);
}

export function volumeNameOf(member: string): string {
  return `data-${member}`;
}

/** Returns the member's peer URL. It uses a DNS name, so that it stays valid when the Pod's IP address changes. */
export function peerUrlOf(cluster: Cluster, member: string): string {
  return `${schemeOf(cluster, "peer")}://${hostOf(cluster, member)}:${peerPort}`;
}

export function clientUrlOf(cluster: Cluster, member: string, scheme = schemeOf(cluster, "client")): string {
  return `${scheme}://${hostOf(cluster, member)}:${clientPort}`;
}

/** The two kinds of traffic that a member serves, each with its own port and TLS settings. */
export type Plane = "peer" | "client";

export function schemeOf(cluster: Cluster, plane: Plane): "http" | "https" {
  return cluster.spec.tls[plane].mode === "None" ? "http" : "https";
}

/** The member that a peer URL of this cluster belongs to; undefined for a URL of another form. */
export function memberOfPeerUrl(cluster: Cluster, peerUrl: string): string | undefined {
  const host = /^https?:\/\/([^/:]+):\d+$/.exec(peerUrl)?.[1];
  const suffix = `.${peerServiceName(cluster)}.${cluster.metadata.namespace}.svc`;
  const domain = cluster.spec.bootstrap?.migrateFrom?.clusterDomain;
  const found = [suffix, ...(domain === undefined ? [] : [`${suffix}.${domain}`])].find((one) =>
    host?.endsWith(one),
  );
  return found === undefined ? undefined : host?.slice(0, -found.length);
}

/** Returns the member's DNS name, which its certificates include. */
export function hostOf(cluster: Cluster, member: string): string {
  return `${member}.${peerServiceName(cluster)}.${cluster.metadata.namespace}.svc`;
}

/** Joins an IP address and a port. An IPv6 address gets brackets: "[::1]:2379". */
export function hostPort(address: string, port: number): string {
  return `${address.includes(":") ? `[${address}]` : address}:${port}`;
}

/** Returns the --initial-cluster-token. It includes the UID, so a recreated cluster with this name gets another token. */
export function clusterTokenOf(cluster: Cluster): string {
  return `${cluster.metadata.namespace}-${cluster.metadata.name}-${cluster.metadata.uid}`;
}

// The alphabet has no vowels, so that names spell no words, and no characters that are easily confused.
const alphabet = "bcdfghjkmnpqrstvwxz2456789";
const suffixLength = 4;

/** Returns CLUSTER-SLOT-XXXX. The suffix is a hash of the cluster's UID and `incarnation`, a counter of assigned names. */
export function memberNameOf(cluster: Cluster, slot: number, incarnation: number): string {
  let hash = fnv1a(`${cluster.metadata.uid}/${incarnation}`);
  let text = "";
  for (let i = 0; i < suffixLength; i++) {
    text += alphabet.charAt(hash % alphabet.length);
    hash = Math.floor(hash / alphabet.length);
  }
  return `${cluster.metadata.name}-${slot}-${text}`;
}

/** Returns the names of the members that form a cluster together with this first member, including its own. */
export function foundersOf(member: Member | undefined): readonly string[] {
  return member?.spec.initialCluster?.split(",").map((pair) => pair.replace(/=.*/, "")) ?? [];
}

/** Whether the name has the form of this cluster's member names. */
export function isMemberName({ metadata }: Cluster, name: string): boolean {
  const rest = name.startsWith(`${metadata.name}-`) ? name.slice(metadata.name.length + 1) : "";
  return new RegExp(`^\\d+-[${alphabet}]{${suffixLength}}$`).test(rest);
}

/** Returns the operator's internal name for a member that it did not add, such as one of a migration source. */
export function externalMemberNameOf(id: string): string {
  return `id-${id}`;
}

/** Returns the --initial-cluster value, sorted by name. A member that has not started gets its name from its peer URL. */
export function initialClusterOf(cluster: Cluster, entries: readonly MemberListEntry[]): string {
  return entries
    .flatMap(({ id, name, peerUrl, peerUrls = [peerUrl] }) => {
      // Members that the operator did not add are named by ID, because their own names may not be unique.
      const known =
        memberOfPeerUrl(cluster, peerUrl) === undefined
          ? externalMemberNameOf(id)
          : name || memberOfPeerUrl(cluster, peerUrl);
      return peerUrls.map((url) => `${known}=${url}`);
    })
    .sort()
    .join(",");
}
