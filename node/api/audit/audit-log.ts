// The audit log: it decides which requests get a line, and with which user and outcome. It knows neither the transport
// nor the format and destination of lines. No method throws, because they are called while entries are applied. It is
// tested with a real replica in member/audit-log.test.ts, and with members in test/e2e/observe/audit-log.test.ts.

import type { Outcome } from "../../core/apply/outcome.ts";
import { anonymous } from "../../core/auth/requester.ts";
import { must } from "../../lib/assert.ts";
import type { LeaseId } from "../../lib/ids.ts";
import type { AuthenticateRequest, ResponseHeader, TxnRequest, WatchCreateRequest } from "../../wire/rpc.ts";
import { services } from "../../wire/services.ts";
import type { Call } from "../call.ts";
import { ApiError, apiErrors, type ErrorEntry, responseDropped } from "../errors.ts";
import type { MemberApi } from "../member-api.ts";
import type { AuditEntry, AuditKind, AuditOutcome, AuditSink, KeyOperation, Subject } from "./entry.ts";
import { operationsOfTxn, prefixMatcher, rejectedTxnSubject } from "./key-operations.ts";
import { type AuditedMethod, auditedMethods, noSubject, revocationSubject, watchSubject } from "./methods.ts";
import type { AuditNotes } from "./notes.ts";

export interface AuditSettings {
  readonly logsReads: boolean;
  /** Reads and writes are logged only if they touch one of these prefixes. Empty means all keys. */
  readonly prefixes: readonly Uint8Array[];
}

export type AuditedCall = Pick<Call, "metadata" | "client">;

/** A request that has been passed to its handler. */
export interface StartedRequest extends Readonly<AuditNotes> {
  readonly method: AuditedMethod;
  readonly call: AuditedCall;
  /** Undefined if the request could not be decoded, and for a bidirectional stream. */
  readonly request: unknown;
}

const watchMethod = must(auditedMethods.get(services.watch.watch.path), "Watch is an audited method");

export class AuditLog {
  readonly #sink: AuditSink;
  readonly #logsReads: boolean;
  readonly #matches: ((operation: KeyOperation) => boolean) | undefined;
  #attachedApi: MemberApi | undefined;

  constructor(sink: AuditSink, { logsReads, prefixes }: AuditSettings) {
    this.#sink = sink;
    this.#logsReads = logsReads;
    this.#matches = prefixes.length === 0 ? undefined : prefixMatcher(prefixes);
  }

  /** Call this once, before the replica starts. */
  attach(api: MemberApi): void {
    this.#attachedApi = api;
  }

  /** Records a handler's response, even if the client no longer waits for it. This is the hot path of puts. */
  succeeded(started: StartedRequest, response: unknown): void {
    this.#record(started, "ok", response, undefined);
  }

  /** Records a handler's error. An error that is not an ApiError is a bug, and the client sees it as an internal error. */
  failed(started: StartedRequest, thrown: unknown): void {
    const error = thrown instanceof ApiError ? thrown : apiErrors.internal;
    this.#record(started, outcomeOf(started, error), undefined, error);
  }

  /** Records a request that was rejected before its handler ran. `request` is undefined if it was not decoded. */
  rejected(call: AuditedCall, path: string, request: unknown, error: ErrorEntry): void {
    const method = auditedMethods.get(path);
    if (method !== undefined) this.#record({ method, call, request }, "rejected", undefined, error);
  }

  /** Records the error of a bidirectional stream, if it is a rejection. Streams also end when a member stops. */
  streamFailed(call: AuditedCall, path: string, error: ErrorEntry): void {
    if (!isInterruption(error)) this.rejected(call, path, undefined, error);
  }

  /** Records the creation of a watch. `error` is undefined if it was created. */
  watchRequested(call: AuditedCall, request: WatchCreateRequest, error: ErrorEntry | undefined): void {
    const method = { ...watchMethod, subjectOf: () => watchSubject(request) };
    this.#record({ method, call, request }, error === undefined ? "ok" : "rejected", undefined, error);
  }

  /** Records the revocation of an expired lease, which this member has proposed as the leader. */
  leaseExpired(id: LeaseId, result: Outcome): void {
    // A rejected revocation has deleted nothing, and is repeated if the lease still exists.
    if (!result.ok && (result.rejection === "notProposed" || !isInterruption(apiErrors[result.rejection])))
      return;
    const revoked = result.ok && result.applied.case === "leaseRevoke" ? result.applied.revoked : undefined;
    this.#write({
      kind: "lease",
      method: "Lease.Expired",
      user: "",
      client: undefined,
      subject: this.#withinPrefixes(revocationSubject(id, revoked)),
      outcome: result.ok ? "ok" : "unknown",
      error: result.ok ? undefined : apiErrors[result.rejection],
      revision: result.ok ? result.revision : this.#api.currentRevision,
    });
  }

  #record(started: StartedRequest, outcome: AuditOutcome, response: unknown, error?: ErrorEntry): void {
    try {
      const { method, call } = started;
      const kind = kindOf(started);
      if (kind === "read" && !this.#logsReads && outcome !== "rejected") return;
      const subject = subjectOf(started, outcome, response);
      if (!this.#isSelected(started, kind, subject, outcome)) return;
      const header = (response as { readonly header?: ResponseHeader } | undefined)?.header;
      this.#sink.write({
        kind,
        method: method.name,
        user: this.#nameOf(started),
        client: call.client,
        subject: kind === "lease" ? this.#withinPrefixes(subject) : subject,
        outcome,
        error: error === undefined ? undefined : { code: error.code, message: safeMessageOf(error) },
        revision: header?.revision || this.#api.currentRevision,
      });
    } catch (bug) {
      this.#sink.fail(bug);
    }
  }

  #write(entry: AuditEntry): void {
    try {
      this.#sink.write(entry);
    } catch (bug) {
      this.#sink.fail(bug);
    }
  }

  #nameOf({ method, call, request, identity }: StartedRequest): string {
    if (method.kind === "login" && request !== undefined) return (request as AuthenticateRequest).name;
    // The token is only looked up if no handler has done so, for example because the request was malformed.
    const who = identity ?? this.#api.callers.identify({ metadata: call.metadata });
    if (who === "invalidToken") return "";
    return who === anonymous ? (call.client?.commonName ?? "") : who.username;
  }

  /** Applies the prefixes to reads and writes. */
  #isSelected(started: StartedRequest, kind: AuditKind, subject: Subject, outcome: AuditOutcome): boolean {
    const matches = this.#matches;
    if (matches === undefined || (kind !== "read" && kind !== "write")) return true;
    const { keys, omittedKeys = 0 } = subject;
    if (keys?.some(matches) === true) return true;
    if (outcome === "rejected") return keys === undefined || omittedKeys > 0;
    // A transaction also counts if only a compare, or the branch that did not run, is within the prefixes.
    return isTxn(started) && operationsOfTxn(started.request as TxnRequest).some(matches);
  }

  #withinPrefixes(subject: Subject): Subject {
    return this.#matches === undefined ? subject : { ...subject, keys: subject.keys?.filter(this.#matches) };
  }

  get #api(): MemberApi {
    return must(this.#attachedApi, "the audit log is attached before it is used");
  }
}

function subjectOf(started: StartedRequest, outcome: AuditOutcome, response: unknown): Subject {
  const { method, request } = started;
  if (request === undefined) return noSubject;
  if (outcome === "rejected" && isTxn(started)) return rejectedTxnSubject(request as TxnRequest);
  return method.subjectOf(request, response, started);
}

function isTxn({ method }: StartedRequest): boolean {
  return method.path === services.kv.txn.path;
}

function kindOf({ method, request }: StartedRequest): AuditKind {
  return request !== undefined && method.isRead?.(request) === true ? "read" : method.kind;
}

const appliedWithoutResponse = responseDropped().message;

function outcomeOf(started: StartedRequest, error: ErrorEntry): AuditOutcome {
  if (error.message === appliedWithoutResponse) return "ok";
  if (started.hasWritten === true) return "unknown";
  if (!isInterruption(error)) return "rejected";
  const kind = kindOf(started);
  return kind === "read" || kind === "login" ? "failed" : "unknown";
}

const interruptionCodes: readonly string[] = [
  "Canceled",
  "DeadlineExceeded",
  "Unavailable",
  "Aborted",
  "Internal",
];

/** The Lock and Election services replace the code of these errors, so they are also recognized by their messages. */
const interruptionMessages: ReadonlySet<string> = new Set([
  ...Object.values<ErrorEntry>(apiErrors)
    .filter(({ code }) => interruptionCodes.includes(code))
    .map(({ message }) => message),
  apiErrors.timeoutLeaderTransfer.message,
]);

/** Returns true for an error that does not prove that the request had no effect. */
function isInterruption({ code, message }: ErrorEntry): boolean {
  return interruptionCodes.includes(code) || interruptionMessages.has(message);
}

const fixedMessages: ReadonlySet<string> = new Set(Object.values(apiErrors).map(({ message }) => message));
/** The services' own messages and the size limits. The messages of the JSON and protobuf decoders may quote a request. */
const ownMessage = /^(etcdserver: |etcdlike: |grpc: received .*larger than max)/;

/** Returns the error's message, or undefined if it could contain a part of the request's values or passwords. */
function safeMessageOf({ message }: ErrorEntry): string | undefined {
  return fixedMessages.has(message) || ownMessage.test(message) ? message : undefined;
}
