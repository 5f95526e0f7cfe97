// Reads what the header fields of a request say about a gRPC call. Equal heads are read once, and their calls share the
// result.

import { timeoutUnitMs } from "../../api/call.ts";
import { ApiError } from "../../api/errors.ts";
import type { RequestHead } from "./http2/request-head.ts";
import type { MethodMetrics } from "./metrics.ts";
import type { Route } from "./routes.ts";
import { unknownMethod } from "./status.ts";

/** A route and the counters of its method. */
export interface Target {
  readonly kind: "target";
  readonly route: Route;
  readonly metrics: MethodMetrics;
}

/** The error that answers a request which cannot become a call. */
export interface Refusal {
  readonly kind: "refusal";
  readonly httpStatus: number;
  readonly error: ApiError;
}

export interface GrpcHead {
  readonly kind: "grpc";
  /** The route of the call, or the error that refuses it. */
  readonly target: Target | Refusal;
  /** How long the client waits for the answer, counted from the arrival of the request. */
  readonly timeoutMs: number | undefined;
  /** The compression of those messages that are marked as compressed; "identity" when the client named none. */
  readonly encoding: string;
  /** The content type of the answer. Its subtype is that of the request. */
  readonly contentType: string;
  /**
   * The first fields of the answer, names and values in turn. Undefined for the fields that almost every answer begins
   * with.
   */
  readonly answerFields: readonly string[] | undefined;
  /** The first value of each text field by its lower-case name, without the timeout. */
  readonly metadata: ReadonlyMap<string, string>;
}

/** A request that is not gRPC. The HTTP routes serve it. */
export interface HttpHead {
  readonly kind: "http";
}

export type Head = GrpcHead | HttpHead;

const grpcType = "application/grpc";

/** Reads a head, unless an equal one was read before, or one with only another timeout. */
export function headOf(request: RequestHead, targets: ReadonlyMap<string, Target>): Head {
  request.extension ??= readVariant(request, targets) ?? readHead(request, targets);
  return request.extension as Head;
}

function readVariant({ variant }: RequestHead, targets: ReadonlyMap<string, Target>): Head | undefined {
  if (variant === undefined) return undefined;
  const known = headOf(variant.of, targets);
  const timeoutMs = readTimeout(variant.timeout);
  if (known.kind !== "grpc" || known.target.kind !== "target" || typeof timeoutMs !== "number")
    return undefined;
  const { kind, target, encoding, contentType, answerFields, metadata } = known;
  return { kind, target, timeoutMs, encoding, contentType, answerFields, metadata };
}

function readHead(request: RequestHead, targets: ReadonlyMap<string, Target>): Head {
  const metadata = new Map<string, string>();
  let malformedBinary: string | undefined;
  for (let i = 0; i < request.fields.length; i += 2) {
    const name = request.fields[i] as string;
    const value = request.fields[i + 1] as string;
    if (name.endsWith("-bin")) {
      if (isBase64(value)) continue;
      const [what, where] = [JSON.stringify(textOf(value)), JSON.stringify(name)];
      malformedBinary ??= `malformed binary metadata ${what} in header ${where}: illegal base64 data`;
    } else if (!metadata.has(name)) metadata.set(name, value);
  }
  const contentType = answerType(metadata.get("content-type") ?? "");
  if (contentType === undefined) return { kind: "http" };
  const encoding = metadata.get("grpc-encoding") ?? "identity";
  const timeout = readTimeout(metadata.get("grpc-timeout"));
  metadata.delete("grpc-timeout");
  const target = refusalOf(request, { timeout, malformedBinary }) ?? targets.get(request.path);
  return {
    kind: "grpc",
    target: target ?? { kind: "refusal", httpStatus: 200, error: unknownMethod(textOf(request.path)) },
    timeoutMs: typeof timeout === "number" ? timeout : undefined,
    encoding,
    contentType,
    answerFields: answerFields(contentType, encoding),
    metadata,
  };
}

function refusalOf(
  request: RequestHead,
  {
    timeout,
    malformedBinary,
  }: { readonly timeout: number | string | undefined; readonly malformedBinary: string | undefined },
): Refusal | undefined {
  if (request.isTooLarge) {
    const error = new ApiError("ResourceExhausted", "grpc: received headers larger than max");
    return { kind: "refusal", httpStatus: 200, error };
  }
  if (request.method !== "POST") {
    const text = `Received a HEADERS frame with :method ${JSON.stringify(request.method)} which should be POST`;
    return { kind: "refusal", httpStatus: 405, error: new ApiError("Internal", text) };
  }
  const problem = typeof timeout === "string" ? timeout : malformedBinary;
  if (problem === undefined) return undefined;
  return { kind: "refusal", httpStatus: 400, error: new ApiError("Internal", problem) };
}

/** Returns the content type of the answer as a Go server gives it, or undefined when the request is not gRPC. */
function answerType(type: string): string | undefined {
  if (!type.startsWith(grpcType)) return undefined;
  const next = type[grpcType.length];
  if (next !== undefined && next !== "+" && next !== ";") return undefined;
  const subtype = type.slice(grpcType.length + 1);
  return subtype === "" ? grpcType : `${grpcType}+${subtype}`;
}

/**
 * Returns the first fields of an answer, or undefined for the usual ones. Clients that compress get compressed answers.
 */
function answerFields(contentType: string, encoding: string): readonly string[] | undefined {
  if (contentType === grpcType && encoding !== "gzip") return undefined;
  const compression = encoding === "gzip" ? ["grpc-encoding", "gzip"] : [];
  return [":status", "200", "content-type", contentType, ...compression];
}

/** Returns a field value, which comes as latin1, as UTF-8 text for an error message. */
function textOf(value: string): string {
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
  const quoted = JSON.stringify(textOf(text));
  if (text.length < 2) return `malformed grpc-timeout: transport: timeout string is too short: ${quoted}`;
  if (text.length > 9) return `malformed grpc-timeout: transport: timeout string is too long: ${quoted}`;
  if (unit === undefined)
    return `malformed grpc-timeout: transport: timeout unit is not recognized: ${quoted}`;
  return `malformed grpc-timeout: strconv.ParseUint: parsing ${JSON.stringify(textOf(digits))}: invalid syntax`;
}
