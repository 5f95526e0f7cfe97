// Compares the names in a certificate with those that were requested for it.
import type { X509Certificate } from "node:crypto";
import { isIPv6, SocketAddress } from "node:net";
// If `toLegacyObject` runs before node:tls is loaded, Node 26 leaves that module without `createSecureContext`.
import "node:tls";

export interface CertificateNames {
  readonly commonNames: readonly string[];
  /** The subject alternative names. One that is neither a DNS name nor an IP address keeps its prefix, such as `URI:`. */
  readonly hosts: readonly string[];
}

export function namesOf(certificate: X509Certificate): CertificateNames {
  // Unlike `subject`, the legacy object has the values without escapes. Node has no subject for an empty name.
  const commonNames = [certificate.toLegacyObject().subject?.CN ?? []].flat();
  // Node escapes the commas within a name.
  const entries = certificate.subjectAltName?.split(", ") ?? [];
  const hosts = entries.map((entry) => canonicalHostOf(entry.replace(/^(DNS|IP Address):/, "")));
  return { commonNames, hosts };
}

export function hasCommonName({ commonNames }: CertificateNames, commonName: string): boolean {
  return commonNames.length === 1 && commonNames[0] === commonName;
}

/** Whether the certificate is valid for these hosts and no others. */
export function hasHosts(names: CertificateNames, hosts: readonly string[]): boolean {
  const [found, wanted] = [new Set(names.hosts), new Set(hosts.map(canonicalHostOf))];
  return found.size === wanted.size && names.hosts.every((host) => wanted.has(host));
}

function canonicalHostOf(host: string): string {
  return isIPv6(host) ? new SocketAddress({ address: host, family: "ipv6" }).address : host.toLowerCase();
}
