// In-process RPCs. They have the same requests, responses, checks and metrics as a client's RPCs, but no connection.

import type { RemoteClient } from "../lib/net/remote-client.ts";
import type { Pieces } from "../wire/codec.ts";
import type { Delivery, MessagePiece } from "./call.ts";

export interface LocalCall {
  /** The path of the RPC, such as `/etcdserverpb.KV/Range`. */
  readonly path: string;
  /** The metadata by lower-case name. */
  readonly metadata: ReadonlyMap<string, string>;
  readonly timeoutMs: number | undefined;
  /** The name of the caller in log lines. */
  readonly peer: string;
  /** Set only while the audit log is on. */
  readonly client?: RemoteClient | undefined;
  /** Aborted when the caller stops waiting for the response. */
  readonly signal: AbortSignal;
  readonly delivery?: Delivery;
}

/** An encoded response. */
export interface LocalResponse {
  readonly pieces: Pieces;
  /** Frees the response's memory. The caller calls this when the response was sent or is no longer needed. */
  release(): void;
}

export interface LocalStream {
  /**
   * Returns the next encoded response, or the next piece of a large response, or undefined at the end of the stream.
   * Rejects with an ApiError. Calls must not overlap.
   */
  next(): Promise<Uint8Array | MessagePiece | undefined>;
}

export interface LocalCalls {
  /** Runs a unary RPC. Rejects with an ApiError. */
  unary(call: LocalCall, request: Uint8Array): Promise<LocalResponse>;
  /** Runs a streaming RPC. It starts with the first `next`, and lasts until it finishes or the signal is aborted. */
  stream(call: LocalCall, requests: AsyncIterable<Uint8Array>): LocalStream;
}
