// Gives a Pod the login of the cluster, in the variables that the agent reads.
import type * as k8s from "../lib/manifests.ts";
import { loginPlaceOf, type PasswordFact, passwordKeyOf, rootPlaceOf } from "../model/accounts.ts";
import { loginKeys } from "../model/names.ts";
import type { Cluster } from "../model/objects.ts";

/** With `passwords`, a Secret that is not meant for this cluster is left out. */
export function loginEnvOf(
  cluster: Cluster | undefined,
  passwords?: ReadonlyMap<string, PasswordFact>,
): readonly k8s.EnvVar[] {
  const place = cluster === undefined ? undefined : loginPlaceOf(cluster);
  if (place === undefined || passwords?.get(passwordKeyOf(place))?.problem !== undefined) return [];
  // Without the Secret the Pod would not start. With optional keys it starts, and the member's refusal is its result.
  const keyOf = (key: string) => ({ secretKeyRef: { name: place.secret, key, optional: true } });
  const user = place.passwordKey === undefined ? { valueFrom: keyOf(loginKeys.name) } : { value: place.user };
  return [
    { name: "ETCDCTL_USER", ...user },
    { name: "ETCDCTL_PASSWORD", valueFrom: keyOf(place.passwordKey ?? loginKeys.password) },
  ];
}

/** Lets a restore give root the password of this cluster's Secret, whatever password the snapshot has. */
export function rootPasswordEnvOf(
  cluster: Cluster,
  passwords: ReadonlyMap<string, PasswordFact>,
): readonly k8s.EnvVar[] {
  const place = rootPlaceOf(cluster);
  const fact = passwords.get(passwordKeyOf(place));
  if (cluster.spec.auth?.enabled !== true || fact === undefined || fact.problem !== undefined) return [];
  // The init container also runs when the Pod starts again, and the Secret may be lost by then.
  const secretKeyRef = { name: place.secret, key: place.passwordKey ?? loginKeys.password, optional: true };
  return [{ name: "ETCDLIKE_ROOT_PASSWORD", valueFrom: { secretKeyRef } }];
}
