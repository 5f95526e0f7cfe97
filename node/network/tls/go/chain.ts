// Decides whether a certificate is trusted, as Go's crypto/x509 does. Unlike OpenSSL, it accepts an intermediate CA as
// the only trust anchor, certificates with anyExtendedKeyUsage, and keys that no OpenSSL policy allows. It rejects
// SHA-1 signatures. The code in this directory may be stricter than Go about unusual certificates, but must never
// accept a chain that Go rejects. `node test/conformance/main.ts --only chains` compares it with Go on generated chains.

import type { Certificate } from "./certificate.ts";
import { constraintProblem } from "./name-constraints.ts";
import { hasValidPolicies } from "./policies.ts";

export type Usage = "clientAuth" | "serverAuth";

const usageIds: Readonly<Record<Usage | "any", string>> = {
  any: "551d2500",
  serverAuth: "2b06010505070301",
  clientAuth: "2b06010505070302",
};

/** The maximum RSA key size in any certificate, as in Go's crypto/tls. Larger keys are too slow to verify. */
const rsaBitsMax = 8192;

/** The limit on signature checks, regardless of how many intermediates the other side sends. */
const signatureChecksMax = 100;

export interface ChainOptions {
  /** The certificates that were sent: the leaf first, then intermediates in any order. */
  readonly sent: readonly [Certificate, ...Certificate[]];
  readonly trusted: readonly Certificate[];
  readonly usage: Usage;
  readonly nowMs: number;
}

/** Returns undefined when the leaf chains to a trusted CA. Otherwise returns the reason, with Go's error text. */
export function chainError({ sent, trusted, usage, nowMs }: ChainOptions): string | undefined {
  const [leaf, ...intermediates] = sent;
  if (sent.some(({ key }) => key.rsaBits > rsaBitsMax))
    return `tls: an RSA key has more than ${rsaBitsMax} bits`;
  const problem = validityError(leaf, nowMs) ?? leaf.key.problem;
  if (problem !== undefined) return problem;
  const search: ChainSearch = { intermediates, trusted, usage, nowMs, checks: 0, rejection: undefined };
  const isTrusted = trusted.some(({ x509 }) => x509.raw.equals(leaf.x509.raw));
  if (isTrusted ? allowsUsage([leaf], usage) : chainsToAnchor([leaf], search)) return undefined;
  return search.rejection ?? (isTrusted ? wrongUsage : "x509: certificate signed by unknown authority");
}

interface ChainSearch extends Omit<ChainOptions, "sent"> {
  readonly intermediates: readonly Certificate[];
  checks: number;
  /** The most specific rejection reason found so far. */
  rejection: string | undefined;
}

const wrongUsage = "x509: certificate specifies an incompatible key usage";
const notCa = "x509: certificate is not authorized to sign other certificates";

/**
 * Searches depth first for a chain that ends at a trusted certificate. Among the possible issuers of the last
 * certificate, trusted ones are tried before those that were sent.
 */
function chainsToAnchor(chain: readonly Certificate[], search: ChainSearch): boolean {
  const last = chain.at(-1) as Certificate;
  for (const pool of [search.trusted, search.intermediates]) {
    for (const issuer of candidatesFor(last, pool)) {
      if (++search.checks > signatureChecksMax) return false;
      if (isInChain(issuer, chain) || !hasSigned(issuer, last)) continue;
      // A certificate before version 3 has no basic constraints. It is a CA only if it is trusted directly.
      const isLeaf = pool === search.intermediates && !issuer.isCa;
      const problem =
        validityError(issuer, search.nowMs) ?? (isLeaf ? notCa : pathLengthError(issuer, chain));
      if (problem !== undefined) {
        search.rejection ??= problem;
        continue;
      }
      const longer = [...chain, issuer];
      if (pool === search.intermediates) {
        if (chainsToAnchor(longer, search)) return true;
        continue;
      }
      const rejection = chainConstraintError(longer, search.usage);
      if (rejection === undefined) return true;
      search.rejection = rejection;
    }
  }
  return false;
}

/**
 * Returns the possible issuers in Go's order, which decides what is found within the limit of signature checks. Key IDs
 * only affect this order: matching IDs first, then a missing ID on either side, then mismatching IDs.
 */
function candidatesFor(
  { issuer, authorityKeyId }: Certificate,
  pool: readonly Certificate[],
): readonly Certificate[] {
  const rank = ({ subjectKeyId }: Certificate): number => {
    if (subjectKeyId === authorityKeyId) return 0;
    return subjectKeyId === "" || authorityKeyId === "" ? 1 : 2;
  };
  return pool.filter(({ subject }) => subject === issuer).sort((a, b) => rank(a) - rank(b));
}

function chainConstraintError(chain: readonly Certificate[], usage: Usage): string | undefined {
  if (!hasValidPolicies(chain)) return "x509: no valid chains built: invalid policies";
  return allowsUsage(chain, usage) ? constraintProblem(chain) : wrongUsage;
}

/** Returns true if the chain already contains this CA. As in Go, the same CA may occur again with different SANs. */
function isInChain({ subject, key, namesEncoded }: Certificate, chain: readonly Certificate[]): boolean {
  for (const other of chain) {
    if (other.subject !== subject || other.key.encoded !== key.encoded) continue;
    if (other.namesEncoded === namesEncoded) return true;
    if (other.namesEncoded === undefined || namesEncoded === undefined) return false;
  }
  return false;
}

function hasSigned(issuer: Certificate, { hasAcceptedAlgorithm, x509 }: Certificate): boolean {
  return (
    issuer.maySign &&
    hasAcceptedAlgorithm &&
    issuer.key.problem === undefined &&
    x509.verify(issuer.x509.publicKey)
  );
}

function validityError(
  { notBeforeMs, notAfterMs, hasUnhandledCritical }: Certificate,
  nowMs: number,
): string | undefined {
  if (hasUnhandledCritical) return "x509: unhandled critical extension";
  const expired = (how: string, limitMs: number): string =>
    `x509: certificate has expired or is not yet valid: current time ${formatTime(nowMs)} is ${how} ${formatTime(limitMs)}`;
  if (nowMs < notBeforeMs) return expired("before", notBeforeMs);
  return nowMs > notAfterMs ? expired("after", notAfterMs) : undefined;
}

function formatTime(timeMs: number): string {
  return new Date(timeMs).toISOString().replace(/\.\d+/, "");
}

function pathLengthError({ pathLengthMax }: Certificate, chain: readonly Certificate[]): string | undefined {
  return chain.length - 1 > pathLengthMax
    ? "x509: too many intermediates for path length constraint"
    : undefined;
}

/** Returns true if every certificate in the chain allows this extended key usage. */
function allowsUsage(chain: readonly Certificate[], usage: Usage): boolean {
  return chain.every(
    ({ usages }) => usages.length === 0 || usages.includes(usageIds.any) || usages.includes(usageIds[usage]),
  );
}
