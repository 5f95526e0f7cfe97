// Checks whether a cluster restored from a store would accept the given credentials with the root role.

import type { Login } from "../../common/etcd-client/member-client.ts";
import { AuthRecords } from "../../core/auth/auth-records.ts";
import { root } from "../../core/auth/requester.ts";
import type { Backend } from "../../lib/backend.ts";
import { bytesOfString } from "../../lib/text/go-string.ts";

/** Resolves to why the login would be rejected, or to undefined if it would work. Reads the store synchronously. */
export async function loginProblemOf(
  backend: Backend,
  login: Login | undefined,
): Promise<string | undefined> {
  const records = new AuthRecords(backend);
  if (!records.isEnabled) return undefined;
  if (login === undefined) return "it has authentication enabled, and no login was given";
  const user = records.user(login.name);
  if (user?.roles.includes(root) !== true) return `it has no user ${login.name} with the root role`;
  const { verify } = await import("@node-rs/bcrypt");
  const matches = await verify(bytesOfString(login.password), user.password);
  return matches ? undefined : `its user ${login.name} has another password`;
}
