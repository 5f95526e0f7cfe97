// The interface through which the member reports events as metrics. The calls are cheap; names, labels and the
// exposition format belong to the implementation. Values that can be read at any time (sizes, revisions, leadership)
// are not here, because they are read at each scrape.

export interface Counter {
  /** Increments the counter by `by`, which defaults to 1. */
  increment(by?: number): void;
}

export interface Histogram {
  observe(value: number): void;
}

/** The metrics that are reported only at cluster version 3.7. */
export interface Etcd37Metrics {
  /** Records a request's duration. `type` is "Range", "ReadonlyTxn", or an InternalRaftRequest field such as "Put". */
  observeRequest(type: string, isSuccess: boolean, seconds: number): void;
  /** The time until the transport has accepted a watch response. */
  readonly watchSendSeconds: Readonly<Record<"events" | "perEvent" | "control" | "progress", Histogram>>;
}

export interface Metrics extends Etcd37Metrics {
  /** The time to write a batch to the WAL, without its fsync. */
  readonly walWriteSeconds: Histogram;
  readonly walFsyncSeconds: Histogram;
  readonly walWriteBytes: Counter;
  /** The duration of one backend commit (a flush of the write buffer to LMDB). */
  readonly backendCommitSeconds: Histogram;
  /** The phases of a flush: sorting the changes, filling pages, and writing and syncing the pages. */
  readonly backendCommitPhases: {
    readonly order: Histogram;
    readonly fill: Histogram;
    readonly write: Histogram;
  };
  /** The flushes that LMDB could not write. */
  readonly directCommits: Counter;
  readonly backendSnapshotSeconds: Histogram;
  readonly backendDefragSeconds: Histogram;
  readonly snapFsyncSeconds: Histogram;
  readonly snapSaveMarshallingSeconds: Histogram;
  readonly snapSaveTotalSeconds: Histogram;
  /** The time to sync a received snapshot's store, and the total time since the snapshot's first byte. */
  readonly snapDbSyncSeconds: Histogram;
  readonly snapDbSaveTotalSeconds: Histogram;

  readonly puts: Counter;
  /** The number of deleted keys. */
  readonly deletes: Counter;
  readonly ranges: Counter;
  readonly txns: Counter;
  readonly putBytes: Counter;
  readonly hashSeconds: Histogram;
  readonly hashRevSeconds: Histogram;

  /** The number of events sent to watchers. */
  readonly events: Counter;
  readonly compactedKeys: Counter;
  readonly compactionPauseMs: Histogram;
  readonly compactionTotalMs: Histogram;
  /** The duration of a compaction's longest batch, during which all other work was blocked. */
  readonly indexCompactionPauseMs: Histogram;
  /** Records that a compaction has just finished. */
  compactionEnded(): void;

  readonly leasesGranted: Counter;
  readonly leasesRevoked: Counter;
  readonly leasesRenewed: Counter;
  readonly leasesExpired: Counter;
  readonly leaseTtlSeconds: Histogram;

  readonly leaderChanges: Counter;
  readonly learnersPromoted: Counter;
  readonly proposalsFailed: Counter;
  readonly heartbeatSendFailures: Counter;
  readonly slowApplies: Counter;
  readonly slowReadIndexes: Counter;
  readonly readIndexesFailed: Counter;
  readonly rangeSeconds: Histogram;
  readonly failedRangeSeconds: Histogram;
  /** Records the time to apply an entry. `operation` is the InternalRaftRequest field that is set, such as "Put". */
  observeApply(operation: string, isSuccess: boolean, seconds: number): void;
}
