// Decodes Raft's messages and persistent state. Each function reads up to the reader's `end`. A term or index beyond
// the safe integers, or an unknown type number, is rejected with a WireError that names it.

import { emptyBytes } from "../lib/bytes.ts";
import type { NodeId } from "../lib/ids.ts";
import { noNode } from "../lib/ids.ts";
import { WireError } from "./error.ts";
import type { Entry, EntryType, HardState, Message, MessageType, Snapshot } from "./raft.ts";
import { entryTypes, messageTypes } from "./raft.ts";
import * as rare from "./raft-rare.ts";
import { type Reader, readEnum, readNested, skipUnknown } from "./reader.ts";

/** The maximum nesting depth of Raft messages. In practice only storage messages nest, by one level (`responses`). */
const messageLevelsMax = 4;

/** Reads a raftpb.Entry. The case labels in this file are protobuf tags: field number times 8, plus the wire type. */
export function readEntry(reader: Reader): Entry {
  let type: EntryType = "EntryNormal";
  let term = 0;
  let index = 0;
  let data = emptyBytes;
  while (reader.position < reader.end) {
    const tag = reader.tag();
    switch (tag) {
      case 8:
        type = readEnum(reader, entryTypes, "entry type");
        break;
      case 16:
        term = reader.counter("a term");
        break;
      case 24:
        index = reader.counter("an index");
        break;
      case 34:
        data = reader.view();
        break;
      default:
        skipUnknown(reader, tag, 4);
    }
  }
  return { type, term, index, data };
}

export function readHardState(reader: Reader): HardState {
  let term = 0;
  let vote = noNode;
  let commit = 0;
  while (reader.position < reader.end) {
    const tag = reader.tag();
    switch (tag) {
      case 8:
        term = reader.counter("a term");
        break;
      case 16:
        vote = reader.uint64Id() as NodeId;
        break;
      case 24:
        commit = reader.counter("a commit index");
        break;
      default:
        skipUnknown(reader, tag, 3);
    }
  }
  return { term, vote, commit };
}

export function readMessage(reader: Reader, levels = messageLevelsMax): Message {
  let type: MessageType = "MsgHup";
  let to = noNode;
  let from = noNode;
  let term = 0;
  let logTerm = 0;
  let index = 0;
  const entries: Entry[] = [];
  let commit = 0;
  let vote = noNode;
  let snapshot: Snapshot | undefined;
  let reject = false;
  let rejectHint = 0;
  let context = emptyBytes;
  const responses: Message[] = [];
  while (reader.position < reader.end) {
    const tag = reader.tag();
    switch (tag) {
      case 8:
        type = readEnum(reader, messageTypes, "message type");
        break;
      case 16:
        to = reader.uint64Id() as NodeId;
        break;
      case 24:
        from = reader.uint64Id() as NodeId;
        break;
      case 32:
        term = reader.counter("a term");
        break;
      case 40:
        logTerm = reader.counter("a log term");
        break;
      case 48:
        index = reader.counter("an index");
        break;
      case 58:
        entries.push(readNested(reader, readEntry));
        break;
      case 64:
        commit = reader.counter("a commit index");
        break;
      case 74:
        snapshot = readNested(reader, rare.snapshot.read);
        break;
      case 80:
        reject = reader.bool();
        break;
      case 88:
        rejectHint = reader.counter("a reject hint");
        break;
      case 98:
        context = reader.view();
        break;
      case 104:
        vote = reader.uint64Id() as NodeId;
        break;
      case 114:
        if (levels === 0) throw new WireError(reader.position, "fewer levels of nested messages");
        responses.push(readNested(reader, (nested) => readMessage(nested, levels - 1)));
        break;
      default:
        skipUnknown(reader, tag, 14);
    }
  }
  return {
    type,
    to,
    from,
    term,
    logTerm,
    index,
    entries,
    commit,
    vote,
    snapshot,
    reject,
    rejectHint,
    context,
    responses,
  };
}
