// Creates the services of a member. They are independent of the transport: the gRPC server and the gateway call them.

import { randomBytes } from "node:crypto";
import { ArchiveService } from "../api/archive-service.ts";
import type { AuditLog } from "../api/audit/audit-log.ts";
import { AuthService } from "../api/auth/auth-service.ts";
import type { Passwords } from "../api/auth/tokens.ts";
import { ClusterService } from "../api/cluster-service.ts";
import { createReadSlots } from "../api/concurrency/caller-client.ts";
import { ElectionService } from "../api/concurrency/election-service.ts";
import { LockService } from "../api/concurrency/lock-service.ts";
import { DowngradeService } from "../api/downgrade-service.ts";
import { KvService } from "../api/kv-service.ts";
import { LeaderClient } from "../api/leader-calls.ts";
import { LeaseService } from "../api/lease-service.ts";
import { Admission } from "../api/limits/admission.ts";
import { ClientMemory } from "../api/limits/client-memory.ts";
import { MaintenanceService } from "../api/maintenance-service.ts";
import type { MemberApi } from "../api/member-api.ts";
import type { SnapshotFiles } from "../api/snapshot-port.ts";
import { SnapshotService } from "../api/snapshot-service.ts";
import { TrafficMeter } from "../api/usage/traffic-meter.ts";
import { UsageService } from "../api/usage/usage-service.ts";
import { WatchService } from "../api/watch-service.ts";
import type { MemberConfig } from "../config/member-config.ts";
import type { Logger } from "../lib/log.ts";
import { minorGc } from "../lib/memory/garbage.ts";
import type { MemberServices } from "../network/grpc/member-routes.ts";
import type { PeerCalls } from "../network/peer/peer-calls.ts";
import { realClock } from "../observe/real-clock.ts";
import { runInFileShare } from "../storage/async-disk.ts";
import { dataDirPaths } from "../storage/data-dir.ts";
import { originReader } from "../storage/origin.ts";
import type { WalWriter } from "../storage/wal/wal-writer.ts";
import {
  clientLimits,
  concurrentSnapshotsMax,
  processLimits,
  responseBudgets,
  usageScanLimits,
} from "./memory/memory-budget.ts";
import type { Removal } from "./peers/removal.ts";

export interface ServicesOptions {
  readonly api: MemberApi;
  readonly calls: PeerCalls;
  readonly config: MemberConfig;
  readonly log: Logger;
  readonly snapshotFiles: SnapshotFiles;
  readonly passwords: Passwords;
  readonly wal: Pick<WalWriter, "openReader">;
  readonly removal: Pick<Removal, "removeSelf">;
  readonly audit?: AuditLog | undefined;
}

/** Returns the services that clients and other members use. */
export function createServices({
  api,
  calls,
  config,
  log,
  snapshotFiles,
  passwords,
  wal,
  removal,
  audit,
}: ServicesOptions): MemberServices {
  const leader = new LeaderClient({ replica: api.replica, clock: realClock });
  const admission = new Admission(responseBudgets(), { clock: realClock, log });
  const kv = new KvService(api, admission, minorGc);
  const memory = new ClientMemory(clientLimits(processLimits()), api.replica);
  const lease = new LeaseService({ api, leader, calls, newLeaseId, admission });
  const callerParts = { api, kv, lease, readSlots: createReadSlots() };
  const snapshot = new SnapshotService(api, snapshotFiles, concurrentSnapshotsMax());
  const traffic = new TrafficMeter(api.replica.usage, api.callers);
  return {
    admission,
    memory,
    traffic,
    kv,
    watch: new WatchService(api, traffic, memory, audit),
    lease,
    lock: new LockService(callerParts),
    election: new ElectionService(callerParts),
    maintenance: new MaintenanceService(api),
    auth: new AuthService(api, passwords),
    downgrade: new DowngradeService(api),
    snapshot,
    archive: new ArchiveService({
      api,
      snapshot,
      openWal() {
        const reader = wal.openReader();
        return {
          read: (span) => runInFileShare(reader.read(span)),
          close: () => runInFileShare(reader.close()),
        };
      },
      readOrigin: originReader(dataDirPaths(config.dataDir).member, log),
    }),
    usage: new UsageService(api, usageScanLimits()),
    cluster: new ClusterService({
      api,
      leader,
      calls,
      isStrict: config.strictReconfigCheck,
      isStrictWithLearners: config.strictLearnerCheck,
      blockedPeerUrls: config.blockedPeerUrls,
      manager: config.membershipManager,
      nowSeconds: () => Date.now() / 1000,
      removeSelf: (remove) => removal.removeSelf(remove, api.replica.requestTimeoutMs),
    }),
  };
}

/** Returns a random nonzero 63-bit ID. */
function newLeaseId(): bigint {
  return BigInt.asUintN(63, randomBytes(8).readBigUInt64LE()) || 1n;
}
