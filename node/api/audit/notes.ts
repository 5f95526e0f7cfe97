// The facts about a request that only its handler knows, because they are in neither the request nor the response.

import type { Requester } from "../../core/auth/requester.ts";
import type { LeaseId } from "../../lib/ids.ts";
import type { ApiError } from "../errors.ts";

/** The result of checking a client's token or certificate. */
export type Identity = Requester | "invalidToken";

/** A handler fills in `Call.auditNotes` while it runs, and the audit log reads them when the request has finished. */
export interface AuditNotes {
  /** The identity under which the request ran. It is undefined if the handler has not checked one. */
  identity?: Identity | undefined;
  /** The number of keys that Unlock or Resign has deleted. */
  deleted?: number | undefined;
  /** The lease that Lock, Campaign or Proclaim has granted because the request had none. */
  grantedLease?: LeaseId | undefined;
  /** True once a write of a lock or an election has been applied. The request can still fail afterwards. */
  hasWritten?: boolean | undefined;
  /** The error that has ended a stream, if the client is not told about it. */
  hiddenError?: ApiError | undefined;
}

/** Keeps the first user that a handler has identified, even if that user's token is invalid at a later check. */
export function noteIdentity(notes: AuditNotes, identity: Identity): void {
  const hasUser = typeof notes.identity === "object" && notes.identity.username !== "";
  if (!hasUser) notes.identity = identity;
}
