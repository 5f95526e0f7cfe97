// Creates the services of a member. They are independent of the transport: the gRPC server and the gateway call them.

import { randomBytes } from "node:crypto";
import { getHeapStatistics } from "node:v8";
import { ArchiveService } from "../api/archive-service.ts";
import type { AuditLog } from "../api/audit/audit-log.ts";
import { AuthService } from "../api/auth/auth-service.ts";
import type { Passwords } from "../api/auth/tokens.ts";
import { ClusterService } from "../api/cluster-service.ts";
import { ElectionService } from "../api/concurrency/election-service.ts";
import { LockService } from "../api/concurrency/lock-service.ts";
import { DowngradeService } from "../api/downgrade-service.ts";
import { KvService } from "../api/kv-service.ts";
import { LeaderClient } from "../api/leader-calls.ts";
import { LeaseService } from "../api/lease-service.ts";
import { Admission } from "../api/limits/admission.ts";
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
import { mebibyte, memoryLimitBytes } from "../lib/memory-limit.ts";
import type { MemberServices } from "../network/grpc/member-routes.ts";
import type { PeerCalls } from "../network/peer/peer-calls.ts";
import { realClock } from "../observe/real-clock.ts";
import { runInFileShare } from "../storage/async-disk.ts";
import { dataDirPaths } from "../storage/data-dir.ts";
import { originReader } from "../storage/origin.ts";
import type { WalWriter } from "../storage/wal/wal-writer.ts";
import { responseBudgets, usageScanLimits } from "./memory/memory-budget.ts";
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
  const lease = new LeaseService({ api, leader, calls, newLeaseId });
  const snapshot = new SnapshotService(api, snapshotFiles);
  const traffic = new TrafficMeter(api.replica.usage, api.callers);
  return {
    admission,
    traffic,
    kv,
    watch: new WatchService(api, traffic, watcherBytesMax(), audit),
    lease,
    lock: new LockService({ api, kv, lease }),
    election: new ElectionService({ api, kv, lease }),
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

/** The memory that a member needs apart from its watchers. */
const otherMemoryBytes = 88 * mebibyte;

/** Returns the memory budget of all watchers. The upper bound keeps their number below the 2^24 entries of a Map. */
function watcherBytesMax(): number {
  const [memory, heap] = [memoryLimitBytes(), getHeapStatistics().heap_size_limit];
  // The heap limit includes the young generation, which V8 sizes by the memory, and which holds no watchers.
  const oldGeneration = Math.max(heap / 4, heap - Math.min(192 * mebibyte, memory / 20));
  return 0.75 * Math.min(Math.max(memory / 4, memory - otherMemoryBytes), oldGeneration, 8192 * mebibyte);
}

/** Returns a random nonzero 63-bit ID. */
function newLeaseId(): bigint {
  return BigInt.asUintN(63, randomBytes(8).readBigUInt64LE()) || 1n;
}
