// Users and roles inside a cluster: as members tell them, as changes, and the Secrets that hold passwords.

import { operatorUser } from "../api/group.ts";
import type { Cluster, User } from "./objects.ts";
import { copyNameOf, usesCopy } from "./secret-copies.ts";

/** Keys in [key, rangeEnd) as hexadecimal bytes, in etcd's form: no rangeEnd for one key, 00 for no end. */
export interface Permission {
  readonly access: "Read" | "Write" | "ReadWrite";
  readonly key: string;
  readonly rangeEnd: string;
}

/** The state of authentication in the members. */
export interface AuthState {
  readonly isEnabled: boolean;
  /** The user that told them, if it had to sign in. */
  readonly authenticatedAs?: string;
  /** The roles of every user. */
  readonly users: ReadonlyMap<string, readonly string[]>;
  readonly roles: ReadonlyMap<string, readonly Permission[]>;
}

/** One change. Passwords are named by their Secret, and read when the change is made. */
export type AuthChange =
  /** Without a Secret the user can only sign in with a certificate. */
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

/** A Secret with a password, as it was read. Holds the password. */
export interface PasswordFact {
  /** Identifies this very content by its uid and version. */
  readonly version: string;
  readonly password: string;
  /** Its resourceVersion, if it goes with the cluster. */
  readonly ownedAt?: string;
  /** Why it gives nobody a password. */
  readonly problem?: string;
}

/** The place of a user's password. */
export interface PasswordRef {
  readonly user: string;
  readonly secret: string;
  /** The key of root's password, in a Secret that has no user name. */
  readonly passwordKey?: string;
  /** The operator makes it when it is missing. */
  readonly isGenerated: boolean;
  /** The EtcdLikeUser that it goes with; it goes with the cluster without one. */
  readonly owner?: User;
}

/** Under which its password is kept: several users may name one Secret, which then is for one of them at most. */
export function passwordKeyOf({ user, secret }: Pick<PasswordRef, "user" | "secret">): string {
  return `${user}@${secret}`;
}

export const rootUser = "root";

/** Returns the Secret that spec names for the operator to authenticate with. */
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

/** Names the Secret for root's password while spec names no other. */
export function rootSecretNameOf({ metadata }: Pick<Cluster, "metadata">): string {
  return `${metadata.name}-root-login`;
}

/** Names of Secrets that hold the password of no declared user, even while they are not there yet. */
export function ownSecretNamesOf(cluster: Cluster): readonly string[] {
  return [
    rootSecretNameOf(cluster),
    rootPasswordRefOf(cluster).secret,
    operatorPasswordRefOf(cluster).secret,
  ];
}

/** Its password is the operator's alone, so a change or a loss of root's locks nobody out. */
export function operatorPasswordRefOf({ metadata }: Cluster): PasswordRef {
  return { user: operatorUser, secret: `${metadata.name}-operator-login`, isGenerated: true };
}

export function userNameOf({ metadata, spec }: Pick<User, "metadata" | "spec">): string {
  return spec.name ?? metadata.name;
}

/** Undefined for a user without a password. */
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

/** Whether the operator has made a user for itself, or is about to. */
export function hasOperatorUser({ spec, status }: Cluster): boolean {
  const isGenerated = status?.accounts?.users.some(({ name }) => name === operatorUser) === true;
  return isGenerated || spec.auth?.enabled === true;
}

/** Returns the place of the password of the user that the operator's Jobs sign in as. */
export function loginRefOf(cluster: Cluster): PasswordRef | undefined {
  if (hasOperatorUser(cluster)) return operatorPasswordRefOf(cluster);
  return credentialsRefOf(cluster) === undefined ? undefined : rootPasswordRefOf(cluster);
}

/** Returns the users that the operator has created in the cluster's current data for these very objects. */
export function appliedUsersOf({ status }: Cluster, users: readonly User[]): readonly User[] {
  const { accounts, clusterId } = status ?? {};
  if (accounts === undefined || accounts.clusterId !== clusterId) return [];
  const objects = new Map(accounts.users.map(({ name, object }) => [name, object]));
  return users.filter((user) => objects.get(userNameOf(user)) === user.metadata.uid);
}
