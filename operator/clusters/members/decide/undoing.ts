// Undoes the stop of a healthy member whose new Pod is rejected: the member starts again as it was, and the rolling update stops
// until something has changed. model/previous-pod.ts has the records.

import { annotations } from "../../../api/group.ts";
import { canonical } from "../../../lib/canonical.ts";
import { causeOfRejectedPod } from "../../../model/causes.ts";
import { definedOf } from "../../../model/defined.ts";
import type { PodFact } from "../../../model/observation.ts";
import type { PreviousPod, RejectedUpdate } from "../../../model/previous-pod.ts";
import { isUsable } from "../../../model/volumes.ts";
import { hashOf } from "../../../render/hash.ts";
import { podOf, templateHashOf } from "../../../render/pod.ts";
import { referencesOf, restoredPodOf, withSpecOf } from "../../../render/restored-pod.ts";
import { act, type Step, wait } from "../../base/decision.ts";
import { rejectionOfCreation } from "../../base/rejected-steps.ts";
import type { MemberView, View } from "../../base/view.ts";
import { podBlockerOf } from "./pod-preconditions.ts";

/** A ResourceQuota can count a deleted Pod for some seconds, so only a rejection that lasts this long is believed. */
const rejectionMsMin = 15_000;
const messageCharsMax = 1_024;
/** Kubernetes allows 256 KiB for all annotations of an object. */
const recordCharsMax = 64 * 1_024;

/** Returns the step that creates the previous Pod of a member whose new Pod keeps being rejected. */
export function stepToRestorePod(view: View, one: MemberView): Step | undefined {
  const { name } = one;
  const rejection = rejectionOfCreation(view.observation, "CreatePod", name);
  if (rejection === undefined) return undefined;
  const { firstAtMs = 0, lastAtMs = 0, reason, message } = rejection;
  const previous = lastAtMs - firstAtMs < rejectionMsMin ? undefined : previousPodOf(view, one);
  if (previous === undefined) return undefined;
  const templateHash = view.templateHash(name);
  const rejectedUpdate = {
    templateHash,
    message: message.slice(0, messageCharsMax),
    ...definedOf({ quotaHash: reason === "QuotaExceeded" ? quotaHashOf(view) : undefined }),
  };
  const isUpdate = templateHashOf(withSpecOf(previous, view.observation), name) !== templateHash;
  const why = "its new Pod is rejected, so it starts again as it was";
  return act({ kind: "RestorePod", member: name, previous, why, ...(isUpdate && { rejectedUpdate }) });
}

/** Whether the member runs as it was, because the Pod for the current spec was rejected. */
export function hasRejectedUpdate(view: View, { name, pod }: MemberView): boolean {
  return pod?.rejectedUpdate?.templateHash === view.templateHash(name);
}

/** Reports the rejection that has stopped the rolling update, if there is one. */
export function waitIfUpdateRejected(view: View): Step | undefined {
  const one = view.members.find((each) => hasRejectedUpdate(view, each));
  if (one?.pod?.rejectedUpdate === undefined) return undefined;
  const { message } = one.pod.rejectedUpdate;
  const { namespace } = view.observation.cluster.metadata;
  return wait(
    `the rolling update is stopped, and ${one.name} runs as before, because its new Pod was rejected: ${message}`,
    "UpdateRejected",
    { code: "UpdateUndone", member: one.name, namespace, obstacle: causeOfRejectedPod(message) },
  );
}

/** Records the up-to-date Pod of each healthy or new member, and lets an update continue once its obstacle may be gone. */
export function* stepsToSavePodsForUndo(view: View): Generator<Step> {
  for (const one of view.members) {
    const { name, pod } = one;
    if (pod === undefined || pod.isTerminating) continue;
    if (pod.rejectedUpdate !== undefined && mayRetry(view, one, pod.rejectedUpdate)) {
      const why = "the spec or a ResourceQuota has changed since its update was rejected";
      yield act({ kind: "UpdatePod", name, liveSettings: { [annotations.rejectedUpdate]: null }, why });
    }
    const step = one.health === "Healthy" || isNew(one) ? stepToSavePodForUndo(view, one, pod) : undefined;
    if (step !== undefined) yield step;
  }
}

/** A founder or a learner is recorded before it is healthy. It has no earlier record, and the spec may change while it starts. */
function isNew({ member, entry, volume }: MemberView): boolean {
  const isFounder = member?.spec.role === "Seed" && member.spec.clusterId === undefined;
  return (isFounder || entry?.isLearner === true) && volume?.bound !== undefined;
}

function stepToSavePodForUndo(
  view: View,
  { name, member, volume }: MemberView,
  pod: PodFact,
): Step | undefined {
  const templateHash = view.templateHash(name);
  if (member === undefined || !isUsable(volume) || pod.templateHash !== templateHash) return undefined;
  const containers = [...(pod.spec?.initContainers ?? []), ...(pod.spec?.containers ?? [])];
  const resources = Object.fromEntries(containers.map((one) => [one.name, one.resources ?? {}]));
  const record = { memberUid: member.metadata.uid, templateHash, resources };
  const { spec: _, ...recorded } = volume.previousPod ?? {};
  if (canonical(recorded) === canonical(record)) return undefined;
  const text = canonical({ ...record, spec: view.observation.cluster.spec });
  const why = "recording the Pod with which the member runs";
  return text.length > recordCharsMax ? undefined : act({ kind: "RecordPod", name: volume.name, text, why });
}

function mayRetry(view: View, one: MemberView, { quotaHash }: RejectedUpdate): boolean {
  const now = quotaHashOf(view);
  return !hasRejectedUpdate(view, one) || (quotaHash !== undefined && now !== undefined && now !== quotaHash);
}

/** Returns undefined if the ResourceQuotas are unknown. */
function quotaHashOf({ observation: { quotas } }: View): string | undefined {
  return (
    quotas && hashOf(Object.fromEntries(quotas.map(({ metadata, status }) => [metadata.name, status?.hard])))
  );
}

/**
 * Returns the member's record, if the operator would also create a Pod for a cluster with its spec. The CRD's rules on references
 * have not checked that spec, so its Pod may use no Secret key and no PVC that the current one does not.
 */
function previousPodOf({ observation }: View, { name, member, volume }: MemberView): PreviousPod | undefined {
  const previous = volume?.previousPod;
  if (previous === undefined || previous.memberUid !== member?.metadata.uid) return undefined;
  try {
    const allowed = referencesOf(podOf(observation, name, "existing").spec);
    const referenced = referencesOf(restoredPodOf(observation, name, { previous }).spec);
    if (!referenced.every((one) => allowed.includes(one))) return undefined;
    return podBlockerOf(withSpecOf(previous, observation), name) === undefined ? previous : undefined;
  } catch (error) {
    // The recorded spec lacks a field that every valid one has.
    if (error instanceof TypeError) return undefined;
    throw error;
  }
}
