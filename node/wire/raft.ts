// The types of the Raft protocol under the names that etcd-io/raft gives them. They are our own plain types: member ids
// are branded bigints, terms and indexes are numbers.

import type { NodeId } from "../lib/ids.ts";

/** The wire number of a type is its position in this list, as in the other lists of this file. */
export const entryTypes = ["EntryNormal", "EntryConfChange", "EntryConfChangeV2"] as const;
export type EntryType = (typeof entryTypes)[number];

export interface Entry {
  readonly type: EntryType;
  readonly term: number;
  readonly index: number;
  /** Raft treats the data as opaque bytes. It is empty in the first entry of a new leader. */
  readonly data: Uint8Array;
}

/** The state that must be on disk before any message that depends on it is sent. */
export interface HardState {
  readonly term: number;
  readonly vote: NodeId;
  readonly commit: number;
}

export interface ConfState {
  readonly voters: readonly NodeId[];
  readonly learners: readonly NodeId[];
  readonly votersOutgoing: readonly NodeId[];
  readonly learnersNext: readonly NodeId[];
  readonly autoLeave: boolean;
}

export interface SnapshotMetadata {
  readonly confState: ConfState;
  readonly index: number;
  readonly term: number;
}

export interface Snapshot {
  readonly data: Uint8Array;
  readonly metadata: SnapshotMetadata;
}

export const messageTypes = [
  "MsgHup",
  "MsgBeat",
  "MsgProp",
  "MsgApp",
  "MsgAppResp",
  "MsgVote",
  "MsgVoteResp",
  "MsgSnap",
  "MsgHeartbeat",
  "MsgHeartbeatResp",
  "MsgUnreachable",
  "MsgSnapStatus",
  "MsgCheckQuorum",
  "MsgTransferLeader",
  "MsgTimeoutNow",
  "MsgReadIndex",
  "MsgReadIndexResp",
  "MsgPreVote",
  "MsgPreVoteResp",
  "MsgStorageAppend",
  "MsgStorageAppendResp",
  "MsgStorageApply",
  "MsgStorageApplyResp",
  "MsgForgetLeader",
] as const;

/** The wire number of a message type is its position in `messageTypes`. */
export type MessageType = (typeof messageTypes)[number];

export interface Message {
  readonly type: MessageType;
  readonly to: NodeId;
  readonly from: NodeId;
  readonly term: number;
  readonly logTerm: number;
  readonly index: number;
  readonly entries: readonly Entry[];
  readonly commit: number;
  /** The vote to persist; only MsgStorageAppend uses it. */
  readonly vote: NodeId;
  readonly snapshot: Snapshot | undefined;
  readonly reject: boolean;
  readonly rejectHint: number;
  readonly context: Uint8Array;
  /** Messages to deliver once a storage message has been carried out. They never leave the member. */
  readonly responses: readonly Message[];
}

export const confChangeTypes = [
  "ConfChangeAddNode",
  "ConfChangeRemoveNode",
  "ConfChangeUpdateNode",
  "ConfChangeAddLearnerNode",
] as const;

export type ConfChangeType = (typeof confChangeTypes)[number];

/** A single membership change. A cluster with real etcd members proposes only this form, and never ConfChangeV2. */
export interface ConfChange {
  readonly id: bigint;
  readonly type: ConfChangeType;
  readonly nodeId: NodeId;
  readonly context: Uint8Array;
}

export interface ConfChangeSingle {
  readonly type: ConfChangeType;
  readonly nodeId: NodeId;
}

export type ConfChangeTransition = (typeof confChangeTransitions)[number];
export const confChangeTransitions = [
  "ConfChangeTransitionAuto",
  "ConfChangeTransitionJointImplicit",
  "ConfChangeTransitionJointExplicit",
] as const;

export interface ConfChangeV2 {
  readonly transition: ConfChangeTransition;
  readonly changes: readonly ConfChangeSingle[];
  readonly context: Uint8Array;
}
