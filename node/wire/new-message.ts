// Creates Raft messages, with zero values for the fields that the caller omits.

import { emptyBytes } from "../lib/bytes.ts";
import { type NodeId, noNode } from "../lib/ids.ts";
import type { Entry, Message, MessageType } from "./raft.ts";

export const noEntries: readonly Entry[] = [];
export const noMessages: readonly Message[] = [];

export type MessageFields = Partial<Message> & { readonly type: MessageType; readonly to: NodeId };

/** Creates a Raft message with all fields in a fixed order, so that V8 sees a single object shape. */
export function newMessage(fields: MessageFields, defaultFrom = noNode, term = fields.term ?? 0): Message {
  return {
    type: fields.type,
    to: fields.to,
    from: fields.from ?? defaultFrom,
    term,
    logTerm: fields.logTerm ?? 0,
    index: fields.index ?? 0,
    entries: fields.entries ?? noEntries,
    commit: fields.commit ?? 0,
    vote: fields.vote ?? noNode,
    snapshot: fields.snapshot,
    reject: fields.reject ?? false,
    rejectHint: fields.rejectHint ?? 0,
    context: fields.context ?? emptyBytes,
    responses: fields.responses ?? noMessages,
  };
}
