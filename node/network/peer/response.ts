// Interprets a peer's response to a posted message.

import { textOf } from "../../lib/bytes.ts";
import type { PeerResponse } from "./call.ts";

/** Returns the reason why the message was rejected, or undefined when the peer has processed it. */
export function errorOfPost({ status, body }: PeerResponse, onRemoved: () => void): Error | undefined {
  const text = textOf(body).trimEnd();
  if (status === 204) return undefined;
  // etcd also responds with 403 to a message for another ID, as when a peer's old address now belongs to that member.
  if (status === 403 && !text.includes("mismatch member")) {
    onRemoved();
    return new Error("the member has been permanently removed from the cluster");
  }
  return new Error(status === 412 ? text : `unexpected http status ${status}: ${text}`);
}
