// Plans the changes that bring a cluster's users, roles and authentication setting to the declared state. A user or
// role that existed before it was declared is not managed by the operator, and is left unchanged.
import { type AccountsRecord, accountsMax } from "../../../api/cluster-status.ts";
import { operatorUser } from "../../../api/group.ts";
import type { AccountReason } from "../../../api/reasons.ts";
import {
  type AccountReport,
  type AuthChange,
  type AuthState,
  operatorPasswordRefOf,
  type PasswordRef,
  type Permission,
  passwordKeyOf,
  passwordRefOf,
  reservedSecretsOf,
  rootPasswordRefOf,
  rootUser,
  userNameOf,
} from "../../../model/accounts.ts";
import { definedOf } from "../../../model/defined.ts";
import type { Role, User } from "../../../model/objects.ts";
import type { Observation } from "../../../model/observation.ts";
import { accountHashOf, recordsOf } from "../../../model/volume-record.ts";
import { byAge, compare } from "../../base/view.ts";
import { permissionsOf } from "./permissions.ts";

export interface AccountsPlan {
  /** The password Secret to create next. */
  readonly missing: PasswordRef | undefined;
  /** The auth changes, in the order in which they must be applied. */
  readonly changes: readonly AuthChange[];
  /** The status.accounts to write before the changes. It includes the users and roles that will be created. */
  readonly record: AccountsRecord | undefined;
  /** The status.accounts to write after the changes. */
  readonly recordAfter: AccountsRecord | undefined;
  readonly reports: readonly AccountReport[];
  /** Why authentication cannot be enabled, or root's password cannot be updated. */
  readonly problem: PasswordProblem | undefined;
}

export interface PasswordProblem {
  readonly reason: "SecretMissing" | "SecretUnfit";
  /** The operator is about to create the Secret. */
  readonly isBeingCreated?: true;
  readonly message: string;
}

/** The maximum number of auth changes per reconcile, because hashing a password is slow. */
const changesMax = 20;

const planCache = new WeakMap<Observation, AccountsPlan>();

/** Returns the plan, cached per observation because the next step, the status and the reports all need it. */
export function accountsPlanOf(observation: Observation): AccountsPlan {
  return planCache.getOrInsertComputed(observation, () => new Planner(observation).plan());
}

/** A desired user. `name` is its name in the cluster. */
interface DesiredUser {
  readonly name: string;
  readonly ref: PasswordRef | undefined;
  /** The UID of the EtcdLikeUser. */
  readonly object?: string | undefined;
  readonly roles: readonly string[];
  /** Whether roles that are not listed are revoked. */
  readonly revokesOthers: boolean;
}

type RecordedUser = Omit<AccountsRecord["users"][number], "name">;

/** Tracks the user names, or the role names, that one reconcile assigns to EtcdLikeUsers or EtcdLikeRoles. */
interface NameAllocation {
  readonly taken: Set<string>;
  /** The names that count towards `accountsMax`: those in `taken`, plus recorded names that are not deleted yet. */
  readonly counted: Set<string>;
}

class Planner {
  readonly #observation: Observation;
  readonly #before: AccountsRecord;
  /** Users that ever had a password set, even before a restore. Values are the Secret's name, if the spec named it. */
  readonly #pastPasswords: ReadonlyMap<string, string | undefined>;
  /** The old records of users whose EtcdLikeUser was recreated, switching between password and certificate. */
  readonly #recreatedUsers = new Map<string, RecordedUser>();
  /** The name hashes of the operator-managed users and roles, as recorded in the PVC annotations. */
  readonly #recordedHashes: ReadonlySet<string>;
  readonly #changes: AuthChange[] = [];
  readonly #reports: AccountReport[] = [];
  #missingSecret: PasswordRef | undefined;
  #problem: PasswordProblem | undefined;
  /** The users as they will be recorded after the changes. */
  readonly #users = new Map<string, RecordedUser>();
  readonly #roles = new Set<string>();

  constructor(observation: Observation) {
    this.#observation = observation;
    this.#recordedHashes = new Set(recordsOf(observation.volumes).flatMap(({ accounts }) => accounts));
    const { accounts, clusterId = "" } = observation.cluster.status ?? {};
    const objects = new Map(
      observation.users.toSorted((a, b) => byAge(b, a)).map((user) => [userNameOf(user), user]),
    );
    const recorded = (accounts?.users ?? []).map((one) => {
      const object = objects.get(one.name);
      if (object === undefined || one.object === undefined || one.object === object.metadata.uid) return one;
      const { name, ...record } = one;
      const hadPassword = record.password !== undefined;
      if (hadPassword !== (passwordRefOf(object) !== undefined)) this.#recreatedUsers.set(name, record);
      // The EtcdLikeUser was recreated, so the recorded password version is dropped and the password is set again.
      return { name };
    });
    this.#pastPasswords = new Map(
      recorded.flatMap((one) => ("password" in one ? [[one.name, one.secret] as const] : [])),
    );
    // After a restore, only the recorded names are valid, because the restored data has older passwords.
    const isCurrentCluster = accounts?.clusterId === clusterId;
    const users = recorded.map((one) => (isCurrentCluster ? one : { name: one.name }));
    this.#before = { clusterId, users, roles: accounts?.roles ?? [] };
  }

  plan(): AccountsPlan {
    const { auth: live, cluster } = this.#observation;
    if (live === undefined) return this.#planWithoutMembers();
    const { enabled } = cluster.spec.auth ?? {};
    // Root and the operator's user come first, so that they get their role together with their password.
    if (enabled === true) this.#planAdminUsers(live);
    const roles = this.#planRoles(live);
    const mayEnable = enabled === true && this.#problem === undefined;
    if (mayEnable && !live.isEnabled) this.#changes.push({ kind: "Enable" });
    this.#planUsers(live, roles);
    this.#planDeletions(live);
    if (enabled === false && live.isEnabled) this.#changes.unshift({ kind: "Disable" });
    const changes = this.#changes.slice(0, changesMax);
    const isTruncated = changes.length < this.#changes.length;
    return {
      missing: this.#missingSecret,
      changes,
      record: this.#currentRecord(live),
      // If the list was truncated, the passwords of the omitted changes must not be recorded as set.
      recordAfter: isTruncated
        ? this.#currentRecord(live, changes)
        : this.#recordOf(this.#users, this.#roles),
      reports: this.#reports,
      problem: this.#problem,
    };
  }

  #planWithoutMembers(): AccountsPlan {
    const { cluster, users, roles } = this.#observation;
    const message =
      cluster.status?.clusterId === undefined
        ? "the cluster is not formed yet"
        : "cannot list users on any member: see the AuthReady condition of the cluster";
    for (const object of roles) this.#report("Role", object, "Pending", message);
    for (const object of users) this.#report("User", object, "Pending", message);
    const record = cluster.status?.accounts;
    const ref = cluster.spec.auth?.enabled === true ? rootPasswordRefOf(cluster) : undefined;
    if (ref !== undefined) this.#problem = this.#problemOf(ref);
    const rest = { missing: undefined, changes: [], reports: this.#reports, problem: this.#problem };
    return { ...rest, record, recordAfter: record };
  }

  /** Returns the names of the roles that declared users may have. */
  #planRoles(live: AuthState): ReadonlySet<string> {
    const names: NameAllocation = {
      taken: new Set(),
      counted: new Set(this.#before.roles.filter((name) => live.roles.has(name))),
    };
    // A name belongs to the object that declared it first.
    for (const role of this.#observation.roles.toSorted(byAge)) {
      const name = role.spec.name ?? role.metadata.name;
      const found = live.roles.get(name);
      const isRecorded = this.#before.roles.includes(name) || this.#isManaged("Role", role, name);
      const isOurs = isRecorded || role.spec.adopt || found === undefined;
      if (this.#rejectsName("Role", role, name, names, isOurs)) continue;
      this.#roles.add(name);
      const count = this.#changes.length;
      if (found === undefined) this.#changes.push({ kind: "AddRole", role: name });
      this.#planPermissions(name, found ?? [], permissionsOf(role.spec.permissions));
      this.#reportChanges("Role", role, count);
    }
    return names.taken;
  }

  /** Plans a role's grants. etcd replaces only the first permission with the same key, and duplicates later ones. */
  #planPermissions(role: string, found: readonly Permission[], wanted: readonly Permission[]): void {
    const onRange = (a: Permission) => (b: Permission) => a.key === b.key && a.rangeEnd === b.rangeEnd;
    for (const permission of wanted) {
      const [same, ...copies] = found.filter(onRange(permission));
      if (copies.length === 0 && same?.access === permission.access) continue;
      const first = found.find(({ key }) => key === permission.key);
      // Replacing a permission in place means that no client loses access in between.
      const isReplaced = copies.length === 0 && same === first;
      if (same !== undefined && !isReplaced)
        this.#changes.push({ kind: "RevokePermission", role, permission });
      this.#changes.push({ kind: "GrantPermission", role, permission });
    }
    for (const permission of found) {
      if (!wanted.some(onRange(permission)))
        this.#changes.push({ kind: "RevokePermission", role, permission });
    }
  }

  #planUsers(live: AuthState, roles: ReadonlySet<string>): void {
    const recorded = this.#before.users.map(({ name }) => name);
    const names: NameAllocation = {
      taken: new Set([rootUser, operatorUser]),
      counted: new Set([rootUser, operatorUser, ...recorded.filter((name) => live.users.has(name))]),
    };
    for (const user of this.#observation.users.toSorted(byAge)) {
      const name = userNameOf(user);
      const found = live.users.get(name);
      const mayAdopt = user.spec.adopt && found?.includes(rootUser) !== true;
      const isRecorded = recorded.includes(name) || this.#isManaged("User", user, name);
      const isOurs = isRecorded || mayAdopt || found === undefined;
      if (this.#rejectsName("User", user, name, names, isOurs)) continue;
      const ref = passwordRefOf(user);
      const problem = ref && this.#problemOf(ref);
      const count = this.#changes.length;
      const given = user.spec.roles.filter((role) => roles.has(role));
      const former = found === undefined ? undefined : this.#recreatedUsers.get(name);
      if (former !== undefined && problem === undefined) {
        // etcd cannot add a password to a user or remove it, so the user is deleted. The next reconcile adds it again.
        this.#changes.push({ kind: "DeleteUser", user: name });
        this.#users.set(name, {});
      } else if (problem === undefined || (found !== undefined && isRecorded)) {
        this.#planUser(live, { name, ref, object: user.metadata.uid, roles: given, revokesOthers: true });
        if (former !== undefined) this.#users.set(name, former);
      } else if (recorded.includes(name)) {
        // Without its password, a user is neither created nor adopted.
        this.#users.set(name, {});
      }
      const missing = user.spec.roles.find((role) => !roles.has(role));
      if (problem !== undefined) {
        const reason = problem.isBeingCreated ? "Pending" : problem.reason;
        this.#report("User", user, reason, problem.message);
      } else if (missing !== undefined) {
        const message = `no EtcdLikeRole of this cluster declares the role ${missing}`;
        this.#report("User", user, "RoleNotFound", message);
      } else this.#reportChanges("User", user, count);
    }
  }

  /** Plans root and the operator's user. Authentication is only enabled once both can authenticate. */
  #planAdminUsers(live: AuthState): void {
    const { cluster } = this.#observation;
    const [own, root] = [operatorPasswordRefOf(cluster), rootPasswordRefOf(cluster)];
    const ownProblem = this.#problemOf(own);
    this.#problem = this.#problemOf(root) ?? ownProblem;
    const arePasswordsReady = this.#problem === undefined;
    for (const ref of [own, root]) {
      const fact = this.#observation.passwords.get(passwordKeyOf(ref));
      if (fact === undefined || fact.problem !== undefined) continue;
      const count = this.#changes.length;
      // If the operator authenticated as another user, the members rejected the password of the operator's own user.
      const isRejected =
        ref === own && live.authenticatedAs !== undefined && live.authenticatedAs !== own.user;
      this.#planUser(live, {
        name: ref.user,
        ref,
        roles: [rootUser],
        revokesOthers: false,
      });
      const isSet = this.#changes
        .slice(count)
        .some(({ kind }) => kind === "AddUser" || kind === "SetPassword");
      // While authentication is disabled, anyone may have changed a password that is recorded as set.
      if (!isSet && (isRejected || (arePasswordsReady && !live.isEnabled))) {
        this.#changes.push({ kind: "SetPassword", user: ref.user, secret: ref.secret });
      }
    }
  }

  #planUser(live: AuthState, { name, ref, object, roles, revokesOthers }: DesiredUser): void {
    const found = live.users.get(name);
    const fact = ref && this.#observation.passwords.get(passwordKeyOf(ref));
    const before = this.#before.users.find((one) => one.name === name);
    const isUsable = fact !== undefined && fact.problem === undefined;
    const granted = roles
      .filter((role) => found?.includes(role) !== true)
      .map((role) => ({ kind: "GrantRole", user: name, role }) as const);
    const revoked = (revokesOthers ? (found ?? []) : [])
      .filter((role) => !roles.includes(role))
      .map((role) => ({ kind: "RevokeRole", user: name, role }) as const);
    if (found === undefined) {
      const secret = ref && { secret: ref.secret };
      this.#changes.push({ kind: "AddUser", user: name, ...secret }, ...granted);
    } else if (ref !== undefined && isUsable && before?.password !== fact.version) {
      // This order ensures that the new password never has the old permissions, nor the old password the new ones.
      this.#changes.push(...revoked, { kind: "SetPassword", user: name, secret: ref.secret }, ...granted);
    } else this.#changes.push(...granted, ...revoked);
    const password = isUsable ? fact.version : before?.password;
    const secret = isUsable ? namedSecretOf(ref) : before?.secret;
    this.#users.set(name, definedOf({ object, password, secret }));
  }

  /** Returns why the Secret provides no password. A missing Secret is created, unless it existed before. */
  #problemOf(ref: PasswordRef): PasswordProblem | undefined {
    const { user, secret, isGenerated, owner } = ref;
    if (owner !== undefined && isGenerated && reservedSecretsOf(this.#observation.cluster).includes(secret)) {
      const remedy = "rename this object, or set passwordSecretRef to another Secret";
      return {
        reason: "SecretUnfit",
        message: `Secret ${secret} is reserved for the cluster's built-in users: ${remedy}`,
      };
    }
    const fact = this.#observation.passwords.get(passwordKeyOf(ref));
    if (fact?.problem !== undefined) {
      return { reason: "SecretUnfit", message: `Secret ${secret}: ${fact.problem}` };
    }
    if (fact !== undefined) return undefined;
    const isLost = this.#pastPasswords.has(user) && this.#pastPasswords.get(user) === namedSecretOf(ref);
    if (isGenerated && (!isLost || user === operatorUser)) {
      this.#missingSecret ??= ref;
      const message = `Secret ${secret} is being created`;
      return { reason: "SecretMissing", message, isBeingCreated: true };
    }
    const rest = isLost
      ? `was deleted; the password of ${user} is unchanged. Recreate the Secret with the same password ` +
        "or a new one"
      : "does not exist";
    return { reason: "SecretMissing", message: `Secret ${secret} ${rest}` };
  }

  /** Plans to delete users and roles that the operator created and that are no longer declared. */
  #planDeletions(live: AuthState): void {
    const { users, roles } = this.#observation;
    const declaredUsers = new Set([rootUser, operatorUser, ...users.map(userNameOf)]);
    const declaredRoles = new Set(roles.map((role) => role.spec.name ?? role.metadata.name));
    for (const { name, ...record } of this.#before.users) {
      if (name === rootUser || name === operatorUser) {
        this.#users.getOrInsert(name, record);
      } else if (!declaredUsers.has(name) && live.users.has(name)) {
        this.#changes.push({ kind: "DeleteUser", user: name });
      }
    }
    for (const role of this.#before.roles) {
      if (!declaredRoles.has(role) && live.roles.has(role)) this.#changes.push({ kind: "DeleteRole", role });
    }
  }

  /** Whether the PVCs or its status mark the account as managed. Backups drop status.accounts. */
  #isManaged(kind: "User" | "Role", { status }: User | Role, name: string): boolean {
    if (this.#recordedHashes.has(accountHashOf(kind, name))) return true;
    return status?.clusterId === this.#before.clusterId && status.name === name;
  }

  /** Assigns the name to the object. If the name is unavailable, reports the reason and returns true instead. */
  #rejectsName(
    kind: "User" | "Role",
    object: User | Role,
    name: string,
    { taken, counted }: NameAllocation,
    isOurs: boolean,
  ): boolean {
    const what = kind === "User" ? "user" : "role";
    if (taken.has(name)) {
      this.#report(kind, object, "NameTaken", `another object already declares the ${what} ${name}`);
      return true;
    }
    if (!isOurs) {
      const message = `the ${what} ${name} already exists in the cluster and is left unchanged`;
      this.#report(kind, object, "NameTaken", message);
      return true;
    }
    if (counted.has(name) || counted.size < accountsMax) {
      taken.add(name);
      counted.add(name);
      return false;
    }
    this.#report(kind, object, "TooMany", `a cluster can have at most ${accountsMax} declared ${what}s`);
    return true;
  }

  /** Reports Pending if the object added changes after the first `count` planned changes, and Applied otherwise. */
  #reportChanges(kind: "User" | "Role", object: User | Role, count: number): void {
    if (this.#changes.length > count) this.#report(kind, object, "Pending", "changes are being applied");
    else this.#report(kind, object, "Applied", "");
  }

  #report(kind: "User" | "Role", object: User | Role, reason: AccountReason, message: string): void {
    const { clusterId } = this.#before;
    this.#reports.push({ kind, object, reason, message, ...(reason === "Applied" ? { clusterId } : {}) });
  }

  /** Returns status.accounts. A user or role is listed from before its creation until after its deletion. */
  #currentRecord(live: AuthState, changes: readonly AuthChange[] = []): AccountsRecord | undefined {
    const users = new Map<string, RecordedUser>();
    for (const { name, ...record } of this.#before.users) {
      const former = live.users.has(name) ? this.#recreatedUsers.get(name) : undefined;
      if (this.#users.has(name) || live.users.has(name)) users.set(name, former ?? record);
    }
    for (const name of this.#users.keys()) users.getOrInsert(name, {});
    for (const change of changes) {
      const isSet = change.kind === "AddUser" || change.kind === "SetPassword";
      if (isSet) users.set(change.user, this.#users.get(change.user) ?? {});
    }
    const roles = new Set([...this.#before.roles.filter((name) => live.roles.has(name)), ...this.#roles]);
    return this.#recordOf(users, roles);
  }

  #recordOf(
    users: ReadonlyMap<string, RecordedUser>,
    roles: ReadonlySet<string>,
  ): AccountsRecord | undefined {
    if (users.size === 0 && roles.size === 0) return undefined;
    return {
      clusterId: this.#before.clusterId,
      users: [...users]
        .map(([name, record]) => ({ name, ...record }))
        .toSorted((a, b) => compare(a.name, b.name)),
      roles: [...roles].toSorted(compare),
    };
  }
}

/** Returns the Secret name to record with a password. Only a Secret that the spec names is recorded. */
function namedSecretOf(ref: PasswordRef | undefined): string | undefined {
  return ref?.isGenerated === false ? ref.secret : undefined;
}
