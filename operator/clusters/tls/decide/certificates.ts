// Decides which certificates to issue or renew, and when to rotate a CA. Secrets are created before the Pods that mount them. A
// certificate is only overwritten when it is due, and an unusable Secret is reported and left unchanged. Tested by tables
// (certificates.test.ts) and in the simulated cluster (../scenarios/certificates.test.ts).

import { annotations } from "../../../api/group.ts";
import type { CertificateStatus } from "../../../api/tls-status.ts";
import { plainLine } from "../../../lib/plain-text.ts";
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
    { name: clientSecretNameOf(cluster), commonName: `${cluster.metadata.name}-client`, hosts: [] },
    // Only users that the operator manages get a certificate, so an EtcdLikeUser cannot impersonate an existing user.
    ...(issuesClientCertificates(cluster) ? appliedUsersOf(cluster, observation.users) : [])
      .filter(({ spec }) => spec.authentication === "Certificate")
      .map((user) => ({
        name: userSecretNameOf(user),
        user: user.metadata.name,
        commonName: userNameOf(user),
        hosts: [],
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
    if (ca === undefined) {
      // The CA Secret was lost. It is not recreated, because holders of its certificates would not trust a new CA.
      if (leaves.some((one) => one.fact !== undefined)) continue;
      const why = `the ${plane} CA does not exist yet`;
      yield act({ kind: "CreateAuthority", plane, ...requestOf(cluster, "rotateAuthorities"), why });
      continue;
    }
    if (ca.problem !== undefined) continue;
    let isSettled = true;
    for (const step of stepsToLeaves(observation, ca, leaves)) {
      isSettled = false;
      yield step;
    }
    const rotation = isSettled ? stepToRotate(observation, plane, ca) : undefined;
    if (rotation !== undefined) yield rotation;
  }
}

function* stepsToLeaves(observation: Observation, ca: SecretFact, leaves: readonly Leaf[]): Generator<Step> {
  for (const leaf of leaves) {
    const { plane, name, fact } = leaf;
    if (fact?.problem !== undefined) continue;
    const why = reasonToIssue(observation, ca, leaf);
    if (why !== undefined) {
      yield act({
        kind: "IssueCertificate",
        plane,
        name,
        commonName: leaf.commonName,
        hosts: leaf.hosts,
        ...definedOf({ member: leaf.member, user: leaf.user }),
        ...requestOf(observation.cluster, "rotateCertificates"),
        ...(fact === undefined ? {} : { resourceVersion: fact.resourceVersion }),
        why: `${name}: ${why}`,
      });
    }
    if (why === undefined && fact !== undefined && fact.trusted.join() !== ca.trusted.join()) {
      const { resourceVersion } = fact;
      yield act({ kind: "UpdateTrust", plane, name, resourceVersion, why: `${name}: ca.crt has changed` });
    }
  }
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
function stepToRotate(observation: Observation, plane: Plane, ca: SecretFact): Step | undefined {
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
  // If a member's Secret is broken, it is unknown which CAs that member trusts.
  if (leavesOf(observation, plane).some((one) => one.fact?.problem !== undefined)) return undefined;
  if (nowMs < phaseEndMsOf(observation, plane, ca)) return undefined;
  const [to, why] =
    phaseOf(ca) === "Introducing"
      ? (["Retiring", `the new ${plane} CA is trusted everywhere`] as const)
      : (["Steady", `the old ${plane} CA is no longer needed`] as const);
  return act({ kind: "RotateAuthority", plane, to, resourceVersion, why });
}

function phaseOf(ca: SecretFact) {
  return ca.annotationSet.phase ?? "Steady";
}

/** Returns the earliest end of a CA rotation phase: after members have reloaded, and caOverlapSeconds for clients. */
function phaseEndMsOf(observation: Observation, plane: Plane, ca: SecretFact): number {
  const written = leavesOf(observation, plane).map((one) => one.fact?.annotationSet.writtenAtMs ?? 0);
  const startedMs = ca.annotationSet.writtenAtMs ?? 0;
  return Math.max(
    startedMs + overlapMsOf(observation.cluster, plane),
    Math.max(startedMs, ...written) + reloadMs,
  );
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
  for (const plane of planes) {
    if (!hasTls(cluster, plane)) continue;
    const name = memberSecretNameOf(cluster, plane, member);
    const fact = factOf(observation, name);
    if (fact === undefined) return `Secret ${name} does not exist`;
    if (fact.problem !== undefined) return `Secret ${name}: ${fact.problem}`;
  }
  return observation.jwtProblem ?? problemOfSourceCertificate(observation);
}

/** Returns why the peer certificate for the migration source cannot be used. */
export function problemOfSourceCertificate(observation: Observation): string | undefined {
  const name = migrationOf(observation.cluster)?.peerTls?.secretName;
  if (name === undefined) return undefined;
  const fact = factOf(observation, name);
  if (fact === undefined) return `Secret ${name} does not exist`;
  return fact.problem === undefined ? undefined : `Secret ${name}: ${fact.problem}`;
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
  const isIssued = isAuto(cluster, plane);
  const name = caSecretNameOf(cluster, plane);
  const ca = isIssued ? factOf(observation, name) : undefined;
  const given = cluster.spec.tls[plane].secretName ?? "";
  const leaves: readonly Pick<Leaf, "name" | "fact">[] = isIssued
    ? leavesOf(observation, plane)
    : [{ name: given, fact: factOf(observation, given) }];
  const facts = leaves.flatMap(({ fact }) => (fact === undefined ? [] : [fact]));
  const problems = [
    ...(isIssued && ca === undefined && facts.length > 0
      ? [`Secret ${name}, which held the CA's private key, is missing`]
      : []),
    ...(ca?.problem === undefined ? [] : [`Secret ${name}: ${ca.problem}`]),
    ...(isIssued || facts.length > 0 ? [] : [`Secret ${given} does not exist`]),
    ...facts.flatMap((fact) => problemOf(fact, observation.nowMs)),
  ];
  const expiries = facts.flatMap(({ certificate }) =>
    certificate === undefined ? [] : [certificate.notAfterMs],
  );
  const phase = ca === undefined ? undefined : phaseOf(ca);
  const isRotating = ca !== undefined && phase !== "Steady";
  const message =
    problems[0] ??
    (isRotating
      ? "this phase of the CA rotation lasts until at least " +
        `${secondTime(phaseEndMsOf(observation, plane, ca))}`
      : undefined);
  const status: CertificateStatus = {
    plane: plane === "peer" ? "Peer" : "Client",
    source: cluster.spec.tls[plane].source,
    ...(expiries.length === 0 ? {} : { expiresAt: secondTime(Math.min(...expiries)) }),
    ...(ca?.certificate === undefined ? {} : { authorityExpiresAt: secondTime(ca.certificate.notAfterMs) }),
    ...(phase === undefined ? {} : { authorityPhase: phase }),
    ...(isRotating && ca.annotationSet.writtenAtMs !== undefined
      ? { phaseSince: secondTime(ca.annotationSet.writtenAtMs) }
      : {}),
    ...(message === undefined ? {} : { message: plainLine(message).slice(0, 1_024) }),
  };
  return { status, problems, isComplete: leaves.every(({ fact }) => fact !== undefined) };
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
