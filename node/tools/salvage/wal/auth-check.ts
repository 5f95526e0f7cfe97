// Compares the users and roles of a bbolt state with the WAL entries that it has applied. A stale page of these buckets is
// well-formed, and could bring back a deleted user, an old password or a revoked permission.

import type { Operations } from "../../../core/apply/applier.ts";
import { root } from "../../../core/auth/requester.ts";
import { bytesOfString } from "../../../lib/text/go-string.ts";
import { logText } from "../../../lib/text/log-text.ts";
import { codecs } from "../../../wire/codecs.ts";
import type { Role, User } from "../../../wire/rpc.ts";
import type { Loss } from "../losses.ts";
import type { RecordTable } from "../record-table.ts";
import { knownOperationsOf } from "./requests.ts";
import type { WalScan } from "./scan.ts";
import type { WalWrites } from "./writes.ts";

/** What a request changes. Only the last request for a subject counts. */
interface Effect {
  readonly subject: string;
  /** True if the store lacks the effect. It is always false for a request that can fail although it is permitted. */
  readonly isMissing: boolean;
}

interface Accounts {
  user(name: string): User | undefined;
  role(name: string): Role | undefined;
}

export function* lostAuthChanges(table: RecordTable, wal: WalScan, writes: WalWrites): Generator<Loss> {
  const { index } = table;
  const hasAccounts =
    table.isComplete("auth") && table.isComplete("authUsers") && table.isComplete("authRoles");
  const entries = index === undefined || !hasAccounts ? undefined : writes.authChangesUpTo(index);
  if (entries === undefined) return;
  const accounts = accountsOf(table);
  /** By subject, the entries whose effect is missing. */
  const missing = new Map<string, { readonly index: number; readonly isAnonymous: boolean }>();
  const settleAnonymous = (wasPermitted: boolean) => {
    for (const [subject, { index, isAnonymous }] of missing) {
      if (isAnonymous && wasPermitted) missing.set(subject, { index, isAnonymous: false });
      else if (isAnonymous) missing.delete(subject);
    }
  };
  for (const entry of wal.entriesAfter(entries.first - 1)) {
    if (entry.index > entries.last) break;
    const request = knownOperationsOf(entry);
    // An unknown entry may have changed anything.
    if (request === undefined) missing.clear();
    const { username = "", authEnable, authDisable } = request ?? {};
    // A request without a user is permitted only while authentication is disabled.
    if ((authEnable ?? authDisable) !== undefined)
      settleAnonymous(authEnable !== undefined && username === "");
    const isPermitted = username === "" || username === root;
    for (const { subject, isMissing } of effectsOf(request ?? {}, accounts)) {
      if (isMissing && isPermitted)
        missing.set(subject, { index: entry.index, isAnonymous: username === "" });
      else missing.delete(subject);
    }
  }
  settleAnonymous(!table.isAuthEnabled);
  for (const [subject, { index }] of missing)
    yield {
      kind: "auth",
      text: `entry ${index} changed ${logText(subject)}, but that change is lost: repeat it`,
    };
}

function effectsOf(request: Operations, { user, role }: Accounts): Effect[] {
  const effect = (subject: string, isMissing = false): Effect => ({ subject, isMissing });
  const { authUserAdd, authUserDelete, authUserChangePassword, authUserGrantRole, authUserRevokeRole } =
    request;
  const { authRoleAdd, authRoleDelete, authRoleGrantPermission, authRoleRevokePermission } = request;
  if (authUserAdd !== undefined) {
    const { name } = authUserAdd;
    return [effect(`user ${name}`, name !== "" && !user(name)), effect(`the password of ${name}`)];
  }
  if (authUserDelete !== undefined) {
    const { name } = authUserDelete;
    return [effect(`user ${name}`, name !== root && user(name) !== undefined)];
  }
  if (authUserChangePassword !== undefined) {
    const { name, hashedPassword } = authUserChangePassword;
    const stored = Buffer.from(user(name)?.password ?? []).toString("base64");
    return [effect(`the password of ${name}`, stored !== "" && stored !== hashedPassword)];
  }
  if (authUserGrantRole !== undefined)
    return [effect(`role ${authUserGrantRole.role} of user ${authUserGrantRole.user}`)];
  if (authUserRevokeRole !== undefined) {
    const { name, role } = authUserRevokeRole;
    return [effect(`role ${role} of user ${name}`, name !== root && user(name)?.roles.includes(role))];
  }
  if (authRoleAdd !== undefined) {
    const { name } = authRoleAdd;
    return [effect(`role ${name}`, name !== "" && !role(name))];
  }
  if (authRoleDelete !== undefined) {
    const name = authRoleDelete.role;
    return [effect(`role ${name}`, name !== root && role(name) !== undefined)];
  }
  if (authRoleGrantPermission?.perm !== undefined)
    return [effect(permissionText(authRoleGrantPermission.name, authRoleGrantPermission.perm))];
  if (authRoleRevokePermission === undefined) return [];
  const name = authRoleRevokePermission.role;
  const subject = permissionText(name, authRoleRevokePermission);
  return [
    effect(
      subject,
      role(name)?.keyPermission.some((one) => permissionText(name, one) === subject),
    ),
  ];
}

function permissionText(
  role: string,
  { key, rangeEnd }: { readonly key: Uint8Array; readonly rangeEnd: Uint8Array },
): string {
  const [start, end] = [key, rangeEnd].map((bytes) => Buffer.from(bytes).toString("latin1"));
  return `the permission of role ${role} for [${start}, ${end})`;
}

function accountsOf(table: RecordTable): Accounts {
  return {
    user(name) {
      const record = table.get("authUsers", bytesOfString(name));
      return record && codecs.User.decode(record);
    },
    role(name) {
      const record = table.get("authRoles", bytesOfString(name));
      return record && codecs.Role.decode(record);
    },
  };
}
