// Simulates etcd's users and roles. It throws a Violation for a change that locks the operator out.
import { never } from "../../../node/common/lib.ts";
import { codes, type Endpoint, MemberError } from "../../member/port.ts";
import type { AuthChange, AuthState, Permission } from "../../model/accounts.ts";
import { Violation } from "./violation.ts";

interface StoredUser {
  readonly password: string | undefined;
  readonly roles: readonly string[];
}

export class Accounts {
  isEnabled = false;
  /** Whether the snapshots predate all users and roles. */
  isSnapshotOlder = false;
  readonly users = new Map<string, StoredUser>();
  readonly roles = new Map<string, readonly Permission[]>();
  /** The names of roles that the members reject. */
  readonly rejected = new Set<string>();

  /** Simulates a restore from a snapshot that resets root's password. */
  restore(rootPassword: string | undefined): void {
    const root = this.users.get("root");
    if (root !== undefined && rootPassword !== undefined)
      this.users.set("root", { ...root, password: rootPassword });
    if (!this.isSnapshotOlder) return;
    this.isEnabled = false;
    this.users.clear();
    this.roles.clear();
  }

  /** Whether the endpoint's credentials have root permissions. */
  admits(at: Endpoint): boolean {
    if (!this.isEnabled) return true;
    return this.users.get(this.#userAt(at) ?? "")?.roles.includes("root") === true;
  }

  #userAt({ logins = [] }: Endpoint): string | undefined {
    return logins.find(({ name, password }) => this.users.get(name)?.password === password)?.name;
  }

  read(at: Endpoint): AuthState {
    const users = new Map([...this.users].map(([name, { roles }]) => [name, roles]));
    const user = this.isEnabled ? this.#userAt(at) : undefined;
    const authenticated = user === undefined ? {} : { authenticatedAs: user };
    return { isEnabled: this.isEnabled, ...authenticated, users, roles: new Map(this.roles) };
  }

  change(at: Endpoint, change: AuthChange, password: string | undefined): void {
    if (!this.admits(at)) throw rejection("permission denied");
    this.#change(change, password);
    // Only enabling is checked, because after a password change the operator's Secret may be newer than this endpoint.
    if (change.kind === "Enable" && !this.admits(at)) throw new Violation("the operator is locked out");
  }

  #change(change: AuthChange, password: string | undefined): void {
    const edit = (name: string, part: Partial<StoredUser>) => {
      const user = this.users.get(name);
      if (user === undefined) throw rejection("user name not found");
      this.users.set(name, { ...user, ...part });
    };
    const rolesOf = (user: string) => this.users.get(user)?.roles ?? [];
    switch (change.kind) {
      case "Enable":
        if (!rolesOf("root").includes("root")) throw rejection("root user does not have root role");
        this.isEnabled = true;
        return;
      case "Disable":
        this.isEnabled = false;
        return;
      case "AddUser": {
        const found = this.users.get(change.user);
        if (found === undefined) this.users.set(change.user, { password, roles: [] });
        else if (change.secret !== undefined) this.#setPassword(change.user, found, password);
        return;
      }
      case "SetPassword": {
        const found = this.users.get(change.user);
        if (found !== undefined) this.#setPassword(change.user, found, password);
        return;
      }
      case "DeleteUser":
        this.users.delete(change.user);
        return;
      case "GrantRole":
        if (change.role !== "root" && !this.roles.has(change.role)) throw rejection("role name not found");
        edit(change.user, { roles: [...rolesOf(change.user), change.role] });
        return;
      case "RevokeRole":
        edit(change.user, { roles: rolesOf(change.user).filter((role) => role !== change.role) });
        return;
      case "AddRole":
        if (this.rejected.has(change.role)) throw rejection(`${change.role} is refused`);
        this.roles.set(change.role, []);
        return;
      case "DeleteRole":
        this.roles.delete(change.role);
        for (const [name, { roles }] of this.users) {
          edit(name, { roles: roles.filter((role) => role !== change.role) });
        }
        return;
      case "GrantPermission":
        this.#grant(change.role, change.permission);
        return;
      case "RevokePermission": {
        const found = this.roles.get(change.role) ?? [];
        this.roles.set(
          change.role,
          found.filter((one) => !isSameRange(one, change.permission)),
        );
        return;
      }
      default:
        never(change);
    }
  }

  /** A user that was created without a password can never get one. */
  #setPassword(name: string, user: StoredUser, password: string | undefined): void {
    if (user.password === undefined)
      throw rejection("authentication failed, password was given for no password user");
    this.users.set(name, { ...user, password });
  }

  /** As in etcd, only the first permission with the same start key is replaced. Any other is added again. */
  #grant(role: string, permission: Permission): void {
    const found = [...(this.roles.get(role) ?? [])];
    const position = found.findIndex(({ key }) => key >= permission.key);
    const first = found[position];
    if (first !== undefined && isSameRange(first, permission)) found[position] = permission;
    else found.push(permission);
    this.roles.set(
      role,
      found.toSorted((a, b) => (a.key < b.key ? -1 : a.key > b.key ? 1 : 0)),
    );
  }
}

function isSameRange(a: Permission, b: Permission): boolean {
  return a.key === b.key && a.rangeEnd === b.rangeEnd;
}

function rejection(text: string): MemberError {
  return new MemberError(codes.failedPrecondition, `etcdserver: ${text}`, "refused");
}
