// The limits on how much the watch hub queues, reads and sends at a time.

export interface WatchHubOptions {
  /** The time between periodic progress responses. Up to a tenth is added at random for each stream. */
  readonly progressIntervalMs: number;
  /** The bytes of events that are queued for one stream before its watchers lag. At least one revision always fits. */
  readonly streamBudgetBytes: number;
  /** When all streams together queue more than this, each stream may use only an eighth of its budget. */
  readonly queuedBytesMax: number;
  /**
   * A response of this size is split for a watcher that asked for fragments. It is the request limit plus gRPC's
   * overhead.
   */
  readonly fragmentBytesMax: number;
  readonly watchersPerStreamMax: number;
  /** The number of lagging watchers that one round of catching up serves. */
  readonly roundWatchersMax: number;
  /** The number of revisions that one round reads, which is also the most that one response can hold. */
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
  /** A compaction stops waiting for a stream whose consumer has read nothing for this long. */
  readonly holdIdleMsMax: number;
  /** The longest time that a compaction waits for a stream, however steadily its consumer reads. */
  readonly holdMsMax: number;
  /**
   * A batch of several revisions is sent when it reaches this size, so that clients with small limits can receive it.
   */
  readonly batchBytesMax: number;
}

export const defaultWatchHubOptions: WatchHubOptions = {
  progressIntervalMs: 600_000,
  streamBudgetBytes: 4 * 1024 * 1024,
  queuedBytesMax: 256 * 1024 * 1024,
  fragmentBytesMax: 2 * 1024 * 1024,
  watchersPerStreamMax: 100_000,
  roundWatchersMax: 512,
  roundRevisionsMax: 1_000,
  roundBytesMax: 4 * 1024 * 1024,
  roundEventsMax: 2_000,
  revisionBytesMax: 16 * 1024 * 1024,
  // gRPC's limit is 2 GiB less one byte, and the rest of the response needs less than 1 KiB.
  messageBytesMax: 2 ** 31 - 1024,
  holdIdleMsMax: 10_000,
  // Kubernetes compacts this often, so its store keeps at most one more interval of history.
  holdMsMax: 300_000,
  batchBytesMax: 1024 * 1024,
};
