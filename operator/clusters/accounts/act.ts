// Performs the actions on users and roles, and on the Secrets that hold their passwords.

import { must, never } from "../../../node/common/lib.ts";
import { instanceLabel, operatorUser } from "../../api/group.ts";
import { kinds } from "../../kube/objects.ts";
import { MemberError, type Members } from "../../member/port.ts";
import { type AuthChange, passwordKeyOf, rootUser } from "../../model/accounts.ts";
import type { Observation } from "../../model/observation.ts";
import type { ActionOn } from "../base/action-table.ts";
import { quorumEndpoint } from "../endpoint.ts";
import { inNamespaceOf, type MemberPorts, type Outcome } from "../requests.ts";
import type { CertificatePorts } from "../tls/act.ts";
import { deleteBinding, writeBinding } from "./bindings.ts";
import { createPasswordSecret } from "./passwords.ts";

export interface AccountPorts extends MemberPorts, Pick<CertificatePorts, "memory"> {
  /** Returns a random password. */
  readonly generatePassword: () => string;
}

export async function actOnAccounts(
  ports: AccountPorts,
  observation: Observation,
  action: ActionOn<"accounts">,
): Promise<Outcome> {
  const { client } = ports;
  const { patchIfPresent } = inNamespaceOf(client, observation.cluster);
  switch (action.kind) {
    case "MakePassword":
      return createPasswordSecret(client, observation.cluster, action.ref, ports.generatePassword());
    case "KeepPassword":
      return patchIfPresent(kinds.secret, action.name, {
        metadata: {
          resourceVersion: action.resourceVersion,
          labels: { [instanceLabel]: null },
          ownerReferences: [],
        },
      });
    case "WriteBinding":
      return writeBinding(ports, observation, action.ref);
    case "DeleteBinding":
      return deleteBinding(client, action.ref, action.uid);
    case "ChangeAccounts":
      await changeAccounts(ports.members, observation, action.changes);
      return { kind: "Done", statusChange: { accounts: action.record } };
    default:
      return never(action);
  }
}

/** Applies auth changes, continuing past failures. Enable is skipped if a change to root or the operator's user failed. */
async function changeAccounts(
  members: Members,
  observation: Observation,
  changes: readonly AuthChange[],
): Promise<void> {
  const at = quorumEndpoint(observation);
  let rejection: MemberError | undefined;
  let hasAdminUsers = true;
  for (const change of changes) {
    if (change.kind === "Enable" && !hasAdminUsers) continue;
    try {
      await members.changeAuth(at, change, passwordFor(observation, change));
    } catch (error) {
      if (!(error instanceof MemberError)) throw error;
      rejection ??= error;
      hasAdminUsers &&= !("user" in change && (change.user === rootUser || change.user === operatorUser));
    }
  }
  if (rejection !== undefined) throw rejection;
}

function passwordFor({ passwords }: Observation, change: AuthChange): string | undefined {
  if (!("secret" in change) || change.secret === undefined) return undefined;
  const { user, secret } = change;
  const fact = passwords.get(passwordKeyOf({ user, secret }));
  return must(fact, "a password is only set from a Secret that was read", { user, secret }).password;
}
