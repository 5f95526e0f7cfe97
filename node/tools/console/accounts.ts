// Converts etcd's users and roles into the form that the web UI displays.

import { spanOfPrefix } from "../../common/etcd-client/key-pages.ts";
import { equalBytes } from "../../lib/bytes.ts";
import { bytesOfString } from "../../lib/text/go-string.ts";
import { keyText } from "../../lib/text/key-text.ts";
import { type Permission, PermissionType, type Role } from "../../wire/rpc.ts";
import type { Accounts, Role as ShownRole } from "./calls.ts";

/** The web UI lists at most this many users, and this many roles. */
export const accountsMax = 500;

/** Escapes the name of a user or member for display. */
export function nameText(name: string): string {
  return keyText(bytesOfString(name));
}

export function accountsOf(stored: Omit<Accounts, "roles"> & { readonly roles: readonly Role[] }): Accounts {
  return {
    ...stored,
    users: stored.users.map(({ name, roles }) => ({ name: nameText(name), roles: roles.map(nameText) })),
    roles: stored.roles.map(({ name, keyPermission }) => ({
      name: keyText(name),
      permissions: keyPermission.map(permissionOf),
    })),
  };
}

function permissionOf({ permType, key, rangeEnd }: Permission): ShownRole["permissions"][number] {
  const access =
    permType === PermissionType.READ
      ? "read"
      : permType === PermissionType.WRITE
        ? "write"
        : "read and write";
  const zero = Uint8Array.of(0);
  if (rangeEnd.length === 0) return { access, scope: "key", key: keyText(key), end: "" };
  if (equalBytes(rangeEnd, zero))
    return { access, scope: "from", key: equalBytes(key, zero) ? "" : keyText(key), end: "" };
  const isPrefix = equalBytes(rangeEnd, spanOfPrefix(key).end ?? zero);
  return { access, scope: isPrefix ? "prefix" : "range", key: keyText(key), end: keyText(rangeEnd) };
}
