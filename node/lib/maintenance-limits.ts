// Every threshold of maintenance (core/replica/maintenance). The table is here because the operator reads it too.

/** Shares of the quota. */
export const quotaShares = {
  /** From here on, a prefix quota also limits its history, unless the members compact near the quota. */
  historyLimitedAt: 0.75,
  /** `--compact-near-quota` starts a compaction when this much is in use, and aims at `compactedTo`. */
  compactAt: 0.8,
  compactedTo: 0.7,
  keptHistory: 0.05,
  /** A compaction that would free less is not worth its cost. */
  freedMin: 0.01,
  /**
   * From here on, writes are about to stop: watchers are not spared, nothing is postponed, and an alarm stays. etcd's
   * critical alert begins at a file of this size.
   */
  nearlyFull: 0.95,
  /** The free pages that do not count against the quota, because maintenance needs them. More is worth a defragmentation. */
  spare: 0.1,
  /** `--compact-near-quota` grants leases up to here, because they are small and cannot wait. */
  leasesMax: 1.25,
} as const;

/** `--compact-near-quota` keeps this much history, so that a mistake can be undone, unless writes need its space. */
export const keptHistoryMs = 3_600_000;
/** About the time from the writes that make a compaction due until the pages that it frees can be used again. */
export const growthWindowMs = 2_000;
/** The least time between two scans of the history that find too little to compact, unless the store grows. */
export const rescanMs = 1_000;
export const defragmentationRetryMs = 60_000;

/** The share of the main thread that background work takes while clients write. */
export const threadShares = {
  /** A caller or a write is waiting for the work. */
  awaited: 1,
  /** No client writes. The rest is left for reads. */
  idle: 4 / 5,
  behind: 1 / 2,
  usual: 1 / 4,
  /** A check that nothing waits for. Its share also applies without writes. */
  check: 1 / 16,
} as const;
/**
 * The checker begins its next pass `intervalMs` after the last one ended. A store with up to `atStartBytesMax` in use is
 * checked before the member serves or applies anything.
 */
export const storeCheck = { intervalMs: 3_600_000, atStartBytesMax: 2 * 1024 * 1024 } as const;
/** The size of the largest store that every compaction hashes. See HashCheck.parts for larger ones. */
export const hashedStoreBytesMax = 64 * 1024 * 1024;
/**
 * A compaction runs at full speed for this long, unless reads miss the page cache. A small one then ends about as soon as
 * etcd's, which matters because the members' KV hashes differ until all have finished it.
 */
export const compactionQuickMs = 1_000;
/** A compaction is behind when the next one is queued, near the quota, or after this time if reads hit the page cache. */
export const compactionBehindMs = 30_000;
/**
 * A running compaction owes `perWrite` removals for each record that clients write, and twice that once the next one is
 * queued. Reading an entry pays `perRead`. So it ends before clients have written as much again, and the file stops
 * growing. In debt, it does not pause. Above `urgent`, its slices last up to `sliceMs`, which slows all writes evenly.
 * While records are loaded from the disk instead, writes wait as long, or up to `behindMs` once the next one is queued.
 * Debt above `max` is dropped, so that a burst of writes does not slow down the later ones.
 */
export const compactionDebt = {
  perWrite: 2,
  perRead: 1 / 8,
  urgent: 500,
  max: 10_000,
  sliceMs: 20,
  behindMs: 200,
} as const;

/**
 * The pages that a compaction may change in one flush: a share of the file, but for a small file up to `bytesMin`. LMDB
 * copies each such page and perhaps its neighbor, and reuses the originals two flushes later. So the file grows by at
 * most four times this share, which is within `quotaShares.spare`.
 */
export const rewritesPerFlush = { share: 0.02, bytesMin: 1024 * 1024 } as const;

/**
 * When readers have to give way to a compaction that they delay: after they have kept a caller waiting for `callerMs`,
 * or `graceMs` after writes have taken this share of the space that was left when the compaction began.
 */
export const readerDemands = {
  /** A snapshot moves to a temporary file, and a RangeStream fails as in etcd. */
  wanted: { callerMs: 1_000, spaceShare: 1 / 4, graceMs: 0 },
  /** Watchers of a large revision and very large ranges end, although etcd would serve them from memory. */
  needed: { callerMs: 30_000, spaceShare: 1 / 2, graceMs: 0 },
  /** Every read ends, also a snapshot that has not moved in time. */
  critical: { callerMs: Infinity, spaceShare: 3 / 4, graceMs: 3_000 },
} as const;

export type Demand = keyof typeof readerDemands;

/** A client is a slow reader if it takes less than `share` of a response within `stallMs`. */
export const slowReader = { stallMs: 60_000, share: 0.01 } as const;

/** The metadata entry whose value `true` makes a Defragment request wait for the leader's permit. */
export const defragmentInTurn = "etcdlike-defragment-in-turn";
