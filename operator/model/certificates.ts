// Describes the Secrets of a cluster, without their keys.
import { fnv1a } from "../lib/fnv1a.ts";

/** A Secret that is there. */
export interface SecretFact {
  readonly name: string;
  readonly resourceVersion: string;
  /** Why it cannot be used; what else is known is left out then. */
  readonly problem?: string;
  readonly certificate?: CertificateFact;
  /** Fingerprints of the certificates in ca.crt. */
  readonly trusted: readonly string[];
  /** Fingerprint of the one of `trusted` that signed tls.crt. */
  readonly signer?: string;
  readonly annotationSet: SecretAnnotations;
}

export interface CertificateFact {
  readonly fingerprint: string;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

/** The notes that the operator keeps on a Secret of its own. */
export interface SecretAnnotations {
  /** The note about the names in the certificate, as `noteOf` makes it. */
  readonly hosts?: string;
  /** The note about the request for a rotation that was in force. */
  readonly request?: string;
  /** When its contents changed last, wall clock. */
  readonly writtenAtMs?: number;
  /** Only a certificate authority has a phase. */
  readonly phase?: CaPhase;
}

/**
 * Replacing a certificate authority. Steady: one signs and is trusted. Introducing: the old one signs, and the new
 * one is made known. Retiring: the new one signs, and the old one is still trusted. Each step follows only when
 * everybody had time for the one before, so at every moment any two members trust each other.
 */
export type CaPhase = "Steady" | "Introducing" | "Retiring";

export const caPhases: readonly CaPhase[] = ["Steady", "Introducing", "Retiring"];

/** Returns the note that changes when a certificate is to get other names. Only a user's common name can change. */
export function namesHashOf(leaf: {
  readonly hosts: readonly string[];
  readonly commonName: string;
  readonly user?: string;
}): string {
  return shortHashOf(leaf.user === undefined ? leaf.hosts.join() : leaf.commonName);
}

/** Short, and different for different texts. */
export function shortHashOf(text: string): string {
  return fnv1a(text).toString(16).padStart(8, "0") + fnv1a(`${text}\n`).toString(16).padStart(8, "0");
}
