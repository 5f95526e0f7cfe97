// Binds each method of the services to its handler. Methods that are not listed here return UNIMPLEMENTED.

import type { ArchiveService } from "../../api/archive-service.ts";
import type { AuthService } from "../../api/auth/auth-service.ts";
import type { TrafficPort } from "../../api/call.ts";
import type { ClusterService } from "../../api/cluster-service.ts";
import type { ElectionService } from "../../api/concurrency/election-service.ts";
import type { LockService } from "../../api/concurrency/lock-service.ts";
import type { DowngradeService } from "../../api/downgrade-service.ts";
import type { KvService } from "../../api/kv-service.ts";
import type { LeaseService } from "../../api/lease-service.ts";
import type { Admission } from "../../api/limits/admission.ts";
import type { ClientMemory } from "../../api/limits/client-memory.ts";
import type { MaintenanceService } from "../../api/maintenance-service.ts";
import type { SnapshotService } from "../../api/snapshot-service.ts";
import type { UsageService } from "../../api/usage/usage-service.ts";
import type { WatchService } from "../../api/watch-service.ts";
import { services } from "../../wire/services.ts";
import { bidi, direct, directInParts, type Route, serverStream, unary } from "./routes.ts";

export interface MemberServices {
  /** The admission control, which the services share with the gRPC server. */
  readonly admission: Admission;
  readonly memory: ClientMemory;
  readonly traffic: TrafficPort;
  readonly kv: KvService;
  readonly watch: WatchService;
  readonly lease: LeaseService;
  readonly maintenance: MaintenanceService;
  readonly downgrade: DowngradeService;
  readonly snapshot: SnapshotService;
  readonly cluster: ClusterService;
  readonly auth: AuthService;
  readonly lock: LockService;
  readonly election: ElectionService;
  readonly archive: ArchiveService;
  readonly usage: UsageService;
}

export function memberRoutes({
  kv,
  watch,
  lease,
  maintenance,
  downgrade,
  snapshot,
  cluster,
  auth,
  lock,
  election,
  archive,
  usage,
}: MemberServices): readonly Route[] {
  return [
    direct(services.kv.range, (request, call, reply) => kv.range(request, call, reply)),
    serverStream(services.kv.rangeStream, (request, call) => kv.rangeStream(request, call)),
    direct(services.kv.put, (request, call, reply) => kv.put(request, call, reply)),
    direct(services.kv.deleteRange, (request, call, reply) => kv.deleteRange(request, call, reply)),
    direct(services.kv.txn, (request, call, reply) => kv.txn(request, call, reply)),
    unary(services.kv.compact, (request, call) => kv.compact(request, call)),
    bidi(services.watch.watch, (requests, call) => watch.watch(requests, call)),
    unary(services.lease.leaseGrant, (request, call) => lease.leaseGrant(request, call)),
    unary(services.lease.leaseRevoke, (request, call) => lease.leaseRevoke(request, call)),
    bidi(services.lease.leaseKeepAlive, (requests, call) => lease.leaseKeepAlive(requests, call)),
    unary(services.lease.leaseTimeToLive, (request, call) => lease.leaseTimeToLive(request, call)),
    directInParts(services.lease.leaseLeases, (_request, call, reply) => lease.leaseLeases(call, reply)),
    unary(services.maintenance.status, (request) => maintenance.status(request)),
    unary(services.maintenance.hash, (request, call) => maintenance.hash(request, call)),
    unary(services.maintenance.hashKV, (request, call) => maintenance.hashKV(request, call)),
    unary(services.maintenance.alarm, (request, call) => maintenance.alarm(request, call)),
    serverStream(services.maintenance.snapshot, (request, call) => snapshot.snapshot(request, call)),
    unary(services.maintenance.defragment, (request, call) => maintenance.defragment(request, call)),
    unary(services.maintenance.moveLeader, (request, call) => maintenance.moveLeader(request, call)),
    unary(services.maintenance.downgrade, (request) => downgrade.downgrade(request)),
    unary(services.cluster.memberList, (request) => cluster.memberList(request)),
    unary(services.cluster.memberAdd, (request, call) => cluster.memberAdd(request, call)),
    unary(services.cluster.memberRemove, (request, call) => cluster.memberRemove(request, call)),
    unary(services.cluster.memberUpdate, (request) => cluster.memberUpdate(request)),
    unary(services.cluster.memberPromote, (request, call) => cluster.memberPromote(request, call)),
    unary(services.auth.authEnable, (request, call) => auth.change({ authEnable: request }, call)),
    unary(services.auth.authDisable, (request, call) => auth.change({ authDisable: request }, call)),
    unary(services.auth.authStatus, (request, call) => auth.status(request, call)),
    unary(services.auth.authenticate, (request, call) => auth.authenticate(request, call)),
    unary(services.auth.userAdd, (request, call) => auth.userAdd(request, call)),
    unary(services.auth.userGet, (request, call) => auth.userGet(request, call)),
    unary(services.auth.userList, (request, call) => auth.userList(request, call)),
    unary(services.auth.userDelete, (request, call) => auth.change({ authUserDelete: request }, call)),
    unary(services.auth.userChangePassword, (request, call) => auth.userChangePassword(request, call)),
    unary(services.auth.userGrantRole, (request, call) => auth.change({ authUserGrantRole: request }, call)),
    unary(services.auth.userRevokeRole, (request, call) =>
      auth.change({ authUserRevokeRole: request }, call),
    ),
    unary(services.auth.roleAdd, (request, call) => auth.roleAdd(request, call)),
    unary(services.auth.roleGet, (request, call) => auth.roleGet(request, call)),
    unary(services.auth.roleList, (request, call) => auth.roleList(request, call)),
    unary(services.auth.roleDelete, (request, call) => auth.change({ authRoleDelete: request }, call)),
    unary(services.auth.roleGrantPermission, (request, call) => auth.roleGrantPermission(request, call)),
    unary(services.auth.roleRevokePermission, (request, call) =>
      auth.change({ authRoleRevokePermission: request }, call),
    ),
    unary(services.lock.lock, (request, call) => lock.lock(request, call)),
    unary(services.lock.unlock, (request, call) => lock.unlock(request, call)),
    unary(services.election.campaign, (request, call) => election.campaign(request, call)),
    unary(services.election.proclaim, (request, call) => election.proclaim(request, call)),
    unary(services.election.leader, (request, call) => election.leader(request, call)),
    serverStream(services.election.observe, (request, call) => election.observe(request, call)),
    unary(services.election.resign, (request, call) => election.resign(request, call)),
    serverStream(services.archive.entries, (request, call) => archive.entries(request, call)),
    serverStream(services.archive.base, (_request, call) => archive.base(call)),
    unary(services.archive.fence, (request, call) => archive.fence(request, call)),
    unary(services.archive.revisionAt, (request) => archive.revisionAt(request)),
    unary(services.usage.children, (request, call) => usage.children(request, call)),
    unary(services.usage.top, (request, call) => usage.top(request, call)),
    unary(services.usage.search, (request, call) => usage.search(request, call)),
  ];
}
