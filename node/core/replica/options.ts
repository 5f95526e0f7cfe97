// Declares the I/O interfaces and settings of a replica, which is a member's deterministic core.

import type { Engine } from "../../lib/backend.ts";
import type { Clock } from "../../lib/clock.ts";
import type { NodeId } from "../../lib/ids.ts";
import type { Logger } from "../../lib/log.ts";
import type { Metrics } from "../../lib/metrics.ts";
import type { Random } from "../../lib/random.ts";
import { type DataVersion, highestDataVersion } from "../../lib/version.ts";
import type { Entry, EntryType, Message } from "../../wire/raft.ts";
import type { SimpleTokens } from "../auth/simple-tokens.ts";
import type { PostponingOptions } from "../mvcc/index/postponed-index.ts";
import type { AutoCompaction } from "./leader/auto-compactor.ts";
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

export interface ReplicaOptions {
  readonly nodeId: NodeId;
  readonly contents: LogContents;
  /** The initial entries of a cluster that is bootstrapped by this start; empty on a restart. */
  readonly bootstrap: readonly Entry[];
  /** The name and client URLs that the member publishes to the cluster after it has started. */
  readonly name: string;
  readonly clientUrls: readonly string[];
  readonly log: LogStore;
  readonly engine: Engine;
  readonly network: Network;
  /** Called after this member has applied its own removal from the cluster and responded to the removal request. */
  readonly onRemoved: () => void;
  /** The maximum number of learners (`--max-learners`). */
  readonly learnersMax: number;
  readonly clock: Clock;
  /** The wall-clock time of the start in milliseconds. It is only used to generate request IDs. */
  readonly startMs: number;
  /** Returns Unix time in milliseconds. Without it, apply times for point-in-time recovery are not recorded. */
  readonly wallMs?: () => number;
  readonly random: Random;
  readonly logger: Logger;
  readonly heartbeatIntervalMs: number;
  readonly electionTicks: number;
  /** Whether to fast-forward the first election (`--initial-election-tick-advance`). */
  readonly advancesFirstElection: boolean;
  readonly preVote: boolean;
  readonly snapshotCount: number;
  readonly snapshotCatchupEntries: number;
  /** Byte limits on the Raft log in memory; see SnapshotterOptions. Without them, only the entry count is bounded. */
  readonly catchupBytesMax?: number;
  readonly pinnedBytesMax?: number;
  readonly flushIntervalMs: number;
  /** See FlusherOptions. */
  readonly wasBusy?: (() => boolean) | undefined;
  /** The write buffer is flushed when it reaches this size, even before the flush interval has passed. */
  readonly flushBytesMax: number;
  /** Lets flushes store scattered key index updates as sequential batches, to be merged later. Disabled by default. */
  readonly postponing?: PostponingOptions;
  /** The most records that one pass of a compaction covers. Unlimited by default. */
  readonly passRecordsMax?: number;
  /** The most records that applying may touch per event loop iteration. The default is a few milliseconds of work. */
  readonly turnRecordsMax?: number;
  /** The memory limit for one entry's response. Unlimited by default. */
  readonly responseBytesMax?: number;
  readonly requestBytesMax: number;
  readonly compactionBatchRecords: number;
  /** The pause between compaction batches (`--compaction-sleep-interval`). By default, it follows from the budget. */
  readonly compactionPauseMs: number | undefined;
  readonly progressNotifyIntervalMs: number;
  /** `--compatible-version`: the member advertises this version even while its data has a lower version. */
  readonly wantedDataVersion?: DataVersion | undefined;
  /** The feature gate PriorityRequest: lease revocations are accepted at twice the usual apply lag. */
  readonly prioritizesRevocations?: boolean;
  readonly hasLeaseCheckpoints: boolean;
  /** The interval between two checkpoints of a lease; 5 minutes by default. */
  readonly leaseCheckpointIntervalMs?: number;
  /** Undefined disables automatic compaction. */
  readonly autoCompaction: AutoCompaction | undefined;
  /** The backend quota. Without it, the history of a prefix is not limited, and `compactsNearQuota` has no effect. */
  readonly quotaBytes?: number | undefined;
  /** `--compact-near-quota`. */
  readonly compactsNearQuota?: boolean;
  /** Returns this member's leader priority, which is 0 by default. */
  readonly leaderPriority?: () => number;
  /** A warning is logged when applying one entry takes longer than this. */
  readonly slowApplyMs: number;
  readonly metrics: Metrics;
  /** The simple tokens of authenticated users; undefined when another token type is configured. */
  readonly tokens?: SimpleTokens | undefined;
  readonly failpoints?: FailpointHooks | undefined;
}

/** Returns the highest cluster version that this member supports. The cluster uses the lowest among its members. */
export function offeredDataVersion(
  { wantedDataVersion }: ReplicaOptions,
  dataVersion: DataVersion,
): DataVersion {
  return wantedDataVersion === highestDataVersion ? wantedDataVersion : dataVersion;
}

export function electionTimeoutMs({ electionTicks, heartbeatIntervalMs }: ReplicaOptions): number {
  return electionTicks * heartbeatIntervalMs;
}

/** Returns how long a request may take before it fails with a timeout, as in etcd. */
export function requestTimeoutMs(options: ReplicaOptions): number {
  return 5000 + 2 * electionTimeoutMs(options);
}

/** A lease must outlive an election, so the minimum TTL is 1.5 election timeouts, rounded up to whole seconds. */
export function minLeaseTtlSeconds(options: ReplicaOptions): number {
  return Math.ceil((3 * electionTimeoutMs(options)) / 2000);
}
