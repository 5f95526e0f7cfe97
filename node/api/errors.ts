// The errors that services return. Their codes and messages are part of the protocol, because client libraries compare
// the messages. network/grpc/status.ts converts the errors to gRPC statuses.

import type { RevisionFailure } from "../core/mvcc/range/range.ts";
import { nameBytesMax } from "../lib/named-records.ts";

/** The gRPC code names in the spelling of Go's codes package, which error texts and metric labels use. */
export const errorCodes = [
  "OK",
  "Canceled",
  "Unknown",
  "InvalidArgument",
  "DeadlineExceeded",
  "NotFound",
  "AlreadyExists",
  "PermissionDenied",
  "ResourceExhausted",
  "FailedPrecondition",
  "Aborted",
  "OutOfRange",
  "Unimplemented",
  "Internal",
  "Unavailable",
  "DataLoss",
  "Unauthenticated",
] as const;

/** The wire number of a code is its position in `errorCodes`. */
export type ErrorCode = (typeof errorCodes)[number];

export interface ErrorEntry {
  readonly code: ErrorCode;
  readonly message: string;
}

export const apiErrors = {
  emptyKey: { code: "InvalidArgument", message: "etcdserver: key is not provided" },
  keyNotFound: { code: "InvalidArgument", message: "etcdserver: key not found" },
  valueProvided: { code: "InvalidArgument", message: "etcdserver: value is provided" },
  leaseProvided: { code: "InvalidArgument", message: "etcdserver: lease is provided" },
  tooManyOps: { code: "InvalidArgument", message: "etcdserver: too many operations in txn request" },
  duplicateKey: { code: "InvalidArgument", message: "etcdserver: duplicate key given in txn request" },
  invalidSortOption: { code: "InvalidArgument", message: "etcdserver: invalid sort option" },
  compacted: { code: "OutOfRange", message: "etcdserver: mvcc: required revision has been compacted" },
  futureRevision: {
    code: "OutOfRange",
    message: "etcdserver: mvcc: required revision is a future revision",
  },
  noSpace: { code: "ResourceExhausted", message: "etcdserver: mvcc: database space exceeded" },
  requestTooLarge: { code: "InvalidArgument", message: "etcdserver: request is too large" },
  tooManyRequests: { code: "ResourceExhausted", message: "etcdserver: too many requests" },

  leaseNotFound: { code: "NotFound", message: "etcdserver: requested lease not found" },
  leaseExists: { code: "FailedPrecondition", message: "etcdserver: lease already exists" },
  leaseTtlTooLarge: { code: "OutOfRange", message: "etcdserver: too large lease TTL" },

  memberExists: { code: "FailedPrecondition", message: "etcdserver: member ID already exist" },
  peerUrlExists: { code: "FailedPrecondition", message: "etcdserver: Peer URLs already exists" },
  // etcd returns this message with the code Unknown, although client libraries list it as FailedPrecondition.
  notEnoughStartedMembers: {
    code: "Unknown",
    message: "etcdserver: re-configuration failed due to not enough started members",
  },
  badMemberUrls: { code: "InvalidArgument", message: "etcdserver: given member URLs are invalid" },
  memberNotFound: { code: "NotFound", message: "etcdserver: member not found" },
  memberNotLearner: {
    code: "FailedPrecondition",
    message: "etcdserver: can only promote a learner member",
  },
  learnerNotReady: {
    code: "FailedPrecondition",
    message: "etcdserver: can only promote a learner member which is in sync with leader",
  },
  tooManyLearners: {
    code: "FailedPrecondition",
    message: "etcdserver: too many learner members in cluster",
  },

  rootUserNotExist: { code: "FailedPrecondition", message: "etcdserver: root user does not exist" },
  rootRoleNotExist: {
    code: "FailedPrecondition",
    message: "etcdserver: root user does not have root role",
  },
  userExists: { code: "FailedPrecondition", message: "etcdserver: user name already exists" },
  userEmpty: { code: "InvalidArgument", message: "etcdserver: user name is empty" },
  userNotFound: { code: "FailedPrecondition", message: "etcdserver: user name not found" },
  roleExists: { code: "FailedPrecondition", message: "etcdserver: role name already exists" },
  roleNotFound: { code: "FailedPrecondition", message: "etcdserver: role name not found" },
  roleEmpty: { code: "InvalidArgument", message: "etcdserver: role name is empty" },
  /** etcd has no such error: it crashes when it stores a user or role name of this length. */
  nameTooLong: {
    code: "InvalidArgument",
    message: `etcdserver: user or role name is longer than ${nameBytesMax} bytes`,
  },
  authFailed: {
    code: "InvalidArgument",
    message: "etcdserver: authentication failed, invalid user ID or password",
  },
  // This is the text of an internal error of etcd, which it sends to the client unchanged.
  noPasswordUser: {
    code: "Unknown",
    message: "auth: authentication failed, password was given for no password user",
  },
  permissionNotGiven: { code: "InvalidArgument", message: "etcdserver: permission not given" },
  permissionDenied: { code: "PermissionDenied", message: "etcdserver: permission denied" },
  roleNotGranted: { code: "FailedPrecondition", message: "etcdserver: role is not granted to the user" },
  permissionNotGranted: {
    code: "FailedPrecondition",
    message: "etcdserver: permission is not granted to the role",
  },
  authNotEnabled: { code: "FailedPrecondition", message: "etcdserver: authentication is not enabled" },
  invalidAuthToken: { code: "Unauthenticated", message: "etcdserver: invalid auth token" },
  invalidAuthManagement: { code: "InvalidArgument", message: "etcdserver: invalid auth management" },
  authOldRevision: { code: "InvalidArgument", message: "etcdserver: revision of auth store is old" },

  noLeader: { code: "Unavailable", message: "etcdserver: no leader" },
  notLeader: { code: "FailedPrecondition", message: "etcdserver: not leader" },
  leaderChanged: { code: "Unavailable", message: "etcdserver: leader changed" },
  stopped: { code: "Unavailable", message: "etcdserver: server stopped" },
  timeout: { code: "Unavailable", message: "etcdserver: request timed out" },
  timeoutLeaderFailure: {
    code: "Unavailable",
    message: "etcdserver: request timed out, possibly due to previous leader failure",
  },
  timeoutConnectionLost: {
    code: "Unavailable",
    message: "etcdserver: request timed out, possibly due to connection lost",
  },
  timeoutLeaderTransfer: {
    code: "Unknown",
    message: "etcdserver: request timed out, leader transfer took too long",
  },
  unhealthy: { code: "Unavailable", message: "etcdserver: unhealthy cluster" },
  corrupt: { code: "DataLoss", message: "etcdserver: corrupt cluster" },
  notSupportedForLearner: {
    code: "FailedPrecondition",
    message: "etcdserver: rpc not supported for learner",
  },
  badLeaderTransferee: { code: "FailedPrecondition", message: "etcdserver: bad leader transferee" },

  wrongDowngradeVersionFormat: {
    code: "InvalidArgument",
    message: "etcdserver: wrong downgrade target version format",
  },
  invalidDowngradeTargetVersion: {
    code: "InvalidArgument",
    message: "etcdserver: invalid downgrade target version",
  },
  clusterVersionUnavailable: {
    code: "FailedPrecondition",
    message: "etcdserver: cluster version not found during downgrade",
  },
  downgradeInProcess: {
    code: "FailedPrecondition",
    message: "etcdserver: cluster has a downgrade job in progress",
  },

  // The errors of the Lock and Election services. etcd assigns them no gRPC code.
  lockSessionExpired: { code: "Unknown", message: "mutex: session is expired" },
  electionNoLeader: { code: "Unknown", message: "election: no leader" },
  electionNotLeader: { code: "Unknown", message: "election: not leader" },
  leaderKeyMissing: { code: "Unknown", message: `"leader" field must be provided` },

  // The message of Go's context.DeadlineExceeded, which etcd returns for a request that found no leader.
  notProposed: { code: "DeadlineExceeded", message: "context deadline exceeded" },
  /** An unexpected exception, on which etcd would exit. Its cause is only logged, since it may reveal user data. */
  internal: { code: "Internal", message: "etcdserver: internal error; the member's log has the cause" },
  canceled: { code: "Canceled", message: "etcdserver: request canceled" },
  deadlineExceeded: { code: "DeadlineExceeded", message: "etcdserver: context deadline exceeded" },
} as const satisfies Readonly<Record<string, ErrorEntry>>;

export type ApiErrorName = keyof typeof apiErrors;

/** The error that a handler throws or rejects with. The client receives it unchanged. */
export class ApiError extends Error {
  override readonly name = "ApiError";
  readonly code: ErrorCode;

  constructor(code: ErrorCode, message: string) {
    super(message);
    this.code = code;
  }
}

export function apiError(name: ApiErrorName): ApiError {
  const { code, message } = apiErrors[name];
  return new ApiError(code, message);
}

export function throwIf(name: ApiErrorName | undefined): void {
  if (name !== undefined) throw apiError(name);
}

/** The error for a write that took effect, but whose response would have exhausted the member's memory. */
export function responseDropped(): ApiError {
  return new ApiError(
    "ResourceExhausted",
    "etcdlike: the request was applied, but its response was too large for the member's memory and was dropped",
  );
}

/** The error for a new member whose peer URL is listed in --blocked-peer-urls. */
export function blockedPeerUrl(url: string): ApiError {
  return new ApiError(
    "FailedPrecondition",
    `etcdlike: cannot add a member with the peer URL ${url}, because --blocked-peer-urls lists it`,
  );
}

/** The error for a membership change that --membership-manager forbids. */
export function managedMembership(manager: string): ApiError {
  return new ApiError(
    "FailedPrecondition",
    `etcdlike: membership is managed by ${manager} (to override, see --membership-manager)`,
  );
}

/** Returns the text that a Go client prints for an error. Watch cancel reasons use this form, and clients match it. */
export function rpcErrorText({ code, message }: ErrorEntry): string {
  return `rpc error: code = ${code} desc = ${message}`;
}

/** Returns the error for a request whose revision cannot be read. */
export function revisionError({ reason }: RevisionFailure): ApiError {
  return apiError(reason === "compacted" ? "compacted" : "futureRevision");
}

/** Returns the error of a read or snapshot that had to give way to maintenance. */
export function endedForSpace(): ApiError {
  return new ApiError(
    "Unavailable",
    "etcdlike: the read was ended because the member needs its space; try again",
  );
}
