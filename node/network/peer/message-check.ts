// Rejects messages that no correct member would send, regardless of the sender, before they reach Raft.

import type { NodeId } from "../../lib/ids.ts";
import { noNode } from "../../lib/ids.ts";
import type { Message, MessageType } from "../../wire/raft.ts";

/** The Raft message types that members send each other. All other types are local to a member. */
const peerMessageTypes: ReadonlySet<MessageType> = new Set<MessageType>([
  "MsgProp",
  "MsgApp",
  "MsgAppResp",
  "MsgVote",
  "MsgVoteResp",
  "MsgSnap",
  "MsgHeartbeat",
  "MsgHeartbeatResp",
  "MsgTransferLeader",
  "MsgTimeoutNow",
  "MsgReadIndex",
  "MsgReadIndexResp",
  "MsgPreVote",
  "MsgPreVoteResp",
]);

/** The lower of the two IDs that etcd's Raft reserves for its local append and apply threads. */
const reservedIdMin = 0xffff_ffff_ffff_fffen;

/**
 * The highest accepted term or index. Both grow by one at a time, so no cluster comes near it. An accepted value is
 * stored and incremented later, so it needs headroom: 2^53 - 1 itself could not be read back.
 */
export const termOrIndexMax = 2 ** 52;

export type MessageFault =
  /** The sender has this member's id: the message is an echo, or a second process runs with the same identity. */
  | "fromSelf"
  /** The message is addressed to another member ID, for example because this member's address was reused. */
  | "toOther"
  | "malformed"
  /** A term or index is above `termOrIndexMax`. */
  | "outOfBounds";

export function checkMessage(message: Message, self: NodeId): MessageFault | undefined {
  if (message.from === self) return "fromSelf";
  if (message.to !== self) return "toOther";
  if (message.from === noNode || message.from >= reservedIdMin) return "malformed";
  if (!peerMessageTypes.has(message.type) || message.responses.length > 0) return "malformed";
  if (isOutOfBounds(message)) return "outOfBounds";
  // Raft treats a message with term 0 as local and skips its term checks, so only some types may have term 0.
  if ((message.term === 0) !== isSentWithoutTerm(message.type)) return "malformed";
  if (message.type === "MsgProp" && message.entries.length === 0) return "malformed";
  if ((message.type === "MsgSnap") !== hasSnapshot(message)) return "malformed";
  if (message.snapshot !== undefined && message.snapshot.metadata.term > message.term) return "malformed";
  if (message.type === "MsgApp" && !isContiguous(message)) return "malformed";
  return undefined;
}

/** Checks the terms and indexes of a message. Those of MsgApp entries are bounded by `isContiguous` instead. */
function isOutOfBounds({ term, logTerm, index, commit, rejectHint, snapshot }: Message): boolean {
  const { index: snapshotIndex, term: snapshotTerm } = snapshot?.metadata ?? { index: 0, term: 0 };
  return Math.max(term, logTerm, index, commit, rejectHint, snapshotIndex, snapshotTerm) > termOrIndexMax;
}

/** Returns true if the message has a real snapshot. etcd 3.5 puts an empty one, with index 0, into every message. */
function hasSnapshot({ snapshot }: Message): boolean {
  return snapshot !== undefined && snapshot.metadata.index > 0;
}

function isSentWithoutTerm(type: MessageType): boolean {
  return type === "MsgProp" || type === "MsgReadIndex";
}

/** Returns the terms and indexes of a rejected message as log fields. */
export function logFieldsOf({ term, logTerm, index, commit }: Message): Readonly<Record<string, number>> {
  return { term, "log-term": logTerm, index, commit };
}

/** Checks that entries follow the index without gaps, and that their terms never decrease or exceed the leader's. */
function isContiguous({ entries, index, logTerm, term }: Message): boolean {
  let previousTerm = logTerm;
  for (let i = 0; i < entries.length; i++) {
    const entry = entries[i];
    if (entry === undefined || entry.index !== index + 1 + i || entry.term < previousTerm) return false;
    previousTerm = entry.term;
  }
  return previousTerm <= term;
}
