// Passes the cluster's credentials to an agent in environment variables.
import type * as k8s from "../lib/manifests.ts";
import { loginRefOf, type PasswordFact, passwordKeyOf, rootPasswordRefOf } from "../model/accounts.ts";
import { loginKeys } from "../model/names.ts";
import type { Cluster } from "../model/objects.ts";

/** Returns ETCDCTL_USER and ETCDCTL_PASSWORD, or nothing if `passwords` reports a problem with their Secret. */
export function loginEnvOf(
  cluster: Cluster | undefined,
  passwords?: ReadonlyMap<string, PasswordFact>,
): readonly k8s.EnvVar[] {
  const ref = cluster === undefined ? undefined : loginRefOf(cluster);
  if (ref === undefined || passwords?.get(passwordKeyOf(ref))?.problem !== undefined) return [];
  // The keys are optional, so the Pod starts without the Secret and reports the member's authentication error.
  const keyOf = (key: string) => ({ secretKeyRef: { name: ref.secret, key, optional: true } });
  const user = ref.passwordKey === undefined ? { valueFrom: keyOf(loginKeys.name) } : { value: ref.user };
  return [
    { name: "ETCDCTL_USER", ...user },
    { name: "ETCDCTL_PASSWORD", valueFrom: keyOf(ref.passwordKey ?? loginKeys.password) },
  ];
}

/** Lets a restore reset root's password to the one in this cluster's Secret, whatever password the snapshot has. */
export function rootPasswordEnvOf(
  cluster: Cluster,
  passwords: ReadonlyMap<string, PasswordFact>,
): readonly k8s.EnvVar[] {
  const ref = rootPasswordRefOf(cluster);
  const fact = passwords.get(passwordKeyOf(ref));
  if (cluster.spec.auth?.enabled !== true || fact === undefined || fact.problem !== undefined) return [];
  // The key is optional, because the init container runs again when the Pod restarts, and the Secret may be gone by then.
  const secretKeyRef = { name: ref.secret, key: ref.passwordKey ?? loginKeys.password, optional: true };
  return [{ name: "ETCDLIKE_ROOT_PASSWORD", valueFrom: { secretKeyRef } }];
}
