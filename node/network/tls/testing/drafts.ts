// Encodes certificates field by field, so that tests can also create those that no library would issue. A test takes a
// valid chain of drafts, changes some fields, and then signs the drafts.

import { constants, generateKeyPairSync, type KeyObject, sign } from "node:crypto";

/** A string is hex-encoded bytes. */
type Bytes = Uint8Array | string;

export interface Draft {
  version: Bytes;
  serial: Bytes;
  subject: Bytes;
  issuer: Bytes;
  notBefore: Bytes;
  notAfter: Bytes;
  publicKey: Bytes;
  /** The encoded extensions by their ids. */
  readonly extensions: Map<string, Bytes>;
  signer: Signer;
}

export interface Signer {
  readonly publicKey: Buffer;
  /** The encoded signature algorithm. */
  readonly algorithm: Bytes;
  sign(body: Uint8Array): Buffer;
}

/** Drafts are valid at this time. */
export const draftsNowMs = Date.UTC(2030, 0, 1);

export const extensionIds = {
  subjectKeyId: "551d0e",
  keyUsage: "551d0f",
  names: "551d11",
  basicConstraints: "551d13",
  nameConstraints: "551d1e",
  distributionPoints: "551d1f",
  policies: "551d20",
  policyMappings: "551d21",
  authorityKeyId: "551d23",
  policyConstraints: "551d24",
  usages: "551d25",
  inhibitAnyPolicy: "551d36",
  authorityAccess: "2b06010505070101",
  unknown: "2a0304",
} as const;

export function der(tag: number, ...parts: readonly Bytes[]): Buffer {
  const content = Buffer.concat(
    parts.map((part) => (typeof part === "string" ? Buffer.from(part, "hex") : part)),
  );
  const { length } = content;
  const digits = [24, 16, 8, 0].filter((shift) => length >> shift > 0).map((shift) => length >> shift);
  const head = length < 0x80 ? [length] : [0x80 + digits.length, ...digits];
  return Buffer.concat([Uint8Array.of(tag, ...head), content]);
}

export const sequence = (...parts: readonly Bytes[]): Buffer => der(0x30, ...parts);
export const objectId = (id: string): Buffer => der(0x06, id);
export const text = (tag: number, value: string): Buffer => der(tag, Buffer.from(value, "latin1"));
export const email = (value: string): Buffer => text(0x81, value);
export const host = (value: string): Buffer => text(0x82, value);
export const uri = (value: string): Buffer => text(0x86, value);
export const address = (bytes: string): Buffer => der(0x87, bytes);
export const commonName = (value: Bytes): Buffer => sequence(der(0x31, sequence(objectId("550403"), value)));

export function nameConstraints(lists: {
  permitted?: readonly Bytes[];
  excluded?: readonly Bytes[];
}): Buffer {
  const subtrees = (tag: number, bases: readonly Bytes[] = []): Bytes =>
    bases.length === 0 ? "" : der(tag, ...bases.map((base) => sequence(base)));
  return sequence(subtrees(0xa0, lists.permitted), subtrees(0xa1, lists.excluded));
}

export function setExtension(
  draft: Draft,
  name: keyof typeof extensionIds,
  value: Bytes,
  isCritical = false,
): void {
  const id = extensionIds[name];
  draft.extensions.set(id, sequence(objectId(id), isCritical ? "0101ff" : "", der(0x04, value)));
}

export function signerOf(
  { publicKey, privateKey }: { readonly publicKey: KeyObject; readonly privateKey: KeyObject },
  { algorithm, hash, saltLength }: { algorithm: Bytes; hash: string | null; saltLength?: number },
): Signer {
  const padding = saltLength === undefined ? {} : { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength };
  return {
    publicKey: publicKey.export({ type: "spki", format: "der" }),
    algorithm,
    sign: (body) => sign(hash, body, { key: privateKey, ...padding }),
  };
}

const signers = Array.from({ length: 6 }, () =>
  signerOf(generateKeyPairSync("ec", { namedCurve: "P-256" }), {
    algorithm: sequence(objectId("2a8648ce3d040302")),
    hash: "sha256",
  }),
);

/** Returns a valid chain of at most 6 drafts. The leaf, for `a.example`, is first and the self-signed root is last. */
export function draftChain(length: number): Draft[] {
  return Array.from({ length }, (_, level) => {
    const above = Math.min(level + 1, length - 1);
    const draft: Draft = {
      version: "a003020102",
      serial: "020101",
      subject: commonName(text(0x0c, `level ${level}`)),
      issuer: commonName(text(0x0c, `level ${above}`)),
      notBefore: text(0x17, "290101000000Z"),
      notAfter: text(0x17, "310101000000Z"),
      publicKey: (signers[level] as Signer).publicKey,
      extensions: new Map(),
      signer: signers[above] as Signer,
    };
    if (level === 0) setExtension(draft, "names", sequence(host("a.example")));
    else setExtension(draft, "basicConstraints", "30030101ff", true);
    return draft;
  });
}

export function copyOf(draft: Draft, changes: Partial<Draft> = {}): Draft {
  return { ...draft, extensions: new Map(draft.extensions), ...changes };
}

/** Returns the certificate in DER. `damage` may change the encoded body before it is signed. */
export function signed(draft: Draft, damage?: (body: Buffer) => void): Buffer {
  const { version, serial, signer, issuer, notBefore, notAfter, subject, publicKey, extensions } = draft;
  const body = sequence(
    ...[version, serial, signer.algorithm, issuer, sequence(notBefore, notAfter), subject, publicKey],
    extensions.size === 0 ? "" : der(0xa3, sequence(...extensions.values())),
  );
  damage?.(body);
  return sequence(body, signer.algorithm, der(0x03, "00", signer.sign(body)));
}
