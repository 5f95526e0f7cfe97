// Reads certificates in PEM.
import { createPrivateKey, X509Certificate } from "node:crypto";
import { must } from "../../node/common/lib.ts";
import type { Validity } from "../../node/common/pki/port.ts";
import { signingProblemOf } from "../../node/common/pki/signing-algorithms.ts";
import { type CertificateNames, namesOf } from "./names.ts";

/** The contents of tls.crt, tls.key and ca.crt in a Secret; undefined for one that is missing. */
export interface PemFiles {
  readonly certPem: string | undefined;
  readonly keyPem: string | undefined;
  readonly caPem: string | undefined;
}

interface CaCertificate {
  /** The SHA-256 of the certificate, in lowercase hexadecimal. */
  readonly fingerprint: string;
  /** Only for messages, because anyone can choose a name. */
  readonly subject: string;
  readonly pem: string;
}

type Invalid = { readonly isValid: false; readonly problem: string };

export type KeyPairContent =
  | {
      readonly isValid: true;
      readonly certificate: Validity & { readonly fingerprint: string };
      readonly names: CertificateNames;
      readonly isCa: boolean;
    }
  | Invalid;

/** Checks that the three files match. With intermediates in tls.crt, the signature is not checked. */
export function readPem({ certPem, keyPem, caPem }: PemFiles): KeyPairContent {
  const content = readKeyPair({ certPem, keyPem });
  if (!content.isValid) return content;
  const problem = caProblemOf(caPem);
  if (problem !== undefined) return { isValid: false, problem };
  const isSigned = casOf(certPem).length > 1 || signerOf(certPem, casOf(caPem)) !== undefined;
  return isSigned
    ? content
    : { isValid: false, problem: "tls.crt is not signed by any certificate in ca.crt" };
}

/** Checks that the key matches the certificate, whoever has signed it. */
export function readKeyPair({ certPem, keyPem }: Omit<PemFiles, "caPem">): KeyPairContent {
  const chain = parseChain("tls.crt", certPem);
  if (typeof chain === "string") return { isValid: false, problem: chain };
  const leaf = must(chain[0], "a chain has a certificate");
  const keyProblem = problemOfKey(leaf, keyPem);
  if (keyProblem !== undefined) return { isValid: false, problem: keyProblem };
  return {
    isValid: true,
    certificate: {
      fingerprint: fingerprintOf(leaf),
      notBeforeMs: leaf.validFromDate.getTime(),
      notAfterMs: leaf.validToDate.getTime(),
    },
    names: namesOf(leaf),
    // OpenSSL also lets a self-signed certificate without the basicConstraints extension sign.
    isCa: leaf.ca || (leaf.subject === leaf.issuer && !leaf.raw.includes(basicConstraintsOid)),
  };
}

/** Checks that the files hold a CA that the operator can issue certificates with. */
export function readCa(files: Omit<PemFiles, "caPem">): KeyPairContent {
  const content = readKeyPair(files);
  if (!content.isValid) return content;
  if (!content.isCa) return { isValid: false, problem: "tls.crt is not a CA" };
  const problem = signingProblemOf(createPrivateKey(must(files.keyPem, "a valid key pair has a key")));
  return problem === undefined ? content : { isValid: false, problem: `tls.key ${problem}` };
}

const basicConstraintsOid = Buffer.from("0603551d13", "hex");

/** Returns the fingerprint of the CA that has signed the first certificate of the file, if it is among `cas`. */
export function signerOf(certPem: string | undefined, cas: readonly CaCertificate[]): string | undefined {
  const chain = parseChain("", certPem);
  const leaf = typeof chain === "string" ? undefined : chain[0];
  return cas.find(({ pem }) => {
    const ca = new X509Certificate(pem);
    return leaf?.checkIssued(ca) && leaf.verify(ca.publicKey);
  })?.fingerprint;
}

// The Secrets and Pods of a cluster have the same ca.crt, and parsing it costs more than the rest of a reconcile.
const caCache = new Map<string | undefined, readonly CaCertificate[]>();
const caCacheEntriesMax = 2_000;

/** Returns the certificates of a file, or none if it cannot be parsed. */
export function casOf(pem: string | undefined): readonly CaCertificate[] {
  const known = caCache.get(pem);
  if (known !== undefined) return known;
  const chain = parseChain("", pem);
  const cas = (typeof chain === "string" ? [] : chain).map((one) => ({
    fingerprint: fingerprintOf(one),
    // Node has no subject for a certificate with an empty name.
    subject: (one.subject ?? "").replaceAll("\n", ", ").slice(0, 80),
    pem: String(one),
  }));
  if (caCache.size >= caCacheEntriesMax) caCache.clear();
  caCache.set(pem, cas);
  return cas;
}

/** Returns the reason why a ca.crt cannot be used, or undefined. */
export function caProblemOf(caPem: string | undefined): string | undefined {
  const trusted = parseChain("ca.crt", caPem);
  return typeof trusted === "string" ? trusted : undefined;
}

function parseChain(file: string, pem: string | undefined): readonly X509Certificate[] | string {
  if (pem === undefined) return `${file} is missing`;
  const texts = pem.match(/-----BEGIN CERTIFICATE-----[\s\S]*?-----END CERTIFICATE-----/g);
  if (texts === null) return `${file} contains no PEM certificate`;
  // A member rejects such a file, and OpenSSL would skip the certificates after the damage.
  const lines = pem.match(/(BEGIN|END) CERTIFICATE--|--(BEGIN|END) CERTIFICATE(?! )/g) ?? [];
  if (lines.length !== 2 * texts.length)
    return `${file} contains a certificate without its BEGIN or END line`;
  try {
    return texts.map((text) => new X509Certificate(text));
  } catch {
    return `${file} contains a certificate that cannot be parsed`;
  }
}

function problemOfKey(leaf: X509Certificate, keyPem: string | undefined): string | undefined {
  if (keyPem === undefined) return "tls.key is missing";
  try {
    return leaf.checkPrivateKey(createPrivateKey(keyPem)) ? undefined : "tls.key does not match tls.crt";
  } catch {
    return "tls.key contains no valid private key";
  }
}

function fingerprintOf(certificate: X509Certificate): string {
  return certificate.fingerprint256.replaceAll(":", "").toLowerCase();
}
