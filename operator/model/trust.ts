// Describes which CAs the members of a cluster trust. Other controllers can write to Secrets, so no Secret decides that: the
// operator keeps a record of fingerprints in the status, with a copy on the PVCs.
import { annotations } from "../api/group.ts";
import { formerCasMax, type TrustRecord, trustedCasMax } from "../api/tls-status.ts";
import type { CaCertificate, SecretFact } from "./certificates.ts";
import type { Cluster } from "./objects.ts";

/** The CAs that peer or client TLS trusts, where the operator issues the certificates (`source: Auto` in spec.tls). */
export interface Trust {
  /** The record, including what the CA Secret and the cluster's annotations change in it. Undefined before the first CA. */
  readonly record: TrustRecord | undefined;
  /** Whether `record` differs from the stored one. */
  readonly hasChanged: boolean;
  /** The certificates of the trusted CAs, as far as they were found, with the CA that signs first. Every ca.crt gets these. */
  readonly bundle: readonly CaCertificate[];
  /** Whether the CA in the CA Secret is recorded, was named by the user, or has just been created. */
  readonly isCaAccepted: boolean;
  /** The CAs in use that the user must accept or reject. While `bundle` is empty, the operator writes no Secret meanwhile. */
  readonly undecided: readonly CaCertificate[];
}

export interface ByPlane<T> {
  readonly peer?: T;
  readonly client?: T;
}

/** The Pod annotations from which members read their trusted CAs. */
export const trustAnnotations = {
  peer: annotations.peerCaBundle,
  client: annotations.clientCaBundle,
} as const;

/** Whether a client CA that clients may not have loaded yet can have signed. That of an ordinary rotation signs nothing that early. */
export function hasEarlyClientCa(trust: ByPlane<Trust> | undefined, secrets: readonly SecretFact[]): boolean {
  const pending = trust?.client?.record?.pending ?? [];
  return pending.some((one) => !secrets.some(({ next }) => next?.fingerprint === one));
}

export function pemOf(bundle: readonly CaCertificate[]): string {
  return bundle.map(({ pem }) => pem).join("");
}

export function fingerprintsOf(cas: readonly CaCertificate[]): readonly string[] {
  return cas.map(({ fingerprint }) => fingerprint);
}

/** Whether the lists have the same CAs, in any order. */
export function areSameCas(some: readonly CaCertificate[], others: readonly CaCertificate[]): boolean {
  return fingerprintsOf(some).toSorted().join() === fingerprintsOf(others).toSorted().join();
}

/** Returns the fingerprints in one of the user's annotations. It also accepts OpenSSL's format, with colons. */
export function namedCasOf({ metadata }: Cluster, which: "trustedCas" | "distrustedCas"): readonly string[] {
  const text = metadata.annotations?.[annotations[which]] ?? "";
  return (
    text
      .replaceAll(":", "")
      .toLowerCase()
      .match(/\b[0-9a-f]{64}\b/g) ?? []
  );
}

/** Returns the newest record. The status is behind if the PVCs were restored after it began, so they also win a tie. */
export function storedTrustOf(
  { status }: Cluster,
  copies: readonly { readonly trust?: ByPlane<TrustRecord> }[],
  plane: keyof ByPlane<unknown>,
): TrustRecord | undefined {
  const inStatus = status?.certificates?.find((one) => one.plane.toLowerCase() === plane)?.trust;
  const onVolumes = copies.flatMap(({ trust }) => trust?.[plane] ?? []);
  const all = inStatus === undefined ? onVolumes : [...onVolumes, inStatus];
  return all.toSorted((a, b) => b.revision - a.revision)[0];
}

/** Parses the copy of a record. Returns undefined if it is invalid. */
export function parseTrustRecord(value: unknown): TrustRecord | undefined {
  const fields: Partial<Record<keyof TrustRecord, unknown>> = Object(value);
  const { revision, trusted, pending, unconfirmed, former } = fields;
  if (typeof revision !== "number" || !Number.isSafeInteger(revision) || revision < 1) return undefined;
  if (!areFingerprints(trusted, trustedCasMax) || !areFingerprints(pending, trustedCasMax)) return undefined;
  if (!areFingerprints(unconfirmed, trustedCasMax) || !areFingerprints(former, formerCasMax))
    return undefined;
  return { revision, trusted, pending, unconfirmed, former };
}

function areFingerprints(list: unknown, countMax: number): list is readonly string[] {
  const isFingerprint = (one: unknown) => typeof one === "string" && /^[0-9a-f]{64}$/.test(one);
  return Array.isArray(list) && list.length <= countMax && list.every(isFingerprint);
}
