// The users and roles inside a cluster: their observed state, the changes to them, and the Secrets that hold their passwords.

import { operatorUser } from "../api/group.ts";
import type { Cluster, User } from "./objects.ts";
import { copyNameOf, usesCopy } from "./secret-copies.ts";

/** The keys [key, rangeEnd) in hexadecimal. As in etcd, an empty rangeEnd means one key, and 00 means no upper bound. */
export interface Permission {
  readonly access: "Read" | "Write" | "ReadWrite";
  readonly key: string;
  readonly rangeEnd: string;
}

/** The state of authentication in the members. */
export interface AuthState {
  readonly isEnabled: boolean;
  /** The user that the operator authenticated as, if authentication is enabled. */
  readonly authenticatedAs?: string;
  /** The roles of every user. */
  readonly users: ReadonlyMap<string, readonly string[]>;
  readonly roles: ReadonlyMap<string, readonly Permission[]>;
}

/** One change to users or roles. It names the Secret of a password, which is only read when the change is applied. */
export type AuthChange =
  /** Without a Secret, the user can only authenticate with a certificate. */
  | { readonly kind: "AddUser"; readonly user: string; readonly secret?: string }
  | { readonly kind: "SetPassword"; readonly user: string; readonly secret: string }
  | { readonly kind: "DeleteUser"; readonly user: string }
  | { readonly kind: "GrantRole" | "RevokeRole"; readonly user: string; readonly role: string }
  | { readonly kind: "AddRole" | "DeleteRole"; readonly role: string }
  | {
      readonly kind: "GrantPermission" | "RevokePermission";
      readonly role: string;
      readonly permission: Permission;
    }
  | { readonly kind: "Enable" | "Disable" };

/** An observed password Secret. It contains the password, so it must not be logged. */
export interface PasswordFact {
  /** Identifies the content by the Secret's UID and resourceVersion. */
  readonly version: string;
  readonly password: string;
  /** The Secret's resourceVersion, if the cluster owns the Secret. */
  readonly ownedAt?: string;
  /** Why the Secret cannot be used. */
  readonly problem?: string;
}

/** A reference to the Secret with a user's password. */
export interface PasswordRef {
  readonly user: string;
  readonly secret: string;
  /** The key of root's password, in a Secret that has no user name. */
  readonly passwordKey?: string;
  /** Whether the operator creates the Secret if it is missing. */
  readonly isGenerated: boolean;
  /** The EtcdLikeUser that owns the Secret. Without one, the cluster owns it. */
  readonly owner?: User;
}

/** Returns the key in Observation.passwords. It includes the user, because a shared Secret is valid for at most one. */
export function passwordKeyOf({ user, secret }: Pick<PasswordRef, "user" | "secret">): string {
  return `${user}@${secret}`;
}

export const rootUser = "root";

/** Returns the Secret that the spec names for the operator to authenticate with. */
export function namedCredentialsOf({ spec }: Cluster) {
  return spec.auth?.credentialsSecretRef ?? spec.bootstrap?.migrateFrom?.credentialsSecretRef;
}

/** Returns the Secret that the spec names, or the cluster's copy of it. */
export function credentialsRefOf(cluster: Cluster): ReturnType<typeof namedCredentialsOf> {
  return usesCopy(cluster, "root") ? { name: copyNameOf(cluster, "root") } : namedCredentialsOf(cluster);
}

export function rootPasswordRefOf(cluster: Cluster): PasswordRef {
  const { name: given, passwordKey } = credentialsRefOf(cluster) ?? {};
  return {
    user: rootUser,
    secret: given ?? rootSecretNameOf(cluster),
    ...(passwordKey === undefined ? {} : { passwordKey }),
    isGenerated: given === undefined,
  };
}

/** Returns the default name of the Secret with root's password. */
export function rootSecretNameOf({ metadata }: Pick<Cluster, "metadata">): string {
  return `${metadata.name}-root-login`;
}

/** Returns the Secret names that are reserved for root and the operator, even if the Secrets do not exist yet. */
export function ownSecretNamesOf(cluster: Cluster): readonly string[] {
  return [
    rootSecretNameOf(cluster),
    rootPasswordRefOf(cluster).secret,
    operatorPasswordRefOf(cluster).secret,
  ];
}

/** The operator has its own password, so changing or losing root's does not lock it out. */
export function operatorPasswordRefOf({ metadata }: Cluster): PasswordRef {
  return { user: operatorUser, secret: `${metadata.name}-operator-login`, isGenerated: true };
}

export function userNameOf({ metadata, spec }: Pick<User, "metadata" | "spec">): string {
  return spec.name ?? metadata.name;
}

/** Returns undefined for a user without a password. */
export function passwordRefOf(user: User): PasswordRef | undefined {
  if (user.spec.authentication === "Certificate") return undefined;
  const given = user.spec.passwordSecretRef?.name;
  return {
    user: userNameOf(user),
    secret: given ?? `${user.metadata.name}-login`,
    isGenerated: given === undefined,
    owner: user,
  };
}

/** Whether the operator has created its own user, or is about to. */
export function hasOperatorUser({ spec, status }: Cluster): boolean {
  const isGenerated = status?.accounts?.users.some(({ name }) => name === operatorUser) === true;
  return isGenerated || spec.auth?.enabled === true;
}

/** Returns the password reference of the user that the operator's Jobs authenticate as. */
export function loginRefOf(cluster: Cluster): PasswordRef | undefined {
  if (hasOperatorUser(cluster)) return operatorPasswordRefOf(cluster);
  return credentialsRefOf(cluster) === undefined ? undefined : rootPasswordRefOf(cluster);
}

/** Returns the EtcdLikeUsers whose user the operator has created in the current data, matched by UID. */
export function appliedUsersOf({ status }: Cluster, users: readonly User[]): readonly User[] {
  const { accounts, clusterId } = status ?? {};
  if (accounts === undefined || accounts.clusterId !== clusterId) return [];
  const objects = new Map(accounts.users.map(({ name, object }) => [name, object]));
  return users.filter((user) => objects.get(userNameOf(user)) === user.metadata.uid);
}
