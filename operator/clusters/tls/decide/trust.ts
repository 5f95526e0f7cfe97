// Decides which CAs the members trust. A CA enters the record only if the operator has created it or the user has named it. The
// CA Secret shows how far a rotation has come, and other Secrets only supply the certificates of recorded CAs.

import { formerCasMax, type TrustRecord, trustedCasMax } from "../../../api/tls-status.ts";
import { canonical } from "../../../lib/canonical.ts";
import { type CaCertificate, isReplacement, phaseOf, type SecretFact } from "../../../model/certificates.ts";
import type { Plane } from "../../../model/names.ts";
import type { Observation } from "../../../model/observation.ts";
import { caSecretNameOf } from "../../../model/tls-names.ts";
import { fingerprintsOf, namedCasOf, storedTrustOf, type Trust } from "../../../model/trust.ts";
import { recordsOf } from "../../../model/volume-record.ts";
import { factOf, type Leaf, leavesOf } from "./leaves.ts";

export interface TrustInput
  extends Pick<Observation, "cluster" | "members" | "users" | "secrets" | "volumes"> {
  /** All CA certificates in the cluster's Secrets and Pods, by fingerprint. */
  readonly found: ReadonlyMap<string, CaCertificate>;
  /** The fingerprint of the CA that this operator process has created last. */
  readonly created: string | undefined;
}

type Lists = Omit<TrustRecord, "revision">;

interface Context extends TrustInput {
  readonly ca: SecretFact | undefined;
  readonly leaves: readonly Leaf[];
  readonly named: readonly string[];
  readonly distrusted: readonly string[];
}

const noCas: Lists = { trusted: [], pending: [], unconfirmed: [], former: [] };

export function trustOf(input: TrustInput, plane: Plane): Trust {
  const { cluster, found } = input;
  const distrusted = namedCasOf(cluster, "distrustedCas");
  const named = without(namedCasOf(cluster, "trustedCas"), distrusted);
  const ca = factOf(input, caSecretNameOf(cluster, plane));
  const context = { ...input, ca, leaves: leavesOf(input, plane), named, distrusted };
  const certificatesOf = (fingerprints: readonly string[]) =>
    fingerprints.flatMap((one) => found.get(one) ?? []);
  const stored = storedTrustOf(cluster, recordsOf(volumesWithRecordOf(input, plane)), plane);
  const recorded = stored ?? firstRecordOf(context);
  let lists = withUserDecisions(recorded, context);
  if (certificatesOf(lists.trusted).length === 0) {
    const inUse = [...new Set(context.leaves.flatMap(({ fact }) => fingerprintsOf(fact?.cas ?? [])))];
    const isAllDistrusted = certificatesOf(recorded.trusted).length > 0 || stored?.trusted.length === 0;
    // Otherwise the record is missing or out of date, or else every Secret was overwritten. Only the user knows which.
    const candidates = isAllDistrusted ? [] : [...new Set([...providedCaOf(context), ...inUse])];
    const known = [...named, ...distrusted, ...lists.former];
    const undecided = certificatesOf(without(candidates, known));
    if (undecided.length > 0)
      return { record: stored, hasChanged: false, bundle: [], isCaAccepted: false, undecided };
    const confirmed = inUse.filter((one) => named.includes(one));
    if (confirmed.length > 0 || isAllDistrusted) lists = { ...lists, trusted: confirmed, pending: [] };
  }
  const signer = ca?.certificate?.fingerprint ?? "";
  const isCaAccepted =
    !distrusted.includes(signer) &&
    [...lists.trusted, ...lists.former, ...named, input.created].includes(signer);
  if (ca !== undefined && isCaAccepted) lists = withCaSecret(lists, ca, signer, context);
  lists = bounded(lists, context);
  const { revision = 0 } = stored ?? {};
  const hasChanged = canonical({ ...lists, revision }) !== canonical(stored ?? { ...noCas, revision });
  return {
    record: hasChanged ? { ...lists, revision: revision + 1 } : stored,
    hasChanged,
    bundle: certificatesOf(lists.trusted.toSorted((a, b) => Number(b === signer) - Number(a === signer))),
    isCaAccepted,
    undecided: certificatesOf(lists.unconfirmed),
  };
}

/** Returns the PVCs whose record counts. Once the status has a record, the PVCs of a deleted cluster cannot overrule it. */
function volumesWithRecordOf({ cluster, members, volumes }: TrustInput, plane: Plane): TrustInput["volumes"] {
  if (storedTrustOf(cluster, [], plane) === undefined) return volumes;
  return volumes.filter(({ name }) => members.some(({ spec }) => spec.volumeName === name));
}

/**
 * Starts the record, with the CA that the operator has just created, or else for a cluster of an operator before 0.6.0. That is one
 * with a member whose PVC has no record, and whose certificate is from a CA in the CA Secret. Operator 0.5.0 could add a foreign CA
 * to ca.crt, which looks like the old CA of a rotation. Such CAs stay trusted, because clients may need them, but are reported.
 */
function firstRecordOf({ ca, created, leaves, members, volumes }: Context): Lists {
  if (ca?.certificate === undefined) return noCas;
  const { fingerprint: signer } = ca.certificate;
  if (signer === created) return { ...noCas, trusted: [signer] };
  const own = [signer, ...(ca.next?.fingerprint === undefined ? [] : [ca.next.fingerprint])];
  const others = without(fingerprintsOf(ca.cas), own);
  const trusted = [...others, ...own];
  const withPvc = members.filter(({ spec }) => volumes.some(({ name }) => name === spec.volumeName));
  const ofMembers = leaves
    .filter(({ member }) => withPvc.some(({ metadata }) => metadata.name === member))
    .flatMap(({ fact }) => fact?.signer ?? []);
  if (!ofMembers.some((one) => trusted.includes(one))) return noCas;
  const pending = isReplacement(ca) && !ofMembers.includes(signer) ? [signer] : own.slice(1);
  return { trusted, pending, unconfirmed: others, former: [] };
}

/**
 * Returns the CA in the CA Secret if a user may have created or restored it for this cluster, so that its key must not be overwritten
 * unasked. A Secret that the operator has written for this cluster object is replaced instead, as after a crash. Neither is trusted.
 */
function providedCaOf({ ca, cluster, created }: Context): readonly string[] {
  if (ca?.certificate === undefined || created !== undefined) return [];
  const { writtenAtMs = 0 } = ca.annotationSet;
  const isWrittenForCluster = writtenAtMs >= Date.parse(cluster.metadata.creationTimestamp ?? "");
  return isWrittenForCluster ? [] : [ca.certificate.fingerprint];
}

function withUserDecisions(
  { trusted, pending, unconfirmed, former }: Lists,
  { named, distrusted }: Context,
): Lists {
  return {
    trusted: without(trusted, distrusted),
    pending,
    unconfirmed: without(unconfirmed, named),
    former: without(former, distrusted),
  };
}

/** Follows a CA Secret whose CA is accepted. `trusted` keeps its order, which is the order in which its CAs came to sign. */
function withCaSecret(lists: Lists, ca: SecretFact, signer: string, context: Context): Lists {
  const { found, named, created, leaves } = context;
  const inUse = lists.trusted.filter((one) => found.has(one));
  let { trusted, pending } = lists;
  if (without(inUse, [signer]).length === 0) {
    [trusted, pending] = [[signer], []];
  } else if (!trusted.includes(signer)) {
    // The operator first rewrites the Secret as the start of a rotation.
    if (!isReplacement(ca)) return lists;
    [trusted, pending] = [
      [...trusted, signer],
      [...pending, signer],
    ];
  } else if (phaseOf(ca) === "Retiring") {
    [trusted, pending] = [[...without(trusted, [signer]), signer], without(pending, [signer])];
  }
  const next = ca.next?.fingerprint;
  if (next !== undefined && next === created && !context.distrusted.includes(next) && !trusted.includes(next))
    [trusted, pending] = [
      [...trusted, next],
      [...pending, next],
    ];
  const listed = [signer, next, ...fingerprintsOf(ca.cas)];
  trusted = [...without([...new Set(named)], trusted).filter((one) => listed.includes(one)), ...trusted];
  if (!isReplacing(ca) && !isBehindRecord(ca, { ...lists, trusted, pending }, inUse, leaves))
    trusted = trusted.filter((one) => listed.includes(one));
  // A CA is in both `trusted` and `former` while it retires, so that the record knows of this phase without the Secret.
  const staying = phaseOf(ca) === "Retiring" ? [signer] : trusted;
  const retired = without(lists.trusted, [...staying, ...lists.pending, ...lists.unconfirmed]);
  return { ...lists, trusted, pending, former: [...without(lists.former, retired), ...retired] };
}

/** Whether the Secret's CA takes the place of all other trusted CAs, which stay trusted until the rotation ends. */
function isReplacing(ca: SecretFact): boolean {
  return isReplacement(ca) || phaseOf(ca) === "Retiring";
}

/**
 * Whether the CA Secret predates a rotation that has taken effect, as a backup may, or omits a CA that is still retiring. `inUse`
 * lists the trusted CAs that exist.
 */
export function isBehindRecord(
  ca: SecretFact,
  { trusted, pending, former }: Lists,
  inUse: readonly string[],
  leaves: readonly Leaf[],
): boolean {
  if (isReplacing(ca)) return false;
  const signer = ca.certificate?.fingerprint ?? "";
  if (pending.includes(signer)) return true;
  const dropped = without(inUse, [signer, ca.next?.fingerprint ?? "", ...fingerprintsOf(ca.cas)]);
  if (leaves.some(({ fact }) => dropped.includes(fact?.signer ?? ""))) return true;
  const established = without(dropped, pending);
  if (established.some((one) => trusted.indexOf(one) > trusted.indexOf(signer))) return true;
  return established.some((one) => former.includes(one)) && !hasEndedRotation(ca, leaves);
}

/** Whether the operator has ended the rotation. It then writes the CA Secret after it has issued the certificates again. */
function hasEndedRotation({ annotationSet }: SecretFact, leaves: readonly Leaf[]): boolean {
  const { phase, writtenAtMs = 0 } = annotationSet;
  const issuedAtMs = leaves.flatMap(({ fact }) => fact?.annotationSet.writtenAtMs ?? []);
  return phase === "Steady" && (issuedAtMs.length === 0 || writtenAtMs > Math.min(...issuedAtMs));
}

/** Limits the lists. Unused CAs go first, and of those the ones that clients were never expected to trust. */
function bounded({ trusted: all, pending, unconfirmed, former }: Lists, { ca, leaves }: Context): Lists {
  const used = [ca?.certificate?.fingerprint, ca?.next?.fingerprint];
  const rankOf = (one: string) =>
    used.includes(one)
      ? 3
      : leaves.some(({ fact }) => fact?.signer === one)
        ? 2
        : pending.includes(one)
          ? 0
          : 1;
  const surplus =
    all.length <= trustedCasMax ? [] : all.toSorted((a, b) => rankOf(a) - rankOf(b)).slice(0, -trustedCasMax);
  const trusted = [...new Set(without(all, surplus))];
  return {
    trusted,
    pending: trusted.filter((one) => pending.includes(one)),
    unconfirmed: trusted.filter((one) => unconfirmed.includes(one)),
    former: former.slice(-formerCasMax),
  };
}

function without(list: readonly string[], removed: readonly string[]): readonly string[] {
  return list.filter((one) => !removed.includes(one));
}
