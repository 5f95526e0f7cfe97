// Keeps users, roles and permissions. Every member applies the same changes from the same entries, so all agree on each
// user's permissions. This file does not know passwords (only their hashes), how a client authenticates, or which keys
// a request touches (see core/apply/access.ts). It is covered by table tests, and compared with a real etcd by the
// suite `conformance`.

import type { Backend } from "../../lib/backend.ts";
import { compareBytes, emptyBytes, equalBytes } from "../../lib/bytes.ts";
import { GoSort } from "../../lib/collections/go-sort.ts";
import { nameBytesMax } from "../../lib/named-records.ts";
import { bytesOfString } from "../../lib/text/go-string.ts";
import {
  type AuthRoleGrantPermissionRequest,
  type AuthRoleRevokePermissionRequest,
  type AuthUserAddRequest,
  type AuthUserChangePasswordRequest,
  type InternalRaftRequest,
  type Permission,
  PermissionType,
  type User,
} from "../../wire/rpc.ts";
import { AuthRecords } from "./auth-records.ts";
import { allKeys, KeyRanges } from "./key-ranges.ts";
import { type Requester, root } from "./requester.ts";

export type AuthRejection =
  | "authFailed"
  | "authNotEnabled"
  | "authOldRevision"
  | "invalidAuthManagement"
  | "nameTooLong"
  | "noPasswordUser"
  | "permissionDenied"
  | "permissionNotGiven"
  | "permissionNotGranted"
  | "roleEmpty"
  | "roleExists"
  | "roleNotFound"
  | "roleNotGranted"
  | "rootRoleNotExist"
  | "rootUserNotExist"
  | "userEmpty"
  | "userExists"
  | "userNotFound";

/** The merged permissions of all of a user's roles. */
interface UserPermissions {
  readonly isRoot: boolean;
  readonly read: KeyRanges;
  readonly write: KeyRanges;
}

/** The maximum number of cached permissions. Above it the cache is cleared, to bound its memory. */
const cacheSizeMax = 500_000;

export type Action = "read" | "write";

export class AuthStore {
  readonly records: AuthRecords;
  readonly #revokeTokens: (username: string | undefined) => void;
  #isEnabled = false;
  #revision = 0;
  /** Caches the merged permissions by user name. It is filled on demand, and cleared when any user or role changes. */
  readonly #cache = new Map<string, UserPermissions>();
  /** The number of permissions from which the cache was computed. */
  #cacheSize = 0;

  /**
   * `revokeTokens` is called when the tokens of a user become invalid, or those of all users if the name is undefined.
   */
  constructor(backend: Backend, revokeTokens: (username: string | undefined) => void = () => {}) {
    this.records = new AuthRecords(backend);
    this.#revokeTokens = revokeTokens;
    this.restored();
  }

  /** Reads the state again after the store was replaced. */
  restored(): void {
    this.#isEnabled = this.records.isEnabled;
    this.#revision = this.records.revision;
    // The Hash RPC covers the auth revision, so a new store must start at auth revision 1, as in etcd.
    if (this.#revision === 0) this.#bumpRevision();
    this.#cache.clear();
  }

  get isEnabled(): boolean {
    return this.#isEnabled;
  }

  /** The auth revision, which increases with every change to users or roles. */
  get revision(): number {
    return this.#revision;
  }

  /** Applies a change to users, roles or the enabled flag. Returns the reason if the change is rejected. */
  change(request: Partial<InternalRaftRequest>): AuthRejection | undefined {
    if (request.authEnable !== undefined) return this.#enable();
    if (request.authDisable !== undefined) return this.#disable();
    if (request.authUserAdd !== undefined) return this.#addUser(request.authUserAdd);
    if (request.authUserDelete !== undefined) return this.#deleteUser(request.authUserDelete.name);
    if (request.authUserChangePassword !== undefined) {
      return this.#changePassword(request.authUserChangePassword);
    }
    if (request.authUserGrantRole !== undefined) {
      const { user, role } = request.authUserGrantRole;
      return this.#grantRole(user, role);
    }
    if (request.authUserRevokeRole !== undefined) {
      const { name, role } = request.authUserRevokeRole;
      return this.#revokeRole(name, role);
    }
    if (request.authRoleAdd !== undefined) return this.#addRole(request.authRoleAdd.name);
    if (request.authRoleDelete !== undefined) return this.#deleteRole(request.authRoleDelete.role);
    if (request.authRoleGrantPermission !== undefined) {
      return this.#grantPermission(request.authRoleGrantPermission);
    }
    if (request.authRoleRevokePermission !== undefined) {
      return this.#revokePermission(request.authRoleRevokePermission);
    }
    return undefined;
  }

  /** Returns why this user cannot authenticate with a password. The caller has already verified the password. */
  checkLogin(name: string): AuthRejection | undefined {
    if (!this.#isEnabled) return "authNotEnabled";
    const user = this.records.user(name);
    return user === undefined || user.options?.noPassword === true ? "authFailed" : undefined;
  }

  /**
   * Returns the reason to deny reading or writing the range, or undefined if it is permitted or authentication is
   * disabled. This runs for every request.
   */
  authorize(
    { username, authRevision }: Requester,
    action: Action,
    key: Uint8Array,
    rangeEnd: Uint8Array = emptyBytes,
  ): AuthRejection | undefined {
    if (!this.#isEnabled) return undefined;
    if (authRevision === 0) return "userEmpty";
    if (authRevision < this.#revision) return "authOldRevision";
    const perms = this.#permissionsOf(username);
    if (perms === undefined) return "permissionDenied";
    return perms.isRoot || perms[action].covers(key, rangeEnd) ? undefined : "permissionDenied";
  }

  /**
   * Returns the reason to deny a root-only operation. As in etcd, the auth revision of the user's token is ignored
   * here.
   */
  authorizeRoot({ username }: Requester): AuthRejection | undefined {
    if (!this.#isEnabled) return undefined;
    if (username === "") return "userEmpty";
    const perms = this.#permissionsOf(username);
    if (perms === undefined) return "userNotFound";
    return perms.isRoot ? undefined : "permissionDenied";
  }

  /** Returns the keys that this user may read, or why the user may read none. */
  readableBy({ username, authRevision }: Requester): KeyRanges | AuthRejection {
    if (!this.#isEnabled) return allKeys;
    if (authRevision === 0) return "userEmpty";
    if (authRevision !== this.#revision) return "authOldRevision";
    const perms = this.#permissionsOf(username);
    if (perms === undefined) return "permissionDenied";
    return perms.isRoot ? allKeys : perms.read;
  }

  hasRole(username: string, role: string): boolean {
    return this.records.user(username)?.roles.includes(role) ?? false;
  }

  /** Says whether the role has several permissions for the range of `granted`, of which one allows more than `granted`. */
  hasWiderDuplicate(role: string, granted: Permission): boolean {
    if (granted.permType === PermissionType.READWRITE) return false;
    const same = this.records.role(role)?.keyPermission.filter((one) => isSameRange(one, granted)) ?? [];
    return same.length > 1 && same.some(({ permType }) => permType !== granted.permType);
  }

  #enable(): AuthRejection | undefined {
    if (this.#isEnabled) return undefined;
    const user = this.records.user(root);
    if (user === undefined) return "rootUserNotExist";
    if (!user.roles.includes(root)) return "rootRoleNotExist";
    this.records.isEnabled = true;
    this.#isEnabled = true;
    return undefined;
  }

  #disable(): undefined {
    if (!this.#isEnabled) return;
    this.records.isEnabled = false;
    this.#isEnabled = false;
    this.#bumpRevision();
    this.#revokeTokens(undefined);
  }

  #addUser({ name, hashedPassword, options }: AuthUserAddRequest): AuthRejection | undefined {
    if (name === "") return "userEmpty";
    if (bytesOfString(name).length > nameBytesMax) return "nameTooLong";
    if (this.records.user(name) !== undefined) return "userExists";
    const hasPassword = options?.noPassword !== true;
    const password = hasPassword ? fromBase64(hashedPassword) : emptyBytes;
    if (password === undefined) return "noPasswordUser";
    this.records.putUser({
      name: bytesOfString(name),
      password,
      roles: [],
      options: options ?? { noPassword: false },
    });
    this.#recordChange();
    return undefined;
  }

  #deleteUser(name: string): AuthRejection | undefined {
    if (this.#isEnabled && name === root) return "invalidAuthManagement";
    if (this.records.user(name) === undefined) return "userNotFound";
    this.records.deleteUser(name);
    this.#recordChange();
    this.#revokeTokens(name);
    return undefined;
  }

  #changePassword({ name, hashedPassword }: AuthUserChangePasswordRequest): AuthRejection | undefined {
    const user = this.records.user(name);
    if (user === undefined) return "userNotFound";
    const hasPassword = user.options?.noPassword !== true;
    const password = hasPassword ? fromBase64(hashedPassword) : emptyBytes;
    if (password === undefined) return "noPasswordUser";
    this.records.putUser({ ...user, password });
    this.#recordChange();
    this.#revokeTokens(name);
    return undefined;
  }

  #grantRole(name: string, role: string): AuthRejection | undefined {
    const user = this.records.user(name);
    if (user === undefined) return "userNotFound";
    if (role !== root && this.records.role(role) === undefined) return "roleNotFound";
    if (user.roles.includes(role)) return undefined;
    const roles = [...user.roles, role].sort((a, b) => compareBytes(bytesOfString(a), bytesOfString(b)));
    this.records.putUser({ ...user, roles });
    this.#recordChange();
    return undefined;
  }

  #revokeRole(name: string, role: string): AuthRejection | undefined {
    if (this.#isEnabled && name === root && role === root) return "invalidAuthManagement";
    const user = this.records.user(name);
    if (user === undefined) return "userNotFound";
    if (!this.#removeRole(user, role)) return "roleNotGranted";
    this.#recordChange();
    return undefined;
  }

  #addRole(name: string): AuthRejection | undefined {
    if (name === "") return "roleEmpty";
    if (bytesOfString(name).length > nameBytesMax) return "nameTooLong";
    if (this.records.role(name) !== undefined) return "roleExists";
    this.records.putRole({ name: bytesOfString(name), keyPermission: [] });
    this.#recordChange();
    return undefined;
  }

  #deleteRole(name: string): AuthRejection | undefined {
    if (this.#isEnabled && name === root) return "invalidAuthManagement";
    if (this.records.role(name) === undefined) return "roleNotFound";
    this.records.deleteRole(name);
    for (const user of this.records.usersWith(name)) this.#removeRole(user, name);
    this.#recordChange();
    return undefined;
  }

  #grantPermission({ name, perm }: AuthRoleGrantPermissionRequest): AuthRejection | undefined {
    if (perm === undefined) return "permissionNotGiven";
    if (!isPermissionRange(perm)) return "invalidAuthManagement";
    const role = this.records.role(name);
    if (role === undefined) return "roleNotFound";
    const permissions = [...role.keyPermission];
    // As in etcd, the grant is compared only with the first permission that starts at the same key.
    const position = permissions.findIndex(({ key }) => compareBytes(key, perm.key) >= 0);
    const known = permissions[position];
    if (known !== undefined && isSameRange(known, perm)) {
      permissions[position] = { ...known, permType: perm.permType };
    } else {
      permissions.push(perm);
      new GoSort(permissions, (a, b) => compareBytes(a.key, b.key)).step(Number.POSITIVE_INFINITY);
    }
    this.records.putRole({ ...role, keyPermission: permissions });
    this.#recordChange();
    return undefined;
  }

  #revokePermission(revoked: AuthRoleRevokePermissionRequest): AuthRejection | undefined {
    const role = this.records.role(revoked.role);
    if (role === undefined) return "roleNotFound";
    const keyPermission = role.keyPermission.filter((one) => !isSameRange(one, revoked));
    if (keyPermission.length === role.keyPermission.length) return "permissionNotGranted";
    this.records.putRole({ ...role, keyPermission });
    this.#recordChange();
    return undefined;
  }

  /** Removes a role from a user. Returns false if the user does not have it. */
  #removeRole(user: User, role: string): boolean {
    if (!user.roles.includes(role)) return false;
    this.records.putUser({ ...user, roles: user.roles.filter((one) => one !== role) });
    return true;
  }

  #recordChange(): void {
    this.#bumpRevision();
    this.#cache.clear();
  }

  #bumpRevision(): void {
    this.#revision++;
    this.records.revision = this.#revision;
  }

  #permissionsOf(username: string): UserPermissions | undefined {
    const known = this.#cache.get(username);
    if (known !== undefined) return known;
    const user = this.records.user(username);
    if (user === undefined) return undefined;
    const granted = this.records.permissionsOf(user);
    this.#cacheSize += 1 + granted.length;
    if (this.#cacheSize > cacheSizeMax) {
      this.#cache.clear();
      this.#cacheSize = 1 + granted.length;
    }
    const perms = {
      isRoot: user.roles.includes(root),
      read: new KeyRanges(permitting("read", granted)),
      write: new KeyRanges(permitting("write", granted)),
    };
    this.#cache.set(username, perms);
    return perms;
  }
}

/** Returns the permissions that allow the action. */
export function permitting(action: Action, permissions: readonly Permission[]): readonly Permission[] {
  const type = action === "read" ? PermissionType.READ : PermissionType.WRITE;
  return permissions.filter(({ permType }) => permType === type || permType === PermissionType.READWRITE);
}

/** Says whether a permission names a single key, an ascending range, or all keys from a key on. */
function isPermissionRange({ key, rangeEnd }: Permission): boolean {
  if (key.length === 0) return false;
  const isFromKey = rangeEnd.length === 1 && rangeEnd[0] === 0;
  return rangeEnd.length === 0 || isFromKey || compareBytes(key, rangeEnd) < 0;
}

type Range = Pick<Permission, "key" | "rangeEnd">;

function isSameRange(a: Range, b: Range): boolean {
  return equalBytes(a.key, b.key) && equalBytes(a.rangeEnd, b.rangeEnd);
}

const base64 = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;

/** Returns undefined if the text is not base64. Line ends are ignored, as in Go. */
function fromBase64(text: string): Uint8Array | undefined {
  const compact = text.replaceAll(/[\r\n]/g, "");
  if (!base64.test(compact)) return undefined;
  return Uint8Array.from(atob(compact), (char) => char.charCodeAt(0));
}
