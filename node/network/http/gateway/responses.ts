// Builds the responses of the JSON gateway: maps gRPC status codes to HTTP statuses, and writes errors as JSON.

import { Readable } from "node:stream";
import { ApiError, type ErrorCode, errorCodes } from "../../../api/errors.ts";
import { bufferedResponse, type HttpResponse } from "../../../lib/net/http-exchange.ts";
import { htmlSafe } from "../../../wire/json-response.ts";
import { JsonError } from "../../../wire/json-scanner.ts";

const httpStatuses: Readonly<Record<ErrorCode, number>> = {
  OK: 200,
  Canceled: 499,
  Unknown: 500,
  InvalidArgument: 400,
  DeadlineExceeded: 504,
  NotFound: 404,
  AlreadyExists: 409,
  PermissionDenied: 403,
  ResourceExhausted: 429,
  FailedPrecondition: 400,
  Aborted: 409,
  OutOfRange: 400,
  Unimplemented: 501,
  Internal: 500,
  Unavailable: 503,
  DataLoss: 500,
  Unauthenticated: 401,
};

const jsonType = ["content-type", "application/json"];

/** The HTTP headers of a successful response. Grpc-Metadata-Content-Type forwards the gRPC service's content type. */
export const successHeaders: readonly string[] = [
  ...jsonType,
  "grpc-metadata-content-type",
  "application/grpc",
];

/** Returns the error for the client. Rethrows anything but an ApiError or a JsonError, because that is a bug. */
export function asApiError(error: unknown): ApiError {
  if (error instanceof ApiError) return error;
  if (error instanceof JsonError) return new ApiError("InvalidArgument", error.message);
  throw error;
}

export function errorResponse(error: ApiError): HttpResponse {
  const challenge = error.code === "Unauthenticated" ? ["www-authenticate", asciiOnly(error.message)] : [];
  return bufferedResponse(
    httpStatuses[error.code],
    [...jsonType, ...challenge],
    errorText(error, JSON.stringify),
  );
}

/** Returns the response of a stream that failed before its first message. */
export function streamErrorResponse(error: ApiError): HttpResponse {
  return { status: httpStatuses[error.code], fields: jsonType, body: Readable.from([errorChunk(error)]) };
}

/** Returns the final JSON line of a stream that fails after its first response. */
export function errorChunk(error: ApiError): Uint8Array {
  return Buffer.from(`{"error":${errorText(error, htmlSafe)}}\n`);
}

function errorText({ code, message }: ApiError, quote: (text: string) => string): string {
  return `{"code":${errorCodes.indexOf(code)},"message":${quote(message)}}`;
}

/** Replaces everything but printable ASCII, which is all that a header value may contain. */
function asciiOnly(text: string): string {
  return text.replaceAll(/[^ -~]/g, "?");
}
