// Performs the action of a decision. An action that an earlier attempt completed, but whose response was lost, counts as done.

import { never } from "../../node/common/lib.ts";
import { type Rejection, rejectionOf } from "../kube/rejection.ts";
import { describeError } from "../lib/log.ts";
import { MemberError } from "../member/port.ts";
import type { Cluster } from "../model/objects.ts";
import type { Observation } from "../model/observation.ts";
import { type AccountPorts, actOnAccounts } from "./accounts/act.ts";
import type { Action } from "./base/action.ts";
import { actionKeyOf, isActionOn, memberOf, settledKeysOf } from "./base/action-table.ts";
import { actOnBootstrap } from "./bootstrap/act.ts";
import { actOnMembers } from "./members/act.ts";
import type { ReconcileMemory } from "./memory.ts";
import { actOnMigration } from "./migration/act.ts";
import { actOnObjects } from "./objects/act.ts";
import { done, type Outcome } from "./requests.ts";
import { actOnRestore } from "./restore/act.ts";
import type { LastWritePorts } from "./restore/last-writes.ts";
import { actOnStorage } from "./storage/act.ts";
import { actOnCertificates, type CertificatePorts } from "./tls/act.ts";

export interface ActPorts extends CertificatePorts, LastWritePorts, AccountPorts {
  readonly memory: ReconcileMemory;
  readonly onAction: (cluster: Cluster, action: ActionSummary, result: "success" | "error") => void;
}

type ActionSummary = Pick<Action, "kind" | "why"> & { readonly member: string | undefined };

/** Performs the action, and records how it went for the next decision. Throws errors that may be transient. */
export async function attempt(
  ports: ActPorts,
  observation: Observation,
  action: Action,
): Promise<Outcome | { readonly kind: "Rejected" }> {
  const { cluster } = observation;
  const summary = { kind: action.kind, why: action.why, member: memberOf(action) };
  try {
    const outcome = await perform(ports, observation, action);
    ports.onAction(cluster, summary, "success");
    ports.memory.forgetRejections(cluster, settledKeysOf(action));
    if (outcome.kind === "Unhealthy") ports.memory.recordUnhealthy(cluster, observation.nowMs);
    if (outcome.kind === "Done" && outcome.warning !== undefined)
      ports.recordEvent(cluster, { type: "Warning", ...outcome.warning });
    return outcome;
  } catch (error) {
    ports.onAction(cluster, summary, "error");
    const rejection = reportRejection(ports, observation, action, error);
    if (isActionOn("tls", action) && rejection !== "Known") {
      const message = `${action.why}: ${describeError(error)}`;
      ports.recordEvent(cluster, { type: "Warning", reason: "CertificateFailed", message });
    }
    if (rejection === "None") throw error;
    return { kind: "Rejected" };
  }
}

async function perform(ports: ActPorts, observation: Observation, action: Action): Promise<Outcome> {
  if (isActionOn("objects", action)) return actOnObjects(ports, observation, action);
  if (isActionOn("members", action)) return actOnMembers(ports, observation, action);
  if (isActionOn("storage", action)) return actOnStorage(ports, observation, action);
  if (isActionOn("accounts", action)) return actOnAccounts(ports, observation, action);
  if (isActionOn("migration", action)) return actOnMigration(ports.client, observation, action);
  if (isActionOn("bootstrap", action)) return actOnBootstrap(ports, observation, action);
  if (isActionOn("restore", action)) return actOnRestore(ports, observation, action);
  if (!isActionOn("tls", action)) return never(action);
  const isDone = await actOnCertificates(ports, observation, action);
  return isDone ? done : { kind: "NotYet", message: "the Secret has changed" };
}

/**
 * Records a rejection, which the status reports from the next reconcile until the action succeeds. Returns `None` for an error
 * that may be transient, and `Known` if the same rejection occurred before.
 */
function reportRejection(
  ports: ActPorts,
  { cluster, nowMs, rejections = [] }: Observation,
  action: Action,
  error: unknown,
): "None" | "Known" | "New" {
  const rejection = rejectionOf(error) ?? rejectionOfAuthChange(action, error);
  const actionKey = actionKeyOf(action);
  if (rejection === undefined) {
    ports.memory.forgetRejections(cluster, [actionKey]);
    return "None";
  }
  ports.memory.recordRejection(cluster, actionKey, rejection, nowMs);
  if (rejections.some((one) => one.action === actionKey && one.reason === rejection.reason)) return "Known";
  const message = `${action.why}: ${rejection.message}`;
  ports.recordEvent(cluster, { type: "Warning", reason: rejection.reason, message });
  return "New";
}

/** Treats a failed auth change as a rejection, as it would fail again. Other failed member RPCs count as transient. */
function rejectionOfAuthChange(action: Action, error: unknown): Rejection | undefined {
  if (action.kind !== "ChangeAccounts" || !(error instanceof MemberError)) return undefined;
  return { reason: "Refused", message: error.message };
}
