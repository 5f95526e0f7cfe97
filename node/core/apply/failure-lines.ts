// Builds etcd's log lines about a write that was rejected, such as one that its user has no permission for.

import type { LogLine } from "../../lib/log.ts";
import { formatDuration } from "../../lib/text/duration.ts";
import { logKey, logText } from "../../lib/text/log-text.ts";
import { entryText } from "../../wire/request-text.ts";
import { type Denial, denialLine, firstKeyOf } from "../auth/auth-lines.ts";
import type { AuthRejection, AuthStore } from "../auth/auth-store.ts";
import type { Rejection } from "./outcome.ts";

export interface Failure extends Denial {
  readonly rejection: Rejection;
  /** Returns the request as the data of a Raft entry. It is only called for a line that is written. */
  readonly encoded: () => Uint8Array;
  readonly tookMs: number;
}

/** The texts of etcd's internal errors. Its log has these, while its clients get those of api/errors.ts. */
export const loggedErrors: Readonly<Record<AuthRejection, string> & Partial<Record<Rejection, string>>> = {
  authFailed: "auth: authentication failed, invalid user ID or password",
  authNotEnabled: "auth: authentication is not enabled",
  authOldRevision: "auth: revision in header is old",
  invalidAuthManagement: "auth: invalid auth management",
  nameTooLong: "auth: user or role name is too long",
  noPasswordUser: "auth: authentication failed, password was given for no password user",
  permissionDenied: "auth: permission denied",
  permissionNotGiven: "auth: permission not given",
  permissionNotGranted: "auth: permission is not granted to the role",
  roleEmpty: "auth: role name is empty",
  roleExists: "auth: role already exists",
  roleNotFound: "auth: role not found",
  roleNotGranted: "auth: role is not granted to the user",
  rootRoleNotExist: "auth: root user does not have root role",
  rootUserNotExist: "auth: root user does not exist",
  userEmpty: "auth: user name is empty",
  userExists: "auth: user already exists",
  userNotFound: "auth: user not found",
  corrupt: "etcdserver: corrupt cluster",
  futureRevision: "mvcc: required revision is a future revision",
  keyNotFound: "etcdserver: key not found",
  leaseExists: "lease already exists",
  leaseNotFound: "lease not found",
  leaseTtlTooLarge: "too large lease TTL",
  noSpace: "etcdserver: no space",
};

const requestCharactersMax = 2048;
/** A larger transaction is summarized. Formatting it would delay the entries behind it on every member. */
const formattedTxnBytesMax = 16 * 1024;

export function failureLines(failure: Failure, auth: AuthStore): readonly LogLine[] {
  const { rejection, tookMs } = failure;
  // Several kube-apiservers routinely compact to the same revision, so etcd does not count this as a failure.
  if (rejection === "compacted") return [];
  const fields = {
    took: formatDuration(tookMs),
    request: () => logText(requestText(failure), requestCharactersMax),
    response: "",
    error: loggedErrors[rejection] ?? rejection,
  };
  const failed: LogLine = { level: "warn", message: "failed to apply request", fields };
  const reason = denialLine(failure, auth);
  return reason === undefined ? [failed] : [reason, failed];
}

function requestText({ request, encoded }: Failure): string {
  const data = encoded();
  if (request.txn === undefined || data.length <= formattedTxnBytesMax) return entryText(data);
  const key = firstKeyOf(request);
  return `txn:<first_key:${JSON.stringify(key === undefined ? "" : logKey(key))} size:${data.length}>`;
}
