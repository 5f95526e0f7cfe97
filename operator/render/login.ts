// Gives a Pod the login of the cluster, in the variables that the agent reads.
import type * as k8s from "../lib/manifests.ts";
import { loginRefOf, type PasswordFact, passwordKeyOf, rootPasswordRefOf } from "../model/accounts.ts";
import { loginKeys } from "../model/names.ts";
import type { Cluster } from "../model/objects.ts";

/** With `passwords`, a Secret that is not meant for this cluster is left out. */
export function loginEnvOf(
  cluster: Cluster | undefined,
  passwords?: ReadonlyMap<string, PasswordFact>,
): readonly k8s.EnvVar[] {
  const ref = cluster === undefined ? undefined : loginRefOf(cluster);
  if (ref === undefined || passwords?.get(passwordKeyOf(ref))?.problem !== undefined) return [];
  // Without the Secret the Pod would not start. With optional keys it starts, and the member's refusal is its result.
  const keyOf = (key: string) => ({ secretKeyRef: { name: ref.secret, key, optional: true } });
  const user = ref.passwordKey === undefined ? { valueFrom: keyOf(loginKeys.name) } : { value: ref.user };
  return [
    { name: "ETCDCTL_USER", ...user },
    { name: "ETCDCTL_PASSWORD", valueFrom: keyOf(ref.passwordKey ?? loginKeys.password) },
  ];
}

/** Lets a restore give root the password of this cluster's Secret, whatever password the snapshot has. */
export function rootPasswordEnvOf(
  cluster: Cluster,
  passwords: ReadonlyMap<string, PasswordFact>,
): readonly k8s.EnvVar[] {
  const ref = rootPasswordRefOf(cluster);
  const fact = passwords.get(passwordKeyOf(ref));
  if (cluster.spec.auth?.enabled !== true || fact === undefined || fact.problem !== undefined) return [];
  // The init container also runs when the Pod starts again, and the Secret may be lost by then.
  const secretKeyRef = { name: ref.secret, key: ref.passwordKey ?? loginKeys.password, optional: true };
  return [{ name: "ETCDLIKE_ROOT_PASSWORD", valueFrom: { secretKeyRef } }];
}
