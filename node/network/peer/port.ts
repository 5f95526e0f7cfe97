// The interfaces through which the peer transport queries its member and reports to it. The code in node/member
// implements them with the replica, the membership and the snapshots; tests use fakes that record the calls.

import type { LeaseId, NodeId } from "../../lib/ids.ts";
import type { Message } from "../../wire/raft.ts";

export interface LocalMember {
  readonly nodeId: NodeId;
  readonly clusterId: bigint;
  /** Returns the peer URLs that this member advertises now. */
  peerUrls(): readonly string[];
  /** Returns the etcd version that this member currently reports. Defaults to the build's compatible version. */
  version?(): string | undefined;
}

export interface RaftPort {
  /**
   * Handles a message that arrived on a stream which this member opened to the sender's own address. The message is
   * addressed to this member and well-formed. If this throws, the process exits.
   */
  receive(message: Message): void;
  /**
   * Like `receive`, for a message whose sender is unverified, for example because it arrived in a request. Without peer
   * certificates, the sender may be any client that can reach the peer port.
   */
  receiveUnverified(message: Message): void;
  isRemoved(id: NodeId): boolean;
  /** Called when messages to a peer were lost. It is never called synchronously from `Transport.send`. */
  reportUnreachable(id: NodeId): void;
  /**
   * Called when the peer's process has exited: it had open streams, and now dialing it fails with ECONNREFUSED. May be
   * called repeatedly.
   */
  reportGone(id: NodeId): void;
  /**
   * Called with the outcome of a MsgSnap, never synchronously from `send`. Of overlapping snapshots, only one is
   * reported. `index` is the Raft index of the snapshot that the peer has received.
   */
  reportSnapshot(id: NodeId, ok: boolean, index?: number): void;
  /** Called when a peer reports that this member was removed from the cluster. May be called repeatedly. */
  onRemoved(reporter: NodeId): void;
}

/** The format of a snapshot transfer: etcd's bbolt file, or raw LMDB pages, which only etcdlike members exchange. */
export type SnapshotFormat = "bbolt" | "pages";

/** A snapshot of the store, for a member that is too far behind to catch up from the Raft log. */
export interface OutgoingSnapshot {
  /**
   * The MsgSnap. Its index matches `bytes`, and its data is the non-empty membership document. In the "pages" format
   * the snapshot includes writes made during the transfer, so a newer MsgSnap replaces this one after the last byte.
   */
  readonly message: Message;
  /** The exact size of a bbolt file. For pages, the approximate size of the store. */
  readonly sizeBytes: number;
  /** The snapshot's content. The buffer of each chunk is reused once the next chunk is requested. */
  readonly bytes: AsyncIterable<Uint8Array>;
  /** Returns the SHA-256 of a bbolt file. Valid only after its last byte was read. */
  digest(): Uint8Array;
  /** Releases the snapshot. Called exactly once, on success or failure, possibly while a read of `bytes` is pending. */
  close(): void;
}

/** The destination of a store that is being received. Exactly one of `finish` and `abort` is called. */
export interface IncomingSnapshot {
  /** Writes the next bytes and takes ownership of them. At most one call is pending at a time. */
  write(chunks: readonly Uint8Array[]): Promise<void>;
  /**
   * Called with the final MsgSnap when all bytes have arrived and match the sender's digest, if it sent one. Resolves
   * when the snapshot is ready to install. If it rejects, it has already cleaned up.
   */
  finish(message: Message): Promise<void>;
  abort(): void;
}

export interface SnapshotPort {
  /**
   * Snapshots the store immediately, without waiting for `format` to resolve. A joining etcd member sends its first
   * proposal as soon as it knows the leader, and hangs in an idle cluster if the snapshot already includes it.
   */
  open(message: Message, format: Promise<SnapshotFormat>): Promise<OutgoingSnapshot>;
  /**
   * Starts to receive a store. `sizeBytes` is the size that the sender announced; a real etcd member announces none.
   * Rejects when there is not enough free space for the store.
   */
  begin(message: Message, format: SnapshotFormat, sizeBytes: number | undefined): Promise<IncomingSnapshot>;
}

export type PromoteResult =
  | { readonly ok: true; readonly membersJson: string }
  | { readonly ok: false; readonly reason: "notFound" | "notLearner" | "notReady" }
  | { readonly ok: false; readonly reason: "other"; readonly text: string };

/** The fields that etcdlike adds to a peer's hash request. etcd ignores them. */
export interface HashKvOptions {
  /** Requests only the part from this revision on. */
  readonly first?: number | undefined;
  /** The member first compares its data with the majority's, and exits instead of responding if it differs. */
  readonly verify?: boolean | undefined;
  /** The member first applies everything that is committed, and confirms that with `isUpToDate`. */
  readonly barrier?: boolean | undefined;
}

export type HashKvResult =
  | {
      readonly ok: true;
      readonly currentRevision: number;
      readonly hash: number;
      readonly compactRevision: number;
      readonly hashRevision: number;
      readonly isUpToDate?: boolean;
    }
  | { readonly ok: false; readonly reason: "compacted" | "futureRevision" };

export type LeaseErrorReason = "notFound" | "applyTimeout" | "notPrimary";

export type RenewResult =
  | { readonly ok: true; readonly ttlSeconds: number }
  | { readonly ok: false; readonly reason: LeaseErrorReason };

export type TimeToLiveResult =
  | {
      readonly ok: true;
      readonly ttlSeconds: number;
      readonly grantedTtlSeconds: number;
      readonly keys: readonly Uint8Array[];
    }
  | { readonly ok: false; readonly reason: LeaseErrorReason };

export type DowngradeResult =
  { readonly ok: true; readonly isEnabled: boolean } | { readonly ok: false; readonly text: string };

/** Handles the peer requests that are not Raft messages. */
export interface MemberPort {
  /** The etcd version that this member reports, such as "3.6.14". */
  serverVersion(): string;
  /** Returns undefined until the cluster has decided on a version. */
  clusterVersion(): string | undefined;
  /** Returns the storage version, such as "3.6.0". */
  storageVersion(): string;
  /** Returns the list of members in etcd's JSON form. */
  membersJson(): string;
  promote(id: NodeId, authorization: string | undefined): Promise<PromoteResult>;
  /** Computes the KV hash at a revision. The reason "other" is transient, for example while a snapshot is installed. */
  hashKv(
    revision: number,
    options?: HashKvOptions,
  ): Promise<HashKvResult | { readonly ok: false; readonly reason: "other"; readonly text: string }>;
  renewLease(id: LeaseId): Promise<RenewResult>;
  leaseTimeToLive(id: LeaseId, withKeys: boolean): Promise<TimeToLiveResult>;
  isDowngradeEnabled(): Promise<DowngradeResult>;
}

/**
 * Updates the etcd_network_* metrics, after which the methods are named. Peers are identified by their IDs in
 * hexadecimal.
 */
export interface PeerMetrics {
  sentBytes(to: string, bytes: number): void;
  receivedBytes(from: string, bytes: number): void;
  sentFailure(to: string): void;
  receivedFailure(from: string): void;
  /** Called when the connection to a peer was established (true) or lost (false). */
  active(remote: string, isActive: boolean): void;
  roundTripSeconds(to: string, seconds: number): void;
  snapshotSendStarted(to: string): void;
  /** Records the end of an outgoing snapshot transfer. `seconds` is its duration, or undefined if it failed. */
  snapshotSendEnded(to: string, seconds: number | undefined): void;
  /** Called when a snapshot was rejected before its transfer began. */
  snapshotReceiveRejected(from: string): void;
  snapshotReceiveStarted(from: string): void;
  snapshotReceiveEnded(from: string, seconds: number | undefined): void;
}

/** A no-op RaftPort for callers that only send peer requests and take no part in Raft. */
export const silentRaft: RaftPort = {
  receive() {},
  receiveUnverified() {},
  isRemoved: () => false,
  reportUnreachable() {},
  reportGone() {},
  reportSnapshot() {},
  onRemoved() {},
};

export const silentPeerMetrics: PeerMetrics = {
  sentBytes() {},
  receivedBytes() {},
  sentFailure() {},
  receivedFailure() {},
  active() {},
  roundTripSeconds() {},
  snapshotSendStarted() {},
  snapshotSendEnded() {},
  snapshotReceiveRejected() {},
  snapshotReceiveStarted() {},
  snapshotReceiveEnded() {},
};
