// Paces the corrections of TLS and binding Secrets that another controller keeps overwriting, and reports that controller.

import { backoffMs } from "../../../../node/common/lib.ts";
import type { Overwrite } from "../../../model/certificates.ts";
import type { Observation } from "../../../model/observation.ts";
import { act, type Step } from "../../base/decision.ts";

/** The delay before the second correction. It doubles with each further one, except while a member waits for the Secret. */
const backoff = { firstMs: 10_000, maxMs: 5 * 60_000 };
/** With this many corrections, a Secret is also reported between two overwrites, so that the condition does not flap. */
const contestedCountMin = 3;
const reportedSecretsMax = 3;

/** A Secret. By default, it is in the cluster's namespace. */
interface SecretRef {
  readonly namespace?: string;
  readonly name: string;
}

function overwriteOf(
  { cluster, overwrites }: Observation,
  { namespace, name }: SecretRef,
): Overwrite | undefined {
  return overwrites?.get(`${namespace ?? cluster.metadata.namespace}/${name}`);
}

/** Whether the Secret was overwritten again too soon after its last correction. */
export function isBackingOff(observation: Observation, ref: SecretRef, { isUrgent = false } = {}): boolean {
  const { count = 0, correctedAtMs = 0, isChanged = false } = overwriteOf(observation, ref) ?? {};
  if (count === 0 || !isChanged) return false;
  const delayMs = backoffMs(isUrgent ? 1 : count, backoff);
  return Math.abs(observation.nowMs - correctedAtMs) < delayMs;
}

/** Whether another controller keeps overwriting the Secret. */
export function isContested(observation: Observation, ref: SecretRef): boolean {
  const { count = 0, correctedAtMs = 0 } = overwriteOf(observation, ref) ?? {};
  // The margin lets the next correction happen first.
  const isRecent = observation.nowMs - correctedAtMs < backoff.maxMs + 6 * backoff.firstMs;
  return (count >= contestedCountMin && isRecent) || isBackingOff(observation, ref);
}

/** Describes the first few of these Secrets that another controller keeps overwriting. */
export function contestsOf(observation: Observation, refs: readonly SecretRef[]): readonly string[] {
  const contested = refs.filter((ref) => isContested(observation, ref));
  return contested.slice(0, reportedSecretsMax).map((ref) => {
    const name = ref.namespace === undefined ? ref.name : `${ref.namespace}/${ref.name}`;
    const writer = overwriteOf(observation, ref)?.writer ?? "another writer";
    return `${writer} keeps overwriting Secret ${name}, which only the operator may write: give that writer another Secret name`;
  });
}

/** Returns the Warning for the correction of a Secret, unless the condition reports it already. */
export function overwriteWarningOf(
  observation: Observation,
  name: string,
  what: string,
): Pick<Step, "warning"> {
  const { count = 0, isChanged = true, writer } = overwriteOf(observation, { name }) ?? {};
  if (count > 0 || !isChanged) return {};
  const message = `correcting Secret ${name}${writer === undefined ? "" : `, which ${writer} has written`}: ${what}`;
  return { warning: { reason: "Overwritten", message } };
}

/** Restores the labels and the owner of Secrets, by which the operator finds them and Kubernetes deletes them. */
export function* stepsToReclaim(observation: Observation): Generator<Step> {
  for (const secret of observation.disownedSecrets ?? []) {
    if (isBackingOff(observation, secret)) continue;
    yield act({
      kind: "ReclaimSecret",
      ...secret,
      why: `Secret ${secret.name} has lost its labels or its owner`,
    });
  }
}
