// Declares what a replica is given: who it is, its ports to the outside, and its settings.

import type { Engine } from "../../lib/backend.ts";
import type { Clock } from "../../lib/clock.ts";
import type { LeaseId, NodeId } from "../../lib/ids.ts";
import type { Logger } from "../../lib/log.ts";
import type { Metrics } from "../../lib/metrics.ts";
import type { Random } from "../../lib/random.ts";
import { type DataVersion, highestDataVersion } from "../../lib/version.ts";
import type { Entry, EntryType, Message } from "../../wire/raft.ts";
import type { Outcome } from "../apply/outcome.ts";
import type { SimpleTokens } from "../auth/simple-tokens.ts";
import type { PostponingOptions } from "../mvcc/index/postponed-index.ts";
import type { LogContents, LogStore } from "./log-store.ts";

/** The replica's interface to its peers. No method blocks, and any message may get lost. */
export interface Network {
  send(messages: readonly Message[]): void;
  /** Starts connecting to a member at these peer URLs. Does nothing if the member is already a peer. */
  addPeer(id: NodeId, peerUrls: readonly string[]): void;
  updatePeer(id: NodeId, peerUrls: readonly string[]): void;
  removePeer(id: NodeId): void;
  /** Returns the time since which the peer is connected, on the replica's clock; undefined if unreachable or unknown. */
  activeSinceMs(id: NodeId): number | undefined;
}

/** The hooks through which failpoints inject faults into a replica. */
export interface FailpointHooks {
  /** Called before a batch of messages is sent. The batch may be empty. */
  readonly beforeSend: (isLeader: boolean) => void;
  /** Called before an entry is applied. Returns the number of milliseconds to pause applying first. */
  readonly pauseBefore: (type: EntryType) => number;
  /** Called after a request was applied, before any client can see its changes. */
  readonly beforeVisible: () => void;
  /** Called once the changes are visible to clients, before the response is sent. */
  readonly afterVisible: () => void;
  /** Called before each compaction batch. Time spent here counts as part of the batch. */
  readonly beforeCompactionSlice: () => void;
}

/** Who the member is, and what its WAL held at the start. */
export interface ReplicaIdentity {
  readonly nodeId: NodeId;
  /** The name and client URLs that the member publishes to the cluster after it has started. */
  readonly name: string;
  readonly clientUrls: readonly string[];
  readonly contents: LogContents;
  /** The initial entries of a cluster that is bootstrapped by this start; empty on a restart. */
  readonly bootstrap: readonly Entry[];
}

/** Everything that is not deterministic. A real member and the simulator differ only in these. */
export interface ReplicaPorts {
  readonly log: LogStore;
  /** Records, without a sync, a committed entry that is beyond the commit index in the WAL. It must not block. */
  readonly hintCommit: (entry: Pick<Entry, "index" | "term">) => void;
  readonly engine: Engine;
  readonly network: Network;
  readonly clock: Clock;
  /** Returns Unix time in milliseconds, for request IDs and for the apply times of point-in-time recovery. */
  readonly wallMs: () => number;
  /** Says whether the main thread has been busy lately. */
  readonly wasBusy: () => boolean;
  /**
   * Runs `fn` once, when the current input has been read. On a busy member, that includes all other input that is ready,
   * so that it forms one batch.
   */
  readonly afterInput: (fn: () => void) => void;
  /** Returns this member's leader priority, which may change while it runs. */
  readonly leaderPriority: () => number;
  /** Called after this member has applied its own removal from the cluster and responded to the removal request. */
  readonly onRemoved: () => void;
  /**
   * Gets the outcome of each revocation that this member has proposed for an expired lease. While it is set, the outcomes
   * of all revocations that this member proposes list their keys.
   */
  readonly onLeaseExpired?: ((id: LeaseId, outcome: Outcome) => void) | undefined;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** The simple tokens of authenticated users; undefined when another token type is configured. */
  readonly tokens: SimpleTokens | undefined;
  readonly failpoints: FailpointHooks | undefined;
}

/** The constants of one run. `replicaSettings` in member/replica-settings.ts derives them from the flags and the memory. */
export interface ReplicaSettings {
  readonly heartbeatIntervalMs: number;
  readonly electionTicks: number;
  /** Whether to fast-forward the first election (`--initial-election-tick-advance`). */
  readonly advancesFirstElection: boolean;
  readonly preVote: boolean;
  /** The maximum number of learners (`--max-learners`). */
  readonly learnersMax: number;
  /** `--compatible-version`: the member advertises this version even while its data has a lower version. */
  readonly wantedDataVersion: DataVersion;

  readonly snapshotCount: number;
  readonly snapshotCatchupEntries: number;
  /**
   * The maximum size of the Raft entries retained for slow followers. Memory use can reach twice this size before the
   * next snapshot. A follower that needs older entries gets a snapshot.
   */
  readonly catchupBytesMax: number;
  /** The size to which those entries shrink while every member has them. */
  readonly catchupBytesMin: number;
  /** Whether the WAL keeps those entries too, which takes one more segment. Otherwise only a single member shrinks them. */
  readonly keepsWindowInWal: boolean;
  /**
   * The maximum size of the retained entries while a snapshot is being sent. Above it the oldest entries are dropped
   * anyway, and the follower that needs them is sent another snapshot.
   */
  readonly pinnedBytesMax: number;

  /** etcd's `--backend-batch-interval`. */
  readonly flushIntervalMs: number;
  /** Whether a flush of few changes waits for more intervals. It does not if the user has set the interval. */
  readonly defersFlushes: boolean;
  /** The write buffer size around which a flush starts early. Undefined if the user has set the interval. */
  readonly flushBytesMean: number | undefined;
  /** The write buffer size that always triggers a flush. Applying pauses if the buffer gets this large during a flush. */
  readonly flushBytesMax: number;
  /** When flushes store scattered key index updates as sequential batches, to be merged later. */
  readonly postponing: PostponingOptions;

  readonly requestBytesMax: number;
  /** The memory limit for one entry's response. */
  readonly responseBytesMax: number;
  /** The most records that applying may touch per event loop iteration. */
  readonly turnRecordsMax: number;
  /** A warning is logged when applying one entry takes longer than this. */
  readonly slowApplyMs: number;
  readonly progressNotifyIntervalMs: number;

  /** The feature gate PriorityRequest: lease revocations are accepted at twice the usual apply lag. */
  readonly prioritizesRevocations: boolean;
  /** The most leases for which this member has memory. */
  readonly leaseCountMax: number;
  readonly hasLeaseCheckpoints: boolean;
  /** The interval between two checkpoints of a lease. */
  readonly leaseCheckpointIntervalMs: number;

  /** The backend quota; infinity if there is none. */
  readonly quotaBytes: number;
  /** `--compact-near-quota`. It has no effect without a quota. */
  readonly compactsNearQuota: boolean;
  /** Undefined disables automatic compaction. */
  readonly autoCompaction: AutoCompaction | undefined;
  readonly compactionBatchRecords: number;
  /** The pause between compaction batches (`--compaction-sleep-interval`). Undefined leaves it to the compaction's pace. */
  readonly compactionPauseMs: number | undefined;
  /** The most records that one pass of a compaction covers. */
  readonly passRecordsMax: number;
}

export type AutoCompaction =
  /** Keeps the history of the last `retentionMs`. */
  | { readonly mode: "periodic"; readonly retentionMs: number }
  /** Keeps the last `retentionRevisions` revisions. */
  | { readonly mode: "revision"; readonly retentionRevisions: number };

export type ReplicaOptions = ReplicaIdentity & ReplicaPorts & ReplicaSettings;

/** The only calls from a part back to the main loop (loop.ts). */
export interface Loop {
  /** False before the start, and once a stop has begun. */
  readonly isRunning: boolean;
  /** Proposes the queued requests, and handles Raft's Ready until there is no work left. */
  drive(): void;
  /** Drives Raft at the end of this event loop iteration, so that all input of the iteration is handled as one batch. */
  driveSoon(): void;
  /** Applies one slice of the committed entries. The rest follows in later event loop iterations. */
  apply(): void;
}

type Timing = Pick<ReplicaSettings, "electionTicks" | "heartbeatIntervalMs">;

/** Returns the highest cluster version that this member supports. The cluster uses the lowest among its members. */
export function offeredDataVersion(
  { wantedDataVersion }: ReplicaSettings,
  dataVersion: DataVersion,
): DataVersion {
  return wantedDataVersion === highestDataVersion ? wantedDataVersion : dataVersion;
}

export function electionTimeoutMs({ electionTicks, heartbeatIntervalMs }: Timing): number {
  return electionTicks * heartbeatIntervalMs;
}

/** Returns how long a request may take before it fails with a timeout, as in etcd. */
export function requestTimeoutMs(timing: Timing): number {
  return 5000 + 2 * electionTimeoutMs(timing);
}

/** A lease must outlive an election, so the minimum TTL is 1.5 election timeouts, rounded up to whole seconds. */
export function minLeaseTtlSeconds(timing: Timing): number {
  return Math.ceil((3 * electionTimeoutMs(timing)) / 2000);
}
