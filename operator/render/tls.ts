// Adds TLS to a member's Pod: the Secret volumes and the flags that name the files. The member reloads changed files, so the
// content of a Secret does not affect the Pod spec.
import { must } from "../../node/common/lib.ts";
import type * as k8s from "../lib/manifests.ts";
import type { Plane } from "../model/names.ts";
import type { Cluster } from "../model/objects.ts";
import type { Observation } from "../model/observation.ts";
import { hasTls, memberSecretNameOf, peerNameOf, planes } from "../model/tls-names.ts";
import { pemOf, trustAnnotations } from "../model/trust.ts";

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

export const caVolumeOf = (plane: Plane) => `${plane}-ca-bundle`;
const caDirOf = (plane: Plane) => `/etc/etcdlike-${plane}-ca`;

/** Returns the annotations with the trusted CAs that a new Pod gets. */
export function caAnnotationsOf(observation: Observation): Record<string, string> {
  const annotationOf = (plane: Plane) => [
    trustAnnotations[plane],
    pemOf(observation.trust?.[plane]?.bundle ?? []),
  ];
  return Object.fromEntries(planesWithBundleOf(observation).map(annotationOf));
}

/**
 * Makes the member read its trusted CAs from the Pod's annotations, because other controllers may write to its Secrets. The
 * volumes are separate, so that they are also updated while a Secret is missing. This is not part of the Pod template hash.
 */
export function withCaBundles(spec: k8s.PodSpec, observation: Observation): k8s.PodSpec {
  return planesWithBundleOf(observation).reduce(withCaBundle, spec);
}

function withCaBundle(spec: k8s.PodSpec, plane: Plane): k8s.PodSpec {
  const [first, ...others] = spec.containers;
  const { args = [], volumeMounts = [], ...rest } = must(first, "a Pod has a container");
  const name = caVolumeOf(plane);
  const fieldRef = { fieldPath: `metadata.annotations['${trustAnnotations[plane]}']` };
  const container = {
    ...rest,
    args: args.map((arg) => arg.replace(`=${tlsDirOf(plane)}/ca.crt`, `=${caDirOf(plane)}/ca.crt`)),
    volumeMounts: [...volumeMounts, { name, mountPath: caDirOf(plane), readOnly: true }],
  };
  const volume = { name, downwardAPI: { items: [{ path: "ca.crt", fieldRef }] } };
  return { ...spec, containers: [container, ...others], volumes: [...(spec.volumes ?? []), volume] };
}

function planesWithBundleOf({ trust }: Observation): readonly Plane[] {
  return planes.filter((plane) => (trust?.[plane]?.bundle.length ?? 0) > 0);
}

function planesOf(cluster: Cluster): readonly Plane[] {
  return planes.filter((plane) => hasTls(cluster, plane));
}
