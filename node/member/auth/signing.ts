// Signs and verifies JSON Web Tokens (RFC 7518) with the method that `--auth-token` names. Only that method is
// accepted, so a token cannot choose its own verification algorithm.

import {
  constants,
  createHmac,
  createPublicKey,
  type KeyObject,
  sign,
  timingSafeEqual,
  verify,
} from "node:crypto";
import { privateKeyOf, publicKeyOf } from "../../lib/pem-files.ts";

export interface Signing {
  readonly method: string;
  /** False when only the public key is known. */
  readonly canSign: boolean;
  sign(text: string): Buffer;
  verify(text: string, signature: Buffer): boolean;
}

/** The contents of the key files. They are empty when no file is named. */
export interface KeyFiles {
  readonly publicKey: Buffer;
  readonly privateKey: Buffer;
}

interface Algorithm {
  /** The type of key, in the terms of `KeyObject.asymmetricKeyType`. */
  readonly keyType: string;
  readonly curve?: string;
  readonly hash: string | null;
  readonly forSigning: object;
  readonly forVerifying: object;
}

const ecdsa = { dsaEncoding: "ieee-p1363" } as const;
const pss = { padding: constants.RSA_PKCS1_PSS_PADDING } as const;

const algorithms: ReadonlyMap<string, Algorithm> = new Map<string, Algorithm>([
  ...["256", "384", "512"].flatMap((bits): [string, Algorithm][] => [
    [`RS${bits}`, { keyType: "rsa", hash: `sha${bits}`, forSigning: {}, forVerifying: {} }],
    [
      `PS${bits}`,
      {
        keyType: "rsa",
        hash: `sha${bits}`,
        forSigning: { ...pss, saltLength: constants.RSA_PSS_SALTLEN_DIGEST },
        forVerifying: { ...pss, saltLength: constants.RSA_PSS_SALTLEN_AUTO },
      },
    ],
  ]),
  ...(
    [
      ["256", "prime256v1"],
      ["384", "secp384r1"],
      ["512", "secp521r1"],
    ] as const
  ).map(([bits, curve]): [string, Algorithm] => [
    `ES${bits}`,
    { keyType: "ec", curve, hash: `sha${bits}`, forSigning: ecdsa, forVerifying: ecdsa },
  ]),
  ["EdDSA", { keyType: "ed25519", hash: null, forSigning: {}, forVerifying: {} }],
]);

/**
 * Throws if the method is unknown, or if the keys are missing or unsuitable. The errors use etcd's messages where etcd
 * has them.
 */
export function openSigning(method: string, files: KeyFiles): Signing {
  const bits = /^HS(256|384|512)$/.exec(method)?.[1];
  if (bits !== undefined) return secretSigning(method, `sha${bits}`, files.privateKey);
  const kind = algorithms.get(method);
  if (kind === undefined) throw new Error("auth: invalid auth signature method");
  return keySigning(method, kind, files);
}

function secretSigning(method: string, hash: string, secret: Buffer): Signing {
  if (secret.length === 0) throw new Error("auth: missing key data");
  const signed = (text: string): Buffer => createHmac(hash, secret).update(text).digest();
  return {
    method,
    canSign: true,
    sign: signed,
    verify(text, signature) {
      const expected = signed(text);
      return expected.length === signature.length && timingSafeEqual(expected, signature);
    },
  };
}

function keySigning(method: string, kind: Algorithm, { publicKey, privateKey }: KeyFiles): Signing {
  const signKey =
    privateKey.length === 0
      ? undefined
      : privateKeyOf({ name: "the file of priv-key", bytes: privateKey, other: "pub-key" });
  const givenKey =
    publicKey.length === 0 ? undefined : publicKeyOf({ name: "the file of pub-key", bytes: publicKey });
  const verifyKey = signKey === undefined ? givenKey : createPublicKey(signKey);
  if (verifyKey === undefined) throw new Error("auth: missing key data");
  if (givenKey !== undefined && !givenKey.equals(verifyKey)) {
    throw new Error("auth: public and private keys don't match");
  }
  checkKey(method, kind, verifyKey);
  if (signKey !== undefined) checkSize(method, kind, signKey);
  return {
    method,
    canSign: signKey !== undefined,
    sign(text) {
      if (signKey === undefined) throw new Error("auth: a public key cannot sign tokens");
      return sign(kind.hash, Buffer.from(text), { key: signKey, ...kind.forSigning });
    },
    verify: (text, signature) =>
      verify(kind.hash, Buffer.from(text), { key: verifyKey, ...kind.forVerifying }, signature),
  };
}

/** An RSA key must be longer than the hash and its padding. Otherwise every login would fail. */
function checkSize(method: string, { hash, forSigning }: Algorithm, key: KeyObject): void {
  try {
    sign(hash, Buffer.alloc(0), { key, ...forSigning });
  } catch (cause) {
    const bits = key.asymmetricKeyDetails?.modulusLength;
    throw new Error(`${method} cannot sign with a key of ${bits} bits; use one of at least 2048`, { cause });
  }
}

function checkKey(method: string, { keyType, curve }: Algorithm, key: KeyObject): void {
  const { asymmetricKeyType: type, asymmetricKeyDetails: details } = key;
  if (type === keyType && (curve === undefined || details?.namedCurve === curve)) return;
  const wanted = curve ?? keyType;
  throw new Error(
    `${method} needs a key of the kind ${wanted}, but the given key is ${details?.namedCurve ?? type}`,
  );
}
