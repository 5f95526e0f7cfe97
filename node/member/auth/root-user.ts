// Turns on authentication for a member that was given a root password, before it listens for clients. All members of a
// new cluster may do so at once: each step is proposed only while it is missing, and the loser of a race looks again.

import { setTimeout as delay } from "node:timers/promises";
import type { Passwords } from "../../api/auth/tokens.ts";
import { ApiError } from "../../api/errors.ts";
import type { MemberApi } from "../../api/member-api.ts";
import type { AuthStore } from "../../core/auth/auth-store.ts";
import { anonymous, root } from "../../core/auth/requester.ts";
import type { Logger } from "../../lib/log.ts";
import type { InternalRaftRequest } from "../../wire/rpc.ts";

const retryMs = 200;
/** Each attempt without a quorum lasts one request timeout. The member then exits, and its supervisor starts it again. */
const failuresMax = 50;

/** A peer that has just added root with another password gets this many retries to turn authentication on. */
const mismatchesMax = 25;

const otherPasswordError =
  "authentication is off, and ETCD_ROOT_PASSWORD is not the password of the existing root: set it to that password, or " +
  'start once with ALLOW_NONE_AUTHENTICATION=yes in its place, and run "etcdctl user delete root"';

export interface RootUserOptions {
  readonly api: MemberApi;
  readonly passwords: Passwords;
  readonly password: string;
  readonly log: Logger;
}

/**
 * Resolves when authentication is on. It never changes a password.
 * Rejects if the cluster keeps failing the changes, or if authentication is off and root has another password.
 */
export async function requireAuthentication({
  api,
  passwords,
  password,
  log,
}: RootUserOptions): Promise<void> {
  const client = { isCancelled: false, onCancel() {} };
  const rootUser = () => api.replica.applier.auth.records.user(root);
  const isRootPassword = () => passwords.matches(password, rootUser()?.password, client);
  for (let failures = 0, mismatches = 0; ;) {
    try {
      await api.readBarrier();
      if (api.replica.applier.auth.isEnabled) break;
      // Turning authentication on could lock everybody out, and only root could undo that.
      if (rootUser() !== undefined && !(await isRootPassword())) {
        if (++mismatches === mismatchesMax) throw new Error(otherPasswordError);
        await delay(retryMs);
        continue;
      }
      const step = await nextStep(api.replica.applier.auth, () => passwords.hash(password));
      await api.propose(step, "authChange", anonymous);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      if (++failures === failuresMax)
        throw new Error(`cannot turn on authentication for ETCD_ROOT_PASSWORD: ${error.message}`);
      await delay(retryMs);
    }
  }
  if (!(await isRootPassword()))
    log.warn('ETCD_ROOT_PASSWORD is not the password of root, which only "etcdctl user passwd root" changes');
}

async function nextStep(auth: AuthStore, hash: () => Promise<string>): Promise<Partial<InternalRaftRequest>> {
  const user = auth.records.user(root);
  if (user === undefined) {
    const hashedPassword = btoa(await hash());
    return { authUserAdd: { name: root, password: "", hashedPassword, options: { noPassword: false } } };
  }
  if (auth.records.role(root) === undefined) return { authRoleAdd: { name: root } };
  if (!user.roles.includes(root)) return { authUserGrantRole: { user: root, role: root } };
  return { authEnable: {} };
}
