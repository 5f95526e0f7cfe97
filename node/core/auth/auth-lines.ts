// Builds etcd's log lines about changes to users, roles and the enabled flag, and about failed permission checks. A line
// never has a password, a password hash or a value.

import { compareBytes } from "../../lib/bytes.ts";
import type { LogFields, LogLine } from "../../lib/log.ts";
import { bytesOfString } from "../../lib/text/go-string.ts";
import { logKey, logNames, logText } from "../../lib/text/log-text.ts";
import {
  type InternalRaftRequest,
  type Permission,
  PermissionType,
  type TxnRequest,
} from "../../wire/rpc.ts";
import type { AuthStore } from "./auth-store.ts";
import type { Requester } from "./requester.ts";

type Request = Partial<InternalRaftRequest>;

/** Returns the line to log if the request succeeds. Call it before the request is applied. */
export function authChangeLine(request: Request, auth: AuthStore): LogLine | undefined {
  if (request.authEnable !== undefined) {
    return info(
      auth.isEnabled
        ? "authentication is already enabled; ignored auth enable request"
        : "enabled authentication",
    );
  }
  if (request.authDisable !== undefined) return auth.isEnabled ? info("disabled authentication") : undefined;
  return userChangeLine(request, auth) ?? roleChangeLine(request);
}

function userChangeLine(request: Request, auth: AuthStore): LogLine | undefined {
  const { authUserAdd, authUserDelete, authUserChangePassword, authUserGrantRole, authUserRevokeRole } =
    request;
  const name =
    (authUserAdd ?? authUserDelete ?? authUserChangePassword ?? authUserRevokeRole)?.name ??
    authUserGrantRole?.user;
  if (name === undefined) return undefined;
  const roles = auth.records.user(name)?.roles ?? [];
  const user = { "user-name": logText(name) };
  const withRoles = { ...user, "user-roles": logNames(roles) };
  if (authUserDelete !== undefined) return info("deleted a user", withRoles);
  if (authUserChangePassword !== undefined) return info("changed a password of a user", withRoles);
  if (authUserGrantRole !== undefined) {
    const { role } = authUserGrantRole;
    if (roles.includes(role)) {
      const fields = { ...withRoles, "duplicate-role-name": logText(role) };
      return { level: "warn", message: "ignored grant role request to a user", fields };
    }
    const after = [...roles, role].sort((a, b) => compareBytes(bytesOfString(a), bytesOfString(b)));
    return info("granted a role to a user", {
      ...user,
      "user-roles": logNames(after),
      "added-role-name": logText(role),
    });
  }
  if (authUserRevokeRole !== undefined) {
    const { role } = authUserRevokeRole;
    return info("revoked a role from a user", {
      ...user,
      "old-user-roles": logNames(roles),
      "new-user-roles": logNames(roles.filter((one) => one !== role)),
      "revoked-role-name": logText(role),
    });
  }
  return info("added a user", user);
}

function roleChangeLine(request: Request): LogLine | undefined {
  const {
    authRoleAdd,
    authRoleDelete,
    authRoleGrantPermission: grant,
    authRoleRevokePermission: revoke,
  } = request;
  if (authRoleAdd !== undefined) return info("created a role", { "role-name": logText(authRoleAdd.name) });
  if (authRoleDelete !== undefined)
    return info("deleted a role", { "role-name": logText(authRoleDelete.role) });
  if (revoke !== undefined) {
    return info("revoked a permission on range", {
      "role-name": logText(revoke.role),
      ...rangeFields(revoke),
    });
  }
  if (grant?.perm === undefined) return undefined;
  const { permType } = grant.perm;
  // etcd calls the role a user in this line.
  return info("granted/updated a permission to a user", {
    "user-name": logText(grant.name),
    "permission-name": Object.entries(PermissionType).find(([, type]) => type === permType)?.[0] ?? "",
    ...rangeFields(grant.perm),
  });
}

function rangeFields({ key, rangeEnd }: Pick<Permission, "key" | "rangeEnd">): LogFields {
  return { key: logKey(key), "range-end": logKey(rangeEnd) };
}

function info(message: string, fields: LogFields = {}): LogLine {
  return { level: "info", message, fields };
}

export interface Denial {
  readonly request: Request;
  readonly who: Requester;
  /** The name of the error that the client gets. */
  readonly rejection: string;
}

/** Returns the line that explains a rejection. Only an outdated token, a missing user and harm to root have one. */
export function denialLine({ request, who, rejection }: Denial, auth: AuthStore): LogLine | undefined {
  if (rejection === "invalidAuthManagement") return rootProtectionLine(request);
  if (rejection === "authOldRevision") {
    const key = firstKeyOf(request);
    const fields = {
      "current node auth revision": auth.revision,
      "request auth revision": who.authRevision,
      "request key": key === undefined ? "" : logKey(key),
      error: "auth: revision in header is old",
    };
    return {
      level: "warn",
      message: "request auth revision is less than current node auth revision",
      fields,
    };
  }
  if (rejection !== "permissionDenied" || auth.records.user(who.username) !== undefined) return undefined;
  return error("cannot find a user for permission check", { "user-name": logText(who.username) });
}

function rootProtectionLine(request: Request): LogLine | undefined {
  const { authUserDelete, authRoleDelete, authUserRevokeRole } = request;
  if (authUserDelete !== undefined) return error("cannot delete 'root' user", { "user-name": "root" });
  if (authRoleDelete !== undefined) return error("cannot delete 'root' role", { "role-name": "root" });
  if (authUserRevokeRole === undefined) return undefined;
  return error("'root' user cannot revoke 'root' role", { "user-name": "root", "role-name": "root" });
}

function error(message: string, fields: LogFields): LogLine {
  return { level: "error", message, fields };
}

/** Returns the first key whose permission the request needs. */
export function firstKeyOf({ put, range, deleteRange, txn }: Request): Uint8Array | undefined {
  return txn === undefined ? (put ?? range ?? deleteRange)?.key : firstKeyOfTxn(txn);
}

function firstKeyOfTxn({ compare, success, failure }: TxnRequest): Uint8Array | undefined {
  const op = (success[0] ?? failure[0])?.request;
  return compare[0]?.key ?? (op?.case === "requestTxn" ? firstKeyOfTxn(op.value) : op?.value.key);
}
