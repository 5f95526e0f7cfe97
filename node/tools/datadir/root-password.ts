// Sets a new root password in a store that is being restored, so that the old password is not needed.

import { AuthRecords } from "../../core/auth/auth-records.ts";
import { root } from "../../core/auth/requester.ts";
import type { Backend } from "../../lib/backend.ts";
import { utf8 } from "../../lib/bytes.ts";

/** bcrypt ignores any bytes beyond this length. */
const passwordBytesMax = 72;
/** The default of --bcrypt-cost. */
const cost = 10;

/** Like `hashPassword`, but rejects with an Error for an empty or overlong password. */
export async function hashRootPassword(password: string): Promise<Uint8Array> {
  const bytes = utf8(password);
  if (bytes.length === 0 || bytes.length > passwordBytesMax) {
    throw new Error(`the new root password has ${bytes.length} bytes, expected 1 to ${passwordBytesMax}`);
  }
  return hashPassword(bytes);
}

/** Returns the bcrypt hash as etcd stores it. */
export async function hashPassword(password: Uint8Array): Promise<Uint8Array> {
  const { hash } = await import("@node-rs/bcrypt");
  return utf8(await hash(password, { cost, version: "2a" }));
}

/** Returns false, and changes nothing, if the store has no root user. */
export function setRootPassword(backend: Backend, hash: Uint8Array): boolean {
  const records = new AuthRecords(backend);
  const user = records.user(root);
  if (user === undefined) return false;
  records.putUser({ ...user, password: hash, options: { noPassword: false } });
  // As with any password change, a new auth revision invalidates earlier JWT tokens.
  records.revision++;
  return true;
}
