// Parses the headers of a gRPC request. Identical headers are parsed once, and their calls share the result.

import { timeoutUnitMs } from "../../api/call.ts";
import { ApiError } from "../../api/errors.ts";
import type { CallCost } from "./call-memory.ts";
import type { RequestHead } from "./http2/request-head.ts";
import type { MethodMetrics } from "./metrics.ts";
import type { Route } from "./routes.ts";
import { unknownMethod } from "./status.ts";

/** The method that a request calls: its route and its metrics. */
export interface Target {
  readonly kind: "target";
  readonly route: Route;
  readonly metrics: MethodMetrics;
  readonly cost: CallCost;
}

/** The error response to a request that is rejected before it reaches a handler. */
export interface Rejection {
  readonly kind: "rejection";
  readonly httpStatus: number;
  readonly error: ApiError;
}

export interface GrpcHead {
  readonly kind: "grpc";
  /** The route of the call, or the error that rejects it. */
  readonly target: Target | Rejection;
  /** How long the client waits for the response, counted from the arrival of the request. */
  readonly timeoutMs: number | undefined;
  /** The compression of messages with the compressed flag; "identity" when the client specified none. */
  readonly encoding: string;
  /** The content type of the response, which has the request's subtype. */
  readonly contentType: string;
  /** The response headers, as alternating names and values. Undefined for the default headers. */
  readonly responseHeaders: readonly string[] | undefined;
  /** The gRPC metadata: the first value of each non-binary header by lower-case name, except `grpc-timeout`. */
  readonly metadata: ReadonlyMap<string, string>;
}

/** A request that is not gRPC. The HTTP routes serve it. */
export interface HttpHead {
  readonly kind: "http";
}

export type Head = GrpcHead | HttpHead;

const grpcMediaType = "application/grpc";

/** Parses request headers, or reuses the result for earlier headers that differ at most in the timeout. */
export function headOf(request: RequestHead, targets: ReadonlyMap<string, Target>): Head {
  request.parsed ??= parseVariant(request, targets) ?? readHead(request, targets);
  return request.parsed as Head;
}

function parseVariant({ variant }: RequestHead, targets: ReadonlyMap<string, Target>): Head | undefined {
  if (variant === undefined) return undefined;
  const known = headOf(variant.of, targets);
  const timeoutMs = readTimeout(variant.timeout);
  if (known.kind !== "grpc" || known.target.kind !== "target" || typeof timeoutMs !== "number")
    return undefined;
  const { kind, target, encoding, contentType, responseHeaders, metadata } = known;
  return { kind, target, timeoutMs, encoding, contentType, responseHeaders, metadata };
}

function readHead(request: RequestHead, targets: ReadonlyMap<string, Target>): Head {
  const metadata = new Map<string, string>();
  let malformedBinary: string | undefined;
  for (let i = 0; i < request.fields.length; i += 2) {
    const name = request.fields[i] as string;
    const value = request.fields[i + 1] as string;
    if (name.endsWith("-bin")) {
      if (isBase64(value)) continue;
      const [what, where] = [JSON.stringify(asUtf8(value)), JSON.stringify(name)];
      malformedBinary ??= `malformed binary metadata ${what} in header ${where}: illegal base64 data`;
    } else metadata.getOrInsert(name, value);
  }
  const contentType = responseContentType(metadata.get("content-type") ?? "");
  if (contentType === undefined) return { kind: "http" };
  const encoding = metadata.get("grpc-encoding") ?? "identity";
  const timeout = readTimeout(metadata.get("grpc-timeout"));
  metadata.delete("grpc-timeout");
  const target = rejectionOf(request, { timeout, malformedBinary }) ?? targets.get(request.path);
  return {
    kind: "grpc",
    target: target ?? { kind: "rejection", httpStatus: 200, error: unknownMethod(asUtf8(request.path)) },
    timeoutMs: typeof timeout === "number" ? timeout : undefined,
    encoding,
    contentType,
    responseHeaders: responseHeaders(contentType, encoding),
    metadata,
  };
}

function rejectionOf(
  request: RequestHead,
  {
    timeout,
    malformedBinary,
  }: { readonly timeout: number | string | undefined; readonly malformedBinary: string | undefined },
): Rejection | undefined {
  if (request.isTooLarge) {
    const error = new ApiError("ResourceExhausted", "grpc: received headers larger than max");
    return { kind: "rejection", httpStatus: 200, error };
  }
  if (request.method !== "POST") {
    const text = `Received a HEADERS frame with :method ${JSON.stringify(request.method)} which should be POST`;
    return { kind: "rejection", httpStatus: 405, error: new ApiError("Internal", text) };
  }
  const problem = typeof timeout === "string" ? timeout : malformedBinary;
  if (problem === undefined) return undefined;
  return { kind: "rejection", httpStatus: 400, error: new ApiError("Internal", problem) };
}

/** Returns the response content type that a Go server would use, or undefined when the request is not gRPC. */
function responseContentType(type: string): string | undefined {
  if (!type.startsWith(grpcMediaType)) return undefined;
  const next = type[grpcMediaType.length];
  if (next !== undefined && next !== "+" && next !== ";") return undefined;
  const subtype = type.slice(grpcMediaType.length + 1);
  return subtype === "" ? grpcMediaType : `${grpcMediaType}+${subtype}`;
}

/** Returns the response headers, or undefined for the defaults. Clients that compress get compressed responses. */
function responseHeaders(contentType: string, encoding: string): readonly string[] | undefined {
  if (contentType === grpcMediaType && encoding !== "gzip") return undefined;
  const compression = encoding === "gzip" ? ["grpc-encoding", "gzip"] : [];
  return [":status", "200", "content-type", contentType, ...compression];
}

/** Converts a field value from latin1 to UTF-8 text for an error message. */
function asUtf8(value: string): string {
  return Buffer.from(value, "latin1").toString("utf8");
}

function isBase64(value: string): boolean {
  return /^[A-Za-z0-9+/]*={0,2}$/.test(value.replaceAll(",", "").replaceAll(" ", ""));
}

/** Returns the timeout in milliseconds, or the error message of a Go server when the field is malformed. */
function readTimeout(text: string | undefined): number | string | undefined {
  if (text === undefined) return undefined;
  const unit = timeoutUnitMs[text.slice(-1)];
  const digits = text.slice(0, -1);
  if (unit !== undefined && /^\d{1,8}$/.test(digits)) return Number(digits) * unit;
  const quoted = JSON.stringify(asUtf8(text));
  if (text.length < 2) return `malformed grpc-timeout: transport: timeout string is too short: ${quoted}`;
  if (text.length > 9) return `malformed grpc-timeout: transport: timeout string is too long: ${quoted}`;
  if (unit === undefined)
    return `malformed grpc-timeout: transport: timeout unit is not recognized: ${quoted}`;
  return `malformed grpc-timeout: strconv.ParseUint: parsing ${JSON.stringify(asUtf8(digits))}: invalid syntax`;
}
