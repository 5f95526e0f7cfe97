// An X25519 identity for the age library, as in https://age-encryption.org/v1#the-x25519-recipient-type. The library's own imports
// its private key through WebCrypto for each file, which makes a small file four times as expensive. A replay reads thousands.

import { createPrivateKey, createPublicKey, diffieHellman, hkdfSync, type KeyObject } from "node:crypto";
import type { Identity, Stanza } from "age-encryption";
import { openSealed } from "./age-payload.ts";

export const x25519Prefix = "AGE-SECRET-KEY-1";

const bech32Digits = "QPZRY9X8GF2TVDW0S3JN54KHCE6MUA7L";
const keyBytes = 32;
const fileKeyBytes = 16;

/** The library must have accepted `text`, because this does not check its checksum. */
export function x25519IdentityOf(text: string): Identity {
  const bits = [...text.slice(x25519Prefix.length)].map((digit) =>
    bech32Digits.indexOf(digit).toString(2).padStart(5, "0"),
  );
  const bytes = bits.join("").match(/.{8}/g) ?? [];
  const key = Buffer.from(bytes.slice(0, keyBytes).map((byte) => Number.parseInt(byte, 2)));
  const privateKey = createPrivateKey({ key, format: "raw-private", asymmetricKeyType: "x25519" });
  const recipient = createPublicKey(privateKey).export({ format: "raw-public" });
  return {
    unwrapFileKey(stanzas) {
      for (const stanza of stanzas.filter(({ args }) => args[0] === "X25519")) {
        const fileKey = unwrap(stanza, privateKey, recipient);
        if (fileKey !== undefined) return fileKey;
      }
      return null;
    },
  };
}

/** Returns undefined if the stanza is for another recipient. OpenSSL rejects a share of low order. */
function unwrap(
  { args, body }: Stanza,
  privateKey: KeyObject,
  recipient: Uint8Array,
): Uint8Array | undefined {
  const share = Buffer.from(args[1] ?? "", "base64");
  if (args.length !== 2 || share.length !== keyBytes || body.length !== 2 * fileKeyBytes)
    throw new Error("invalid X25519 stanza");
  const publicKey = createPublicKey({ key: share, format: "raw-public", asymmetricKeyType: "x25519" });
  const secret = diffieHellman({ privateKey, publicKey });
  const salt = Buffer.concat([share, recipient]);
  const wrapKey = hkdfSync("sha256", secret, salt, "age-encryption.org/v1/X25519", keyBytes);
  return openSealed(body, { key: new Uint8Array(wrapKey), nonce: new Uint8Array(12) });
}
