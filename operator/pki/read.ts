// Reads certificates in PEM.
import { createPrivateKey, X509Certificate } from "node:crypto";
import type { Validity } from "../../node/common/pki/port.ts";

/** The contents of tls.crt, tls.key and ca.crt in a Secret; undefined for one that is missing. */
export interface PemFiles {
  readonly certPem: string | undefined;
  readonly keyPem: string | undefined;
  readonly caPem: string | undefined;
}

export type PemContent =
  | {
      readonly isValid: true;
      readonly certificate: Validity & { readonly fingerprint: string };
      readonly trusted: readonly string[];
      /** The fingerprint of the certificate in ca.crt that signed this one. Undefined if there are intermediates. */
      readonly signer?: string;
    }
  | { readonly isValid: false; readonly problem: string };

/** Checks that the three files match, and returns their parsed content. */
export function readPem({ certPem, keyPem, caPem }: PemFiles): PemContent {
  const chain = parseChain("tls.crt", certPem);
  if (typeof chain === "string") return { isValid: false, problem: chain };
  const trusted = parseChain("ca.crt", caPem);
  if (typeof trusted === "string") return { isValid: false, problem: trusted };
  const [leaf] = chain;
  if (leaf === undefined) return { isValid: false, problem: "tls.crt contains no certificate" };
  const keyProblem = problemOfKey(leaf, keyPem);
  if (keyProblem !== undefined) return { isValid: false, problem: keyProblem };
  const signer = trusted.find((one) => leaf.checkIssued(one) && leaf.verify(one.publicKey));
  if (signer === undefined && chain.length === 1)
    return { isValid: false, problem: "tls.crt is not signed by any certificate in ca.crt" };
  return {
    isValid: true,
    certificate: {
      fingerprint: fingerprintOf(leaf),
      notBeforeMs: leaf.validFromDate.getTime(),
      notAfterMs: leaf.validToDate.getTime(),
    },
    trusted: trusted.map(fingerprintOf),
    ...(signer === undefined ? {} : { signer: fingerprintOf(signer) }),
  };
}

/** Returns the reason why a ca.crt cannot be used, or undefined. */
export function caProblemOf(caPem: string | undefined): string | undefined {
  const trusted = parseChain("ca.crt", caPem);
  return typeof trusted === "string" ? trusted : undefined;
}

/** Joins the certificates of the files in their order, each once. A file that cannot be parsed is left out. */
export function bundleOf(...pems: readonly string[]): string {
  const chains = pems.map((pem) => parseChain("", pem)).filter((chain) => typeof chain !== "string");
  return [...new Set(chains.flat().map(String))].join("");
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

/** Returns the first 64 bits of the SHA-256 in hexadecimal. */
function fingerprintOf(certificate: X509Certificate): string {
  return certificate.fingerprint256.replaceAll(":", "").slice(0, 16).toLowerCase();
}
