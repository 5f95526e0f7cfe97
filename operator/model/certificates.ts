// Describes the TLS Secrets of a cluster, without their private keys.
import { fnv1a } from "../lib/fnv1a.ts";

/** An existing TLS Secret. */
export interface SecretFact {
  readonly name: string;
  readonly resourceVersion: string;
  /** Why the Secret cannot be used. The certificate's details are then omitted. */
  readonly problem?: string;
  readonly certificate?: Readonly<{ fingerprint: string; notBeforeMs: number; notAfterMs: number }>;
  /** The certificates in ca.crt. Being there does not make a CA trusted (trust.ts). */
  readonly cas: readonly CaCertificate[];
  /** Set if ca.crt contains anything besides these certificates, which another parser might read as a CA. */
  readonly hasOtherContent?: true;
  /** The fingerprint of the CA that signed tls.crt, if that CA is trusted or in ca.crt. */
  readonly signer?: string;
  /** Set if tls.crt has names that the operator has not requested, so someone else has issued it, perhaps with its CA. */
  readonly hasOtherNames?: true;
  /** The CA in next.crt and next.key, during the first phase of a rotation. It has no fingerprint if it is damaged. */
  readonly next?: { readonly fingerprint?: string };
  readonly annotationSet: SecretAnnotations;
}

export interface CaCertificate {
  /** The SHA-256 of the certificate, in lowercase hexadecimal. */
  readonly fingerprint: string;
  /** Only for messages, because anyone can choose a name. */
  readonly subject: string;
  readonly pem: string;
}

/** What the operator remembers about changes that others have made to a Secret that it writes. */
export interface Overwrite {
  /** How often the operator has corrected the Secret, with less than an hour between two corrections. */
  readonly count: number;
  readonly correctedAtMs: number;
  /** Whether the Secret differs from what the operator wrote last. */
  readonly isChanged: boolean;
  /** The other writer, if the Secret's metadata has shown it. */
  readonly writer?: string;
}

/** A Secret of the cluster whose labels or owner were removed or changed. */
export interface DisownedSecret {
  /** Set only for the copy of a binding Secret in another namespace. It has no owner. */
  readonly namespace?: string;
  readonly name: string;
  readonly resourceVersion: string;
  /** The member or EtcdLikeUser that should own the Secret. Without either, the cluster should. */
  readonly member?: string;
  readonly user?: string;
}

/** The annotations that the operator keeps on the TLS Secrets that it creates. */
export interface SecretAnnotations {
  /** The hash of the names in the certificate, from `namesHashOf`. It is omitted if the certificate has other names. */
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

export function phaseOf(ca: SecretFact): CaPhase {
  return ca.annotationSet.phase ?? "Steady";
}

/** Whether this CA is being introduced without a predecessor that can sign. It is then in tls.crt, not in next.crt. */
export function isReplacement(ca: SecretFact): boolean {
  return phaseOf(ca) === "Introducing" && ca.next === undefined;
}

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
