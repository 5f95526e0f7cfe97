// Determines the console's etcd user and the keys that this user may read. The members enforce the permissions; the
// console needs them because etcd rejects a whole range if one key in it is not readable.

import type { Span } from "../../../common/etcd-client/key-pages.ts";
import { RequestError } from "../../../common/etcd-client/member-client.ts";
import { KeyRanges } from "../../../core/auth/key-ranges.ts";
import { chainOf, readPemFile } from "../../../lib/pem-files.ts";
import { bytesOfString } from "../../../lib/text/go-string.ts";
import { PermissionType, type Role } from "../../../wire/rpc.ts";
import { services } from "../../../wire/services.ts";
import { accountsMax, accountsOf } from "../accounts.ts";
import type { Accounts } from "../calls.ts";
import { type Cluster, hasStatus } from "./cluster.ts";

/** How long a user's permissions are cached. Requests for users and roles are costly: they go through the Raft log. */
const cacheTtlMs = 60_000;
const retryMs = 5_000;

interface Permissions {
  readonly user: string;
  /** True for the root role, and while authentication is disabled. */
  readonly isUnlimited: boolean;
  /** The readable key ranges; undefined if access is unlimited or the permissions are unknown. */
  readonly ranges: KeyRanges | undefined;
}

export class Identity {
  readonly #cluster: Cluster;
  /** The user name from the credentials, or the common name of the client certificate. */
  readonly #name: string | undefined;
  #cached: Promise<Permissions> | undefined;
  #expiresMs = Number.POSITIVE_INFINITY;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    const { login, tls } = cluster.options.access;
    const path = tls?.certFile;
    const subject = path === undefined ? "" : chainOf(readPemFile({ flag: "cert", path }))[0]?.subject;
    this.#name = login?.name ?? /^CN=(.*)$/m.exec(subject ?? "")?.[1];
  }

  /** Returns the cached permissions, and refreshes them in the background, so this works without a quorum. */
  permissions(): Promise<Permissions> {
    this.#cached ??= this.#refresh({ user: this.#name ?? "", isUnlimited: false, ranges: undefined });
    if (performance.now() > this.#expiresMs) {
      this.#expiresMs = Number.POSITIVE_INFINITY;
      void this.#cached.then(async (last) => {
        this.#cached = Promise.resolve(await this.#refresh(last));
      });
    }
    return this.#cached;
  }

  async readable(span: Span): Promise<readonly Span[]> {
    const { ranges } = await this.permissions();
    return ranges === undefined ? [span] : ranges.within(span.start, span.end);
  }

  async accounts(stop: AbortSignal): Promise<Accounts> {
    const read: Cluster["read"] = (method, request) => this.#cluster.read(method, request, { stop });
    const { user, ranges } = await this.permissions();
    const isOwnOnly = ranges !== undefined;
    const names = isOwnOnly ? [user] : (await read(services.auth.userList, {})).users;
    const users = [];
    for (const name of names.slice(0, accountsMax))
      users.push({ name, roles: (await read(services.auth.userGet, { name })).roles });
    const roleNames = isOwnOnly ? (users[0]?.roles ?? []) : (await read(services.auth.roleList, {})).roles;
    return accountsOf({
      isEnabled: await this.#isAuthEnabled(),
      isOwnOnly,
      isTruncated: Math.max(names.length, roleNames.length) > accountsMax,
      users,
      roles: await this.#roles(roleNames.slice(0, accountsMax), stop),
    });
  }

  async #refresh(last: Permissions): Promise<Permissions> {
    try {
      const permissions = await this.#fetchPermissions();
      this.#expiresMs = performance.now() + cacheTtlMs;
      return permissions;
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      this.#expiresMs = performance.now() + retryMs;
      return last;
    }
  }

  async #fetchPermissions(): Promise<Permissions> {
    const user = this.#name;
    if (user === undefined || !(await this.#mayRequireAuth(user)))
      return { user: "", isUnlimited: true, ranges: undefined };
    const { roles } = await this.#cluster.read(services.auth.userGet, { name: user });
    if (roles.includes("root")) return { user, isUnlimited: true, ranges: undefined };
    const granted = (await this.#roles(roles)).flatMap(({ keyPermission }) => keyPermission);
    const ranges = new KeyRanges(granted.filter(({ permType }) => permType !== PermissionType.WRITE));
    return { user, isUnlimited: false, ranges };
  }

  async #roles(names: readonly string[], stop?: AbortSignal): Promise<Role[]> {
    const roles: Role[] = [];
    for (const name of names) {
      const { perm } = await this.#cluster.read(services.auth.roleGet, { role: name }, { stop });
      roles.push({ name: bytesOfString(name), keyPermission: perm });
    }
    return roles;
  }

  async #mayRequireAuth(user: string): Promise<boolean> {
    try {
      return await this.#isAuthEnabled();
    } catch (error) {
      if (!hasStatus(error, "UNIMPLEMENTED")) throw error;
    }
    // etcd 3.4 has no AuthStatus. If it shows its users to a name that is none of them, authentication is disabled.
    try {
      return (await this.#cluster.read(services.auth.userList, {})).users.includes(user);
    } catch (error) {
      if (hasStatus(error, "PERMISSION_DENIED")) return true;
      throw error;
    }
  }

  async #isAuthEnabled(): Promise<boolean> {
    try {
      return (await this.#cluster.read(services.auth.authStatus, {})).enabled;
    } catch (error) {
      // Before etcd 3.7, AuthStatus requires the root role while authentication is enabled.
      if (hasStatus(error, "PERMISSION_DENIED")) return true;
      throw error;
    }
  }
}
