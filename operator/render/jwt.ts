// Gives a member's Pod the key of spec.auth.jwt.
import type { Json } from "../api/schema.ts";
import type { Cluster } from "../model/objects.ts";
import { fileMode } from "./tls.ts";

type JsonObject = { readonly [key: string]: Json };

const folder = "/etc/etcdlike/jwt";
const file = "key.pem";

interface JwtParts {
  /** The value of --auth-token; undefined for simple tokens. */
  readonly authToken: string | undefined;
  readonly mounts: readonly JsonObject[];
  readonly volumes: readonly JsonObject[];
}

export function jwtPartsOf({ spec }: Cluster): JwtParts {
  if (spec.auth?.jwt === undefined) return { authToken: undefined, mounts: [], volumes: [] };
  const { secretName, key, signMethod, ttlSeconds } = spec.auth.jwt;
  return {
    authToken: `jwt,priv-key=${folder}/${file},sign-method=${signMethod},ttl=${ttlSeconds}s`,
    mounts: [{ name: "jwt", mountPath: folder, readOnly: true }],
    volumes: [{ name: "jwt", secret: { secretName, defaultMode: fileMode, items: [{ key, path: file }] } }],
  };
}
