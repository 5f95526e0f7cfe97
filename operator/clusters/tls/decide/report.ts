// Describes the certificates for status.certificates and the CertificatesReady condition.

import { plainLine } from "../../../../node/common/lib.ts";
import { annotations } from "../../../api/group.ts";
import type { CertificateStatus } from "../../../api/tls-status.ts";
import { secondTime } from "../../../lib/time.ts";
import { phaseOf, type SecretFact } from "../../../model/certificates.ts";
import { definedOf } from "../../../model/defined.ts";
import type { Plane } from "../../../model/names.ts";
import type { Observation } from "../../../model/observation.ts";
import { caSecretNameOf, hasTls, planes } from "../../../model/tls-names.ts";
import type { Trust } from "../../../model/trust.ts";
import { lossOf } from "./authority.ts";
import { factOf, isForeign, type Leaf, leavesOf } from "./leaves.ts";
import { hourMs, phaseEndMsOf, writtenMsOf } from "./loading.ts";
import { contestsOf } from "./overwrites.ts";

export interface CertificatesReport {
  /** Undefined if neither peer nor client TLS is enabled. */
  readonly certificates: readonly CertificateStatus[] | undefined;
  /** The problems that need a user's attention. */
  readonly problems: readonly string[];
  /** The reason of the CertificatesReady condition, if there are problems. */
  readonly reason: "TrustUnknown" | "Overwritten" | "Problem";
  /** Whether all required certificates exist. */
  readonly isComplete: boolean;
  /** Why a missing certificate could not be written, for example because an unrelated Secret has its name. */
  readonly rejection: string | undefined;
}

export function certificatesReportOf(observation: Observation): CertificatesReport {
  const { cluster } = observation;
  const reports = planes
    .filter((plane) => hasTls(cluster, plane))
    .map((plane) => reportOf(observation, plane));
  const reasons = reports.map(({ reason }) => reason);
  return {
    certificates: reports.length === 0 ? undefined : reports.map(({ status }) => status),
    reason: (["TrustUnknown", "Overwritten"] as const).find((one) => reasons.includes(one)) ?? "Problem",
    problems: reports.flatMap(({ problems }) => problems),
    isComplete: reports.every(({ isComplete }) => isComplete),
    rejection: observation.rejections?.find(({ action }) =>
      /^(IssueCertificate|CreateAuthority) /.test(action),
    )?.message,
  };
}

function reportOf(observation: Observation, plane: Plane) {
  const { cluster } = observation;
  const trust = observation.trust?.[plane];
  const { source, secretName: given } = cluster.spec.tls[plane];
  const name = caSecretNameOf(cluster, plane);
  const ca = given === undefined ? factOf(observation, name) : undefined;
  const leaves = given === undefined ? leavesOf(observation, plane) : [];
  const wanted = given === undefined ? leaves.map(({ fact }) => fact) : [factOf(observation, given)];
  const facts = wanted.filter((fact) => fact !== undefined);
  const phase = ca && phaseOf(ca);
  const end = ca && phase !== "Steady" ? secondTime(phaseEndMsOf(observation, plane, ca, leaves)) : undefined;
  const loss = leaves.some(({ fact }) => fact !== undefined) ? lossOf(observation, plane, leaves) : undefined;
  const isReplacing =
    loss === undefined && trust?.record?.pending.includes(ca?.certificate?.fingerprint ?? "");
  const unknown =
    trust === undefined || trust.undecided.length === 0 ? [] : [unknownTrustMessageOf(plane, trust)];
  const contests = contestsOf(observation, trust === undefined ? [] : [{ name }, ...leaves]);
  const problems = [
    ...unknown,
    ...contests,
    ...(loss === undefined ? [] : [`Secret ${name} ${loss}`]),
    ...(isReplacing ? [replacementMessageOf(plane, leaves, end)] : []),
    ...(given === undefined || facts.length > 0 ? [] : [`Secret ${given} does not exist`]),
    ...facts.flatMap((fact) => problemOf(fact, observation.nowMs)),
  ];
  const expiries = facts.flatMap(({ certificate }) => certificate?.notAfterMs ?? []);
  const message = problems[0] ?? (end && `this phase of the CA rotation lasts until at least ${end}`);
  const status: CertificateStatus = {
    plane: plane === "peer" ? "Peer" : "Client",
    source,
    ...definedOf({
      expiresAt: expiries.length === 0 ? undefined : secondTime(Math.min(...expiries)),
      authorityExpiresAt: ca?.certificate && secondTime(ca.certificate.notAfterMs),
      authorityPhase: phase,
      phaseSince: end && writtenMsOf(ca) > 0 ? secondTime(writtenMsOf(ca)) : undefined,
      trust: trust?.record,
      message: message && plainLine(message).slice(0, 1_024),
    }),
  };
  const isComplete = facts.length === wanted.length && !leaves.some((leaf) => isForeign(observation, leaf));
  const reason = unknown.length > 0 ? "TrustUnknown" : contests.length > 0 ? "Overwritten" : "Problem";
  return { status, problems, reason, isComplete };
}

function unknownTrustMessageOf(plane: Plane, { bundle, undecided }: Trust): string {
  const cas = undecided.slice(0, 3).map(({ fingerprint, subject }) => `${fingerprint} (${subject})`);
  const effect =
    bundle.length === 0
      ? `No ${plane} certificate is issued until you decide`
      : "Members trust them until you decide, or until a rotation ends";
  return (
    `the operator has no record of these ${plane} CAs: add each fingerprint to the cluster's annotation ` +
    `${annotations.trustedCas} to keep it, or to ${annotations.distrustedCas} to remove it. ${effect}: ${cas.join(", ")}`
  );
}

function replacementMessageOf(plane: Plane, leaves: readonly Leaf[], end: string | undefined): string {
  const invalid = leaves.find(({ fact }) => fact?.problem !== undefined);
  const lost = `the key of the ${plane} CA was lost, and no certificate is renewed until the new CA is trusted`;
  if (invalid !== undefined) return `${lost}: delete the invalid Secret ${invalid.name} to continue`;
  const wait = `${lost}: waiting until ${end} for the new ca.crt to be loaded`;
  const advice =
    "Once all clients have loaded it, lower spec.tls.rotation.caOverlapSeconds to continue sooner";
  return plane === "peer" ? wait : `${wait}. ${advice}`;
}

/** Returns the Secret's problem, if any. Imminent expiry is a problem, because the certificate was not renewed in time. */
function problemOf({ name, problem, certificate }: SecretFact, nowMs: number): readonly string[] {
  if (problem !== undefined) return [`Secret ${name}: ${problem}`];
  if (certificate === undefined) return [];
  const { notBeforeMs, notAfterMs } = certificate;
  const warnBeforeMs = Math.min(72 * hourMs, (notAfterMs - notBeforeMs) / 10);
  if (nowMs >= notAfterMs) return [`Secret ${name}: the certificate expired at ${secondTime(notAfterMs)}`];
  if (nowMs >= notAfterMs - warnBeforeMs) {
    return [`Secret ${name}: the certificate expires at ${secondTime(notAfterMs)} and has not been renewed`];
  }
  return [];
}
