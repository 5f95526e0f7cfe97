// Keeps a cluster closed when its authentication records are lost.

import { AuthRecords } from "../../core/auth/auth-records.ts";
import { root } from "../../core/auth/requester.ts";
import type { Backend } from "../../lib/backend.ts";
import { emptyBytes, utf8 } from "../../lib/bytes.ts";
import { authKeys } from "../../lib/store-keys.ts";
import type { RecordTable } from "./record-table.ts";

/** Enables authentication if `mayBeEnabled`. If it is enabled, creates a lost root user, whose password nothing matches. */
export function keepAuth(backend: Backend, mayBeEnabled: boolean): void {
  const auth = new AuthRecords(backend);
  if (mayBeEnabled) auth.isEnabled = true;
  if (!auth.isEnabled || auth.user(root)?.roles.includes(root)) return;
  auth.putUser({ name: utf8(root), password: emptyBytes, roles: [root], options: { noPassword: false } });
}

/** True if authentication is enabled, and `keepAuth` has had to create the root user. */
export function lacksRootPassword(backend: Backend): boolean {
  const auth = new AuthRecords(backend);
  const user = auth.user(root);
  return auth.isEnabled && !user?.password.length && !user?.options?.noPassword;
}

/** True if authentication may have been enabled, and its record is lost. It cannot be enabled without a root user. */
export function isAuthRecordLost(table: RecordTable): boolean {
  if (table.isComplete("auth") || table.get("auth", utf8(authKeys.enabled)) !== undefined) return false;
  return !table.isComplete("authUsers") || table.get("authUsers", utf8(root)) !== undefined;
}
