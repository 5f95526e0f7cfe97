// The limits on how much the watch hub queues, reads and sends at a time.

export interface WatchHubOptions {
  /** The interval between periodic progress notifications. Each stream adds up to 10% of random jitter. */
  readonly progressIntervalMs: number;
  /** The most bytes of events queued for one stream before its watchers become unsynced. One revision always fits. */
  readonly streamBudgetBytes: number;
  /** The limit on the bytes queued for all streams. Above it, each stream may use only 1/8 of `streamBudgetBytes`. */
  readonly queuedBytesMax: number;
  /**
   * The size at which a response is split for a watcher that asked for fragments: the request limit plus gRPC's
   * overhead.
   */
  readonly fragmentBytesMax: number;
  /** The maximum number of unsynced watchers that one catch-up round serves. */
  readonly roundWatchersMax: number;
  /** The maximum number of revisions that one catch-up round reads, and so that one response can hold. */
  readonly roundRevisionsMax: number;
  readonly roundBytesMax: number;
  /**
   * The number of events after which a round reads no further revision. A revision with more events is read in parts.
   * Each event may need a lookup of its previous value, so this many take up to 20 ms.
   */
  readonly roundEventsMax: number;
  /** The most bytes of one revision that are buffered for a watcher. A larger revision is sent in parts. */
  readonly revisionBytesMax: number;
  /** The most bytes of events in one message. A watcher that needs more and did not ask for fragments is canceled. */
  readonly messageBytesMax: number;
  /** How long a compaction waits for a stream that needs old history while its client reads nothing. */
  readonly holdIdleMsMax: number;
  /** The longest time that a compaction waits for a stream that needs old history, even if its client keeps reading. */
  readonly holdMsMax: number;
  /** The size at which a batch of several revisions is sent, so that clients with small message limits can receive it. */
  readonly batchBytesMax: number;
}

export const defaultWatchHubOptions: WatchHubOptions = {
  progressIntervalMs: 600_000,
  streamBudgetBytes: 4 * 1024 * 1024,
  queuedBytesMax: 256 * 1024 * 1024,
  fragmentBytesMax: 2 * 1024 * 1024,
  roundWatchersMax: 512,
  roundRevisionsMax: 1_000,
  roundBytesMax: 4 * 1024 * 1024,
  roundEventsMax: 2_000,
  revisionBytesMax: 16 * 1024 * 1024,
  // gRPC's limit is 2 GiB less one byte, and the rest of the response needs less than 1 KiB.
  messageBytesMax: 2 ** 31 - 1024,
  holdIdleMsMax: 10_000,
  // This is Kubernetes' compaction interval, so the store retains at most one extra interval of history.
  holdMsMax: 300_000,
  batchBytesMax: 1024 * 1024,
};
