// Checks the name constraints of CAs (RFC 5280, section 4.2.1.10), as Go's crypto/x509 interprets them. Email addresses
// and URIs are rejected when an issuer has constraints on them, because members have no such names.

import type { Certificate } from "./certificate.ts";
import type { NameConstraints } from "./extensions.ts";
import { lowerCase } from "./host-name.ts";
import { type GeneralName, ipv4Prefix, isComparable } from "./names.ts";

/**
 * Returns undefined when every name is within the constraints of its issuers. `chain` begins with the leaf, and each
 * certificate is followed by its issuer.
 */
export function constraintProblem(chain: readonly Certificate[]): string | undefined {
  for (const [i, { constraints }] of chain.entries()) {
    if (constraints === undefined) continue;
    if (chain.slice(0, i).every(({ names }) => names.every((name) => isAllowed(name, constraints)))) continue;
    return "x509: a root or intermediate certificate is not authorized to sign for this name";
  }
  return undefined;
}

function isAllowed(name: GeneralName, constraints: NameConstraints): boolean {
  // A malformed name could bypass an exclusion: "a.example." does not end with "example".
  if (!isComparable(name)) return false;
  const { kind, value } = name;
  const ofSameKind = (bases: readonly GeneralName[]): readonly string[] =>
    bases.filter((base) => base.kind === kind).map((base) => base.value);
  const [permitted, excluded] = [ofSameKind(constraints.permitted), ofSameKind(constraints.excluded)];
  if (kind === "other" || permitted.length + excluded.length === 0) return true;
  if (kind === "host") {
    const host = lowerCase(value);
    const isPermitted = permitted.length === 0 || permitted.some((base) => isInDomain(host, lowerCase(base)));
    return (
      isPermitted &&
      !excluded.map(lowerCase).some((base) => isInDomain(host, base) || wildcardMayMatch(host, base))
    );
  }
  // An IPv4-mapped IPv6 address is rejected, because its address family is ambiguous.
  if (kind !== "address" || [value, ...permitted, ...excluded].some((text) => text.startsWith(ipv4Prefix)))
    return false;
  // Go searches several ranges by their unmasked start address, so 10.0.0.5/8 might not match lower addresses.
  const isFound = (range: string): boolean => permitted.length === 1 || value >= range.slice(0, value.length);
  const isPermitted =
    permitted.length === 0 || permitted.some((range) => isInRange(value, range) && isFound(range));
  return isPermitted && !excluded.some((range) => isInRange(value, range));
}

function isInDomain(host: string, domain: string): boolean {
  return domain === "" || host === domain || host.endsWith(domain.startsWith(".") ? domain : `.${domain}`);
}

/** Returns true if a wildcard could match an excluded name. Go treats any first label starting with "*" as a wildcard. */
function wildcardMayMatch(host: string, excluded: string): boolean {
  return host.startsWith("*") && parentDomain(host) !== "" && parentDomain(host) === parentDomain(excluded);
}

function parentDomain(domain: string): string {
  const dot = domain.indexOf(".");
  return dot < 0 ? "" : domain.slice(dot);
}

/** Returns true if an IP address is in `range`, which is an address followed by its mask, in hex. */
function isInRange(address: string, range: string): boolean {
  if (range.length !== 2 * address.length) return false;
  const mask = BigInt(`0x${range.slice(address.length)}`);
  return (BigInt(`0x${address}`) & mask) === (BigInt(`0x${range.slice(0, address.length)}`) & mask);
}
