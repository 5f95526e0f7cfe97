// The state that all parts of the peer transport share: the ports, the limits and the dialer.

import type { Clock } from "../../lib/clock.ts";
import type { Logger } from "../../lib/log.ts";
import { fitToMemory, mebibyte } from "../../lib/memory-limit.ts";
import type { Dialer } from "./dialer.ts";
import type { LocalMember, PeerMetrics, RaftPort, SnapshotPort } from "./port.ts";

export interface PeerLimits {
  /** A stream is considered dead when it receives nothing for this long (--raft-read-timeout). */
  readonly readTimeoutMs: number;
  /** A peer that reads none of the pending bytes for this long is considered dead (--raft-write-timeout). */
  readonly writeTimeoutMs: number;
  readonly dialTimeoutMs: number;
  /** The delay between attempts to open a stream. It doubles after each failure, up to `retryMsMax`. */
  readonly retryMs: number;
  readonly retryMsMax: number;
  readonly probeIntervalMs: number;
  /** The size limit for a Raft message in a POST body. Any client that reaches the peer port can send such a request. */
  readonly messageBytesMax: number;
  /** The size limit for a Raft message on a stream. */
  readonly streamMessageBytesMax: number;
  /** How many messages may wait for one stream. */
  readonly queueMessagesMax: number;
  readonly queueBytesMax: number;
  /** How many messages may wait for a connection when no stream is open. */
  readonly pipelineQueueMax: number;
  readonly pipelineConnectionsMax: number;
  /** The size limit for the MsgSnap at the start of a snapshot transfer. */
  readonly snapshotMessageBytesMax: number;
  /** A snapshot transfer is aborted when it makes no progress for this long. */
  readonly snapshotIdleMs: number;
  /** How long the sender of a snapshot waits for the response, while the receiver converts the file to a store. */
  readonly snapshotResponseMs: number;
  /** The largest chunk that this member accepts in a snapshot transfer between etcdlike members. */
  readonly snapshotPieceBytesMax: number;
  /** How long the sender retries a failed chunk of a snapshot transfer between etcdlike members. */
  readonly snapshotResumeMs: number;
  /** How long the receiver waits for each chunk of a snapshot transfer between etcdlike members. */
  readonly snapshotPieceTimeoutMs: number;
  /** How many unknown senders are remembered, so that replies can go to the URLs that they provided. */
  readonly remotesMax: number;
  /** The largest body of a non-Raft request. */
  readonly requestBytesMax: number;
  /** The body of a request must arrive within this time. Snapshots are an exception. */
  readonly bodyTimeoutMs: number;
  /** The response timeout for non-Raft requests. */
  readonly responseTimeoutMs: number;
  /** How long a peer may take to hash its store. */
  readonly hashResponseMs: number;
}

/** The chunk size in which this member sends and accepts snapshots of LMDB pages. Each chunk takes one round trip. */
export const snapshotPieceBytes = Math.min(4 * mebibyte, fitToMemory(16 * mebibyte));

/** The default limits. Values without a comment are the same as in etcd. */
export const defaultLimits: PeerLimits = {
  readTimeoutMs: 5000,
  writeTimeoutMs: 5000,
  // One second plus an election timeout.
  dialTimeoutMs: 2000,
  retryMs: 100,
  // Each stream to a dead peer is dialed once per second. A restarted peer is noticed sooner, because it dials this member.
  retryMsMax: 1000,
  probeIntervalMs: 4000,
  // etcd accepts 512 MiB, but a message holds only a 1 MiB batch or a single entry, which --max-request-bytes limits.
  messageBytesMax: 64 * 1024 * 1024,
  // This limit does not depend on this member's --max-request-bytes, because the leader may have a larger value, and
  // this member must accept all of the leader's entries.
  streamMessageBytesMax: 512 * 1024 * 1024,
  queueMessagesMax: 4096,
  // Queued messages share the bytes of their entries with the Raft log, so this mostly bounds the memory that a dead
  // peer ties up.
  queueBytesMax: 256 * 1024 * 1024,
  pipelineQueueMax: 64,
  pipelineConnectionsMax: 4,
  snapshotMessageBytesMax: 64 * 1024 * 1024,
  snapshotIdleMs: 30_000,
  snapshotResponseMs: 600_000,
  // Each piece waits for one round trip, so larger pieces are faster between distant members.
  snapshotPieceBytesMax: snapshotPieceBytes,
  snapshotResumeMs: 60_000,
  // This gives the sender enough time to notice a dead connection and resume the transfer.
  snapshotPieceTimeoutMs: 180_000,
  // No cluster has more than this many members.
  remotesMax: 16,
  requestBytesMax: 64 * 1024,
  // At 9 Mbit/s, a message of `messageBytesMax` arrives within this time.
  bodyTimeoutMs: 60_000,
  // This is only an upper bound, because the callers of non-Raft requests have shorter timeouts.
  responseTimeoutMs: 60_000,
  // Hashing 20 GB takes about a minute.
  hashResponseMs: 30 * 60_000,
};

export interface PeerSettings {
  readonly local: LocalMember;
  readonly raft: RaftPort;
  /** If undefined, sending a MsgSnap fails immediately, and incoming snapshots are rejected. */
  readonly snapshots: SnapshotPort | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: PeerMetrics;
  readonly limits: PeerLimits;
  readonly dialer: Dialer;
  /** Says whether the main thread has been busy lately, which is assumed by default. Messages then share their writes. */
  readonly wasBusy?: () => boolean;
}
