// Users for the programs under test. Authentication is enabled, and each user has a role with only the documented
// permissions.
import { etcdctl } from "../../tools/etcdctl.ts";
import type { Member } from "../../tools/member.ts";

export interface Account {
  readonly user: string;
  readonly password: string;
  /** The user may read and write the keys with these prefixes. */
  readonly prefixes: readonly string[];
}

const rootLogin = "root:root-secret";

/** Runs etcdctl as root. */
export function asRoot(member: Member, ...args: readonly string[]): Promise<string> {
  return etcdctl(member, "--user", rootLogin, ...args);
}

/** Creates the accounts, and enables authentication. */
export async function enableAccounts(member: Member, accounts: readonly Account[]): Promise<void> {
  await etcdctl(member, "user", "add", rootLogin);
  for (const { user, password, prefixes } of accounts) {
    await etcdctl(member, "role", "add", user);
    for (const prefix of prefixes)
      await etcdctl(member, "role", "grant-permission", user, "readwrite", "--prefix", prefix);
    await etcdctl(member, "user", "add", `${user}:${password}`);
    await etcdctl(member, "user", "grant-role", user, user);
  }
  await etcdctl(member, "auth", "enable");
}
