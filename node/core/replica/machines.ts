// Creates a member's state machines over one backend, in dependency order.

import type { Backend } from "../../lib/backend.ts";
import { hashedStoreBytesMax } from "../../lib/maintenance-limits.ts";
import { Applier } from "../apply/applier.ts";
import { checkStoreVersion } from "../apply/store-version.ts";
import { Lessor } from "../lease/lessor.ts";
import { Members } from "../membership/members.ts";
import { Store } from "../mvcc/store.ts";
import { RecentUsage } from "../usage/recent-usage.ts";
import { WatchHub } from "../watch/watch-hub.ts";
import { minLeaseTtlSeconds, type ReplicaOptions } from "./options.ts";

export interface StateMachines {
  readonly members: Members;
  readonly lessor: Lessor;
  readonly store: Store;
  readonly hub: WatchHub;
  readonly applier: Applier;
  readonly usage: RecentUsage;
}

/** The bytes by which a gRPC message may exceed the request size limit, as in etcd. */
const grpcOverheadBytes = 512 * 1024;

/** Loads the state from the backend; see WatchHubPorts for `onSyncWanted`. Throws FatalError for an unsupported store. */
export function createStateMachines(
  backend: Backend,
  options: ReplicaOptions,
  onSyncWanted: () => void,
): StateMachines {
  const { turnRecordsMax, passRecordsMax } = options;
  checkStoreVersion(backend);
  const members = new Members(backend);
  const lessor = new Lessor(backend, {
    minTtlSeconds: minLeaseTtlSeconds(options),
    checkpointIntervalMs: options.hasLeaseCheckpoints ? options.leaseCheckpointIntervalMs : Infinity,
  });
  const usage = new RecentUsage(options.clock.nowMs());
  const hashesCompaction = (): boolean => options.engine.size().sizeInUseBytes <= hashedStoreBytesMax;
  const store = new Store(backend, { leases: lessor, writes: usage, hashesCompaction, passRecordsMax });
  const hub = new WatchHub(
    { history: store.history, random: options.random, onSyncWanted },
    {
      progressIntervalMs: options.progressNotifyIntervalMs,
      fragmentBytesMax: options.requestBytesMax + grpcOverheadBytes,
      roundEventsMax: 2 * turnRecordsMax,
    },
  );
  const applier = new Applier({
    store,
    lessor,
    members,
    hub,
    backend,
    nowMs: () => options.clock.nowMs(),
    metrics: options.metrics,
    turnRecordsMax,
    responseBytesMax: options.responseBytesMax,
    listsRevokedKeys: options.onLeaseExpired !== undefined,
    tokens: options.tokens,
  });
  return { members, lessor, store, hub, applier, usage };
}
