// The error for a failed request. It keeps a member's error text, and rewords the gRPC library's connection errors.

import { status } from "@grpc/grpc-js";

/** Maps the gRPC library's error messages to plain descriptions. The first matching pattern wins. */
const connectionProblems: readonly (readonly [RegExp, string])[] = [
  [/ECONNREFUSED/, "connection refused"],
  [/ECONNRESET|EPIPE|^Connection dropped/, "the connection was closed"],
  [/EHOSTUNREACH|ENETUNREACH/, "no route to host"],
  [/ETIMEDOUT/, "the connection timed out"],
  [/^Name resolution failed/, "the host name cannot be resolved"],
  [
    /wrong version number|before secure TLS connection/,
    "the server does not speak TLS, or rejected the handshake",
  ],
  [/SSL routines/, "the TLS handshake failed"],
  [
    /Protocol error|Failed to connect/,
    "the server does not speak gRPC, or requires TLS or a client certificate",
  ],
];

/** A request failed, either at the member or in transport. */
export class RequestError extends Error {
  override readonly name = "RequestError";
  /** The path of the RPC, such as "/etcdserverpb.KV/Range". */
  readonly method: string;
  readonly code: number;
  /** The name of the gRPC status, such as "OUT_OF_RANGE"; "UNKNOWN" if the caller aborted the request. */
  readonly status: string;
  /** The member's own error text, or the reason why there was no response. */
  readonly details: string;

  constructor(method: string, endpoint: string, cause: unknown, timeoutMs?: number) {
    const { code = status.UNKNOWN, details, message } = Object(cause);
    const text: string = details || message || String(cause);
    const isTimeout = timeoutMs !== undefined && text.startsWith("Deadline exceeded");
    const problem = code === status.UNAVAILABLE ? connectionProblemOf(text) : undefined;
    const reason = isTimeout ? `no response within ${timeoutMs / 1000} s` : (problem ?? text);
    const action =
      method.endsWith("/Authenticate") && problem === undefined ? "authentication at" : "the request to";
    super(`${action} ${endpoint} failed: ${reason}`, { cause });
    this.method = method;
    this.code = code;
    this.status = status[code] ?? "UNKNOWN";
    this.details = reason;
  }
}

/** Rewords a connection error of the gRPC library. Returns undefined for any other text. */
function connectionProblemOf(text: string): string | undefined {
  const lastError =
    /^No connection established\. Last error: (?:Error(?: \[\w+\])?: )?(.*?)\. Resolution note/s.exec(
      text,
    )?.[1];
  const isLibraryError =
    lastError !== undefined || /^(Name resolution|Connection dropped|(read|write|Write error:) )/.test(text);
  if (!isLibraryError) return undefined;
  const alert = /alert ([a-z ]+):/.exec(text)?.[1];
  if (alert !== undefined) return `the server rejected the TLS handshake: ${alert}`;
  const known = connectionProblems.find(([pattern]) => pattern.test(text))?.[1];
  if (known !== undefined || !/certificate/i.test(lastError ?? "")) return known ?? lastError;
  return `the server's certificate cannot be trusted: ${lastError}`;
}
