// Turns our errors into gRPC statuses. This is the only file that knows the status numbers.

import { ApiError, type ErrorCode, errorCodes } from "../../api/errors.ts";
import { methods } from "../../wire/services.ts";

const statusNumbers = new Map(errorCodes.map((code, number) => [code, number]));

export function statusNumber(code: ErrorCode): number {
  return statusNumbers.get(code) as number;
}

const knownServices = new Set(methods.map((method) => method.service));

/** Returns the error that a Go server gives for an unknown path. Clients use it to find out what a server supports. */
export function unknownMethod(path: string): ApiError {
  const slash = path.lastIndexOf("/");
  if (slash < 1 || !path.startsWith("/"))
    return new ApiError("Unimplemented", `malformed method name: ${JSON.stringify(path)}`);
  const service = path.slice(1, slash);
  return new ApiError(
    "Unimplemented",
    knownServices.has(service)
      ? `unknown method ${path.slice(slash + 1)} for service ${service}`
      : `unknown service ${service}`,
  );
}

/** Returns the error that a Go server gives for a message above its limit. */
export function messageTooLarge(messageBytes: number, limitBytes: number): ApiError {
  return new ApiError(
    "ResourceExhausted",
    `grpc: received message larger than max (${messageBytes} vs. ${limitBytes})`,
  );
}

/** The maximum response size. Go clients accept nothing larger, and the length prefix has only 4 bytes. */
export const responseBytesMax = 2 ** 31 - 1;

/** Returns the error that a Go server gives for a response that is too large to send. */
export function responseTooLarge(responseBytes: number): ApiError {
  return new ApiError(
    "ResourceExhausted",
    `grpc: trying to send message larger than max (${responseBytes} vs. ${responseBytesMax})`,
  );
}

/** Returns the error that a Go server gives for a message that it cannot decode. Its text differs for streams. */
export function malformedMessage(isInStream: boolean, error: unknown): ApiError {
  const what = isInStream ? "failed to unmarshal the received message" : "error unmarshalling request";
  return new ApiError("Internal", `grpc: ${what}: ${error instanceof Error ? error.message : String(error)}`);
}
