// A certificate as Go's crypto/x509 parses it. OpenSSL tolerates much that Go rejects, so the fields are read here from
// the encoded bytes. Node only decodes the key and checks signatures.

import { X509Certificate } from "node:crypto";
import { isAcceptedAlgorithm, type PublicKey, readPublicKey } from "./algorithms.ts";
import { childrenOf, type Element, elementIn, hex, intOf, optionalFields, unsignedOf } from "./der.ts";
import { type Extensions, readExtensions } from "./extensions.ts";
import { readDistinguishedName } from "./names.ts";

export interface Certificate extends Extensions {
  readonly x509: X509Certificate;
  /** The DER-encoded distinguished names, in hex. Go compares these bytes. */
  readonly subject: string;
  readonly issuer: string;
  /** The last of the subject's common names, or an empty string when there is none. */
  readonly commonName: string;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  readonly key: PublicKey;
  /** True when the version, the basic constraints and the key usage allow this certificate to sign others. */
  readonly maySign: boolean;
  /** True when Go accepts the algorithm of the signature on this certificate. */
  readonly hasAcceptedAlgorithm: boolean;
  /** The serial number in hex, without leading zeros. */
  readonly serial: string;
}

/** Parses a certificate in PEM or DER. Throws when any part of it is malformed. */
export function readCertificate(source: Uint8Array | string | X509Certificate): Certificate {
  const x509 = source instanceof X509Certificate ? source : new X509Certificate(source);
  const [body, outerAlgorithm] = childrenOf(elementIn(x509.raw));
  const fields = [...childrenOf(body)];
  const version = fields[0]?.tag === 0xa0 ? intOf(childrenOf(fields.shift(), 0xa0)[0]) + 1 : 1;
  if (version > 3) throw new Error(`a certificate of version ${version}`);
  const [serial, algorithm, issuer, validity, subject, key, ...rest] = fields;
  if (encoded(algorithm) !== encoded(outerAlgorithm))
    throw new Error("a certificate with two signature algorithms");
  const [notBefore, notAfter] = childrenOf(validity);
  // The first two optional fields are the unique IDs of the issuer and the subject, which are unused.
  const [, , list] = optionalFields(rest, [0x81, 0x82, 0xa3]);
  const extensions = readExtensions(
    version === 3 && list !== undefined ? childrenOf(elementIn(list.content)) : [],
  );
  readDistinguishedName(issuer);
  return {
    ...extensions,
    x509,
    subject: encoded(subject),
    issuer: encoded(issuer),
    commonName: readDistinguishedName(subject).commonName,
    notBeforeMs: timeMsOf(notBefore),
    notAfterMs: timeMsOf(notAfter),
    key: readPublicKey(key, x509),
    maySign: version < 3 || (extensions.isCa && extensions.allowsCertSign),
    hasAcceptedAlgorithm: isAcceptedAlgorithm(algorithm),
    serial: unsignedOf(serial).toString(16),
  };
}

const utcTimeTag = 0x17;
const generalizedTimeTag = 0x18;

/** Parses a validity time. Only the two forms of RFC 5280, 4.1.2.5 are valid: UTC, with seconds and no fractions. */
function timeMsOf(element: Element | undefined): number {
  const text = Buffer.from(element?.content ?? []).toString("latin1");
  const century = element?.tag === generalizedTimeTag ? "" : text < "50" ? "20" : "19";
  const iso = (century + text).replace(/^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/, "$1-$2-$3T$4:$5:$6.000Z");
  const date = new Date(iso);
  // The round trip catches days such as February 30, which Date moves into the next month.
  const isValid = iso !== century + text && date.toJSON() === iso;
  if (isValid && (century === "" || element?.tag === utcTimeTag)) return date.getTime();
  throw new Error(`a certificate with the malformed time ${JSON.stringify(text)}`);
}

function encoded(element: Element | undefined): string {
  if (element === undefined) throw new Error("a certificate with too few fields");
  return hex(element.whole);
}
