// Decides when the cluster's copy of a Secret is updated from the original, and reports missing required Secrets.
import { operatorUser } from "../../../api/group.ts";
import { credentialsRefOf, passwordKeyOf, rootPasswordRefOf } from "../../../model/accounts.ts";
import type { Observation } from "../../../model/observation.ts";
import { copyNameOf, usesCopy } from "../../../model/secret-copies.ts";
import { act, type Step } from "../../base/decision.ts";
import { lockoutOf } from "../../base/outage.ts";

export function* stepsToCopy(observation: Observation): Generator<Step> {
  for (const { purpose, original, resourceVersion } of observation.outdatedCopies ?? []) {
    if (purpose === "root" && resourceVersion !== undefined && !mayReplacePassword(observation)) continue;
    const name = copyNameOf(observation.cluster, purpose);
    yield act({ kind: "CopySecret", name, why: `copying Secret ${original} to ${name}` });
  }
}

/** Whether the copy of root's password may be overwritten. A Helm upgrade may generate a password that does not work. */
function mayReplacePassword(observation: Observation): boolean {
  const { cluster, memberList } = observation;
  const { clusterId, accounts } = cluster.status ?? {};
  if (clusterId === undefined) return true;
  // The spec names another Secret now. The copy is overwritten once the operator can authenticate with that Secret.
  if (!usesCopy(cluster, "root")) return memberList !== undefined;
  const hasOwnUser = accounts?.users.some(
    ({ name, password }) => name === operatorUser && password !== undefined,
  );
  return (cluster.spec.auth?.enabled === true && hasOwnUser === true) || lockoutOf(observation) !== undefined;
}

/** Returns a message if the JWT key or login Secret is missing. The AuthReady condition covers managed passwords. */
export function missingSecretOf({ cluster, jwtProblem, passwords, auth }: Observation): string | undefined {
  if (cluster.status?.clusterId === undefined) return undefined;
  if (jwtProblem !== undefined)
    return `${jwtProblem}, and no member can start without the JWT key: restore it, or name another key in spec.auth.jwt`;
  const ref = rootPasswordRefOf(cluster);
  const isNeeded =
    credentialsRefOf(cluster) !== undefined &&
    cluster.spec.auth?.enabled === undefined &&
    auth?.isEnabled !== false;
  if (!isNeeded || passwords.has(passwordKeyOf(ref))) return undefined;
  return `Secret ${ref.secret} does not exist: restore it, or name another one in spec.auth.credentialsSecretRef`;
}
