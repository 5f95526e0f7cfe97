// If the response to a create request is lost, the retry finds that the object exists. Each write therefore stores a
// random ID in the object's metadata, by which it tells its own object from that of another writer.

import { randomBytes } from "node:crypto";

/** The name in the object's metadata. Azure allows no hyphen in it, and nginx drops headers with an underscore. */
export const writeIdKey = "etcdlikewrite";

/** Returns 32 hexadecimal digits. */
export function newWriteId(): string {
  return randomBytes(16).toString("hex");
}
