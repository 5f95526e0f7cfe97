// Decides which certificates to issue or renew. Secrets are created before the Pods that mount them. A certificate is only
// overwritten when it is due or comes from a CA that is not trusted, and an unusable one is reported and left unchanged.
// trust.ts decides which CAs are trusted, and authority.ts when to rotate one. Tested by tables (certificates.test.ts),
// in ../../scenarios and by the simulator.

import { secondTime } from "../../../lib/time.ts";
import { namesHashOf, type SecretFact } from "../../../model/certificates.ts";
import { definedOf } from "../../../model/defined.ts";
import { migrationOf } from "../../../model/migration.ts";
import type { Plane } from "../../../model/names.ts";
import type { Observation } from "../../../model/observation.ts";
import { caSecretNameOf, hasTls, memberSecretNameOf, planes } from "../../../model/tls-names.ts";
import { areSameCas, fingerprintsOf, type Trust } from "../../../model/trust.ts";
import { act, type Step, wait } from "../../base/decision.ts";
import {
  certificateValidityMs,
  isRotationRequested,
  lossOf,
  requestOf,
  stepToCorrectCa,
  stepToCreateCa,
  stepToPreventExpiry,
  stepToRotate,
} from "./authority.ts";
import {
  factOf,
  hasPendingCa,
  isForeign,
  isUrgent,
  type Leaf,
  lacksCertificate,
  leavesOf,
} from "./leaves.ts";
import { haveMembersLoaded, hourMs, phaseEndMsOf, stepsToPodBundles } from "./loading.ts";
import { isBackingOff, overwriteWarningOf } from "./overwrites.ts";

/** Yields the steps that create the CAs for peer and client TLS, and that issue, renew or correct certificates. */
export function* stepsToCertificates(observation: Observation): Generator<Step> {
  let isUndecided = false;
  for (const plane of planes) {
    const trust = observation.trust?.[plane];
    if (trust === undefined) continue;
    if (trust.bundle.length === 0 && trust.undecided.length > 0) isUndecided = true;
    else yield* stepsOfPlane(observation, plane, trust);
  }
  // No member could start, and the members and PVCs that belong to these Secrets may be about to be restored.
  if (isUndecided && observation.members.length === 0 && observation.cluster.status?.clusterId === undefined)
    yield wait("waiting for you to name the trusted CAs: see CertificatesReady", "CertificateProblem");
}

function* stepsOfPlane(observation: Observation, plane: Plane, trust: Trust): Generator<Step> {
  const leaves = leavesOf(observation, plane);
  const name = caSecretNameOf(observation.cluster, plane);
  const loss = lossOf(observation, plane, leaves);
  const ca = loss === undefined ? factOf(observation, name) : undefined;
  const caStep = ca ? stepToCorrectCa(trust, plane, ca) : stepToCreateCa(observation, plane, `${loss}`);
  const isCaUrgent = leaves.some((leaf) => isUrgent(observation, leaf));
  if (caStep !== undefined && !isBackingOff(observation, { name }, { isUrgent: isCaUrgent })) yield caStep;
  let isSettled = true;
  for (const leaf of leaves) {
    const step =
      (ca && stepToIssue(observation, ca, leaf, leaves)) ?? stepToUpdateTrust(observation, trust, leaf);
    if (step === undefined) continue;
    isSettled = false;
    if (!isBackingOff(observation, leaf, { isUrgent: isUrgent(observation, leaf) })) yield step;
  }
  for (const step of stepsToPodBundles(observation, plane, trust)) {
    isSettled = false;
    yield step;
  }
  if (ca === undefined || caStep !== undefined || isBackingOff(observation, { name })) return;
  const rotation =
    (isSettled ? stepToRotate(observation, plane, ca, leaves) : undefined) ??
    stepToPreventExpiry(observation, plane, ca, leaves);
  if (rotation !== undefined) yield rotation;
}

function stepToIssue(
  observation: Observation,
  ca: SecretFact,
  leaf: Leaf,
  leaves: readonly Leaf[],
): Step | undefined {
  const { plane, name, fact, commonName, hosts, member, user } = leaf;
  if (fact?.problem !== undefined) return undefined;
  const isPending = observation.trust?.[plane]?.record?.pending.includes(ca.certificate?.fingerprint ?? "");
  if (isPending && !mayIssueEarly(observation, ca, leaf, leaves)) return undefined;
  const why = reasonToIssue(observation, ca, leaf);
  if (why === undefined) return undefined;
  const known = definedOf({ member, user, resourceVersion: fact?.resourceVersion });
  const request = requestOf(observation.cluster, "rotateCertificates");
  const step = act({
    kind: "IssueCertificate",
    plane,
    name,
    commonName,
    hosts,
    ...known,
    ...request,
    why: `${name}: ${why}`,
  });
  const isOverwritten = isForeign(observation, leaf) || leaf.fact?.hasOtherNames === true;
  return isOverwritten ? { ...step, ...overwriteWarningOf(observation, name, why) } : step;
}

/** Gives the Secret the trusted CAs. An invalid Secret is only changed to remove a CA that is not trusted. */
function stepToUpdateTrust(
  observation: Observation,
  { bundle, record }: Trust,
  leaf: Leaf,
): Step | undefined {
  const { plane, name, fact } = leaf;
  if (fact === undefined || bundle.length === 0) return undefined;
  const others = fingerprintsOf(fact.cas).filter((one) => !record?.trusted.includes(one));
  const isCurrent = fact.problem === undefined ? areSameCas(fact.cas, bundle) : others.length === 0;
  if (isCurrent && fact.hasOtherContent !== true) return undefined;
  const { resourceVersion } = fact;
  const step = act({ kind: "UpdateTrust", plane, name, resourceVersion, why: `${name}: ca.crt has changed` });
  // A Secret that the operator itself has written may still hold a CA that a rotation has just dropped.
  const isOverwritten = others.some((one) => !record?.former.includes(one));
  const what = "ca.crt contains a CA that is not trusted";
  return isOverwritten ? { ...step, ...overwriteWarningOf(observation, name, what) } : step;
}

/**
 * Whether the replacement of a lost CA may sign before everyone trusts it. It only does for a holder that has no certificate.
 * A new member gets one at once: its Pod waits for its peers (`peersLoadingOf`), and it stays out of the client Service.
 */
function mayIssueEarly(
  observation: Observation,
  ca: SecretFact,
  leaf: Leaf,
  leaves: readonly Leaf[],
): boolean {
  if (!lacksCertificate(observation, leaf)) return false;
  const { plane, member, fact, isForClients = false } = leaf;
  const pod = observation.pods.find(({ name }) => name === member);
  if (member !== undefined && pod === undefined) return true;
  if (member === undefined || plane === "peer")
    return haveMembersLoaded(observation, leaves, ca.certificate?.fingerprint, {
      waitsForMissing: isForClients,
    });
  if (fact !== undefined || pod?.phase === "Pending") return true;
  // A running Pod keeps the files of a deleted Secret, so it serves the clients until they trust the new CA.
  const all = leaves.filter((one) => one.member === undefined);
  const isMounted = pod?.caBundles?.client?.isMounted === true;
  if (isMounted && all.some((one) => one.fact === undefined)) return false;
  // Clients with a certificate of the new CA cannot wait that long for a Pod that reads ca.crt from the deleted Secret.
  const clients = isMounted ? all : all.filter((one) => !hasPendingCa(observation, one));
  return observation.nowMs >= phaseEndMsOf(observation, plane, ca, clients);
}

function reasonToIssue(observation: Observation, ca: SecretFact, leaf: Leaf): string | undefined {
  const { cluster, nowMs } = observation;
  const { fact } = leaf;
  if (fact?.certificate === undefined) return "the certificate does not exist";
  if (isForeign(observation, leaf)) return "the certificate is not signed by a trusted CA";
  if (fact.hasOtherNames === true) return "the certificate was issued for other names";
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

/** Returns why a member cannot start: a Secret that its Pod mounts is missing or would make it exit. */
export function secretProblemOf(observation: Observation, member: string): string | undefined {
  const { cluster } = observation;
  const names = planes
    .filter((one) => hasTls(cluster, one))
    .map((one) => memberSecretNameOf(cluster, one, member));
  const foreign = planes
    .filter((plane) => (observation.trust?.[plane]?.bundle.length ?? 0) > 0)
    .flatMap((plane) => leavesOf(observation, plane))
    .find((leaf) => leaf.member === member && isForeign(observation, leaf));
  if (foreign !== undefined) return `Secret ${foreign.name}: the certificate is not signed by a trusted CA`;
  return (
    unrecordedCaProblemOf(observation, member) ??
    firstProblemOf(observation, names) ??
    observation.jwtProblem ??
    problemOfSourceCertificate(observation)
  );
}

/** While no recorded CA is found, a new Pod would read its CAs from its Secret, and so trust whatever was written there. */
function unrecordedCaProblemOf(observation: Observation, member: string): string | undefined {
  for (const plane of planes) {
    const { record, bundle = [] } = observation.trust?.[plane] ?? {};
    const fact = factOf(observation, memberSecretNameOf(observation.cluster, plane, member));
    if (record !== undefined && bundle.length === 0 && fact !== undefined)
      return `Secret ${fact.name}: ca.crt contains no trusted CA`;
  }
  return undefined;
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
