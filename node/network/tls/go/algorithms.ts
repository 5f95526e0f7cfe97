// The public keys and signature algorithms that Go accepts in certificates.

import type { X509Certificate } from "node:crypto";
import {
  bitsOf,
  childrenOf,
  contentOf,
  type Element,
  elementIn,
  hex,
  intOf,
  objectIdOf,
  tags,
  unsignedOf,
} from "./der.ts";

export interface PublicKey {
  /** The DER encoding of the key and its algorithm, in hex. */
  readonly encoded: string;
  /** The size of an RSA key. It is zero for other keys. */
  readonly rsaBits: number;
  /** The reason why this key cannot be used to verify signatures, if any. */
  readonly problem: string | undefined;
}

const oids = {
  rsa: "2a864886f70d010101",
  ec: "2a8648ce3d0201",
  ed25519: "2b6570",
  x25519: "2b656e",
  dsa: "2a8648ce380401",
} as const;

/** The DER-encoded OIDs of P-224, P-256, P-384 and P-521, in hex. */
const curves = ["06052b81040021", "06082a8648ce3d030107", "06052b81040022", "06052b81040023"];
const rsaBitsMin = 1024;

/** Parses a SubjectPublicKeyInfo, and throws if it is malformed. An unknown key type fails only when the key is used. */
export function readPublicKey(info: Element | undefined, x509: X509Certificate): PublicKey {
  const [algorithm, key] = childrenOf(info);
  const [idElement, parameterElement] = childrenOf(algorithm);
  const id = objectIdOf(idElement);
  const parameters = parameterElement === undefined ? "" : hex(parameterElement.whole);
  const bytes = bitsOf(key);
  const encoded = hex(contentOf(info, tags.sequence));
  const unsupported = { encoded, rsaBits: 0, problem: `tls: unsupported certificate key (${id})` };
  if (!Object.values<string>(oids).includes(id)) return unsupported;
  // OpenSSL decodes the key here, and throws on a point that is not on its curve, for example.
  const isWellFormed = x509.publicKey.type === "public" && key?.content[0] === 0;
  if (isWellFormed && id === oids.rsa && parameters === "0500") return { encoded, ...readRsaKey(bytes) };
  if (id === oids.ec && !curves.includes(parameters)) throw new Error("x509: unsupported elliptic curve");
  const isUncompressedPoint = id === oids.ec && bytes[0] === 4;
  if (isWellFormed && (isUncompressedPoint || id === oids.ed25519))
    return { ...unsupported, problem: undefined };
  if (isWellFormed && (id === oids.x25519 || (id === oids.dsa && parameters !== ""))) return unsupported;
  throw new Error(`a certificate with a malformed key (${id})`);
}

function readRsaKey(bytes: Uint8Array): Omit<PublicKey, "encoded"> {
  const fields = childrenOf(elementIn(bytes));
  const [modulus, exponent] = [unsignedOf(fields[0]), intOf(fields[1])];
  if (modulus === 0n || exponent === 0) throw new Error("an RSA key with a zero in it");
  const rsaBits = modulus.toString(2).length;
  if (rsaBits < rsaBitsMin) return { rsaBits, problem: `crypto/rsa: ${rsaBits}-bit keys are insecure` };
  const isUsable = exponent % 2 === 1 && exponent >= 3 && exponent < 2 ** 31;
  return { rsaBits, problem: isUsable ? undefined : `crypto/rsa: unusable public exponent ${exponent}` };
}

/** Returns a pattern for an RSA-PSS identifier with the same hash for message and mask, and a salt of that length. */
function pssPattern(hashNumber: string, saltBytes: string): string {
  const hash = `30..06096086480165030402${hashNumber}(0500)?`;
  return `06092a864886f70d01010a30..a0..${hash}a1..30..06092a864886f70d010108${hash}a2030201${saltBytes}`;
}

/** Matches the content of an algorithm identifier in hex: RSA or ECDSA over SHA-256, -384 or -512, or Ed25519. */
const acceptedAlgorithms = new RegExp(
  `^(${[
    "06092a864886f70d01010[bcd](0500)?",
    "06082a8648ce3d04030[234](0500)?",
    "06032b6570",
    ...[pssPattern("01", "20"), pssPattern("02", "30"), pssPattern("03", "40")],
  ].join("|")})$`,
);

/** Returns true if Go accepts this signature algorithm. Throws when the identifier is malformed. */
export function isAcceptedAlgorithm(identifier: Element | undefined): boolean {
  objectIdOf(childrenOf(identifier)[0]);
  return acceptedAlgorithms.test(hex(contentOf(identifier, tags.sequence)));
}
