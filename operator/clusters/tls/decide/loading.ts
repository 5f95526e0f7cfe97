// Hands the trusted CAs to the members' Pods, and estimates when members and clients have loaded them.

import { annotations } from "../../../api/group.ts";
import { secondTime } from "../../../lib/time.ts";
import { isReplacement, type SecretFact } from "../../../model/certificates.ts";
import type { Plane } from "../../../model/names.ts";
import type { Cluster } from "../../../model/objects.ts";
import type { Observation, PodFact } from "../../../model/observation.ts";
import { areSameCas, fingerprintsOf, pemOf, type Trust, trustAnnotations } from "../../../model/trust.ts";
import { act, type Step } from "../../base/decision.ts";
import { hasPendingCa, isForeign, type Leaf, leavesOf } from "./leaves.ts";
import { isContested } from "./overwrites.ts";

export const hourMs = 3_600_000;
/** The time allowed for kubelets to update a mounted Secret, which takes about two sync periods of 1 minute each. */
export const reloadMs = 5 * 60_000;
/** The time allowed after a change to a Pod's annotations, which makes the kubelet update its volumes at once. */
const podSyncMs = 20_000;

/** Keeps the CAs in the Pods' annotations current. A Pod of an older operator gets them with its first rotation. */
export function* stepsToPodBundles(
  { pods, nowMs }: Observation,
  plane: Plane,
  { bundle }: Trust,
): Generator<Step> {
  if (bundle.length === 0) return;
  for (const { name, isTerminating, caBundles } of pods) {
    const found = caBundles?.[plane];
    if (isTerminating || (found === undefined ? bundle.length === 1 : areSameCas(found.cas, bundle)))
      continue;
    const annotationSet = {
      [trustAnnotations[plane]]: pemOf(bundle),
      [annotations.writtenAt]: secondTime(nowMs),
    };
    yield act({ kind: "UpdatePodTrust", name, annotationSet, why: `the trusted ${plane} CAs have changed` });
  }
}

/**
 * Whether all running members trust the CA. A Pod of an older operator reads ca.crt from its Secret, so if that was deleted, it
 * learns of the CA only with its new certificate. `waitsForMissing` says whether to wait for that.
 */
export function haveMembersLoaded(
  observation: Observation,
  leaves: readonly Leaf[],
  fingerprint: string | undefined,
  { waitsForMissing }: { readonly waitsForMissing: boolean },
): boolean {
  return leaves.every((leaf) => {
    const pod = observation.pods.find(({ name }) => name === leaf.member);
    if (pod === undefined || pod.isTerminating) return true;
    const { plane, fact } = leaf;
    const { cas = [], isMounted = false } = pod.caBundles?.[plane] ?? {};
    const isSynced = fingerprintsOf(cas).includes(fingerprint ?? "") && observation.nowMs >= syncedMsOf(pod);
    if (isMounted) return isSynced;
    if (fact === undefined) return !waitsForMissing;
    // Nothing can tell such a member of the CA, and it must not keep the others waiting.
    if (fact.problem !== undefined || isForeign(observation, leaf) || isContested(observation, leaf))
      return true;
    if (!fingerprintsOf(fact.cas).includes(fingerprint ?? "")) return false;
    const wasSyncedAfter = isSynced && (pod.caBundlesWrittenAtMs ?? 0) >= writtenMsOf(fact);
    return wasSyncedAfter || observation.nowMs >= writtenMsOf(fact) + reloadMs;
  });
}

function syncedMsOf({ caBundlesWrittenAtMs = 0 }: PodFact): number {
  return caBundlesWrittenAtMs + podSyncMs;
}

/** Returns why the member should not start yet: its certificate is from a new CA that its peers have not loaded. */
export function peersLoadingOf(observation: Observation, member: string): string | undefined {
  if ((observation.trust?.peer?.record?.pending.length ?? 0) === 0) return undefined;
  const leaves = leavesOf(observation, "peer");
  const own = leaves.find((leaf) => leaf.member === member);
  if (own === undefined || !hasPendingCa(observation, own)) return undefined;
  const others = leaves.filter((leaf) => leaf !== own);
  const isLoaded = haveMembersLoaded(observation, others, own.fact?.signer, { waitsForMissing: true });
  return isLoaded ? undefined : "waiting for the other members to load the new peer CA";
}

export function writtenMsOf(fact: SecretFact | undefined): number {
  return fact?.annotationSet.writtenAtMs ?? 0;
}

/** Returns the earliest end of a CA rotation phase: after members have reloaded, and caOverlapSeconds for clients. */
export function phaseEndMsOf(
  { cluster, pods }: Observation,
  plane: Plane,
  ca: SecretFact,
  leaves: readonly Leaf[],
): number {
  const overlapMs = overlapMsOf(cluster, plane);
  const secretsLoadedMs = leaves.map(({ fact }) => writtenMsOf(fact) + reloadMs);
  const loadedMs = Math.max(writtenMsOf(ca), ...secretsLoadedMs, ...pods.map(syncedMsOf));
  if (!isReplacement(ca)) return Math.max(loadedMs, writtenMsOf(ca) + overlapMs);
  // Nothing is renewed in this phase, so it does not wait for clients until a certificate expires.
  const expiryMs = Math.min(...leaves.map(({ fact }) => fact?.certificate?.notAfterMs ?? Infinity));
  const overlapEnds = leaves.map(({ isForClients, fact }) =>
    isForClients && fact ? writtenMsOf(fact) + overlapMs : 0,
  );
  return Math.max(loadedMs, Math.min(Math.max(...overlapEnds), expiryMs - hourMs));
}

export function overlapMsOf(cluster: Cluster, plane: Plane): number {
  return plane === "peer" ? reloadMs : Math.max(reloadMs, cluster.spec.tls.rotation.caOverlapSeconds * 1_000);
}
