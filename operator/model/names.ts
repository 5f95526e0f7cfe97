// Derives the names of a cluster's objects and URLs. A member, its EtcdLikeMember and its Pod share one name. A name is never
// reused, so nothing of a lost member can be mistaken for its successor.
import type { Alias } from "../api/services-spec.ts";
import { fnv1a } from "../lib/fnv1a.ts";
import type { Cluster } from "./objects.ts";
import type { MemberListEntry } from "./observation.ts";

export const clientPort = 2379;
export const peerPort = 2380;
/** Health and metrics are always served in plaintext, because neither kubelets nor Prometheus have a client certificate. */
export const metricsPort = 2381;

/** The keys of the Secret that spec.auth names. */
export const loginKeys = { name: "username", password: "password" } as const;

export function peerServiceName(cluster: Cluster): string {
  return `${cluster.metadata.name}-peer`;
}

export function clientServiceName(cluster: Cluster): string {
  return `${cluster.metadata.name}-client`;
}

/** Returns the host names below a headless alias, by ordinal; none for another alias. */
export function ordinalNamesOf({ spec }: Cluster, { ordinals }: Alias): readonly string[] {
  if (ordinals === undefined) return [];
  return Array.from({ length: ordinals.count ?? spec.replicas }, (_, i) => `${ordinals.prefix}-${i}`);
}

export function volumeNameOf(member: string): string {
  return `data-${member}`;
}

/** Peer URLs use DNS names rather than IP addresses, so a Pod that moves keeps its identity. */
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

/** Returns a token that also differs from that of a later cluster of the same name. */
export function clusterTokenOf(cluster: Cluster): string {
  return `${cluster.metadata.namespace}-${cluster.metadata.name}-${cluster.metadata.uid}`;
}

// The alphabet has no vowels, so that names spell no words, and no characters that are easily confused.
const alphabet = "bcdfghjkmnpqrstvwxz2456789";
const incarnationLength = 4;

/** Returns CLUSTER-SLOT-XXXX. The suffix is a hash of the cluster's UID and the incarnation number. */
export function memberNameOf(cluster: Cluster, slot: number, incarnation: number): string {
  let hash = fnv1a(`${cluster.metadata.uid}/${incarnation}`);
  let text = "";
  for (let i = 0; i < incarnationLength; i++) {
    text += alphabet.charAt(hash % alphabet.length);
    hash = Math.floor(hash / alphabet.length);
  }
  return `${cluster.metadata.name}-${slot}-${text}`;
}

/** Whether the name has the form of this cluster's member names. */
export function isMemberName({ metadata }: Cluster, name: string): boolean {
  const rest = name.startsWith(`${metadata.name}-`) ? name.slice(metadata.name.length + 1) : "";
  return new RegExp(`^\\d+-[${alphabet}]{${incarnationLength}}$`).test(rest);
}

/** Returns the name by which the operator knows an entry of the member list that it did not add. */
export function externalMemberNameOf(id: string): string {
  return `id-${id}`;
}

/** Returns the --initial-cluster value, sorted by name. A member that has not started gets its name from its peer URL. */
export function initialClusterOf(cluster: Cluster, entries: readonly MemberListEntry[]): string {
  return entries
    .flatMap(({ id, name, peerUrl, peerUrls = [peerUrl] }) => {
      // The names of members that the operator did not add need not be unique.
      const known =
        memberOfPeerUrl(cluster, peerUrl) === undefined
          ? externalMemberNameOf(id)
          : name || memberOfPeerUrl(cluster, peerUrl);
      return peerUrls.map((url) => `${known}=${url}`);
    })
    .sort()
    .join(",");
}
