// The interface through which the API reports each RPC for distributed tracing.

import type { Call } from "./call.ts";

export interface CallTracer {
  /**
   * Called when an RPC of `method`, such as "etcdserverpb.KV/Range", starts. Returns the function that ends its span
   * (only the first call has an effect), or undefined if the RPC is not traced.
   */
  begin(method: string, call: Call): EndSpan | undefined;
}

/** `code` is the gRPC status code, and `message` is the error message. */
export type EndSpan = (code: number, message: string) => void;
