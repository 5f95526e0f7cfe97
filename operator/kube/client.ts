// The port to the API server. Its adapter is transport.ts; tests that need faults use adapters of their own.

export interface ApiRequest {
  readonly method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  readonly path: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: unknown;
  /** The type of the body; JSON by default. Patches say here of which kind they are. */
  readonly contentType?: string;
  readonly signal?: AbortSignal;
  /** The time limit for the whole exchange; 30 s by default. */
  readonly timeoutMs?: number;
}

export interface WatchRequest {
  readonly path: string;
  readonly query: Readonly<Record<string, string>>;
  readonly signal: AbortSignal;
  /** Called whenever bytes arrive from the server, even if they are only a part of an event. */
  readonly onBytes: () => void;
  readonly onEvent: (event: WatchEvent) => void;
}

export interface WatchEvent {
  readonly type: string;
  readonly object: unknown;
}

export interface KubeClient {
  /** Resolves with the parsed answer. Rejects with ApiError when the status is 400 or more. */
  request(request: ApiRequest): Promise<unknown>;
  /** Resolves when the server ends the stream. Rejects with ApiError, or with the connection's error. */
  watch(request: WatchRequest): Promise<void>;
}

/** The API server records the fields that this operator sets under this name. */
export const fieldManager = "etcdlike-operator";

export const patchTypes = {
  merge: "application/merge-patch+json",
  apply: "application/apply-patch+yaml",
} as const;

/**
 * Thrown when the API server refuses a request. `reason` is Kubernetes' word, such as NotFound, AlreadyExists, Conflict
 * or Expired.
 */
export class ApiError extends Error {
  override readonly name = "ApiError";
  readonly status: number;
  readonly reason: string;
  readonly retryAfterMs: number | undefined;

  constructor(given: {
    readonly status: number;
    readonly reason: string;
    readonly message: string;
    readonly retryAfterMs?: number | undefined;
  }) {
    super(`${given.message} (${given.status} ${given.reason})`);
    this.status = given.status;
    this.reason = given.reason;
    this.retryAfterMs = given.retryAfterMs;
  }
}

export function isStatus(error: unknown, ...statuses: readonly number[]): error is ApiError {
  return error instanceof ApiError && statuses.includes(error.status);
}

/**
 * True when a change was refused because the object with the given uid is gone, or another object has its name by now.
 */
export function isGoneOrReplaced(error: unknown): error is ApiError {
  return isStatus(error, 404, 409) || (isStatus(error, 422) && error.message.includes("metadata.uid"));
}

/** Returns the ApiError for a Status object, which the API server sends as an answer, and watches as an ERROR event. */
export function apiErrorOf(body: unknown, status: number, retryAfterMs?: number): ApiError {
  const given = typeof body === "object" && body !== null ? (body as Record<string, unknown>) : {};
  return new ApiError({
    status: typeof given["code"] === "number" ? given["code"] : status,
    reason: typeof given["reason"] === "string" ? given["reason"] : "Unknown",
    message: typeof given["message"] === "string" ? given["message"] : `HTTP status ${status}`,
    retryAfterMs,
  });
}
