// Names that follow from others. A member, its EtcdLikeMember and its Pod share one name; it is never given out
// twice, so that nothing of a lost member can be taken for its successor.
import type { Alias } from "../api/services-spec.ts";
import { fnv1a } from "../lib/fnv1a.ts";
import type { Cluster } from "./objects.ts";
import type { MemberListEntry } from "./observation.ts";

export const clientPort = 2379;
export const peerPort = 2380;
/** Health and metrics, always in clear text: neither kubelets nor Prometheus have a certificate. */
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

/** Peer URLs are names, never addresses: a Pod that moves keeps its identity. */
export function peerUrlOf(cluster: Cluster, member: string): string {
  return `${schemeOf(cluster, "peer")}://${hostOf(cluster, member)}:${peerPort}`;
}

export function clientUrlOf(cluster: Cluster, member: string, scheme = schemeOf(cluster, "client")): string {
  return `${scheme}://${hostOf(cluster, member)}:${clientPort}`;
}

/** The two sides of a member: what other members connect to, and what clients do. */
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

/** Its name in the namespace of names; certificates carry it. */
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

// No vowels, so that no words come out, and nothing that looks like something else.
const alphabet = "bcdfghjkmnpqrstvwxz2456789";
const incarnationLength = 4;

/** CLUSTER-SLOT-XXXX: the last part differs for every number ever given out, and between clusters. */
export function memberNameOf(cluster: Cluster, slot: number, incarnation: number): string {
  let hash = fnv1a(`${cluster.metadata.uid}/${incarnation}`);
  let text = "";
  for (let i = 0; i < incarnationLength; i++) {
    text += alphabet.charAt(hash % alphabet.length);
    hash = Math.floor(hash / alphabet.length);
  }
  return `${cluster.metadata.name}-${slot}-${text}`;
}

/** Whether the operator gives such names to members of the cluster. */
export function isMemberName({ metadata }: Cluster, name: string): boolean {
  const rest = name.startsWith(`${metadata.name}-`) ? name.slice(metadata.name.length + 1) : "";
  return new RegExp(`^\\d+-[${alphabet}]{${incarnationLength}}$`).test(rest);
}

/** Returns the name by which the operator knows an entry of the member list that it did not add. */
export function externalMemberNameOf(id: string): string {
  return `id-${id}`;
}

/** NAME=URL pairs of all members, by name; an entry that has not started is known by its peer URL. */
export function initialClusterOf(cluster: Cluster, entries: readonly MemberListEntry[]): string {
  return entries
    .flatMap(({ id, name, peerUrl, peerUrls = [peerUrl] }) => {
      // The names of other members need not be unique.
      const known =
        memberOfPeerUrl(cluster, peerUrl) === undefined
          ? externalMemberNameOf(id)
          : name || memberOfPeerUrl(cluster, peerUrl);
      return peerUrls.map((url) => `${known}=${url}`);
    })
    .sort()
    .join(",");
}
