// The next change of users, roles and authentication, and what the cluster's status says of them.
import type { ClusterVerdictOf } from "../../api/reasons.ts";
import { credentialsRefOf, passwordKeyOf, rootPlaceOf, rootUser } from "../../model/accounts.ts";
import type { Observation } from "../../model/observation.ts";
import { resetsRootPassword } from "../../model/restore-login.ts";
import { accountsPlanOf } from "./accounts.ts";
import { act, type Step, wait } from "./decision.ts";
import { refusalOfStep } from "./refused.ts";
import { memberTooOldOf } from "./versions.ts";
import type { View } from "./view.ts";

export function* stepsToAccounts(view: View): Generator<Step> {
  const { operation, clusterToken } = view.observation.cluster.status ?? {};
  // The members of before are about to stop.
  if (operation?.type === "Restore" && clusterToken?.endsWith(`-${operation.runUid}`) !== true) return;
  yield* stepsToChange(view);
}

/** Neither a refused change nor a Secret that cannot be made holds up the other. */
function* stepsToChange(view: View): Generator<Step> {
  const { observation, hasQuorum } = view;
  // A member without authentication exits on the first such entry in its log.
  if (!hasQuorum || memberTooOldOf(view) !== undefined) return;
  const { missing, changes, recordAfter: record } = accountsPlanOf(observation);
  const [first] = changes;
  if (first !== undefined) {
    const why = `users, roles or authentication differ from the declared state; the first change is ${first.kind}`;
    yield act({ kind: "ChangeAccounts", changes, record, why });
  }
  if (missing !== undefined) {
    yield act({ kind: "MakePassword", place: missing, why: `${missing.user} has no password yet` });
  }
}

/** Members that begin with new or with other data serve nobody before clients have to sign in, if they are to. */
export function stepBeforeServing(view: View): Step | undefined {
  const { cluster, auth } = view.observation;
  const isOpen = cluster.spec.auth?.enabled === true && auth?.isEnabled !== true;
  const steps = [...stepsToChange(view)];
  const next = steps.find((step) => refusalOfStep(view, step) === undefined);
  // A user or a role that is refused keeps nobody else out. It is tried again once the cluster serves.
  if (next !== undefined || !isOpen || !view.hasQuorum) return next;
  if (steps.length > 0) return steps[0];
  const why =
    memberTooOldOf(view) ??
    accountsPlanOf(view.observation).problem?.message ??
    "cannot list users on any member";
  return wait(
    `the cluster does not serve clients until authentication is enabled: ${why}`,
    "CredentialsMissing",
  );
}

/** A restore gives root the password of this cluster's Secret, so the Secret has to exist before the first Pod. */
export function stepToRootPassword({ observation: { cluster, passwords } }: View): Step | undefined {
  if (!resetsRootPassword(cluster)) return undefined;
  const place = rootPlaceOf(cluster);
  const fact = passwords.get(passwordKeyOf(place));
  if (fact === undefined && place.isMade) {
    return act({ kind: "MakePassword", place, why: "the restore sets a new root password" });
  }
  const problem = fact === undefined ? "it does not exist" : fact.problem;
  if (problem === undefined) return undefined;
  return wait(
    `the restore needs the new root password from Secret ${place.secret}: ${problem}`,
    "CredentialsMissing",
  );
}

/** Why members answer, and tell the operator nothing. */
export function lockOutOf({ probes, roster, cluster, passwords }: Observation): string | undefined {
  if (roster !== undefined) return undefined;
  const refused = Object.values(probes).find((probe) => !probe.isAnswered && probe.isLoginRefused === true);
  if (refused === undefined || refused.isAnswered) return undefined;
  const { auth } = cluster.spec;
  const whose = auth?.enabled === true ? "root" : "a user with the root role";
  const place = rootPlaceOf(cluster);
  const isNamed = auth !== undefined || credentialsRefOf(cluster) !== undefined;
  const unfit = !isNamed ? undefined : passwords.get(passwordKeyOf(place))?.problem;
  if (unfit !== undefined) {
    return (
      `the operator cannot authenticate to the members (${refused.error}), and Secret ` +
      `${place.secret} is not usable: ${unfit}`
    );
  }
  const cure = isNamed
    ? `put the username and password of ${whose} into Secret ${place.secret}`
    : "set spec.auth.credentialsSecretRef to a Secret with a username and password";
  return `the operator cannot authenticate to the members (${refused.error}): ${cure}`;
}

export function authVerdict({ observation }: View): readonly ClusterVerdictOf<"AuthReady">[] {
  const type = "AuthReady";
  const { cluster, auth } = observation;
  const { enabled } = cluster.spec.auth ?? {};
  const lockOut = lockOutOf(observation);
  if (cluster.spec.auth === undefined && lockOut === undefined) return [];
  if (lockOut !== undefined) return [{ type, holds: false, reason: "LoginRefused", message: lockOut }];
  const { problem, changes } = accountsPlanOf(observation);
  if (problem !== undefined) {
    const reason = problem.isBeingMade ? "Changing" : problem.reason;
    return [{ type, holds: false, reason, message: problem.message }];
  }
  if (auth === undefined) {
    const why = observation.authError === undefined ? "" : `: ${observation.authError}`;
    return [{ type, holds: false, reason: "Unknown", message: `cannot list users on any member${why}` }];
  }
  if (enabled !== undefined && enabled !== auth.isEnabled) {
    const message = `authentication is being ${enabled ? "enabled" : "disabled"}`;
    return [{ type, holds: false, reason: "Changing", message }];
  }
  if (changes.some((change) => "user" in change && change.user === rootUser)) {
    return [{ type, holds: false, reason: "Changing", message: "the root password is being set" }];
  }
  return [
    auth.isEnabled
      ? { type, holds: true, reason: "Enabled", message: "clients must authenticate" }
      : { type, holds: true, reason: "Disabled", message: "clients do not need to authenticate" },
  ];
}
