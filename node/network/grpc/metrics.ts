// The metrics port of the gRPC server. Its adapter makes one MethodMetrics for each method.

import type { ErrorCode } from "../../api/errors.ts";

/** Counts the calls of one method. Every call passes here. */
export interface MethodMetrics {
  started(): void;
  handled(code: ErrorCode, seconds: number): void;
  received(messageBytes: number): void;
  sent(messageBytes: number): void;
}

export interface GrpcMetrics {
  method(path: string): MethodMetrics;
  /** Counts a request of a client; `version` is the API version that the client names. */
  clientRequest(type: "unary" | "stream", version: string): void;
}
