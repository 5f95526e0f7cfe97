// Describes the TLS Secrets of a cluster, without their private keys.
import { fnv1a } from "../lib/fnv1a.ts";

/** An existing TLS Secret. */
export interface SecretFact {
  readonly name: string;
  readonly resourceVersion: string;
  /** Why the Secret cannot be used. The certificate's details are then omitted. */
  readonly problem?: string;
  readonly certificate?: Readonly<{ fingerprint: string; notBeforeMs: number; notAfterMs: number }>;
  /** Fingerprints of the certificates in ca.crt. */
  readonly trusted: readonly string[];
  /** The fingerprint of the trusted CA that signed tls.crt. */
  readonly signer?: string;
  /** The text of ca.crt, only if the cluster owns the Secret. */
  readonly caPem?: string | undefined;
  /** Whether this CA is being introduced without a predecessor that can sign. It is then in tls.crt, not in next.crt. */
  readonly isReplacement?: boolean;
  readonly annotationSet: SecretAnnotations;
}

/** The annotations that the operator keeps on the TLS Secrets that it creates. */
export interface SecretAnnotations {
  /** The hash of the names in the certificate, from `namesHashOf`. */
  readonly hosts?: string;
  /** The hash of the cluster's rotation request annotation at the time that the Secret was written. */
  readonly request?: string;
  /** The wall-clock time of the last write. */
  readonly writtenAtMs?: number;
  /** The CA rotation phase. Only a CA's Secret has one. */
  readonly phase?: CaPhase;
}

/**
 * The phases of a CA rotation. Steady: one CA signs and is trusted. Introducing: the old CA signs, and the new one is being
 * distributed. Retiring: the new CA signs, and the old one is still trusted. Each phase waits until the previous one has reached
 * all members and clients, so any two members always trust each other.
 */
export type CaPhase = "Steady" | "Introducing" | "Retiring";

export const caPhases: readonly CaPhase[] = ["Steady", "Introducing", "Retiring"];

/** Hashes the names that a certificate needs: the common name for a user's certificate, and otherwise the hosts. */
export function namesHashOf(leaf: {
  readonly hosts: readonly string[];
  readonly commonName: string;
  readonly user?: string;
}): string {
  return shortHashOf(leaf.user === undefined ? leaf.hosts.join() : leaf.commonName);
}

/** Returns a non-cryptographic hash of 16 hexadecimal digits. */
export function shortHashOf(text: string): string {
  return fnv1a(text).toString(16).padStart(8, "0") + fnv1a(`${text}\n`).toString(16).padStart(8, "0");
}
