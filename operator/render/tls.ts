// Adds TLS to a member's Pod: the Secret volumes and the flags that name the files. The member reloads changed files, so the
// content of a Secret does not affect the Pod spec.
import type * as k8s from "../lib/manifests.ts";
import type { Plane } from "../model/names.ts";
import type { Cluster } from "../model/objects.ts";
import { hasTls, memberSecretNameOf, peerNameOf, planes } from "../model/tls-names.ts";

const tlsDirOf = (plane: Plane) => `/etc/etcdlike/${plane}`;
/** The mode of mounted Secret files. The member reads them through its group, which fsGroup assigns to the files. */
export const fileMode = 0o440;
/** Only these keys of a Secret with certificates are mounted. */
export const tlsItems = ["tls.crt", "tls.key", "ca.crt"].map((key) => ({ key, path: key }));

export function tlsVolumesOf(cluster: Cluster, member: string): readonly k8s.Volume[] {
  return planesOf(cluster).map((plane) => ({
    name: `${plane}-tls`,
    secret: { secretName: memberSecretNameOf(cluster, plane, member), defaultMode: fileMode },
  }));
}

export function tlsMountsOf(cluster: Cluster): readonly k8s.VolumeMount[] {
  return planesOf(cluster).map((plane) => ({
    name: `${plane}-tls`,
    mountPath: tlsDirOf(plane),
    readOnly: true,
  }));
}

/** Returns a member's TLS flags as name-value pairs. */
export function tlsFlagsOf(cluster: Cluster): readonly (readonly [string, string])[] {
  const file = (plane: Plane, name: string) => `${tlsDirOf(plane)}/${name}`;
  const peer = [
    ["peer-cert-file", file("peer", "tls.crt")],
    ["peer-key-file", file("peer", "tls.key")],
    ["peer-trusted-ca-file", file("peer", "ca.crt")],
    ["peer-client-cert-auth", "true"],
    ["peer-cert-allowed-hostname", peerNameOf(cluster)],
    // Without this flag, etcd checks a peer's IP against DNS, and rejects a rescheduled Pod until DNS is updated.
    ["peer-skip-client-san-verification", "true"],
  ] as const;
  const client = [
    ["cert-file", file("client", "tls.crt")],
    ["key-file", file("client", "tls.key")],
  ] as const;
  // These are only set for mutual TLS, because a trusted CA alone makes the member require client certificates.
  const mutual = [
    ["trusted-ca-file", file("client", "ca.crt")],
    ["client-cert-auth", "true"],
  ] as const;
  return [
    ...(hasTls(cluster, "peer") ? peer : []),
    ...(hasTls(cluster, "client") ? client : []),
    ...(cluster.spec.tls.client.mode === "Mutual" ? mutual : []),
  ];
}

function planesOf(cluster: Cluster): readonly Plane[] {
  return planes.filter((plane) => hasTls(cluster, plane));
}
