// The interface to the API server. transport.ts implements it; tests that inject faults have their own implementations.

export interface ApiRequest {
  readonly method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  readonly path: string;
  readonly query?: Readonly<Record<string, string>>;
  /** Bytes are sent as they are, and anything else as JSON. */
  readonly body?: unknown;
  /** The Content-Type of the body, JSON by default. For a PATCH request, it selects the patch type. */
  readonly contentType?: string;
  /** The Accept header, JSON by default. */
  readonly accept?: string;
  /** Parses the response, instead of JSON.parse. */
  readonly parse?: (json: string) => unknown;
  readonly signal?: AbortSignal;
  /** The timeout for the request and the whole response; 30 s by default. */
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
  /** Resolves with the parsed response body. Rejects with ApiError when the status is 400 or more. */
  request(request: ApiRequest): Promise<unknown>;
  /** Resolves when the server ends the stream. Rejects with ApiError, or with the connection's error. */
  watch(request: WatchRequest): Promise<void>;
}

export const patchTypes = {
  merge: "application/merge-patch+json",
  apply: "application/apply-patch+yaml",
} as const;

/** Thrown when the API server rejects a request. `reason` is the Status reason, such as NotFound, Conflict or Expired. */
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

/** Whether a write failed because the object with the given UID was deleted, or was replaced by one with the same name. */
export function isGoneOrReplaced(error: unknown): error is ApiError {
  return isStatus(error, 404, 409) || (isStatus(error, 422) && error.message.includes("metadata.uid"));
}

/** Converts a Status object, from an error response or a watch's ERROR event, to an ApiError. */
export function apiErrorOf(body: unknown, status: number, retryAfterMs?: number): ApiError {
  const given = typeof body === "object" && body !== null ? (body as Record<string, unknown>) : {};
  return new ApiError({
    status: typeof given["code"] === "number" ? given["code"] : status,
    reason: typeof given["reason"] === "string" ? given["reason"] : "Unknown",
    message: typeof given["message"] === "string" ? given["message"] : `HTTP status ${status}`,
    retryAfterMs,
  });
}
