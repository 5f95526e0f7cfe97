// Decides the next change to users, roles and authentication, and computes the AuthReady condition.
import type { ClusterConditionOf } from "../../../api/reasons.ts";
import { passwordKeyOf, rootPasswordRefOf, rootUser } from "../../../model/accounts.ts";
import { resetsRootPassword } from "../../../model/restore-login.ts";
import { act, type Step, wait } from "../../base/decision.ts";
import { lockoutOf } from "../../base/outage.ts";
import { rejectionOfStep } from "../../base/rejected-steps.ts";
import type { View } from "../../base/view.ts";
import { accountsPlanOf } from "./accounts.ts";

export function* stepsToAccounts(view: View): Generator<Step> {
  const { operation, clusterToken } = view.observation.cluster.status ?? {};
  // Users and roles are not changed on members that a restore is about to stop.
  if (operation?.type === "Restore" && clusterToken?.endsWith(`-${operation.runUid}`) !== true) return;
  yield* stepsToChangeAuth(view);
}

/** Yields one step for auth changes and one for a missing password Secret, so a failure of one does not block the other. */
function* stepsToChangeAuth(view: View): Generator<Step> {
  const { observation, hasQuorum } = view;
  if (!hasQuorum) return;
  const { missing, changes, recordAfter: record } = accountsPlanOf(observation);
  const [first] = changes;
  if (first !== undefined) {
    const why = `users, roles or authentication differ from the declared state; the first change is ${first.kind}`;
    yield act({ kind: "ChangeAccounts", changes, record, why });
  }
  if (missing !== undefined) {
    yield act({ kind: "MakePassword", ref: missing, why: `${missing.user} has no password yet` });
  }
}

/** If spec.auth.enabled is set, a new or restored cluster serves no clients until authentication is enabled. */
export function stepBeforeServing(view: View): Step | undefined {
  const { cluster, auth } = view.observation;
  const isAuthPending = cluster.spec.auth?.enabled === true && auth?.isEnabled !== true;
  const steps = [...stepsToChangeAuth(view)];
  const next = steps.find((step) => rejectionOfStep(view, step) === undefined);
  // A failed change to a user or role does not delay serving clients. It is retried later.
  if (next !== undefined || !isAuthPending || !view.hasQuorum) return next;
  if (steps.length > 0) return steps[0];
  const why = accountsPlanOf(view.observation).problem?.message ?? "cannot list users on any member";
  return wait(
    `the cluster does not serve clients until authentication is enabled: ${why}`,
    "CredentialsMissing",
  );
}

/** A restore gives root the password of this cluster's Secret, so the Secret has to exist before the first Pod. */
export function stepToRootPassword({ observation: { cluster, passwords } }: View): Step | undefined {
  if (!resetsRootPassword(cluster)) return undefined;
  const ref = rootPasswordRefOf(cluster);
  const fact = passwords.get(passwordKeyOf(ref));
  if (fact === undefined && ref.isGenerated) {
    return act({ kind: "MakePassword", ref, why: "the restore sets a new root password" });
  }
  const problem = fact === undefined ? "it does not exist" : fact.problem;
  if (problem === undefined) return undefined;
  return wait(
    `the restore needs the new root password from Secret ${ref.secret}: ${problem}`,
    "CredentialsMissing",
  );
}

export function authConditionOf({ observation }: View): readonly ClusterConditionOf<"AuthReady">[] {
  const type = "AuthReady";
  const { cluster, auth } = observation;
  const { enabled } = cluster.spec.auth ?? {};
  const lockout = lockoutOf(observation);
  if (cluster.spec.auth === undefined && lockout === undefined) return [];
  if (lockout !== undefined) return [{ type, isTrue: false, reason: "LoginRefused", message: lockout }];
  const { problem, changes } = accountsPlanOf(observation);
  if (problem !== undefined) {
    const reason = problem.isBeingCreated ? "Changing" : problem.reason;
    return [{ type, isTrue: false, reason, message: problem.message }];
  }
  if (auth === undefined) {
    const why = observation.authError === undefined ? "" : `: ${observation.authError}`;
    return [{ type, isTrue: false, reason: "Unknown", message: `cannot list users on any member${why}` }];
  }
  if (enabled !== undefined && enabled !== auth.isEnabled) {
    const message = `authentication is being ${enabled ? "enabled" : "disabled"}`;
    return [{ type, isTrue: false, reason: "Changing", message }];
  }
  if (changes.some((change) => "user" in change && change.user === rootUser)) {
    return [{ type, isTrue: false, reason: "Changing", message: "the root password is being set" }];
  }
  return [
    auth.isEnabled
      ? { type, isTrue: true, reason: "Enabled", message: "clients must authenticate" }
      : { type, isTrue: true, reason: "Disabled", message: "clients do not need to authenticate" },
  ];
}
