// Decides which certificates to issue or renew, and when to rotate a CA. Secrets are created before the Pods that mount them. A
// certificate is only overwritten when it is due, and an unusable one is reported and left unchanged. A lost CA is replaced by a
// rotation in whose first phase the old CA cannot sign. Tested by tables (certificates.test.ts) and in ../../scenarios.

import { plainLine } from "../../../../node/common/lib.ts";
import { annotations } from "../../../api/group.ts";
import type { CertificateStatus } from "../../../api/tls-status.ts";
import { secondTime } from "../../../lib/time.ts";
import { appliedUsersOf, userNameOf } from "../../../model/accounts.ts";
import { namesHashOf, type SecretFact, shortHashOf } from "../../../model/certificates.ts";
import { definedOf } from "../../../model/defined.ts";
import { migrationOf } from "../../../model/migration.ts";
import type { Plane } from "../../../model/names.ts";
import type { Cluster } from "../../../model/objects.ts";
import type { Observation } from "../../../model/observation.ts";
import {
  caSecretNameOf,
  clientSecretNameOf,
  hasTls,
  isAuto,
  issuesClientCertificates,
  memberHostsOf,
  memberSecretNameOf,
  operatorSecretNameOf,
  planes,
  userSecretNameOf,
} from "../../../model/tls-names.ts";
import { act, type Step } from "../../decide/decision.ts";

const dayMs = 24 * 3_600_000;
/** The lifetime of a leaf certificate. Renewal is long before expiry, so the operator can be down for weeks. */
export const certificateValidityMs = 90 * dayMs;
export const caValidityMs = 3_650 * dayMs;
/** The time allowed for kubelets to update a mounted Secret, which takes about two sync periods of 1 minute each. */
const reloadMs = 5 * 60_000;
const hourMs = 3_600_000;

/** A leaf certificate that the operator issues. `fact` describes its Secret, if that exists. */
interface Leaf {
  readonly plane: Plane;
  readonly name: string;
  /** The member or EtcdLikeUser that owns the Secret. Without either, the cluster owns it. */
  readonly member?: string;
  readonly user?: string;
  readonly commonName: string;
  readonly hosts: readonly string[];
  /** Whether applications use the Secret. They get caOverlapSeconds to load it. */
  readonly isForClients?: boolean;
  readonly fact: SecretFact | undefined;
}

function leavesOf(observation: Observation, plane: Plane): readonly Leaf[] {
  const { cluster, members } = observation;
  const memberCerts = members.map(({ metadata: { name } }) => ({
    name: memberSecretNameOf(cluster, plane, name),
    member: name,
    commonName: name,
    hosts: memberHostsOf(cluster, plane, name),
  }));
  const clientCerts = [
    { name: operatorSecretNameOf(cluster), commonName: "etcdlike-operator", hosts: [] },
    {
      name: clientSecretNameOf(cluster),
      commonName: `${cluster.metadata.name}-client`,
      hosts: [],
      isForClients: true,
    },
    // Only users that the operator manages get a certificate, so an EtcdLikeUser cannot impersonate an existing user.
    ...(issuesClientCertificates(cluster) ? appliedUsersOf(cluster, observation.users) : [])
      .filter(({ spec }) => spec.authentication === "Certificate")
      .map((user) => ({
        name: userSecretNameOf(user),
        user: user.metadata.name,
        commonName: userNameOf(user),
        hosts: [],
        isForClients: true,
      })),
  ];
  return [...(plane === "client" ? clientCerts : []), ...memberCerts].map((one) => ({
    ...one,
    plane,
    fact: factOf(observation, one.name),
  }));
}

function factOf({ secrets }: Observation, name: string): SecretFact | undefined {
  return secrets.find((one) => one.name === name);
}

/** Yields the steps that create the CAs for peer and client TLS, and that issue or renew certificates. */
export function* stepsToCertificates(observation: Observation): Generator<Step> {
  const { cluster } = observation;
  for (const plane of planes) {
    if (!isAuto(cluster, plane)) continue;
    const leaves = leavesOf(observation, plane);
    const ca = factOf(observation, caSecretNameOf(cluster, plane));
    if (ca === undefined || lossOf(ca, leaves) !== undefined) {
      yield stepToCreateCa(observation, plane, ca, leaves);
      continue;
    }
    let isSettled = true;
    for (const step of stepsToLeaves(observation, ca, leaves)) {
      isSettled = false;
      yield step;
    }
    const rotation = isSettled ? stepToRotate(observation, plane, ca, leaves) : undefined;
    if (rotation !== undefined) yield rotation;
  }
}

/** Returns why the CA Secret cannot sign for the holders of the certificates, or undefined if it can. */
function lossOf(ca: SecretFact | undefined, leaves: readonly Leaf[]): string | undefined {
  if (ca === undefined) return "is missing";
  if (ca.problem !== undefined) return `is invalid (${ca.problem})`;
  // A certificate that is older than the CA Secret may itself come from a backup, and is simply issued again.
  const isOutdated = leaves.some(({ fact }) => {
    if (fact?.signer === undefined || fact.caPem === undefined || writtenMsOf(fact) < writtenMsOf(ca))
      return false;
    const isTrusted = ca.isReplacement || fact.trusted.includes(ca.certificate?.fingerprint ?? "");
    return !isTrusted || !ca.trusted.includes(fact.signer);
  });
  return isOutdated ? "does not hold the CA that is in use" : undefined;
}

function stepToCreateCa(
  { cluster, pods }: Observation,
  plane: Plane,
  ca: SecretFact | undefined,
  leaves: readonly Leaf[],
): Step {
  const oldCaPems = [...new Set(leaves.flatMap(({ fact }) => fact?.caPem ?? []))];
  const why = `Secret ${caSecretNameOf(cluster, plane)} ${lossOf(ca, leaves)}`;
  const known = {
    ...requestOf(cluster, "rotateAuthorities"),
    ...(ca && { resourceVersion: ca.resourceVersion }),
  };
  const step = act({ kind: "CreateAuthority", plane, oldCaPems, ...known, why });
  if (oldCaPems.length === 0 && pods.every((pod) => plane === "client" && pod.isPlaintext)) return step;
  const message =
    oldCaPems.length > 0
      ? `${why}. The ${plane} CA is replaced by a rotation, and the certificates in use stay valid`
      : `${why}, and no certificate is left. New ${plane} connections fail until both sides have loaded their new Secrets`;
  return { ...step, warning: { reason: "AuthorityLost", message } };
}

function* stepsToLeaves(observation: Observation, ca: SecretFact, leaves: readonly Leaf[]): Generator<Step> {
  for (const leaf of leaves) {
    const { plane, name, fact, commonName, hosts, member, user } = leaf;
    if (fact?.problem !== undefined) continue;
    const maySign = !ca.isReplacement || (fact === undefined && isTrustedFor(observation, ca, leaf, leaves));
    const why = maySign ? reasonToIssue(observation, ca, leaf) : undefined;
    if (why !== undefined) {
      const known = definedOf({ member, user, resourceVersion: fact?.resourceVersion });
      const request = requestOf(observation.cluster, "rotateCertificates");
      yield act({
        kind: "IssueCertificate",
        plane,
        name,
        commonName,
        hosts,
        ...known,
        ...request,
        why: `${name}: ${why}`,
      });
    } else if (fact !== undefined && fact.trusted.join() !== ca.trusted.join()) {
      const { resourceVersion } = fact;
      yield act({ kind: "UpdateTrust", plane, name, resourceVersion, why: `${name}: ca.crt has changed` });
    }
  }
}

/**
 * Whether the replacement of a lost CA may sign a missing certificate, because all who verify it have loaded the new ca.crt. The
 * holder of a deleted Secret learns of the CA only with its new certificate, so two such holders get theirs at the same time.
 */
function isTrustedFor(
  observation: Observation,
  ca: SecretFact,
  leaf: Leaf,
  leaves: readonly Leaf[],
): boolean {
  if (leaves.some(({ fact }) => fact !== undefined && fact.trusted.join() !== ca.trusted.join()))
    return false;
  const isRunning = ({ member }: Leaf) => observation.pods.some(({ name }) => name === member);
  const isNewMember = (one: Leaf) => one.member !== undefined && !isRunning(one);
  const missing = leaves.filter(({ fact }) => fact === undefined);
  if (isNewMember(leaf) ? !missing.every(isNewMember) : leaf.isForClients && missing.some(isRunning))
    return false;
  const verifiers = leaves.filter(({ member, fact }) =>
    member === undefined ? leaf.member !== undefined : isNewMember(leaf) || fact?.signer !== ca.signer,
  );
  return observation.nowMs >= phaseEndMsOf(observation, leaf.plane, ca, verifiers);
}

function reasonToIssue({ cluster, nowMs }: Observation, ca: SecretFact, leaf: Leaf): string | undefined {
  const { fact } = leaf;
  if (fact?.certificate === undefined) return "the certificate does not exist";
  if (fact.annotationSet.hosts !== namesHashOf(leaf)) return "the certificate's host names have changed";
  if (isRotationRequested(cluster, "rotateCertificates", fact)) return "a rotation was requested";
  if (ca.certificate === undefined) return undefined;
  if (fact.signer !== ca.certificate.fingerprint) return "the CA has changed";
  const { notAfterMs } = fact.certificate;
  const isRenewalDue = notAfterMs - nowMs <= cluster.spec.tls.rotation.renewBeforeSeconds * 1_000;
  // No certificate outlives its CA.
  const renewedNotAfterMs = Math.min(nowMs + certificateValidityMs, ca.certificate.notAfterMs);
  return isRenewalDue && renewedNotAfterMs - notAfterMs > hourMs
    ? `the certificate expires at ${secondTime(notAfterMs)}`
    : undefined;
}

/** Starts a CA rotation or advances it to its next phase. All leaf certificates must be up to date. */
function stepToRotate(
  observation: Observation,
  plane: Plane,
  ca: SecretFact,
  leaves: readonly Leaf[],
): Step | undefined {
  const { cluster, nowMs } = observation;
  const { resourceVersion } = ca;
  if (phaseOf(ca) === "Steady") {
    const ttlMs = (ca.certificate?.notAfterMs ?? 0) - nowMs;
    const isRequested = isRotationRequested(cluster, "rotateAuthorities", ca);
    if (!isRequested && ttlMs > certificateValidityMs + 4 * overlapMsOf(cluster, plane)) return undefined;
    const why = `rotating the ${plane} CA: ${isRequested ? "a rotation was requested" : "the current CA expires soon"}`;
    const request = requestOf(cluster, "rotateAuthorities");
    return act({ kind: "RotateAuthority", plane, to: "Introducing", resourceVersion, ...request, why });
  }
  // If a member's Secret is broken or missing, it is unknown which CAs that member trusts.
  if (leaves.some(({ fact }) => fact?.certificate === undefined)) return undefined;
  if (nowMs < phaseEndMsOf(observation, plane, ca, leaves)) return undefined;
  const [to, why] =
    phaseOf(ca) === "Introducing"
      ? (["Retiring", `the new ${plane} CA is trusted everywhere`] as const)
      : (["Steady", `the old ${plane} CA is no longer needed`] as const);
  return act({ kind: "RotateAuthority", plane, to, resourceVersion, why });
}

function phaseOf(ca: SecretFact) {
  return ca.annotationSet.phase ?? "Steady";
}

function writtenMsOf(fact: SecretFact | undefined): number {
  return fact?.annotationSet.writtenAtMs ?? 0;
}

/** Returns the earliest end of a CA rotation phase: after members have reloaded, and caOverlapSeconds for clients. */
function phaseEndMsOf(
  { cluster }: Observation,
  plane: Plane,
  ca: SecretFact,
  leaves: readonly Leaf[],
): number {
  const overlapMs = overlapMsOf(cluster, plane);
  const loadedMs = Math.max(writtenMsOf(ca), ...leaves.map(({ fact }) => writtenMsOf(fact) + reloadMs));
  if (!ca.isReplacement) return Math.max(loadedMs, writtenMsOf(ca) + overlapMs);
  // Nothing is renewed in this phase, so it does not wait for clients until a certificate expires.
  const expiryMs = Math.min(...leaves.map(({ fact }) => fact?.certificate?.notAfterMs ?? Infinity));
  const overlapEnds = leaves.map(({ isForClients, fact }) =>
    isForClients && fact ? writtenMsOf(fact) + overlapMs : 0,
  );
  return Math.max(loadedMs, Math.min(Math.max(...overlapEnds), expiryMs - hourMs));
}

function overlapMsOf(cluster: Cluster, plane: Plane): number {
  return plane === "peer" ? reloadMs : Math.max(reloadMs, cluster.spec.tls.rotation.caOverlapSeconds * 1_000);
}

type Rotation = "rotateCertificates" | "rotateAuthorities";

function requestOf(cluster: Cluster, what: Rotation): { readonly request?: string } {
  const value = cluster.metadata.annotations?.[annotations[what]];
  return value === undefined ? {} : { request: shortHashOf(value) };
}

function isRotationRequested(cluster: Cluster, what: Rotation, { annotationSet }: SecretFact): boolean {
  const { request } = requestOf(cluster, what);
  return request !== undefined && request !== annotationSet.request;
}

/** Returns why a member cannot start: a Secret that its Pod mounts is missing or would make it exit. */
export function secretProblemOf(observation: Observation, member: string): string | undefined {
  const { cluster } = observation;
  const names = planes
    .filter((one) => hasTls(cluster, one))
    .map((one) => memberSecretNameOf(cluster, one, member));
  return (
    firstProblemOf(observation, names) ?? observation.jwtProblem ?? problemOfSourceCertificate(observation)
  );
}

/** Returns why the peer certificate for the migration source cannot be used. */
export function problemOfSourceCertificate(observation: Observation): string | undefined {
  const name = migrationOf(observation.cluster)?.peerTls?.secretName;
  return name === undefined ? undefined : firstProblemOf(observation, [name]);
}

function firstProblemOf(observation: Observation, names: readonly string[]): string | undefined {
  for (const name of names) {
    const fact = factOf(observation, name);
    if (fact === undefined) return `Secret ${name} does not exist`;
    if (fact.problem !== undefined) return `Secret ${name}: ${fact.problem}`;
  }
  return undefined;
}

export interface CertificatesReport {
  /** Undefined if neither peer nor client TLS is enabled. */
  readonly certificates: readonly CertificateStatus[] | undefined;
  /** The problems that need a user's attention. */
  readonly problems: readonly string[];
  /** Whether all required certificates exist. */
  readonly isComplete: boolean;
}

export function certificatesReportOf(observation: Observation): CertificatesReport {
  const { cluster } = observation;
  const reports = planes
    .filter((plane) => hasTls(cluster, plane))
    .map((plane) => reportOf(observation, plane));
  return {
    certificates: reports.length === 0 ? undefined : reports.map(({ status }) => status),
    problems: reports.flatMap(({ problems }) => problems),
    isComplete: reports.every(({ isComplete }) => isComplete),
  };
}

function reportOf(observation: Observation, plane: Plane) {
  const { cluster } = observation;
  const { source, secretName: given } = cluster.spec.tls[plane];
  const name = caSecretNameOf(cluster, plane);
  const ca = given === undefined ? factOf(observation, name) : undefined;
  const leaves = given === undefined ? leavesOf(observation, plane) : [];
  const wanted = given === undefined ? leaves.map(({ fact }) => fact) : [factOf(observation, given)];
  const facts = wanted.filter((fact) => fact !== undefined);
  const phase = ca && phaseOf(ca);
  const end = ca && phase !== "Steady" ? secondTime(phaseEndMsOf(observation, plane, ca, leaves)) : undefined;
  const loss = leaves.some(({ fact }) => fact !== undefined) ? lossOf(ca, leaves) : undefined;
  const problems = [
    ...(loss === undefined ? [] : [`Secret ${name} ${loss}`]),
    ...(loss === undefined && ca?.isReplacement ? [replacementMessageOf(plane, leaves, end)] : []),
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
      message: message && plainLine(message).slice(0, 1_024),
    }),
  };
  return { status, problems, isComplete: facts.length === wanted.length };
}

function replacementMessageOf(plane: Plane, leaves: readonly Leaf[], end: string | undefined): string {
  const invalid = leaves.find(({ fact }) => fact?.problem !== undefined);
  const lost = `the key of the ${plane} CA was lost, and no member gets a certificate until the new CA is trusted`;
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
  const warnBeforeMs = Math.min(3 * dayMs, (notAfterMs - notBeforeMs) / 10);
  if (nowMs >= notAfterMs) return [`Secret ${name}: the certificate expired at ${secondTime(notAfterMs)}`];
  if (nowMs >= notAfterMs - warnBeforeMs) {
    return [`Secret ${name}: the certificate expires at ${secondTime(notAfterMs)} and has not been renewed`];
  }
  return [];
}
