// The outcome of applying an entry. Every member computes the same outcome, but only the member that got the request
// from a client sends the response.

import type { LeaseId } from "../../lib/ids.ts";
import type {
  AlarmMember,
  OutgoingDeleteRangeResponse,
  OutgoingPutResponse,
  OutgoingTxnResponse,
} from "../../wire/rpc.ts";
import type { AuthRejection } from "../auth/auth-store.ts";
import type { ChangeRejection } from "../membership/change.ts";
import type { Member } from "../membership/member.ts";

/** Why a request was rejected. Each value is the name of the error that the client gets. */
export type Rejection =
  | AuthRejection
  | ChangeRejection
  | "compacted"
  | "corrupt"
  | "futureRevision"
  | "keyNotFound"
  | "leaseExists"
  | "leaseNotFound"
  | "leaseTtlTooLarge"
  | "noSpace"
  /** The request's deadline passed before any leader accepted it. */
  | "notProposed"
  | "requestTooLarge"
  | "stopped"
  | "timeout"
  | "timeoutConnectionLost"
  | "timeoutLeaderFailure"
  | "tooManyRequests";

/** The keys that a lease's revocation has deleted. They are listed only for the audit log of the proposing member. */
export interface RevokedKeys {
  /** The first keys, each cut to a bounded length. */
  readonly keys: readonly Uint8Array[];
  readonly count: number;
}

/** The response to an applied request, by request type. Its header has no cluster ID, member ID or term yet. */
export type Applied =
  | { readonly case: "put"; readonly value: OutgoingPutResponse }
  | { readonly case: "deleteRange"; readonly value: OutgoingDeleteRangeResponse }
  | { readonly case: "txn"; readonly value: OutgoingTxnResponse }
  /** A deletion or transaction was applied, but its response exceeded this member's `responseBytesMax`. */
  | { readonly case: "responseDropped" }
  | { readonly case: "compaction"; readonly revision: number }
  | { readonly case: "leaseGrant"; readonly id: LeaseId; readonly ttlSeconds: number }
  | { readonly case: "leaseRevoke"; readonly revoked?: RevokedKeys }
  | { readonly case: "leaseCheckpoint" }
  | { readonly case: "alarm"; readonly alarms: readonly AlarmMember[] }
  | { readonly case: "membership" }
  /** A user or role was changed, or authentication was enabled or disabled. */
  | { readonly case: "authChange" }
  /** A user authenticated. The token is empty when this member does not keep tokens. */
  | { readonly case: "authenticate"; readonly token: string; readonly authRevision: number }
  /** The members after the change, sorted by id. */
  | { readonly case: "confChange"; readonly members: readonly Member[] }
  /** The request changes no state and needs no response, such as a read that another member proposed. */
  | { readonly case: "nothing" };

export type Outcome =
  | {
      readonly ok: true;
      /** The store's revision after the request. */
      readonly revision: number;
      readonly applied: Applied;
    }
  | { readonly ok: false; readonly rejection: Rejection };

export function rejected(rejection: Rejection): Outcome {
  return { ok: false, rejection };
}
