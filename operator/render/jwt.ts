// Mounts the signing key of spec.auth.jwt into a member's Pod.

import type * as k8s from "../lib/manifests.ts";
import type { Cluster } from "../model/objects.ts";
import { jwtKeyRefOf } from "../model/secret-copies.ts";
import { fileMode } from "./tls.ts";

export const jwtVolume = "jwt";
const mountDir = "/etc/etcdlike/jwt";
const file = "key.pem";

interface JwtParts {
  /** The value of --auth-token; undefined for simple tokens. */
  readonly authToken: string | undefined;
  readonly mounts: readonly k8s.VolumeMount[];
  readonly volumes: readonly k8s.Volume[];
}

export function jwtPartsOf({ spec }: Cluster): JwtParts {
  if (spec.auth?.jwt === undefined) return { authToken: undefined, mounts: [], volumes: [] };
  const { signMethod, ttlSeconds } = spec.auth.jwt;
  return {
    authToken: `jwt,priv-key=${mountDir}/${file},sign-method=${signMethod},ttl=${ttlSeconds}s`,
    mounts: [{ name: jwtVolume, mountPath: mountDir, readOnly: true }],
    volumes: [volumeOf(spec.auth.jwt)],
  };
}

/** Mounts the cluster's copy of the JWT key. This is not part of the Pod template hash, so it restarts no member. */
export function withJwtCopy(spec: k8s.PodSpec, cluster: Cluster): k8s.PodSpec {
  const ref = jwtKeyRefOf(cluster);
  const volumes = (spec.volumes ?? []).map((one) =>
    ref !== undefined && one.name === jwtVolume ? volumeOf(ref) : one,
  );
  return { ...spec, volumes };
}

function volumeOf({ secretName, key }: { readonly secretName: string; readonly key: string }): k8s.Volume {
  return { name: jwtVolume, secret: { secretName, defaultMode: fileMode, items: [{ key, path: file }] } };
}
