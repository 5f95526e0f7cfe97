// After a restore, the operator must authenticate against the users in the backup. A restore therefore has to reset
// root's password, or verify the login in its trial restore. Failing both, the members must accept the login now.
import { loginRefOf } from "./accounts.ts";
import type { Cluster } from "./objects.ts";
import { supports } from "./releases.ts";
import type { Restore } from "./snapshot-objects.ts";

export function resetsRootPassword({ spec }: Cluster): boolean {
  return spec.auth?.enabled === true && supports(spec.version, "rootPasswordReset");
}

/** Whether the trial restore must verify the operator's login against the backup. It cannot verify a certificate login. */
export function needsLoginCheck(cluster: Cluster): boolean {
  const mayUseCertificate = cluster.spec.tls.client.mode === "Mutual" && loginRefOf(cluster) === undefined;
  return (
    supports(cluster.spec.version, "restoreLoginCheck") && !resetsRootPassword(cluster) && !mayUseCertificate
  );
}

/** Whether the restore must not run while the members reject the operator's login. */
export function needsCurrentLogin(cluster: Cluster, { spec }: Restore): boolean {
  // With an older image, a restore from a member's volume needs the operator's login to read the data.
  if (spec.survivor !== undefined)
    return !(resetsRootPassword(cluster) && supports(cluster.spec.version, "survivorWithoutLogin"));
  return !resetsRootPassword(cluster) && !needsLoginCheck(cluster);
}
