// Reads the Secrets with the passwords of a cluster's users by name, and creates missing ones.

import { group, instanceLabel, labels, operatorUser, resources } from "../../api/group.ts";
import type { KubeClient } from "../../kube/client.ts";
import { kinds } from "../../kube/objects.ts";
import { createIfAbsent } from "../../kube/requests.ts";
import type * as k8s from "../../lib/manifests.ts";
import {
  credentialsRefOf,
  hasOperatorUser,
  operatorPasswordRefOf,
  type PasswordFact,
  type PasswordRef,
  passwordKeyOf,
  passwordRefOf,
  rootPasswordRefOf,
  rootUser,
} from "../../model/accounts.ts";
import { loginKeys } from "../../model/names.ts";
import type { Cluster, User } from "../../model/objects.ts";
import type { Login } from "../../model/observation.ts";
import { isOwnedBy, ownerOf, ownerRefTo, secretLabelsOf } from "../../model/owner.ts";
import { done, type Outcome } from "../requests.ts";
import { encodeData, type Secret, textOf } from "../tls/secrets.ts";

/** bcrypt's limit on the length of a password. */
const passwordBytesMax = 72;

/** Returns the users that the operator can authenticate as. Its own user comes first once its password has been applied. */
function loginRefsOf(cluster: Cluster): readonly PasswordRef[] {
  const { enabled } = cluster.spec.auth ?? {};
  // The operator's user is still needed after spec.auth is removed, because authentication stays enabled.
  const hasOwn = hasOperatorUser(cluster);
  const isRootNamed = hasOwn || enabled !== undefined || credentialsRefOf(cluster) !== undefined;
  const own = hasOwn ? [operatorPasswordRefOf(cluster)] : [];
  const root = isRootNamed ? [rootPasswordRefOf(cluster)] : [];
  const recorded = cluster.status?.accounts?.users.find(({ name }) => name === operatorUser);
  return recorded?.password === undefined ? [...root, ...own] : [...own, ...root];
}

export async function readPasswords(
  cluster: Cluster,
  users: readonly User[],
  read: (ref: PasswordRef) => Promise<Secret | undefined>,
): Promise<{ readonly passwords: ReadonlyMap<string, PasswordFact>; readonly logins: readonly Login[] }> {
  const passwords = new Map<string, PasswordFact>();
  const logins: Login[] = [];
  const own = loginRefsOf(cluster);
  for (const ref of [...own, ...users.map(passwordRefOf).filter((one) => one !== undefined)]) {
    const secret = await read(ref);
    if (secret === undefined) continue;
    passwords.set(passwordKeyOf(ref), passwordFactOf(secret, ref, cluster));
    const login = own.includes(ref) ? loginOf(secret, ref, cluster) : undefined;
    if (login !== undefined) logins.push(login);
  }
  return { passwords, logins };
}

/**
 * Returns the login in a Secret. The root Secret may name any user with the root role, which may be the operator's only
 * login if authentication was enabled manually. Root's password is only set from a Secret that names root.
 */
export function loginOf(secret: Secret, ref: PasswordRef, cluster: Cluster): Login | undefined {
  const isNamed = ref.user === rootUser && ref.passwordKey === undefined;
  const name = isNamed ? (textOf(secret, loginKeys.name) ?? "") : ref.user;
  const { problem, password } = passwordFactOf(secret, { ...ref, user: name }, cluster);
  return problem === undefined ? { name, password } : undefined;
}

export function passwordFactOf(
  secret: Secret,
  { user, owner, passwordKey }: Pick<PasswordRef, "user" | "owner" | "passwordKey">,
  cluster: Cluster,
): PasswordFact {
  const { uid = "", resourceVersion = "", ownerReferences: owners = [] } = secret.metadata;
  const version = `${uid}/${resourceVersion}`;
  const owned = isOwnedBy(secret, cluster.metadata.uid) ? { ownedVersion: resourceVersion } : {};
  const unusable = (problem: string): PasswordFact => ({ version, password: "", problem, ...owned });
  const ownUids = [cluster.metadata.uid, owner?.metadata.uid];
  const other = owners.find((one) => one.apiVersion.startsWith(`${group}/`) && !ownUids.includes(one.uid));
  if (other !== undefined) return unusable(`it belongs to ${other.kind} ${other.name} and cannot be shared`);
  // The root password Secret may have no owner reference, so its label identifies the cluster that it belongs to.
  const { [labels.cluster]: labelValue = cluster.metadata.name } = secret.metadata.labels ?? {};
  if (labelValue !== cluster.metadata.name) {
    const remedy = `use a copy of it without the label ${labels.cluster}`;
    return unusable(`it belongs to ${resources.cluster.kind} ${labelValue} and cannot be shared: ${remedy}`);
  }
  const key = passwordKey ?? loginKeys.password;
  const [name, password] = [
    passwordKey === undefined ? textOf(secret, loginKeys.name) : user,
    textOf(secret, key),
  ];
  // A Secret with another user name is meant for something else, so errors do not reveal its content.
  if (name === undefined || name === "") return unusable(`it has no ${loginKeys.name}`);
  if (password === undefined || password === "") return unusable(`it has no ${key}`);
  // If authentication was enabled manually, the operator may authenticate as any user with the root role.
  const allowsAnyUser = user === rootUser && cluster.spec.auth?.enabled !== true;
  if (name !== user && !allowsAnyUser) return unusable(`its ${loginKeys.name} is not ${user}`);
  if (Buffer.byteLength(password) > passwordBytesMax) {
    return unusable(`its ${key} is longer than ${passwordBytesMax} bytes`);
  }
  return { version, password, ...owned };
}

/** Creates the Secret, and never changes an existing one. */
export async function createPasswordSecret(
  client: KubeClient,
  cluster: Cluster,
  { user, secret, owner }: PasswordRef,
  password: string,
): Promise<Outcome> {
  const { metadata, spec } = cluster;
  const { namespace } = metadata;
  const ownerReference = owner === undefined ? ownerOf(cluster) : ownerRefTo("user", owner);
  // Retained PVCs need the root password, so its Secret gets no owner and no instance label, which Argo CD prunes by.
  const isKept = user === rootUser && spec.storage.reclaimPolicy !== "Delete";
  const labelSet = secretLabelsOf(cluster);
  const { [instanceLabel]: _, ...withoutInstance } = labelSet;
  const body: k8s.Secret = {
    apiVersion: "v1",
    kind: "Secret",
    type: loginSecretType,
    metadata: {
      name: secret,
      namespace,
      labels: isKept ? withoutInstance : labelSet,
      ownerReferences: isKept ? [] : [ownerReference],
    },
    data: encodeData({ [loginKeys.name]: user, [loginKeys.password]: password }),
  };
  if (await createIfAbsent(client, kinds.secret, namespace, body)) return done;
  // The Secret was created by an earlier attempt or by someone else. The next reconcile reads it.
  return { kind: "NotYet", message: `Secret ${secret} already exists` };
}

/** The type of the Secrets that hold a username and password. */
export const loginSecretType = "kubernetes.io/basic-auth";
