// The ports of the peer adapter: what it asks of the member that it belongs to, and what it reports to it. The code in
// node/member connects them to the replica, the membership and the snapshots; tests connect them to recorders.

import type { LeaseId, NodeId } from "../../lib/ids.ts";
import type { Message } from "../../wire/raft.ts";

export interface LocalMember {
  readonly nodeId: NodeId;
  readonly clusterId: bigint;
  /** Returns the peer URLs that this member advertises now. */
  peerUrls(): readonly string[];
  /** Returns the etcd version that this member reports now. Without it, that is the program's default. */
  version?(): string | undefined;
}

export interface RaftPort {
  /**
   * Handles a message from another member that came on a stream from the sender's own address, which this member
   * opened. The message is addressed to this member and well-formed. An error that this throws ends the process.
   */
  receive(message: Message): void;
  /**
   * Handles such a message when nothing proves its sender, for example because it came in a request. Without
   * certificates the sender may be anybody who can reach the peer port.
   */
  receiveUnproven(message: Message): void;
  isRemoved(id: NodeId): boolean;
  /** Called when messages to this peer were lost, but never from within `send`. */
  reportUnreachable(id: NodeId): void;
  /**
   * Called when the peer's process has ended: there were streams to it, and now its address refuses connections. It may
   * be called again.
   */
  reportGone(id: NodeId): void;
  /**
   * Called with the outcome of a MsgSnap, but never from within `send`. Several that overlap get one call. `index` is that of
   * the store which the peer has now.
   */
  reportSnapshot(id: NodeId, ok: boolean, index?: number): void;
  /** Called when a peer says that this member was removed from the cluster. It may be called again. */
  onRemoved(): void;
}

/** etcd's bbolt file, or LMDB's pages, which only etcdlike members exchange. */
export type SnapshotFormat = "bbolt" | "pages";

/** A store that is sent to a member which is too far behind. */
export interface OutgoingSnapshot {
  /**
   * The MsgSnap. Its index is that of the bytes, and its data is a non-empty membership document. Pages follow the writes
   * during the transfer, so their message is a newer one after the last of the bytes.
   */
  readonly message: Message;
  /** The exact size of a bbolt file. For pages, the approximate size of the store. */
  readonly sizeBytes: number;
  /** The memory of a piece is reused once the next piece is asked for. */
  readonly bytes: AsyncIterable<Uint8Array>;
  /** Returns the SHA-256 of a bbolt file. It is known after the last of its bytes. */
  digest(): Uint8Array;
  /** Called exactly once, however the transfer ended, and perhaps while the next bytes are awaited. */
  close(): void;
}

/** Takes a store that is being received. Exactly one of `finish` and `abort` is called. */
export interface IncomingSnapshot {
  /** Takes the next bytes, which belong to the callee. One call at a time is pending. */
  write(chunks: readonly Uint8Array[]): Promise<void>;
  /**
   * Called when all bytes have arrived, with the message that describes them. If the sender gave a digest, the bytes match
   * it. Resolves when the store can be installed. When it rejects, the port has cleaned up.
   */
  finish(message: Message): Promise<void>;
  abort(): void;
}

export interface SnapshotPort {
  /**
   * Opens the store as it is at the call, without waiting for `format`. A joining etcd member stays stuck in an idle cluster
   * if the snapshot already includes its first proposal, which it sends as soon as it knows the leader.
   */
  open(message: Message, format: Promise<SnapshotFormat>): Promise<OutgoingSnapshot>;
  /**
   * Begins to receive a store. `sizeBytes` is the size that the sender announced; a real etcd member announces none.
   * Rejects when there is no room for the store.
   */
  begin(message: Message, format: SnapshotFormat, sizeBytes: number | undefined): Promise<IncomingSnapshot>;
}

export type PromoteAnswer =
  | { readonly ok: true; readonly membersJson: string }
  | { readonly ok: false; readonly reason: "notFound" | "notLearner" | "notReady" }
  | { readonly ok: false; readonly reason: "other"; readonly text: string };

export type HashKvAnswer =
  | {
      readonly ok: true;
      readonly currentRevision: number;
      readonly hash: number;
      readonly compactRevision: number;
      readonly hashRevision: number;
    }
  | { readonly ok: false; readonly reason: "compacted" | "futureRevision" };

export type LeaseRefusal = "notFound" | "applyTimeout" | "notPrimary";

export type RenewAnswer =
  | { readonly ok: true; readonly ttlSeconds: number }
  | { readonly ok: false; readonly reason: LeaseRefusal };

export type TimeToLiveAnswer =
  | {
      readonly ok: true;
      readonly ttlSeconds: number;
      readonly grantedTtlSeconds: number;
      readonly keys: readonly Uint8Array[];
    }
  | { readonly ok: false; readonly reason: LeaseRefusal };

export type DowngradeAnswer =
  | { readonly ok: true; readonly isEnabled: boolean }
  | { readonly ok: false; readonly text: string };

/** Answers what other members ask this one apart from Raft. */
export interface MemberPort {
  /** The etcd release that this member names as its own, such as "3.6.14". */
  serverVersion(): string;
  /** Returns undefined until the cluster has decided on a version. */
  clusterVersion(): string | undefined;
  /** Returns the version of the store's layout, such as "3.6.0". */
  storageVersion(): string;
  /** Returns the list of members in etcd's JSON form. */
  membersJson(): string;
  promote(id: NodeId, authorization: string | undefined): Promise<PromoteAnswer>;
  /** "other" is a refusal that passes, such as while a snapshot takes the place of the store. */
  hashKv(
    revision: number,
  ): Promise<HashKvAnswer | { readonly ok: false; readonly reason: "other"; readonly text: string }>;
  renewLease(id: LeaseId): Promise<RenewAnswer>;
  leaseTimeToLive(id: LeaseId, withKeys: boolean): Promise<TimeToLiveAnswer>;
  isDowngradeEnabled(): Promise<DowngradeAnswer>;
}

/**
 * Counts for the metrics etcd_network_*; the names of the methods follow theirs. Peers are named by their ids in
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
  /** `seconds` is undefined when the transfer failed. */
  snapshotSendEnded(to: string, seconds: number | undefined): void;
  /** Called when a snapshot was refused before its transfer began. */
  snapshotReceiveRefused(from: string): void;
  snapshotReceiveStarted(from: string): void;
  snapshotReceiveEnded(from: string, seconds: number | undefined): void;
}

/** For a side that only asks others, and takes no part in Raft. */
export const silentRaft: RaftPort = {
  receive() {},
  receiveUnproven() {},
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
  snapshotReceiveRefused() {},
  snapshotReceiveStarted() {},
  snapshotReceiveEnded() {},
};
