// The content of one audit log line. An entry has no field that could hold a value, a password or a token.

import type { LeaseId } from "../../lib/ids.ts";
import type { RemoteClient } from "../../lib/net/remote-client.ts";

/** Only "read" and "write" depend on the settings. The other kinds are always logged. */
export type AuditKind = "write" | "read" | "lease" | "login" | "admin";

export type AuditOutcome =
  | "ok"
  /** The member or the cluster declined the request. */
  | "rejected"
  /**
   * A change was interrupted, for example by a timeout. It may have been applied, or may still be. A lock or an election
   * that fails after it has put its key also has this outcome.
   */
  | "unknown"
  /** A read or a login was interrupted. */
  | "failed";

/** One operation on a key or a range. */
export interface KeyOperation {
  readonly op: "put" | "delete" | "get" | "compare" | "watch" | "list";
  readonly key: Uint8Array;
  /** As in etcd's requests: empty for a single key, and a zero byte for all keys from `key` on. */
  readonly rangeEnd: Uint8Array;
  /** The lease of a put. */
  readonly lease: LeaseId | undefined;
  /** The number of keys that a delete has removed, if it is known. */
  readonly deleted: number | undefined;
}

/** What a request acted on. */
export interface Subject {
  readonly keys?: readonly KeyOperation[] | undefined;
  /** The number of further keys, which are not known here. */
  readonly omittedKeys?: number | undefined;
  /** At most four more fields, such as a role's name. Bytes are a key. */
  readonly details?: Readonly<Record<string, string | number | boolean | Uint8Array | undefined>>;
}

export interface AuditEntry {
  readonly kind: AuditKind;
  /** The service and the method, such as `KV.Put`. It is never a client's text. */
  readonly method: string;
  readonly user: string;
  /** Undefined if the member itself has acted. */
  readonly client: RemoteClient | undefined;
  readonly subject: Subject;
  readonly outcome: AuditOutcome;
  readonly error: { readonly code: string; readonly message: string | undefined } | undefined;
  readonly revision: number;
}

export interface AuditSink {
  /** Never blocks. It keeps no reference to the entry's bytes. */
  write(entry: AuditEntry): void;
  /** Counts a line that could not be built because of a bug. */
  fail(error: unknown): void;
}
