import { createHash } from "node:crypto";

/** Returns the 20-byte digest, from which etcd derives member and cluster IDs. */
export function sha1(bytes: Uint8Array): Uint8Array {
  return createHash("sha1").update(bytes).digest();
}
