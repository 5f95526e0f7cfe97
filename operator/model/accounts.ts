// The users and roles inside a cluster: their observed state, the changes to them, and the Secrets that hold their passwords.

import { operatorUser } from "../api/group.ts";
import type { AccountReason } from "../api/reasons.ts";
import type { Cluster, Role, User } from "./objects.ts";
import { copyNameOf, usesCopy } from "./secret-copies.ts";

/** The status to report for one EtcdLikeUser or EtcdLikeRole. */
export interface AccountReport {
  readonly object: User | Role;
  readonly kind: "User" | "Role";
  readonly reason: AccountReason;
  readonly message: string;
  /** The cluster's ID, once the object is applied. */
  readonly clusterId?: string;
  /** Whether the user's binding Secret exists. It is absent if that is not known. */
  readonly hasBindingSecret?: boolean;
}

/** The keys [key, rangeEnd) in hexadecimal. As in etcd, an empty rangeEnd means one key, and 00 means no upper bound. */
export interface Permission {
  readonly access: "Read" | "Write" | "ReadWrite";
  readonly key: string;
  readonly rangeEnd: string;
}

/** A cluster's authentication state, as read from a member. */
export interface AuthState {
  readonly isEnabled: boolean;
  /** The user that the operator authenticated as, if authentication is enabled. */
  readonly authenticatedAs?: string;
  /** The roles of every user. */
  readonly users: ReadonlyMap<string, readonly string[]>;
  readonly roles: ReadonlyMap<string, readonly Permission[]>;
}

/** One change to users or roles. A password is referenced by its Secret's name, and resolved when the change runs. */
export type AuthChange =
  /** Adds a user. Without `secret`, the user has no password and can only authenticate with a certificate. */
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
  /** The Secret's UID and resourceVersion, which change whenever the password does. */
  readonly version: string;
  readonly password: string;
  /** The Secret's resourceVersion, if the cluster owns the Secret. */
  readonly ownedVersion?: string;
  /** Why the Secret cannot be used. */
  readonly problem?: string;
}

/** A reference to the Secret with a user's password. */
export interface PasswordRef {
  readonly user: string;
  readonly secret: string;
  /** The data key of root's password, for a Secret that has no username entry. */
  readonly passwordKey?: string;
  /** Whether the operator creates the Secret if it is missing. */
  readonly isGenerated: boolean;
  /** The EtcdLikeUser that owns the Secret. Without one, the cluster owns it. */
  readonly owner?: User;
}

/** Returns the key in Observation.passwords. It includes the user, as a Secret is validated separately for each user. */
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
export function reservedSecretsOf(cluster: Cluster): readonly string[] {
  return [
    rootSecretNameOf(cluster),
    rootPasswordRefOf(cluster).secret,
    operatorPasswordRefOf(cluster).secret,
  ];
}

/** Returns the password reference of the operator's user, which is separate so that losing root's causes no lockout. */
export function operatorPasswordRefOf({ metadata }: Cluster): PasswordRef {
  return { user: operatorUser, secret: `${metadata.name}-operator-login`, isGenerated: true };
}

export function userNameOf({ metadata, spec }: Pick<User, "metadata" | "spec">): string {
  return spec.name ?? metadata.name;
}

/** Returns the reference to a user's password Secret; undefined if the user authenticates with a certificate. */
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

/** Returns the EtcdLikeUsers that status.accounts lists, by UID, as applied to the cluster with the current ID. */
export function appliedUsersOf({ status }: Cluster, users: readonly User[]): readonly User[] {
  const { accounts, clusterId } = status ?? {};
  if (accounts === undefined || accounts.clusterId !== clusterId) return [];
  const objects = new Map(accounts.users.map(({ name, object }) => [name, object]));
  return users.filter((user) => objects.get(userNameOf(user)) === user.metadata.uid);
}
