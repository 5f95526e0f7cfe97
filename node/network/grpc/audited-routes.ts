// Wraps route handlers so that the audit log sees their results, also those that no client waits for any more. When the
// audit log is off, the routes are not wrapped. The transport reports the requests that never reach a handler.

import type { AuditLog, StartedRequest } from "../../api/audit/audit-log.ts";
import { type AuditedMethod, auditedMethods } from "../../api/audit/methods.ts";
import type { AuditNotes, Identity } from "../../api/audit/notes.ts";
import type { Call, Reply } from "../../api/call.ts";
import { type ApiError, apiError } from "../../api/errors.ts";
import { must, never } from "../../lib/assert.ts";
import type { LeaseId } from "../../lib/ids.ts";
import type { Route } from "./routes.ts";

export function audited(routes: readonly Route[], audit: AuditLog): readonly Route[] {
  return routes.map((route) => auditedRoute(route, audit));
}

function auditedRoute(route: Route, audit: AuditLog): Route {
  const method = must(auditedMethods.get(route.path), "every method is audited", { path: route.path });
  switch (route.kind) {
    case "direct": {
      const { handler } = route;
      const wrapped: typeof handler = (request, call, reply) => {
        const recording = new Recording(audit, method, request, call, reply);
        try {
          handler(request, call, recording);
        } catch (error) {
          recording.fail(error);
        }
      };
      return { ...route, handler: wrapped };
    }
    case "unary": {
      const { handler } = route;
      const wrapped: typeof handler = async (request, call) => {
        const recording = new Recording(audit, method, request, call, undefined);
        try {
          const response = await handler(request, call);
          recording.succeed(response);
          return response;
        } catch (error) {
          recording.fail(error);
          throw error;
        }
      };
      return { ...route, handler: wrapped };
    }
    case "serverStream": {
      const { handler } = route;
      const wrapped: typeof handler = (request, call) => {
        const recording = new Recording(audit, method, request, call, undefined);
        try {
          return recordFirst(recording, handler(request, call));
        } catch (error) {
          recording.fail(error);
          throw error;
        }
      };
      return { ...route, handler: wrapped };
    }
    // The Watch service records each watch, and the transport records the error that ends a stream.
    case "bidi":
      return route;
    default:
      return never(route);
  }
}

/** Records a server stream at its first response, because it may stay open for days. */
async function* recordFirst(recording: Recording, responses: AsyncIterable<unknown>): AsyncIterable<unknown> {
  try {
    for await (const response of responses) {
      recording.succeed(response);
      yield response;
    }
    recording.fail(recording.hiddenError ?? apiError("canceled"));
  } catch (error) {
    recording.fail(error);
    throw error;
  }
}

/** Records the first result of a request, and passes every result on to `reply`. It also holds the handler's notes. */
class Recording implements StartedRequest, AuditNotes, Reply<unknown> {
  readonly method: AuditedMethod;
  readonly request: unknown;
  readonly call: Pick<Call, "metadata" | "client">;
  identity: Identity | undefined;
  deleted: number | undefined;
  grantedLease: LeaseId | undefined;
  hasWritten = false;
  hiddenError: ApiError | undefined;
  readonly #audit: AuditLog;
  readonly #reply: Reply<unknown> | undefined;
  #isRecorded = false;

  constructor(audit: AuditLog, method: AuditedMethod, request: unknown, call: Call, reply?: Reply<unknown>) {
    this.method = method;
    this.request = request;
    this.call = call;
    this.#audit = audit;
    this.#reply = reply;
    call.auditNotes = this;
  }

  succeed(response: unknown, release?: () => void): void {
    if (!this.#isRecorded) this.#audit.succeeded(this, response);
    this.#isRecorded = true;
    this.#reply?.succeed(response, release);
  }

  fail(error: unknown): void {
    if (!this.#isRecorded) this.#audit.failed(this, error);
    this.#isRecorded = true;
    this.#reply?.fail(error);
  }
}
