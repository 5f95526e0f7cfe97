// Declares the ports and settings of a replica.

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

/** The other members as the replica needs them. Nothing here blocks, and any message may get lost. */
export interface Network {
  send(messages: readonly Message[]): void;
  /** Begins to talk to a member at these peer URLs. Nothing happens for one that is a peer already. */
  addPeer(id: NodeId, peerUrls: readonly string[]): void;
  updatePeer(id: NodeId, peerUrls: readonly string[]): void;
  removePeer(id: NodeId): void;
  /** Since when the peer has been connected, on the replica's clock; undefined while it is out of reach or none. */
  activeSinceMs(id: NodeId): number | undefined;
}

/** How tests of failures reach into a replica. */
export interface Interference {
  /** Messages are about to leave; there may be none. */
  readonly beforeSend: (isLeader: boolean) => void;
  /** An entry is about to be applied. Returns for how many milliseconds nothing is applied first. */
  readonly pauseBefore: (type: EntryType) => number;
  /** A request was applied, and nobody has seen what it changed. */
  readonly beforeShown: () => void;
  /** From now on everybody sees it, but the answer has not left yet. */
  readonly afterShown: () => void;
  /** A slice of a compaction is about to run. Time spent here counts as part of the slice. */
  readonly beforeCompactionSlice: () => void;
}

export interface ReplicaOptions {
  readonly nodeId: NodeId;
  readonly contents: LogContents;
  /** Entries of a cluster that begins with this start; empty for a member that has begun. */
  readonly bootstrap: readonly Entry[];
  /** Attributes that the member publishes once it runs. */
  readonly name: string;
  readonly clientUrls: readonly string[];
  readonly log: LogStore;
  readonly engine: Engine;
  readonly network: Network;
  /** This member was removed from the cluster, as the log says; those who asked for it have been answered. */
  readonly onRemoved: () => void;
  /** `--max-learners`. */
  readonly learnersMax: number;
  readonly clock: Clock;
  /** Wall-clock milliseconds at the start; only request ids are made from it. */
  readonly startMs: number;
  /** Returns Unix time, for the time marks alone. Without it, there are none. */
  readonly wallMs?: () => number;
  readonly random: Random;
  readonly logger: Logger;
  readonly heartbeatIntervalMs: number;
  readonly electionTicks: number;
  /** `--initial-election-tick-advance`. */
  readonly advancesFirstElection: boolean;
  readonly preVote: boolean;
  readonly snapshotCount: number;
  readonly snapshotCatchupEntries: number;
  /** As in SnapshotterOptions; without them the entries in memory are bounded by their number alone. */
  readonly catchupBytesMax?: number;
  readonly pinnedBytesMax?: number;
  readonly flushIntervalMs: number;
  /** The overlay is flushed when it has this size, even if its time has not come. */
  readonly flushBytesMax: number;
  /** When changes of the key index wait for later flushes; never by default. */
  readonly postponing?: PostponingOptions;
  /** Records that entries may touch before control returns to the event loop; some milliseconds of work by default. */
  readonly turnRecordsMax?: number;
  /** As in ApplierParts; no limit by default. */
  readonly responseBytesMax?: number;
  readonly requestBytesMax: number;
  readonly compactionBatchRecords: number;
  /** As in BackgroundOptions. */
  readonly compactionPauseMs: number | undefined;
  readonly progressNotifyIntervalMs: number;
  /** `--compatible-version`: the member claims this version even while its data have a lower one. */
  readonly wantedDataVersion?: DataVersion | undefined;
  /** The feature gate PriorityRequest. */
  readonly prioritizesRevocations?: boolean;
  readonly hasLeaseCheckpoints: boolean;
  /** The lease time between two checkpoints of a lease; five minutes by default. */
  readonly leaseCheckpointIntervalMs?: number;
  /** Undefined: off. */
  readonly autoCompaction: AutoCompaction | undefined;
  /** Applying one entry longer than this is worth a warning. */
  readonly slowApplyMs: number;
  readonly metrics: Metrics;
  /** The simple tokens of users that signed in; undefined where they have tokens of another kind. */
  readonly tokens?: SimpleTokens | undefined;
  readonly interference?: Interference | undefined;
}

/** Returns the highest version that this member lets its cluster have. The cluster gets the lowest of those of its members. */
export function claimedDataVersion(
  { wantedDataVersion }: ReplicaOptions,
  dataVersion: DataVersion,
): DataVersion {
  return wantedDataVersion === highestDataVersion ? wantedDataVersion : dataVersion;
}

export function electionTimeoutMs({ electionTicks, heartbeatIntervalMs }: ReplicaOptions): number {
  return electionTicks * heartbeatIntervalMs;
}

/** How long a request may take before it is answered with a timeout, as in etcd. */
export function requestTimeoutMs(options: ReplicaOptions): number {
  return 5000 + 2 * electionTimeoutMs(options);
}

/** A lease has to outlive an election: half as long again, in whole seconds. */
export function minLeaseTtlSeconds(options: ReplicaOptions): number {
  return Math.ceil((3 * electionTimeoutMs(options)) / 2000);
}
