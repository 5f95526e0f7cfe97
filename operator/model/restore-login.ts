// After a restore, the operator must authenticate against the users in the backup. It can rely on that if the restore resets
// root's password, if the trial restore has checked the login, or, failing both, if the members accept the login now.
import { loginRefOf } from "./accounts.ts";
import type { Cluster } from "./objects.ts";
import { isAtLeast020, isAtLeast030 } from "./releases.ts";
import type { Restore } from "./snapshot-objects.ts";

export function resetsRootPassword({ spec }: Cluster): boolean {
  return spec.auth?.enabled === true && isAtLeast020(spec.version);
}

/** Whether the trial restore checks the login. It cannot check a client certificate that stands in for a password. */
export function needsLoginCheck(cluster: Cluster): boolean {
  const mayUseCertificate = cluster.spec.tls.client.mode === "Mutual" && loginRefOf(cluster) === undefined;
  return isAtLeast030(cluster.spec.version) && !resetsRootPassword(cluster) && !mayUseCertificate;
}

/** Whether the restore must not run while the members reject the operator's login. */
export function needsCurrentLogin(cluster: Cluster, { spec }: Restore): boolean {
  // Agents before 0.3.0 authenticate to read a survivor's data.
  if (spec.survivor !== undefined)
    return !(resetsRootPassword(cluster) && isAtLeast030(cluster.spec.version));
  return !resetsRootPassword(cluster) && !needsLoginCheck(cluster);
}
