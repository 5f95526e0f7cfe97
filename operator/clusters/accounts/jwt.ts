// Reads the key that spec.auth.jwt names, and verifies tokens with it.

import { constants, createPrivateKey, createPublicKey, type KeyObject, verify } from "node:crypto";
import type { Cluster } from "../../model/objects.ts";
import { jwtKeyRefOf } from "../../model/secret-copies.ts";
import { type Secret, textOf } from "../tls/secrets.ts";

/** Returns the public key, or why there is none; undefined without spec.auth.jwt. */
export async function readJwtKey(
  cluster: Cluster,
  read: (name: string) => Promise<Secret | undefined>,
): Promise<KeyObject | string | undefined> {
  const ref = jwtKeyRefOf(cluster);
  if (ref === undefined) return undefined;
  const { secretName, key } = ref;
  const secret = await read(secretName);
  return secret === undefined ? `Secret ${secretName} does not exist` : publicKeyIn(secret, key);
}

/** Returns the public half of the private key under `key`, or why there is none. */
export function publicKeyIn(secret: Secret, key: string): KeyObject | string {
  const pem = textOf(secret, key);
  if (pem === undefined) return `Secret ${secret.metadata.name} has no ${key}`;
  try {
    return createPublicKey(createPrivateKey(pem));
  } catch {
    return `${key} of Secret ${secret.metadata.name} contains no valid private key`;
  }
}

/** Returns the signing method of a JWT, and whether `key` verifies its signature. Undefined for another kind of token. */
export function readJwt(
  token: string,
  key: KeyObject | undefined,
): { readonly signMethod: string; readonly isVerified: boolean } | undefined {
  const [header = "", payload, signature] = token.split(".");
  const signMethod = /"alg":"(\w{1,16})"/.exec(Buffer.from(header, "base64url").toString())?.[1];
  if (signature === undefined || signMethod === undefined) return undefined;
  if (key === undefined) return { signMethod, isVerified: false };
  const digest = signMethod === "EdDSA" ? null : `sha${signMethod.slice(2)}`;
  const padding = signMethod.startsWith("PS") ? { padding: constants.RSA_PKCS1_PSS_PADDING } : {};
  const options = { key, dsaEncoding: "ieee-p1363", ...padding } as const;
  try {
    const signed = Buffer.from(`${header}.${payload}`);
    return { signMethod, isVerified: verify(digest, signed, options, Buffer.from(signature, "base64url")) };
  } catch {
    // The key type does not match the signing method.
    return { signMethod, isVerified: false };
  }
}
