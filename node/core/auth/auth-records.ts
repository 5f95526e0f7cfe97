// Reads and writes users, roles and the authEnabled flag in etcd's buckets and formats. The rules are in auth-store.ts.

import type { Backend } from "../../lib/backend.ts";
import { emptyBytes, utf8 } from "../../lib/bytes.ts";
import { sortKeyOf } from "../../lib/collections/sort-key.ts";
import { etcdRecordsOf, getByName, type NamedBucket, setByName } from "../../lib/named-records.ts";
import { authKeys } from "../../lib/store-keys.ts";
import { bytesOfString, stringOfBytes } from "../../lib/text/go-string.ts";
import { codecs } from "../../wire/codecs.ts";
import type { Permission, Role, User } from "../../wire/rpc.ts";

const enabledKey = utf8(authKeys.enabled);
const revisionKey = utf8(authKeys.revision);

export class AuthRecords {
  readonly #backend: Backend;

  constructor(backend: Backend) {
    this.#backend = backend;
  }

  get isEnabled(): boolean {
    return this.#backend.get("auth", enabledKey)?.[0] === 1;
  }

  set isEnabled(isEnabled: boolean) {
    this.#backend.put("auth", enabledKey, Uint8Array.of(isEnabled ? 1 : 0));
  }

  /** The auth revision, which counts changes to users and roles from 1. It is 0 in a store that was never opened. */
  get revision(): number {
    const stored = this.#backend.get("auth", revisionKey);
    if (stored === undefined) return 0;
    const view = new DataView(stored.buffer, stored.byteOffset, stored.byteLength);
    return Number(view.getBigUint64(0));
  }

  set revision(revision: number) {
    const stored = new Uint8Array(8);
    new DataView(stored.buffer).setBigUint64(0, BigInt(revision));
    this.#backend.put("auth", revisionKey, stored);
  }

  user(name: string): User | undefined {
    const stored = this.#record("authUsers", name);
    return stored === undefined ? undefined : codecs.User.decode(stored);
  }

  role(name: string): Role | undefined {
    const stored = this.#record("authRoles", name);
    return stored === undefined ? undefined : codecs.Role.decode(stored);
  }

  /** Returns the permissions of a user's roles, in the stored order. */
  permissionsOf({ roles }: User): readonly Permission[] {
    return roles.flatMap((name) => this.role(name)?.keyPermission ?? []);
  }

  /** Returns the names of all users, sorted. */
  userNames(): string[] {
    return this.#names("authUsers");
  }

  /** Returns the names of all roles, sorted. */
  roleNames(): string[] {
    return this.#names("authRoles");
  }

  /** Returns the users that have a role, sorted by name. */
  usersWith(role: string): readonly User[] {
    const users: User[] = [];
    const name = sortKeyOf(bytesOfString(role));
    for (const [, value] of this.#records("authUsers")) {
      // Usually few users have the role, so only records that contain the role's name are decoded.
      if (!sortKeyOf(value).includes(name)) continue;
      const user = codecs.User.decode(value);
      if (user.roles.includes(role)) users.push(user);
    }
    return users;
  }

  putUser(user: User): void {
    setByName(this.#backend, "authUsers", user.name, codecs.User.encode(user));
  }

  deleteUser(name: string): void {
    setByName(this.#backend, "authUsers", bytesOfString(name), undefined);
  }

  putRole(role: Role): void {
    setByName(this.#backend, "authRoles", role.name, codecs.Role.encode(role));
  }

  deleteRole(name: string): void {
    setByName(this.#backend, "authRoles", bytesOfString(name), undefined);
  }

  /** Reads a record by name. No record has an empty name. */
  #record(bucket: NamedBucket, name: string): Uint8Array | undefined {
    return name === "" ? undefined : getByName(this.#backend, bucket, bytesOfString(name));
  }

  #names(bucket: NamedBucket): string[] {
    return Array.from(this.#records(bucket), ([name]) => stringOfBytes(name));
  }

  *#records(bucket: NamedBucket): Generator<readonly [name: Uint8Array, value: Uint8Array]> {
    const cursor = this.#backend.cursor(bucket, { start: emptyBytes });
    while (cursor.next()) yield* etcdRecordsOf(bucket, cursor.key, cursor.value);
    cursor.close();
  }
}
