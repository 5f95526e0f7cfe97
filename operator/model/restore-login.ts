// After a restore, the operator must authenticate against the users in the backup. A restore therefore has to reset
// root's password, or verify the login in its trial restore. Failing both, the members must accept the login now.
import { loginRefOf } from "./accounts.ts";
import type { Cluster } from "./objects.ts";
import type { Restore } from "./snapshot-objects.ts";

export function resetsRootPassword({ spec }: Cluster): boolean {
  return spec.auth?.enabled === true;
}

/** Whether the trial restore must verify the operator's login against the backup. It cannot verify a certificate login. */
export function needsLoginCheck(cluster: Cluster): boolean {
  const mayUseCertificate = cluster.spec.tls.client.mode === "Mutual" && loginRefOf(cluster) === undefined;
  return !resetsRootPassword(cluster) && !mayUseCertificate;
}

/** Whether the restore must not run while the members reject the operator's login. */
export function needsCurrentLogin(cluster: Cluster, { spec }: Restore): boolean {
  // A restore from a member's volume has no trial restore that could verify the login.
  return !resetsRootPassword(cluster) && (spec.survivor !== undefined || !needsLoginCheck(cluster));
}
