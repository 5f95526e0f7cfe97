// Says for each RPC method what the audit log records about it. Every field is picked by name here, so a value, password
// or token cannot reach a line by accident. The test checks that every method has a row.

import type { RevokedKeys } from "../../core/apply/outcome.ts";
import { isReadOnly } from "../../core/apply/txn.ts";
import { watchKey } from "../../core/watch/watch-index.ts";
import { hexId, type LeaseId, noLease } from "../../lib/ids.ts";
import type { Codec } from "../../wire/codec.ts";
import {
  AlarmAction,
  AlarmType,
  DowngradeAction,
  type LeaderKey,
  PermissionType,
  type WatchCreateRequest,
} from "../../wire/rpc.ts";
import { type Method, services } from "../../wire/services.ts";
import { KeyQueue } from "../concurrency/key-queue.ts";
import type { RevokeResponse } from "../lease-service.ts";
import type { AuditKind, KeyOperation, Subject } from "./entry.ts";
import { decoded, deleteOf, operationsOfTxn, prefixOf, putOf, rangeOf } from "./key-operations.ts";
import type { AuditNotes } from "./notes.ts";

export interface AuditedMethod {
  readonly path: string;
  /** The name in the audit log, such as `KV.Put`. */
  readonly name: string;
  /** The kind of a request that could not be decoded, and of every other one unless `isRead` says otherwise. */
  readonly kind: AuditKind;
  readonly isRead: ((request: unknown) => boolean) | undefined;
  /** `response` is undefined if the request has failed. */
  readonly subjectOf: (request: unknown, response: unknown, notes: AuditNotes) => Subject;
}

export const noSubject: Subject = {};

function row<Request, Response>(
  { path, service, name }: Method<Codec<Request, never>, Codec<unknown, Response>>,
  kind: AuditKind,
  subjectOf: (request: Request, response: Response | undefined, notes: AuditNotes) => Subject = () =>
    noSubject,
  isRead?: (request: Request) => boolean,
): AuditedMethod {
  const shortService = service.slice(service.lastIndexOf(".") + 1);
  return { path, name: `${shortService}.${name}`, kind, isRead, subjectOf } as AuditedMethod;
}

const { kv, watch, lease, cluster, maintenance, auth, lock, election, health, archive, usage } = services;

const keyRows = [
  row(kv.put, "write", (request) => ({ keys: [putOf(request)] })),
  row(kv.deleteRange, "write", (request, response) => ({
    keys: [rangeOf("delete", request, response?.deleted)],
  })),
  row(
    kv.txn,
    "write",
    (request, response) => ({
      keys: operationsOfTxn(request, response),
      details: { succeeded: response?.succeeded },
    }),
    isReadOnly,
  ),
  row(kv.range, "read", (request) => ({ keys: [rangeOf("get", request)] })),
  row(kv.rangeStream, "read", (request) => ({ keys: [rangeOf("get", request)] })),
  // A watch stream has one line for each of its watches; see `watchSubject`.
  row(watch.watch, "read"),
  row(usage.children, "read", ({ prefix }) => ({ keys: [prefixOf("list", prefix)] })),
  row(usage.search, "read", ({ prefix }) => ({ keys: [prefixOf("list", prefix)] })),
  row(usage.top, "read"),
];

const concurrencyRows = [
  row(lock.lock, "write", (request, _response, notes) => ({ keys: [queuedKey(request, notes)] })),
  row(lock.unlock, "write", ({ key }, _response, { deleted }) => ({ keys: [deleteOf(key, deleted)] })),
  row(election.campaign, "write", (request, _response, notes) => ({ keys: [queuedKey(request, notes)] })),
  row(election.proclaim, "write", ({ leader }, _response, { grantedLease }) =>
    leaderSubject(leader, ({ key, lease }) => putOf({ key, lease: grantedLease ?? lease })),
  ),
  row(election.resign, "write", ({ leader }, _response, { deleted }) =>
    leaderSubject(leader, ({ key }) => deleteOf(key, deleted)),
  ),
  row(election.leader, "read", ({ name }) => ({ keys: [rangeOf("get", new KeyQueue(name).range)] })),
  row(election.observe, "read", ({ name }) => ({ keys: [rangeOf("watch", new KeyQueue(name).range)] })),
];

const leaseRows = [
  row(lease.leaseGrant, "lease", ({ ID, TTL }, response) => ({
    details: { lease: leaseText(response?.ID ?? ID), ttl: response?.TTL ?? TTL },
  })),
  row(lease.leaseRevoke, "lease", ({ ID }, response) =>
    revocationSubject(ID, (response as RevokeResponse | undefined)?.revoked),
  ),
  row(lease.leaseTimeToLive, "read", ({ ID }) => ({ details: { lease: leaseText(ID) } })),
  row(lease.leaseLeases, "read"),
  row(lease.leaseKeepAlive, "read"),
];

const clusterRows = [
  row(cluster.memberAdd, "admin", ({ peerURLs, isLearner }, response) => ({
    details: {
      targetMember: idOf(decoded(response?.member)),
      peerUrls: urlsText(peerURLs),
      isLearner,
    },
  })),
  row(cluster.memberUpdate, "admin", ({ ID, peerURLs }) => ({
    details: { targetMember: hexId(ID), peerUrls: urlsText(peerURLs) },
  })),
  row(cluster.memberRemove, "admin", ({ ID }) => memberSubject(ID)),
  row(cluster.memberPromote, "admin", ({ ID }) => memberSubject(ID)),
  row(cluster.memberList, "read"),
];

const maintenanceRows = [
  row(kv.compact, "admin", ({ revision }) => ({ details: { compactRevision: revision } })),
  row(
    maintenance.alarm,
    "admin",
    ({ action, alarm, memberID }) => ({
      details: {
        action: nameIn(AlarmAction, action),
        alarm: nameIn(AlarmType, alarm),
        targetMember: hexId(memberID),
      },
    }),
    ({ action }) => action === AlarmAction.GET,
  ),
  row(maintenance.defragment, "admin"),
  row(maintenance.snapshot, "admin"),
  row(maintenance.moveLeader, "admin", ({ targetID }) => memberSubject(targetID)),
  row(maintenance.downgrade, "admin", ({ action, version }) => ({
    details: { action: nameIn(DowngradeAction, action), version },
  })),
  row(archive.base, "admin"),
  row(archive.entries, "admin", ({ startIndex }) => ({ details: { startIndex } })),
  row(archive.fence, "admin", ({ ttlSeconds }) => ({ details: { ttl: ttlSeconds } })),
  row(archive.revisionAt, "read"),
  row(maintenance.status, "read"),
  row(maintenance.hash, "read"),
  row(maintenance.hashKV, "read"),
  ...Object.values<Method>(health).map((method) => row(method, "read")),
];

const authRows = [
  row(auth.authenticate, "login"),
  row(auth.authEnable, "admin"),
  row(auth.authDisable, "admin"),
  row(auth.userAdd, "admin", userSubject),
  row(auth.userDelete, "admin", userSubject),
  row(auth.userChangePassword, "admin", userSubject),
  row(auth.userGrantRole, "admin", ({ user, role }) => ({ details: { targetUser: user, role } })),
  row(auth.userRevokeRole, "admin", ({ name, role }) => ({ details: { targetUser: name, role } })),
  row(auth.roleAdd, "admin", ({ name }) => ({ details: { role: name } })),
  row(auth.roleDelete, "admin", ({ role }) => ({ details: { role } })),
  row(auth.roleGrantPermission, "admin", ({ name, perm }) => ({
    details: {
      role: name,
      permission: perm === undefined ? undefined : nameIn(PermissionType, perm.permType),
      key: perm?.key,
      rangeEnd: perm?.rangeEnd,
    },
  })),
  row(auth.roleRevokePermission, "admin", ({ role, key, rangeEnd }) => ({
    details: { role, key, rangeEnd },
  })),
  row(auth.authStatus, "read"),
  row(auth.userGet, "read", userSubject),
  row(auth.userList, "read"),
  row(auth.roleGet, "read", ({ role }) => ({ details: { role } })),
  row(auth.roleList, "read"),
];

/** The methods by their paths. */
export const auditedMethods: ReadonlyMap<string, AuditedMethod> = new Map(
  [keyRows, concurrencyRows, leaseRows, clusterRows, maintenanceRows, authRows]
    .flat()
    .map((method) => [method.path, method]),
);

export function watchSubject({ key, rangeEnd }: WatchCreateRequest): Subject {
  return { keys: [rangeOf("watch", { key: watchKey(key), rangeEnd })] };
}

/** `revoked` is undefined if the revocation is not known to have been applied. */
export function revocationSubject(id: LeaseId, revoked: RevokedKeys | undefined): Subject {
  const details = { lease: leaseText(id) };
  if (revoked === undefined) return { details };
  return {
    details,
    keys: revoked.keys.map((key) => deleteOf(key)),
    omittedKeys: revoked.count - revoked.keys.length,
  };
}

/** Returns the key with which a client waits for a lock or an election, or their prefix if the key is not known. */
function queuedKey(
  request: { readonly name: Uint8Array; readonly lease: LeaseId },
  { grantedLease }: AuditNotes,
): KeyOperation {
  const queue = new KeyQueue(request.name);
  const lease = grantedLease ?? request.lease;
  return lease === noLease ? rangeOf("put", queue.range) : putOf({ key: queue.keyOf(lease), lease });
}

function leaderSubject(
  leader: LeaderKey | undefined,
  operationOf: (leader: LeaderKey) => KeyOperation,
): Subject {
  return leader === undefined ? noSubject : { keys: [operationOf(leader)] };
}

/** Formats a lease ID as etcdctl does, so that a search for its output finds the line. */
function leaseText(id: bigint): string {
  return hexId(id).padStart(16, "0");
}

function userSubject({ name }: { readonly name: string }): Subject {
  return { details: { targetUser: name } };
}

function idOf(member: { readonly ID: bigint } | undefined): string | undefined {
  return member === undefined ? undefined : hexId(member.ID);
}

function memberSubject(id: bigint): Subject {
  return { details: { targetMember: hexId(id) } };
}

/** Joins URLs, and leaves out everything before an "@", which may be a password. */
function urlsText(urls: readonly string[]): string {
  return urls.map((url) => url.replace(/^(\w+:\/\/)?.*@/s, "$1")).join(",");
}

/** Returns the name of an enum's value, or the number of an unknown one. */
function nameIn(names: Readonly<Record<string, number>>, value: number): string {
  return Object.keys(names).find((name) => names[name] === value) ?? String(value);
}
