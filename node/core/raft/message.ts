// Classifies messages: which are local only, which are responses, and which must wait for a disk write.

import { type NodeId, nodeId } from "../../lib/ids.ts";
import type { MessageType } from "../../wire/raft.ts";

/** The pseudo ID of the thread that writes the log. MsgStorageAppend is addressed to it. */
export const appendThread: NodeId = nodeId(0xffff_ffff_ffff_ffffn);

/** The pseudo ID of the thread that applies committed entries. MsgStorageApply is addressed to it. */
export const applyThread: NodeId = nodeId(0xffff_ffff_ffff_fffen);

export function isStorageThread(id: NodeId): boolean {
  return id === appendThread || id === applyThread;
}

/** Says whether a message type is local to this member and its storage threads. A peer must never send such a type. */
export function isLocalType(type: MessageType): boolean {
  switch (type) {
    case "MsgHup":
    case "MsgBeat":
    case "MsgUnreachable":
    case "MsgSnapStatus":
    case "MsgCheckQuorum":
    case "MsgStorageAppend":
    case "MsgStorageAppendResp":
    case "MsgStorageApply":
    case "MsgStorageApplyResp":
      return true;
    default:
      return false;
  }
}

/** Says whether messages of this type are responses, which Raft ignores when the sender is not a member. */
export function isResponseType(type: MessageType): boolean {
  switch (type) {
    case "MsgAppResp":
    case "MsgVoteResp":
    case "MsgHeartbeatResp":
    case "MsgUnreachable":
    case "MsgReadIndexResp":
    case "MsgPreVoteResp":
    case "MsgStorageAppendResp":
    case "MsgStorageApplyResp":
      return true;
    default:
      return false;
  }
}

/**
 * Says whether messages of this type promise durability. They may only be sent once everything before them is on disk.
 */
export function waitsForDisk(type: MessageType): boolean {
  return type === "MsgAppResp" || type === "MsgVoteResp" || type === "MsgPreVoteResp";
}
