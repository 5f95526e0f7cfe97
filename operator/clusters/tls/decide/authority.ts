// Decides when to create, correct or rotate a CA. A lost CA is replaced by a rotation in whose first phase the old CA cannot sign.

import { must } from "../../../../node/common/lib.ts";
import { annotations } from "../../../api/group.ts";
import { isReplacement, phaseOf, type SecretFact, shortHashOf } from "../../../model/certificates.ts";
import type { Plane } from "../../../model/names.ts";
import type { Cluster } from "../../../model/objects.ts";
import type { Observation } from "../../../model/observation.ts";
import { caSecretNameOf } from "../../../model/tls-names.ts";
import { areSameCas, fingerprintsOf, type Trust } from "../../../model/trust.ts";
import { act, type Step } from "../../base/decision.ts";
import { factOf, isForeign, type Leaf, lacksCertificate } from "./leaves.ts";
import { hourMs, overlapMsOf, phaseEndMsOf } from "./loading.ts";
import { isContested } from "./overwrites.ts";
import { isBehindRecord } from "./trust.ts";

const dayMs = 24 * hourMs;
/** The lifetime of a leaf certificate. Renewal is long before expiry, so the operator can be down for weeks. */
export const certificateValidityMs = 90 * dayMs;
export const caValidityMs = 3_650 * dayMs;

/** Returns why the CA Secret cannot sign for the holders of the certificates, or undefined if it can. */
export function lossOf(observation: Observation, plane: Plane, leaves: readonly Leaf[]): string | undefined {
  const ca = factOf(observation, caSecretNameOf(observation.cluster, plane));
  const { record, bundle = [], isCaAccepted } = observation.trust?.[plane] ?? {};
  if (ca === undefined) return "is missing";
  if (ca.certificate === undefined) return `is invalid (${ca.problem})`;
  const { fingerprint } = ca.certificate;
  if (record === undefined || !isCaAccepted) return `holds the CA ${fingerprint}, which is not trusted`;
  const isOutdated =
    !record.trusted.includes(fingerprint) || isBehindRecord(ca, record, fingerprintsOf(bundle), leaves);
  return isOutdated ? "does not hold the CA that is in use" : undefined;
}

export function stepToCreateCa(observation: Observation, plane: Plane, loss: string): Step {
  const { cluster, pods, nowMs } = observation;
  const name = caSecretNameOf(cluster, plane);
  const ca = factOf(observation, name);
  const { record, bundle, isCaAccepted } = must(observation.trust?.[plane], "the operator manages this CA");
  // A CA that a user has restored or named is kept, unless it was being rotated or is about to expire.
  const { fingerprint = "", notAfterMs = 0 } = ca?.certificate ?? {};
  const isExpiring = isCaAccepted && notAfterMs <= nowMs + certificateValidityMs;
  const keepsKey = isCaAccepted && ca?.next === undefined && !isExpiring;
  const isEstablished =
    keepsKey && record?.trusted.includes(fingerprint) && !record.pending.includes(fingerprint);
  const phase = bundle.length === 0 ? "Steady" : isEstablished ? "Retiring" : "Introducing";
  const expiry = `holds a CA that expires within ${certificateValidityMs / dayMs} days, so it is overwritten`;
  const why = `Secret ${name} ${isExpiring ? expiry : loss}`;
  const known = {
    ...(!keepsKey && requestOf(cluster, "rotateAuthorities")),
    ...(ca && { resourceVersion: ca.resourceVersion }),
  };
  const step = act({ kind: "CreateAuthority", plane, phase, keepsKey, ...known, why });
  if (bundle.length === 0 && pods.every((pod) => plane === "client" && pod.isPlaintext)) return step;
  const outcome =
    bundle.length > 0
      ? `${why}. The ${plane} CA is replaced by a rotation, and the certificates in use stay valid`
      : `${why}, and no certificate is left. New ${plane} connections fail until both sides have loaded their new Secrets`;
  const advice = `. To use a CA of your own, name it in the annotation ${annotations.trustedCas} before you write the Secret`;
  const message = ca?.certificate === undefined || isCaAccepted ? outcome : outcome + advice;
  return { ...step, warning: { reason: "AuthorityLost", message } };
}

/** Corrects a CA Secret whose CA can sign, but whose next CA or ca.crt is not what the record says. */
export function stepToCorrectCa({ bundle }: Trust, plane: Plane, ca: SecretFact): Step | undefined {
  const { name, resourceVersion, next } = ca;
  if (next !== undefined && !fingerprintsOf(bundle).includes(next.fingerprint ?? "")) {
    const why = `rotating the ${plane} CA again: next.crt and next.key do not hold a trusted CA`;
    return act({ kind: "RotateAuthority", plane, to: "Introducing", resourceVersion, why });
  }
  if (areSameCas(ca.cas, bundle) && ca.hasOtherContent !== true) return undefined;
  return act({ kind: "UpdateTrust", plane, name, resourceVersion, why: `${name}: ca.crt has changed` });
}

/** Starts a CA rotation or advances it to its next phase. All leaf certificates must be up to date. */
export function stepToRotate(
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
  if (leaves.some((leaf) => leaf.fact?.problem !== undefined || lacksCertificate(observation, leaf)))
    return undefined;
  if (ca.cas.length === 1) {
    const why = `no other ${plane} CA is trusted`;
    return act({ kind: "RotateAuthority", plane, to: "Steady", resourceVersion, why });
  }
  if (nowMs < phaseEndMsOf(observation, plane, ca, leaves)) return undefined;
  const [to, why] =
    phaseOf(ca) === "Introducing"
      ? (["Retiring", `the new ${plane} CA is trusted everywhere`] as const)
      : (["Steady", `the old ${plane} CA is no longer needed`] as const);
  return act({ kind: "RotateAuthority", plane, to, resourceVersion, why });
}

/**
 * Lets the replacement of a lost CA sign when a certificate is about to expire. Invalid and overwritten Secrets hold up a rotation,
 * but nothing is renewed in this phase, so here they would let every certificate expire.
 */
export function stepToPreventExpiry(
  observation: Observation,
  plane: Plane,
  ca: SecretFact,
  leaves: readonly Leaf[],
): Step | undefined {
  if (!isReplacement(ca)) return undefined;
  const { nowMs } = observation;
  const intact = leaves.filter((leaf) => !isForeign(observation, leaf) && !isContested(observation, leaf));
  const expiring = intact.find(({ fact }) => (fact?.certificate?.notAfterMs ?? Infinity) <= nowMs + hourMs);
  if (expiring === undefined || nowMs < phaseEndMsOf(observation, plane, ca, intact)) return undefined;
  const why = `the certificate in ${expiring.name} is about to expire`;
  return act({ kind: "RotateAuthority", plane, to: "Retiring", resourceVersion: ca.resourceVersion, why });
}

type Rotation = "rotateCertificates" | "rotateAuthorities";

export function requestOf(cluster: Cluster, what: Rotation): { readonly request?: string } {
  const value = cluster.metadata.annotations?.[annotations[what]];
  return value === undefined ? {} : { request: shortHashOf(value) };
}

export function isRotationRequested(
  cluster: Cluster,
  what: Rotation,
  { annotationSet }: SecretFact,
): boolean {
  const { request } = requestOf(cluster, what);
  return request !== undefined && request !== annotationSet.request;
}
