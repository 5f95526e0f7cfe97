// Opens the data directory of a member: opens or creates the WAL, and converts an etcd backend if there is one. With
// --force-new-cluster, the member leaves its former cluster.

import type { MemberConfig } from "../config/member-config.ts";
import { etcdReleasesFor } from "../core/membership/etcd-releases.ts";
import type { Member } from "../core/membership/member.ts";
import { checkDataDir } from "../datadir/check-data-dir.ts";
import { findEtcdStore } from "../datadir/etcd-store.ts";
import { forceNewCluster } from "../datadir/force-new-cluster.ts";
import { planTakeover, retireEtcdStore, takeOver } from "../datadir/import-store.ts";
import { storedState } from "../datadir/stored-state.ts";
import { checkV2Entries, checkV2Snapshot } from "../datadir/v2-content.ts";
import { FatalError } from "../lib/fatal.ts";
import type { Logger } from "../lib/log.ts";
import type { Connect } from "../network/peer/dialer.ts";
import type { DataDir } from "../storage/data-dir.ts";
import { nodeDisk, withoutSyncs } from "../storage/disk.ts";
import { rejectIfEtcdRuns } from "../storage/etcd-lock.ts";
import { createDb, originalDbPath } from "../storage/lmdb/db-link.ts";
import { finishInstall } from "../storage/lmdb/store-dir.ts";
import {
  createLog,
  type LogOptions,
  logExists,
  type OpenedLog,
  openLog,
  walDirectory,
} from "../storage/wal/open-log.ts";
import { snapName } from "../storage/wal/snap-file.ts";
import type { Entry } from "../wire/raft.ts";
import { bootstrap, firstEntries, isBootstrapped } from "./peers/bootstrap.ts";
import { findCluster } from "./peers/find-cluster.ts";
import { checkClusterId } from "./peers/running-cluster.ts";

export interface MemberData {
  readonly opened: OpenedLog;
  /** The members of the existing cluster, if this member is joining it for the first time. Empty otherwise. */
  readonly existing: readonly Member[];
  /** The bootstrap entries of a new cluster's Raft log; empty if the member is already bootstrapped. */
  readonly first: readonly Entry[];
}

/** False for a member that was never started with this data directory. */
export function hasData(config: MemberConfig, dataDir: DataDir): boolean {
  return logExists(locationOf(config, dataDir));
}

function locationOf({ syncs, walDir, walSegmentBytes }: MemberConfig, dataDir: DataDir): LogOptions {
  const disk = syncs ? nodeDisk : withoutSyncs(nodeDisk);
  return { disk, memberDir: dataDir.member, walDir, segmentBytes: walSegmentBytes };
}

/**
 * Opens or creates the WAL. The caller opens the LMDB store afterwards. Rejects with a FatalError, or with an Error if
 * the member cannot bootstrap.
 */
export async function openData(
  config: MemberConfig,
  dataDir: DataDir,
  { connect, log }: { readonly connect: Connect; readonly log: Logger },
): Promise<MemberData> {
  const location = locationOf(config, dataDir);
  const walPath = walDirectory(location);
  if (findEtcdStore(dataDir.member) !== undefined) rejectIfEtcdRuns(nodeDisk, walPath);
  const checked = checkDataDir(location);
  if (checked === undefined) {
    const found = await findCluster(config, log);
    const { nodeId, clusterId, existing } = await bootstrap(found, connect, log);
    retireEtcdStore(dataDir.member);
    createDb(location.disk, dataDir.member);
    const opened = createLog(location, { nodeId, clusterId });
    return { opened, existing, first: firstEntries(found, opened.contents) };
  }
  const { reading, snapshot, etcdStore } = checked;
  const storeIndex = checked.own?.index ?? 0;
  // Data of the v2 API is checked unless etcdlike's store is up to date, which means an earlier start checked it.
  if (checked.takeover !== undefined || storeIndex === 0) {
    const { skipsV2Check } = config;
    checkV2Snapshot(snapshot.data, `${dataDir.snap}/${snapName(snapshot)}`, { skipsV2Check, log });
    checkV2Entries(checked, walPath);
  }
  const takeover = checked.takeover && planTakeover(checked.takeover, checked);
  const opened = openLog(
    location,
    etcdStore === undefined ? 0 : (takeover?.store.index ?? storeIndex),
    reading,
  );
  if (config.exitOnClusterMismatch && !config.forceNewCluster) {
    const { initialAdvertisePeerUrls: peerUrls, initialCluster, name } = config;
    const others = initialCluster.filter((member) => member.name !== name).map(({ url }) => url);
    const { clusterId } = opened.contents;
    await checkClusterId({ clusterId, peerUrls, dataDir: config.dataDir }, others, connect);
  }
  const recovered = finishInstall(dataDir.member, opened.contents.snapshot.index);
  if (recovered !== undefined) log.info("Recovering from snapshot backend", { "snapshot-index": recovered });
  if (opened.repaired !== undefined)
    log.warn("removed an incomplete write from the end of the write-ahead log", opened.repaired);
  if (takeover !== undefined) await takeOver(dataDir.member, takeover, log);
  retireEtcdStore(dataDir.member);
  if (etcdStore instanceof FatalError) {
    log.warn("ignored the store of etcd because it cannot be read; the store of etcdlike is used", {
      path: originalDbPath(dataDir.member),
      error: etcdStore.message,
    });
  } else if (etcdStore !== undefined) {
    // etcd replays the WAL, in which etcdlike raises the cluster version as soon as the other members allow it.
    const later = [checked.own?.clusterVersion, config.wantedDataVersion].map((clusterVersion) => ({
      clusterVersion,
    }));
    const releases = etcdStore.index >= snapshot.index ? etcdReleasesFor(etcdStore, ...later) : [];
    log.info("the original store of etcd is kept for a rollback", {
      path: originalDbPath(dataDir.member),
      "consistent-index": etcdStore.index,
      "etcd-can-start-on-it": releases.length === etcdReleasesFor(etcdStore).length,
      "etcd-releases": releases,
    });
  }
  const wal = config.forceNewCluster
    ? forceNewCluster(location, opened, await storedState(dataDir.member), log)
    : opened;
  if (!isBootstrapped(wal.contents)) {
    return {
      opened: wal,
      existing: [],
      first: firstEntries(await findCluster(config, log), wal.contents),
    };
  }
  if (config.discovery?.kind === "service") {
    log.warn("discovery token is ignored since cluster already initialized; valid logs are found", {
      "wal-dir": walPath,
    });
  }
  return { opened: wal, existing: [], first: [] };
}
