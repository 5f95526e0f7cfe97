// The access rule of each RPC method. While authentication is enabled, a method that is not listed here is rejected for
// all clients. The test checks every method in the service descriptors.

import { AlarmAction, type AlarmRequest } from "../../wire/rpc.ts";
import { services } from "../../wire/services.ts";

export type AccessRule =
  | "everybody"
  /** Any authenticated user. */
  | "user"
  | "root"
  /** The permission depends on the request. The handler checks it, or it is checked when the entry is applied. */
  | "request";

const { kv, watch, lease, cluster, maintenance, auth, lock, election, health, archive, usage } = services;

const rules: ReadonlyMap<string, AccessRule> = new Map<string, AccessRule>([
  [kv.range.path, "request"],
  [kv.rangeStream.path, "request"],
  [kv.put.path, "request"],
  [kv.deleteRange.path, "request"],
  [kv.txn.path, "request"],
  [kv.compact.path, "root"],
  [watch.watch.path, "request"],
  [lease.leaseGrant.path, "user"],
  [lease.leaseRevoke.path, "request"],
  [lease.leaseKeepAlive.path, "request"],
  [lease.leaseTimeToLive.path, "request"],
  [lease.leaseLeases.path, "request"],
  [cluster.memberList.path, "user"],
  [cluster.memberAdd.path, "root"],
  [cluster.memberRemove.path, "root"],
  [cluster.memberUpdate.path, "root"],
  [cluster.memberPromote.path, "root"],
  [maintenance.status.path, "user"],
  [maintenance.hash.path, "root"],
  [maintenance.hashKV.path, "root"],
  [maintenance.snapshot.path, "root"],
  [maintenance.defragment.path, "root"],
  [maintenance.moveLeader.path, "root"],
  [maintenance.downgrade.path, "root"],
  [archive.entries.path, "root"],
  [archive.base.path, "root"],
  [archive.fence.path, "root"],
  [archive.revisionAt.path, "user"],
  ...Object.values(usage).map(({ path }): [string, AccessRule] => [path, "user"]),
  [auth.authenticate.path, "everybody"],
  ...Object.values(auth)
    .filter(({ path }) => path !== auth.authenticate.path)
    .map(({ path }): [string, AccessRule] => [path, "request"]),
  ...[...Object.values(lock), ...Object.values(election)].map(({ path }): [string, AccessRule] => [
    path,
    "request",
  ]),
  ...Object.values(health).map(({ path }): [string, AccessRule] => [path, "everybody"]),
]);

/** Returns the rule for a request, or undefined if the method is not listed. */
export function accessRuleOf(path: string, request: unknown): AccessRule | undefined {
  if (path === maintenance.alarm.path) {
    return (request as AlarmRequest).action === AlarmAction.GET ? "user" : "root";
  }
  return rules.get(path);
}
