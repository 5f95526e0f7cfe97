// Declares what all parts of the adapter share: the ports, the limits and the dialer.

import type { Clock } from "../../lib/clock.ts";
import type { Logger } from "../../lib/log.ts";
import { fitToMemory, mebibyte } from "../../lib/memory-limit.ts";
import type { Dialer } from "./dialer.ts";
import type { LocalMember, PeerMetrics, RaftPort, SnapshotPort } from "./port.ts";

export interface PeerLimits {
  /** A stream on which no byte arrives for this long is dead (--raft-read-timeout). */
  readonly readTimeoutMs: number;
  /** A peer that takes nothing of what was written for this long is dead (--raft-write-timeout). */
  readonly writeTimeoutMs: number;
  readonly dialTimeoutMs: number;
  /** The pause between attempts to open a stream. It doubles while they fail, up to `retryMsMax`. */
  readonly retryMs: number;
  readonly retryMsMax: number;
  readonly probeIntervalMs: number;
  /** The largest message in the body of a request, which anybody may send. */
  readonly messageBytesMax: number;
  /** The largest message on a stream. */
  readonly streamMessageBytesMax: number;
  /** How many messages may wait for one stream. */
  readonly queueMessagesMax: number;
  readonly queueBytesMax: number;
  /** How many messages may wait for a connection when no stream is open. */
  readonly pipelineQueueMax: number;
  readonly pipelineConnectionsMax: number;
  /** The largest message that may precede the store in a snapshot. */
  readonly snapshotMessageBytesMax: number;
  /** A snapshot is given up when nothing of it moves for this long. */
  readonly snapshotIdleMs: number;
  /** How long the receiver may take to make a store of the file that it received. */
  readonly snapshotAnswerMs: number;
  /** The largest piece of a native transfer that this member accepts. */
  readonly snapshotPieceBytesMax: number;
  /** The sender of a native transfer repeats a piece for this long after its first failure. */
  readonly snapshotResumeMs: number;
  /** The receiver of a native transfer waits this long for each piece. */
  readonly snapshotPieceMs: number;
  /** How many senders are remembered that are not known as peers, but are answered at the URLs that they name. */
  readonly remotesMax: number;
  /** The largest body of a request that is not for Raft. */
  readonly requestBytesMax: number;
  /** The body of a request must arrive within this time. Snapshots are an exception. */
  readonly bodyTimeoutMs: number;
  /** How long the answer to a request that is not for Raft may take. */
  readonly requestAnswerMs: number;
  /** How long a peer may take to hash its store. */
  readonly hashAnswerMs: number;
}

/** The size of the pieces in which this member sends and accepts pages. A piece takes one round trip. */
export const snapshotPieceBytes = Math.min(4 * mebibyte, fitToMemory(16 * mebibyte));

/** Values without a comment are etcd's. */
export const defaultLimits: PeerLimits = {
  readTimeoutMs: 5000,
  writeTimeoutMs: 5000,
  // This is a second and an election timeout.
  dialTimeoutMs: 2000,
  retryMs: 100,
  // A dead peer costs two dials a second. One that comes back is noticed sooner, because it dials itself.
  retryMsMax: 1000,
  probeIntervalMs: 4000,
  // etcd accepts 512 MiB. A message is one batch of 1 MiB, or one entry, which --max-request-bytes bounds.
  messageBytesMax: 64 * 1024 * 1024,
  // The limit does not depend on this member's --max-request-bytes: the leader's may be larger, and its entries have to
  // arrive.
  streamMessageBytesMax: 512 * 1024 * 1024,
  queueMessagesMax: 4096,
  // Waiting messages share the bytes of their entries with Raft's log, so this mostly bounds what a dead peer keeps in
  // memory.
  queueBytesMax: 256 * 1024 * 1024,
  pipelineQueueMax: 64,
  pipelineConnectionsMax: 4,
  snapshotMessageBytesMax: 64 * 1024 * 1024,
  snapshotIdleMs: 30_000,
  snapshotAnswerMs: 600_000,
  // Each piece waits for one round trip, so larger pieces are faster between distant members.
  snapshotPieceBytesMax: snapshotPieceBytes,
  snapshotResumeMs: 60_000,
  // This covers the time that a sender needs to notice a dead connection and to resume.
  snapshotPieceMs: 180_000,
  // No cluster has more members.
  remotesMax: 16,
  requestBytesMax: 64 * 1024,
  // The largest message arrives within this time at 9 Mbit/s.
  bodyTimeoutMs: 60_000,
  // Whoever makes these requests gives up earlier.
  requestAnswerMs: 60_000,
  // 20 GB take about a minute.
  hashAnswerMs: 30 * 60_000,
};

export interface PeerSettings {
  readonly local: LocalMember;
  readonly raft: RaftPort;
  /** Without it a MsgSnap fails at once, and none is accepted. */
  readonly snapshots: SnapshotPort | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: PeerMetrics;
  readonly limits: PeerLimits;
  readonly dialer: Dialer;
}
