// The types of CA keys that issuer.ts can sign with. Members and Go clients can verify all of them.
import type { KeyObject } from "node:crypto";

interface SigningAlgorithm {
  readonly name: string;
  readonly namedCurve?: string;
  readonly hash?: string;
}

/** The WebCrypto algorithm for each result of `keyTypeOf`. */
export const signingAlgorithms: ReadonlyMap<string, SigningAlgorithm> = new Map([
  ["rsa", { name: "RSASSA-PKCS1-v1_5", hash: "SHA-256" }],
  ["prime256v1", { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" }],
  ["secp384r1", { name: "ECDSA", namedCurve: "P-384", hash: "SHA-384" }],
  ["secp521r1", { name: "ECDSA", namedCurve: "P-521", hash: "SHA-512" }],
  ["ed25519", { name: "Ed25519" }],
]);

/** Returns OpenSSL's name for the key's curve, or for its algorithm if it has no named curve. */
export function keyTypeOf(key: KeyObject): string {
  return key.asymmetricKeyDetails?.namedCurve ?? key.asymmetricKeyType ?? key.type;
}

/** Returns why a CA with this key cannot issue certificates, or undefined. */
export function signingProblemOf(key: KeyObject): string | undefined {
  const type = keyTypeOf(key);
  if (signingAlgorithms.has(type)) return undefined;
  return `has the unsupported type ${type}: expected RSA, ECDSA (P-256, P-384 or P-521) or Ed25519`;
}
