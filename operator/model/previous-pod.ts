// The records with which the operator undoes an update. Each member's PVC has the spec with which the member was last healthy, or
// with which a new member starts. If its next Pod is rejected, the operator renders one from that spec, with the rejection in an
// annotation that stops the rolling update.
//
// The record is no Pod manifest, because whoever can annotate a PVC could then have the operator create any Pod.

import type { ClusterSpec } from "../api/cluster-spec.ts";
import type * as k8s from "../lib/manifests.ts";

export interface PreviousPod {
  /** The UID of the EtcdLikeMember. A PVC that another cluster has adopted or restored has the record of another object. */
  readonly memberUid: string;
  readonly templateHash: string;
  /** The cluster's spec. No API server has validated this copy. */
  readonly spec: ClusterSpec;
  /** By container name, the resources after admission, so that the Pod does not depend on today's LimitRanges. */
  readonly resources: Readonly<Record<string, k8s.Container["resources"]>>;
}

export interface RejectedUpdate {
  /** The template hash of the Pod that was rejected. */
  readonly templateHash: string;
  /** The API server's message. */
  readonly message: string;
  /** The hash of the ResourceQuotas' limits, if one of them has rejected the Pod. */
  readonly quotaHash?: string;
}

/** Returns undefined for a missing or malformed annotation. */
export function parsePreviousPod(text: string | undefined): PreviousPod | undefined {
  const { memberUid, templateHash, spec, resources } = fieldsOf(text);
  if (typeof memberUid !== "string" || typeof templateHash !== "string") return undefined;
  return isObject(spec) && isObject(resources)
    ? ({ memberUid, templateHash, spec, resources } as PreviousPod)
    : undefined;
}

/** Returns undefined for a missing or malformed annotation. */
export function parseRejectedUpdate(text: string | undefined): RejectedUpdate | undefined {
  const { templateHash, message, quotaHash } = fieldsOf(text);
  if (typeof templateHash !== "string" || typeof message !== "string") return undefined;
  return { templateHash, message, ...(typeof quotaHash === "string" && { quotaHash }) };
}

function isObject(value: unknown): boolean {
  return typeof value === "object" && value !== null;
}

function fieldsOf(text: string | undefined): Readonly<Record<string, unknown>> {
  try {
    return text === undefined ? {} : Object(JSON.parse(text));
  } catch {
    return {};
  }
}
