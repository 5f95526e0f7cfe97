// Names of the Secrets that hold certificates. All have tls.crt, tls.key and ca.crt, as cert-manager writes them.
import {
  clientServiceName,
  hostOf,
  isMemberName,
  ordinalNamesOf,
  type Plane,
  peerServiceName,
  schemeOf,
} from "./names.ts";
import type { Cluster, User } from "./objects.ts";

export const planes = ["peer", "client"] as const satisfies readonly Plane[];

export function hasTls(cluster: Cluster, plane: Plane): boolean {
  return schemeOf(cluster, plane) === "https";
}

/** Whether the operator issues the certificates for peer TLS or for client TLS, as `plane` selects. */
export function isAuto(cluster: Cluster, plane: Plane): boolean {
  return hasTls(cluster, plane) && cluster.spec.tls[plane].source === "Auto";
}

/** Whether the operator issues the certificates that clients have to present. */
export function issuesClientCertificates(cluster: Cluster): boolean {
  return isAuto(cluster, "client") && cluster.spec.tls.client.mode === "Mutual";
}

/** Whether this is the name of a Secret that the operator creates for the cluster or one of its members. */
export function isOperatorSecretName(cluster: Cluster, name: string): boolean {
  const { name: of } = cluster.metadata;
  if ([`${of}-operator-tls`, `${of}-client-tls`, `${of}-binding`].includes(name)) return true;
  return planes.some((plane) => {
    const member = name.endsWith(`-${plane}-tls`) ? name.slice(0, -`-${plane}-tls`.length) : "";
    return name === caSecretNameOf(cluster, plane) || isMemberName(cluster, member);
  });
}

/** Names the Secret with the CA's private key, which only the operator reads. */
export function caSecretNameOf(cluster: Cluster, plane: Plane): string {
  return `${cluster.metadata.name}-${plane}-ca`;
}

/** Names the Secret that a member mounts. */
export function memberSecretNameOf(cluster: Cluster, plane: Plane, member: string): string {
  return cluster.spec.tls[plane].secretName ?? `${member}-${plane}-tls`;
}

/** Names the Secret with the operator's client certificate. */
export function operatorSecretNameOf(cluster: Cluster): string {
  return cluster.spec.tls.client.secretName ?? `${cluster.metadata.name}-operator-tls`;
}

/** Names the Secret that clients mount. */
export function clientSecretNameOf(cluster: Cluster): string {
  return cluster.spec.tls.client.secretName ?? `${cluster.metadata.name}-client-tls`;
}

/** Names the Secret with the client certificate of a user that authenticates by certificate. */
export function userSecretNameOf({ metadata }: User): string {
  return `${metadata.name}-user-tls`;
}

/** Returns the DNS name that every peer certificate must have, so other certificates from a shared CA are rejected. */
export function peerNameOf(cluster: Cluster): string {
  return `${peerServiceName(cluster)}.${cluster.metadata.namespace}.svc`;
}

const clusterDomain = "cluster.local";

/** Returns the SANs of a member's certificate. They exclude the Pod's IP address, which changes. */
export function memberHostsOf(cluster: Cluster, plane: Plane, member: string): readonly string[] {
  const own = hostOf(cluster, member);
  const local = ["localhost", "127.0.0.1", "::1"];
  if (plane === "peer") return [own, `${own}.${clusterDomain}`, peerNameOf(cluster), ...local];
  const { namespace } = cluster.metadata;
  const dnsNamesOf = (service: string) => [
    service,
    `${service}.${namespace}`,
    `${service}.${namespace}.svc`,
    `${service}.${namespace}.svc.${clusterDomain}`,
  ];
  const aliases = (cluster.spec.services.aliases ?? []).flatMap((alias) => [
    alias.name,
    ...ordinalNamesOf(cluster, alias).map((host) => `${host}.${alias.name}`),
  ]);
  return [
    own,
    `${own}.${clusterDomain}`,
    peerNameOf(cluster),
    `${peerNameOf(cluster)}.${clusterDomain}`,
    ...[clientServiceName(cluster), ...aliases].flatMap(dnsNamesOf),
    ...local,
    ...(cluster.spec.tls.client.hosts ?? []),
  ];
}
