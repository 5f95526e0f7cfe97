// The metrics port of the gRPC server. Its adapter creates one MethodMetrics for each method.

import type { ErrorCode } from "../../api/errors.ts";

/** Counts the RPCs of one method. Called for every RPC. */
export interface MethodMetrics {
  started(): void;
  handled(code: ErrorCode, seconds: number): void;
  received(messageBytes: number): void;
  sent(messageBytes: number): void;
}

export interface GrpcMetrics {
  method(path: string): MethodMetrics;
  /** Counts a client request; `version` is the API version that the client reports. */
  clientRequest(type: "unary" | "stream", version: string): void;
}
